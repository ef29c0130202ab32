/* SPDX-License-Identifier: Apache-2.0 */
/* See disk.h. */
#include "lcore/host/disk.h"

#include <errno.h>
#include <linux/futex.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/systime.h"
#include "lcore/host/disk_files.h"
#include "lcore/host/disk_uring.h"

enum {
	RING_SIZE = 256, /* writes that wait for a thread; a power of two */
	LINE = 64,
	QUIET = 20000,	  /* polls: some ms */
	SLEEP_SHARE = 8,  /* of the time that nothing has come: so much longer a write may take */
	LOOK_NS = 400000, /* so soon the first thread looks, and may be in an lcore's way */
	LOOK_NS_MAX = 5000000,
	RELIEF_NS = 2000000, /* so soon the next thread sees that the first one writes */
	RELIEF_NS_MAX = 20000000,
	FAST_NS = 80000,	   /* writes that take no longer go one at a time */
	SLOW_NS = 900000,	   /* as many as there are threads may be under way, ... */
	DEPTH = 2,		   /* ... or so many, where they take less */
	MEASURED_NS_MAX = 1000000, /* a write that the kernel put off says no more than that */
	SETTLE_NS = 1000000,
	RETRY_NS = 50000000, /* of a write that found no space */
};

struct disk_thread {
	struct disk_real *disk;
	uint32_t index;
	pthread_t id;
};

struct disk_real {
	/* Writes so far: taken by a thread, and done; ... */
	alignas(LINE) _Atomic uint64_t taken;
	_Atomic uint64_t done;
	_Atomic uint64_t active_ns; /* when a write began or ended last */
	_Atomic uint64_t write_ns;  /* that one takes, about */
	_Atomic uint32_t writing;   /* bit i: thread i writes */
	_Atomic uint32_t bell;	    /* counts calls: threads without work sleep on it */
	atomic_bool ends;
	atomic_bool settles;  /* writes give up waiting for space */
	atomic_bool notifies; /* the next two are set: disk_notify() */
	void (*completed)(void *self);
	void *completed_self;
	atomic_bool cut;      /* the power is gone */
	pthread_mutex_t take; /* held while one is taken, and never waited for */
	/* ... given by the lcore. */
	_Atomic uint64_t given;
	uint64_t called;	  /* of these, a thread has been woken for so many */
	struct disk_uring *uring; /* NULL: threads do all writes */
	bool uring_tried;
	bool polled; /* since the last `settle`, so somebody takes completions */
	struct disk disk;
	struct disk_write ring[RING_SIZE];
	struct disk_thread threads[DISK_THREADS];
	uint32_t threads_count;
	struct disk_files files;
	/* Only a replica that loads its data reads. */
	char name[DISK_ERROR_SIZE]; /* of the folder */
	uint64_t read_size;
	uint64_t told_size; /* `read_size` at the last line of progress */
	uint64_t told_ns;   /* the time of that line, or of the first read */
};

static void disk_wake(void *self);

static void
threads_give(struct disk_real *d, const struct disk_write *write)
{
	uint64_t given = atomic_load_explicit(&d->given, memory_order_relaxed);
	check(given - atomic_load_explicit(&d->taken, memory_order_acquire) < RING_SIZE);
	d->ring[given % RING_SIZE] = *write;
	atomic_store_explicit(&d->given, given + 1, memory_order_release);
	if (atomic_load_explicit(&d->notifies, memory_order_relaxed))
		disk_wake(d);
}

static bool
disk_write(void *self, const struct disk_write *write)
{
	struct disk_real *d = self;
	uint64_t waiting = atomic_load_explicit(&d->given, memory_order_relaxed) -
			   atomic_load_explicit(&d->taken, memory_order_acquire);
	/* Threads may have to repeat all writes of io_uring. */
	if (waiting >= RING_SIZE - DISK_URING_WRITES)
		return false;
	check(write->place.file < d->files.count);
	atomic_store_explicit(write->result, DISK_PENDING, memory_order_relaxed);
	if (!d->polled || write->action != DISK_WRITE || atomic_load(&d->cut) ||
	    !disk_uring_write(d->uring, d->files.files[write->place.file], write))
		threads_give(d, write);
	return true;
}

static bool
write_waits(const struct disk_real *d)
{
	return atomic_load_explicit(&d->given, memory_order_acquire) !=
	       atomic_load_explicit(&d->taken, memory_order_acquire);
}

