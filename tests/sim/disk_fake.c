/* SPDX-License-Identifier: Apache-2.0 */
/* See disk_fake.h. */
#include "tests/sim/disk_fake.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"

enum { MILLION = 1000000, DEPTH = 4 };

static struct disk_fake_file *
file_at(struct disk_fake *d, const struct disk_place *place)
{
	check(place->file < d->files_count);
	struct disk_fake_file *file = &d->files[place->file];
	check(file->bytes != NULL);
	check(place->size > 0 && place->size % DISK_UNIT == 0 && place->offset % DISK_UNIT == 0);
	check(place->offset <= file->size && place->size <= file->size - place->offset);
	return file;
}

static bool
happens(struct disk_fake *d, uint32_t ppm)
{
	return ppm > 0 && random_below(&d->random, MILLION) < ppm;
}

/* Bytes of the place that are not allocated. */
static uint64_t
space_lacking(const struct disk_fake_file *file, uint64_t offset, uint64_t size)
{
	uint64_t lacking = 0;
	for (uint64_t i = offset / DISK_UNIT; i < (offset + size) / DISK_UNIT; i++)
		lacking += file->held[i] ? 0 : DISK_UNIT;
	return lacking;
}

static bool
space_suffices(const struct disk_fake *d, uint64_t size)
{
	return size == 0 || d->options.size_max == 0 || d->taken + size <= d->options.size_max;
}

static void
space_take(struct disk_fake *d, struct disk_fake_file *file, uint64_t offset, uint64_t size)
{
	d->taken += space_lacking(file, offset, size);
	memset(file->held + offset / DISK_UNIT, true, size / DISK_UNIT);
}

static void
space_release(struct disk_fake *d, struct disk_fake_file *file, uint64_t offset, uint64_t size)
{
	d->taken -= size - space_lacking(file, offset, size);
	memset(file->held + offset / DISK_UNIT, false, size / DISK_UNIT);
	if (offset >= file->used)
		return;
	memset(file->bytes + offset, 0, size < file->used - offset ? size : file->used - offset);
	file->used = offset + size >= file->used ? offset : file->used;
}

static int
file_extend(struct disk_fake_file *file, uint64_t size)
{
	uint8_t *bytes = calloc(1, size);
	bool *held = calloc(size / DISK_UNIT + 1, sizeof(*held));
	check(bytes != NULL && held != NULL);
	if (file->bytes != NULL) {
		memcpy(bytes, file->bytes, file->used);
		memcpy(held, file->held, file->size / DISK_UNIT);
	}
	free(file->bytes);
	free(file->held);
	file->bytes = bytes;
	file->held = held;
	file->size = size;
	return 0;
}

/* Any action but a write. */
static int
space_change(struct disk_fake *d, const struct disk_write *write)
{
	struct disk_fake_file *file = &d->files[write->place.file];
	char name[DISK_FAKE_NAME_SIZE];
	if (write->action == DISK_EXTEND)
		return file_extend(file, write->place.offset);
	if (write->action == DISK_EXCHANGE) {
		memcpy(name, file->name, sizeof(name));
		memcpy(file->name, d->files[write->other].name, sizeof(name));
		memcpy(d->files[write->other].name, name, sizeof(name));
		return 0;
	}
	for (uint64_t i = 0; i <= write->repeats; i++) {
		uint64_t offset = write->place.offset + i * write->stride;
		uint64_t size = write->place.size != 0 ? write->place.size : file->size - offset;
		check(offset <= file->size && size <= file->size - offset);
		if (write->action == DISK_RELEASE)
			space_release(d, file, offset, size);
		else if (space_suffices(d, space_lacking(file, offset, size)))
			space_take(d, file, offset, size);
		else
			return -ENOSPC;
	}
	return 0;
}

/* The file whose `place` is written now. */
static struct disk_fake_file *
file_written(struct disk_fake *d, const struct disk_place *place)
{
	struct disk_fake_file *file = file_at(d, place);
	uint64_t end = place->offset + place->size;
	file->used = end > file->used ? end : file->used;
	space_take(d, file, place->offset, place->size);
	d->written += place->size;
	return file;
}

/* Writes each sector or not, as the seed says. */
static void
write_torn(struct disk_fake *d, const struct disk_write *write)
{
	struct disk_fake_file *file = file_written(d, &write->place);
	const uint8_t *bytes = write->bytes;
	for (uint32_t at = 0; at < write->place.size; at += DISK_FAKE_SECTOR) {
		if (random_below(&d->random, 2) == 0)
			memcpy(
			    file->bytes + write->place.offset + at, bytes + at, DISK_FAKE_SECTOR);
	}
	d->torn++;
}

static void
write_whole(struct disk_fake *d, const struct disk_write *write)
{
	struct disk_fake_file *file = file_written(d, &write->place);
	memcpy(file->bytes + write->place.offset, write->bytes, write->place.size);
}

/* The same file, another offset. */
static void
write_misplaced(struct disk_fake *d, const struct disk_write *write)
{
	struct disk_write elsewhere = *write;
	uint64_t size = file_at(d, &write->place)->size;
	uint64_t places = (size - write->place.size) / DISK_UNIT + 1;
	elsewhere.place.offset = random_below(&d->random, places) * DISK_UNIT;
	write_whole(d, &elsewhere);
	d->misplaced += elsewhere.place.offset != write->place.offset;
}

static bool
fake_write(void *self, const struct disk_write *write)
{
	struct disk_fake *d = self;
	void *bytes = NULL;
	if (write->action != DISK_WRITE && !d->options.slow_space) {
		atomic_store(write->result, space_change(d, write));
		return true;
	}
	if (d->writes_count == DISK_FAKE_WRITES_MAX)
		return false;
	uint64_t latency_ns = d->options.latency_ns;
	if (write->action == DISK_WRITE) {
		const struct disk_place *place = &write->place;
		check((uintptr_t)write->bytes % DISK_UNIT == 0);
		d->unheld += space_lacking(file_at(d, place), place->offset, place->size) != 0;
		bytes = malloc(place->size);
		check(bytes != NULL);
		memcpy(bytes, write->bytes, place->size);
	}
	atomic_store(write->result, DISK_PENDING);
	d->writes[d->writes_count++] = (struct disk_fake_write){
	    .write = *write,
	    .bytes = bytes,
	    .due_ns = d->now_ns + latency_ns + random_below(&d->random, latency_ns + 1),
	};
	d->writes[d->writes_count - 1].write.bytes = bytes;
	return true;
}

static int
write_finish(struct disk_fake *d, const struct disk_write *write)
{
	if (write->action != DISK_WRITE)
		return space_change(d, write);
	if (happens(d, d->options.failing_ppm)) {
		write_torn(d, write);
		return -EIO;
	}
	if (happens(d, d->options.misplacing_ppm))
		write_misplaced(d, write);
	else
		write_whole(d, write);
	return 0;
}

static void
write_free(struct disk_fake *d, uint32_t index)
{
	free(d->writes[index].bytes);
	d->writes[index] = d->writes[--d->writes_count];
}

static int
fake_open(void *self, const char *name)
{
	struct disk_fake *d = self;
	for (uint32_t i = 0; i < d->files_count; i++) {
		if (d->files[i].bytes != NULL && strcmp(d->files[i].name, name) == 0)
			return (int)i;
	}
	return -ENOENT;
}

static int
fake_make(void *self, const char *name, uint64_t size, bool filled)
{
	struct disk_fake *d = self;
	int existing = fake_open(self, name);
	if (existing >= 0 && d->files[existing].size >= size)
		return 0;
	if (d->steps_left == 0)
		return -EIO;
	d->steps_left--;
	if (existing >= 0)
		return file_extend(&d->files[existing], size);
	if (filled && !space_suffices(d, size))
		return -ENOSPC;
	uint32_t free = 0;
	while (free < d->files_count && d->files[free].bytes != NULL)
		free++;
	check(free < DISK_FAKE_FILES_MAX);
	d->files_count += free == d->files_count;
	struct disk_fake_file *file = &d->files[free];
	snprintf(file->name, sizeof(file->name), "%s", name);
	(void)file_extend(file, size);
	file->used = filled ? size : 0;
	space_take(d, file, 0, file->used);
	return 0;
}

static void
fake_peers_read(void *self, const char *name, disk_visitor *visit, void *context)
{
	const struct disk_fake *peer = ((struct disk_fake *)self)->peer;
	for (uint32_t i = 0; peer != NULL && i < peer->files_count; i++) {
		const struct disk_fake_file *file = &peer->files[i];
		if (file->bytes != NULL && strncmp(file->name, name, strlen(name)) == 0)
			visit(context, file->bytes, file->used);
	}
}