/* False: there is none, or another thread is at it. */
static bool
write_take(struct disk_real *d, struct disk_write *write)
{
	if (!write_waits(d) || pthread_mutex_trylock(&d->take) != 0)
		return false;
	uint64_t taken = atomic_load_explicit(&d->taken, memory_order_relaxed);
	bool any = atomic_load_explicit(&d->given, memory_order_acquire) != taken;
	if (any) {
		*write = d->ring[taken % RING_SIZE];
		atomic_store_explicit(&d->taken, taken + 1, memory_order_release);
	}
	check(pthread_mutex_unlock(&d->take) == 0);
	return any;
}

static uint64_t
between(uint64_t least, uint64_t wanted, uint64_t most)
{
	return wanted < least ? least : wanted > most ? most : wanted;
}

static bool
is_fast(const struct disk_real *d)
{
	return atomic_load_explicit(&d->write_ns, memory_order_relaxed) < FAST_NS;
}

/* Until it is called. But a busy lcore calls nobody, so the first thread that is free looks for
   writes, too; the others wait to become the first one. */
static void
thread_sleep(struct disk_thread *t, uint32_t heard)
{
	struct disk_real *d = t->disk;
	uint32_t before = (1u << t->index) - 1;
	bool first = (atomic_load_explicit(&d->writing, memory_order_relaxed) & before) == before;
	uint64_t active_ns = atomic_load_explicit(&d->active_ns, memory_order_acquire);
	uint64_t share_ns = (systime_ns(CLOCK_MONOTONIC) - active_ns) / SLEEP_SHARE;
	const struct timespec duration = {
	    .tv_nsec = (long)(first ? between(LOOK_NS, share_ns, LOOK_NS_MAX)
				    : between(RELIEF_NS, share_ns, RELIEF_NS_MAX))};
	(void)syscall(SYS_futex, &d->bell, FUTEX_WAIT_PRIVATE, heard,
	    atomic_load(&d->notifies) ? NULL : &duration, NULL, 0);
}