static int64_t
fake_size(void *self, uint32_t file)
{
	struct disk_fake *d = self;
	check(file < d->files_count);
	return (int64_t)d->files[file].size;
}

/* As a file system that notes what was written: the rest need not be read. */
static int64_t
fake_used(void *self, uint32_t file)
{
	struct disk_fake *d = self;
	check(file < d->files_count);
	return (int64_t)d->files[file].used;
}

static int
fake_read(void *self, const struct disk_place *place, void *bytes)
{
	struct disk_fake *d = self;
	memcpy(bytes, file_at(d, place)->bytes + place->offset, place->size);
	d->read += place->size;
	return 0;
}

static int
fake_put(void *self, const struct disk_place *place, const void *bytes)
{
	struct disk_fake *d = self;
	const struct disk_write write = {.place = *place, .bytes = bytes};
	if (d->steps_left == 0) {
		if (d->step_tears)
			write_torn(d, &write);
		d->step_tears = false;
		return -EIO;
	}
	if (!space_suffices(d, space_lacking(file_at(d, place), place->offset, place->size)))
		return -ENOSPC;
	d->steps_left--;
	write_whole(d, &write);
	return 0;
}

/* What is under way goes on, or is lost by a crash that comes first. */
static void
fake_settle(void *self)
{
	struct disk_fake *d = self;
	for (uint32_t i = 0; i < d->writes_count; i++)
		d->writes[i].write.result = NULL;
}

void
disk_fake_open(struct disk_fake *d, const struct disk_fake_options *options)
{
	memset(d, 0, sizeof(*d));
	d->options = *options;
	d->steps_left = UINT64_MAX;
	random_init(&d->random, options->seed, 0x6469736b);
	d->disk = (struct disk){
	    .self = d,
	    .depth = DEPTH,
	    .parity = options->parity,
	    .write = fake_write,
	    .make = fake_make,
	    .open = fake_open,
	    .size = fake_size,
	    .used = fake_used,
	    .read = fake_read,
	    .put = fake_put,
	    .settle = fake_settle,
	    .peers_read = fake_peers_read,
	};
}

void
disk_fake_close(struct disk_fake *d)
{
	while (d->writes_count > 0)
		write_free(d, 0);
	for (uint32_t i = 0; i < d->files_count; i++) {
		free(d->files[i].bytes);
		free(d->files[i].held);
	}
	memset(d, 0, sizeof(*d));
}

void
disk_fake_time(struct disk_fake *d, uint64_t now_ns)
{
	check(now_ns >= d->now_ns);
	d->now_ns = now_ns;
	for (uint32_t i = 0; i < d->writes_count;) {
		const struct disk_write *write = &d->writes[i].write;
		if (d->writes[i].due_ns > now_ns) {
			i++;
			continue;
		}
		int result = write_finish(d, write);
		if (write->result != NULL)
			atomic_store(write->result, result);
		write_free(d, i);
	}
}

uint64_t
disk_fake_deadline(const struct disk_fake *d)
{
	uint64_t first = UINT64_MAX;
	for (uint32_t i = 0; i < d->writes_count; i++)
		first = d->writes[i].due_ns < first ? d->writes[i].due_ns : first;
	return first;
}

void
disk_fake_crash(struct disk_fake *d)
{
	while (d->writes_count > 0) {
		uint64_t fate = random_below(&d->random, 3);
		const struct disk_write *write = &d->writes[0].write;
		if (fate == 0 && write->action != DISK_WRITE)
			(void)space_change(d, write);
		else if (fate == 0)
			write_whole(d, write);
		else if (fate == 1 && write->action == DISK_WRITE)
			write_torn(d, write);
		write_free(d, 0);
	}
}

void
disk_fake_rot(struct disk_fake *d, const struct disk_place *place)
{
	uint8_t *bytes = file_at(d, place)->bytes + place->offset;
	uint64_t bit = random_below(&d->random, (uint64_t)place->size * 8);
	bytes[bit / 8] ^= (uint8_t)(1u << (bit % 8));
}

void
disk_fake_remove(struct disk_fake *d, const char *name)
{
	for (uint32_t i = 0; i < d->files_count; i++) {
		if (strcmp(d->files[i].name, name) != 0)
			continue;
		d->taken -= d->files[i].size - space_lacking(&d->files[i], 0,
						   d->files[i].size / DISK_UNIT * DISK_UNIT);
		free(d->files[i].bytes);
		d->files[i].bytes = NULL;
		d->files[i].size = 0;
	}
}