/* Somebody who has the time for a system call: an idle lcore, or a thread. */
static void
thread_call(struct disk_real *d)
{
	atomic_fetch_add_explicit(&d->bell, 1, memory_order_release);
	(void)syscall(SYS_futex, &d->bell, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

/* Several slow ones at once are worth it; of fast ones, larger ones are. */
static void
depth_adapt(struct disk_real *d, uint64_t took_ns)
{
	uint64_t usual_ns = atomic_load_explicit(&d->write_ns, memory_order_relaxed);
	took_ns = took_ns < MEASURED_NS_MAX ? took_ns : MEASURED_NS_MAX;
	usual_ns = (15 * usual_ns + took_ns) / 16;
	atomic_store_explicit(&d->write_ns, usual_ns, memory_order_relaxed);
	uint32_t depth = is_fast(d) ? 1 : usual_ns < SLOW_NS ? DEPTH : DISK_THREADS;
	atomic_store_explicit(&d->disk.depth, depth, memory_order_relaxed);
}

void
disk_thread_unbind(void)
{
	cpu_set_t all;
	memset(&all, UINT8_MAX, sizeof(all));
	(void)sched_setaffinity(0, sizeof(all), &all);
	(void)prctl(PR_SET_TIMERSLACK, 1);
}

/* What becomes of a write that a power cut interrupts; it is as if it had not ended. */
static void
write_interrupt(struct disk_real *d, const struct disk_write *write)
{
	enum { KEPT, TORN, LOST, FATES };
	struct disk_place place = write->place;
	uint64_t units = place.size / DISK_UNIT;
	uint64_t fate = (place.offset / DISK_UNIT + units) % FATES;
	if (fate == TORN)
		place.size = (uint32_t)(units / 2 * DISK_UNIT);
	if (fate != LOST && write->action == DISK_WRITE)
		(void)disk_files_write(&d->files, &place, write->bytes);
}

/* On a copy-on-write file system even an allocated place may need space. */
static int
write_insist(struct disk_real *d, const struct disk_write *write)
{
	const struct timespec pause = {.tv_nsec = RETRY_NS};
	int result = disk_files_act(&d->files, write);
	if (result != -ENOSPC || write->action == DISK_ALLOCATE)
		return result;
	atomic_fetch_add(&d->disk.starved, 1);
	while (result == -ENOSPC && !atomic_load(&d->settles) && !atomic_load(&d->ends)) {
		nanosleep(&pause, NULL);
		result = disk_files_act(&d->files, write);
	}
	atomic_fetch_sub(&d->disk.starved, 1);
	return result;
}

static void
write_do(struct disk_real *d, const struct disk_write *write)
{
	if (__builtin_expect(atomic_load_explicit(&d->cut, memory_order_acquire), 0)) {
		write_interrupt(d, write);
	} else {
		uint64_t begin_ns = systime_ns(CLOCK_MONOTONIC);
		atomic_store_explicit(&d->active_ns, begin_ns, memory_order_release);
		int result = write_insist(d, write);
		bool timed = write->action == DISK_WRITE;
		atomic_store_explicit(write->result, result, memory_order_release);
		uint64_t end_ns = systime_ns(CLOCK_MONOTONIC);
		atomic_store_explicit(&d->active_ns, end_ns, memory_order_release);
		if (timed)
			depth_adapt(d, end_ns - begin_ns);
	}
	atomic_fetch_add(&d->done, 1);
	if (atomic_load(&d->notifies))
		d->completed(d->completed_self);
}

static void *
thread_run(void *self)
{
	struct disk_thread *t = self;
	struct disk_real *d = t->disk;
	struct disk_write write;
	disk_thread_unbind();
	for (;;) {
		uint32_t heard = atomic_load_explicit(&d->bell, memory_order_acquire);
		if (!write_take(d, &write)) {
			if (atomic_load_explicit(&d->ends, memory_order_relaxed))
				return NULL;
			thread_sleep(t, heard);
			continue;
		}
		atomic_fetch_or_explicit(&d->writing, 1u << t->index, memory_order_relaxed);
		do {
			if (write_waits(d))
				thread_call(d);
			write_do(d, &write);
		} while (write_take(d, &write));
		atomic_fetch_and_explicit(&d->writing, ~(1u << t->index), memory_order_relaxed);
	}
}

static void
disk_wake(void *self)
{
	struct disk_real *d = self;
	uint64_t given = atomic_load_explicit(&d->given, memory_order_relaxed);
	if (given != d->called && write_waits(d)) {
		d->called = given;
		thread_call(d);
	}
}

/* A thread repeats what was cut short or found no space. Any other error is final. */
static bool
completions_take(struct disk_real *d)
{
	struct disk_uring_completion c;
	bool any = false;
	for (; d->polled && disk_uring_take(d->uring, &c); any = true) {
		if (c.result == (int)c.write.place.size) {
			atomic_store_explicit(c.write.result, 0, memory_order_release);
			depth_adapt(d, systime_ns(CLOCK_MONOTONIC) - c.begin_ns);
		} else if (c.result >= 0 || c.result == -ENOSPC || c.result == -EDQUOT ||
			   c.result == -EINTR || c.result == -EAGAIN || c.result == -ECANCELED) {
			threads_give(d, &c.write);
		} else {
			atomic_store_explicit(c.write.result, c.result, memory_order_release);
		}
	}
	return any;
}

static void
disk_settle(void *self)
{
	const struct timespec moment = {.tv_nsec = SETTLE_NS};
	struct disk_real *d = self;
	atomic_store(&d->settles, true);
	while (disk_busy(&d->disk)) {
		if (!completions_take(d))
			nanosleep(&moment, NULL);
	}
	d->polled = false;
	atomic_store(&d->settles, false);
}

static int
disk_make_file(void *self, const char *name, uint64_t size, bool filled)
{
	return disk_files_make(&((struct disk_real *)self)->files, name, size, filled);
}

static void
disk_peers_read(void *self, const char *name, disk_visitor *visit, void *context)
{
	disk_files_peers_read(&((struct disk_real *)self)->files, name, visit, context);
}

static int
disk_add(void *self, const char *name)
{
	return disk_files_add(&((struct disk_real *)self)->files, name);
}

static int64_t
disk_size(void *self, uint32_t file)
{
	return disk_files_size(&((struct disk_real *)self)->files, file);
}

static int64_t
disk_used(void *self, uint32_t file)
{
	return disk_files_used(&((struct disk_real *)self)->files, file);
}

/* Tools report their own progress. */
static void
progress_tell(struct disk_real *d, uint32_t size)
{
	const uint64_t step_ns = 3000000000;
	const uint64_t step_size = 16 << 20;
	uint64_t now_ns = systime_ns(CLOCK_MONOTONIC);
	if (d->read_size == 0)
		d->told_ns = now_ns;
	d->read_size += size;
	if (d->files.reads || now_ns - d->told_ns < step_ns ||
	    d->read_size - d->told_size < step_size)
		return;
	d->told_ns = now_ns;
	d->told_size = d->read_size;
	(void)fprintf(stderr, "oskr: loads %s: %lu MiB read so far\n", d->name, d->read_size >> 20);
}

static int
disk_read(void *self, const struct disk_place *place, void *bytes)
{
	progress_tell(self, place->size);
	return disk_files_read(&((struct disk_real *)self)->files, place, bytes);
}

static int
disk_put(void *self, const struct disk_place *place, const void *bytes)
{
	struct disk_real *d = self;
	if (atomic_load_explicit(&d->cut, memory_order_acquire))
		return -EIO;
	return disk_files_write(&d->files, place, bytes);
}

static struct disk *
disk_make(const char *folder, bool reads, char *error)
{
	struct disk_real *d = aligned_alloc(LINE, sizeof(*d));
	if (d == NULL) {
		snprintf(error, DISK_ERROR_SIZE, "%.180s: %s", folder, strerror(ENOMEM));
		return NULL;
	}
	memset(d, 0, sizeof(*d));
	(void)snprintf(d->name, sizeof(d->name), "%.200s", folder);
	if (!disk_files_open(&d->files, folder, reads, error)) {
		free(d);
		return NULL;
	}
	d->disk = (struct disk){
	    .self = d,
	    .depth = DISK_THREADS,
	    .quiet = QUIET,
	    .parity = true,
	    .write = disk_write,
	    .wake = disk_wake,
	    .make = disk_make_file,
	    .open = disk_add,
	    .size = disk_size,
	    .used = disk_used,
	    .read = disk_read,
	    .put = disk_put,
	    .settle = disk_settle,
	    .peers_read = disk_peers_read,
	};
	d->write_ns = MEASURED_NS_MAX;
	check(pthread_mutex_init(&d->take, NULL) == 0);
	return &d->disk;
}

struct disk *
disk_open_read(const char *folder, char *error)
{
	return disk_make(folder, true, error);
}

struct disk *
disk_open(const char *folder, char *error)
{
	struct disk *disk = disk_make(folder, false, error);
	struct disk_real *d = disk != NULL ? disk->self : NULL;
	while (d != NULL && d->threads_count < DISK_THREADS) {
		struct disk_thread *thread = &d->threads[d->threads_count];
		*thread = (struct disk_thread){.disk = d, .index = d->threads_count};
		int result = pthread_create(&thread->id, NULL, thread_run, thread);
		if (result != 0) {
			snprintf(error, DISK_ERROR_SIZE, "%.180s: no thread to write with: %s",
			    folder, strerror(result));
			disk_close(disk);
			return NULL;
		}
		(void)pthread_setname_np(thread->id, "oskr-disk");
		d->threads_count++;
	}
	return disk;
}

void
disk_notify(struct disk *disk, void (*completed)(void *self), void *self)
{
	struct disk_real *d = disk->self;
	if (atomic_load_explicit(&d->notifies, memory_order_relaxed))
		return;
	d->completed = completed;
	d->completed_self = self;
	atomic_store(&d->notifies, true);
	thread_call(d);
}

bool
disk_poll(struct disk *disk)
{
	struct disk_real *d = disk->self;
	if (!d->uring_tried)
		d->uring = disk_uring_open(d->files.folder);
	d->uring_tried = true;
	d->polled = d->uring != NULL;
	return completions_take(d);
}

int
disk_poll_file(const struct disk *disk)
{
	return disk_uring_file(((const struct disk_real *)disk->self)->uring);
}

bool
disk_busy(const struct disk *disk)
{
	const struct disk_real *d = disk->self;
	return disk_poll_file(disk) >= 0 ||
	       atomic_load(&d->done) != atomic_load_explicit(&d->given, memory_order_relaxed);
}

void
disk_cut(struct disk *disk)
{
	struct disk_real *d = disk->self;
	atomic_store_explicit(&d->cut, true, memory_order_release);
}

void
disk_close(struct disk *disk)
{
	if (disk == NULL)
		return;
	struct disk_real *d = disk->self;
	if (d->polled)
		disk_settle(d);
	disk_uring_close(d->uring);
	atomic_store_explicit(&d->ends, true, memory_order_relaxed);
	for (uint32_t i = 0; i < d->threads_count; i++)
		thread_call(d);
	for (uint32_t i = 0; i < d->threads_count; i++)
		check(pthread_join(d->threads[i].id, NULL) == 0);
	check(pthread_mutex_destroy(&d->take) == 0);
	disk_files_close(&d->files);
	free(d);
}
