/* SPDX-License-Identifier: Apache-2.0 */
/* See file.h. */
#include "lcore/store/dump/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/crc32c.h"
#include "engine/base/file_replace.h"
#include "lcore/store/dump/reply.h"

enum {
	CHUNK_SIZE = 256 << 10, /* a chunk ends with the command that reaches this */
	CHUNK_SIZE_MAX = 2 * COMMANDS_UPLOAD_SIZE_MAX,
	FACTS_SIZE = 256,
	FILE_MODE = 0600,
};

enum chunk_type { CHUNK_HEAD = 1, CHUNK_COMMANDS, CHUNK_END };

struct chunk_head {
	uint32_t type;
	uint32_t size;
};

static const char magic[] = "oskr-backup 1\n";

static bool
system_fail(const struct file *f)
{
	return dump_fail("%.300s: %s", f->path, strerror(errno));
}

/* ---- Writing ----------------------------------------------------------------------- */

static bool
bytes_write(struct file *f, const void *bytes, size_t size)
{
	f->sum = crc32c_add(f->sum, bytes, size);
	f->offset += size;
	return fwrite(bytes, size, 1, f->stream) == 1 || system_fail(f);
}

static bool
chunk_write(struct file *f, enum chunk_type type)
{
	const struct chunk_head head = {type, (uint32_t)f->chunk.size};
	f->chunk.size = 0;
	if (head.size == 0)
		return true;
	if (head.size > CHUNK_SIZE_MAX)
		return dump_fail("a command of %u bytes does not fit a backup", head.size);
	if (!bytes_write(f, &head, sizeof(head)) || !bytes_write(f, f->chunk.bytes, head.size))
		return false;
	/* A CRC that covered itself would forget all earlier chunks. */
	const uint32_t sum = f->sum;
	const uint32_t stored = ~sum;
	bool written = bytes_write(f, &stored, sizeof(stored));
	f->sum = sum;
	return written;
}

static enum dump_outcome
file_put(struct dump_sink *sink, const struct dump_command *command)
{
	struct file *f = (struct file *)sink;
	char digits[DUMP_NUMBER_SIZE];
	if (command->db != f->db)
		dump_encode(&f->chunk,
		    DUMP_COMMAND(0, dump_word("SELECT"), dump_number(digits, command->db)));
	f->facts.commands += 1u + (command->db != f->db);
	f->db = command->db;
	dump_encode(&f->chunk, command);
	return f->chunk.size < CHUNK_SIZE || chunk_write(f, CHUNK_COMMANDS) ? DUMP_TAKEN
									    : DUMP_FAILED;
}

static void
fact_add(struct file *f, const char *name, uint64_t number)
{
	char *at = (char *)dump_reserve(&f->chunk, FACTS_SIZE);
	f->chunk.size += (size_t)snprintf(at, FACTS_SIZE, "%s %lu\n", name, number);
}

static int
folder_open(const char *path, int flags)
{
	char copy[PATH_MAX];
	(void)snprintf(copy, sizeof(copy), "%s", path);
	return open(dirname(copy), flags | O_CLOEXEC, FILE_MODE);
}

static bool
draft_name(struct file *f)
{
	int size = snprintf(f->draft, sizeof(f->draft), "%s.%016lx.new", f->path, f->facts.id);
	errno = ENAMETOOLONG;
	return size < (int)sizeof(f->draft);
}

/* Only an earlier backup is replaced, so that a slip of the hand costs no other file. */
static bool
may_replace(const char *path)
{
	struct stat status;
	char begin[sizeof("oskr-backup")] = "";
	if (stat(path, &status) != 0)
		return true;
	FILE *file = S_ISREG(status.st_mode) ? fopen(path, "re") : NULL;
	bool may = file != NULL &&
		   (fgets(begin, sizeof(begin), file) == NULL || strcmp(begin, "oskr-backup") == 0);
	if (file != NULL)
		(void)fclose(file);
	return may || dump_fail("%.300s exists and is no backup: name another file", path);
}

/* A file without a name vanishes with a process that is killed. Not all file systems have them. */
bool
file_create(struct file *f, const char *path)
{
	*f = (struct file){.sink.put = file_put, .path = path, .sum = UINT32_MAX};
	if (!may_replace(path))
		return false;
	if (getrandom(&f->facts.id, sizeof(f->facts.id), 0) < 0)
		return system_fail(f);
	int file =
	    access("/proc/self/fd", X_OK) == 0 ? folder_open(path, O_TMPFILE | O_WRONLY) : -1;
	if (file < 0 && draft_name(f))
		file = open(f->draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
	f->stream = file >= 0 ? fdopen(file, "w") : NULL;
	return f->stream != NULL || system_fail(f);
}

static bool
file_commit(struct file *f)
{
	char link[FACTS_SIZE];
	(void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fileno(f->stream));
	if (fflush(f->stream) != 0 || fsync(fileno(f->stream)) != 0 ||
	    (f->draft[0] == '\0' &&
		(!draft_name(f) || linkat(AT_FDCWD, link, AT_FDCWD, f->draft, AT_SYMLINK_FOLLOW))))
		return system_fail(f);
	errno = -file_rename(AT_FDCWD, f->draft, f->path);
	if (errno != 0)
		return system_fail(f);
	f->draft[0] = '\0';
	return true;
}

bool
file_write(struct file *f, struct dump_store *from, uint64_t time_us)
{
	struct copier_counts *counts = &f->facts.counts;
	struct dump_survey survey;
	if (!from->survey(from, &survey))
		return false;
	f->facts.time_us = time_us;
	f->facts.memory_size = survey.memory_size;
	f->facts.used_size = survey.used_size;
	fact_add(f, "id", f->facts.id);
	fact_add(f, "time-us", time_us);
	fact_add(f, "memory-size", survey.memory_size);
	fact_add(f, "used-size", survey.used_size);
	if (!bytes_write(f, magic, sizeof(magic) - 1) || !chunk_write(f, CHUNK_HEAD) ||
	    !copier_run(from, &f->sink, "keys written", counts) || !chunk_write(f, CHUNK_COMMANDS))
		return false;
	if (counts->refused > 0)
		return dump_fail("the backup would not be complete");
	fact_add(f, "commands", f->facts.commands);
	fact_add(f, "keys", counts->keys);
	fact_add(f, "libraries", counts->libraries);
	fact_add(f, "scripts", counts->scripts);
	return chunk_write(f, CHUNK_END) && file_commit(f);
}

/* ---- Reading ----------------------------------------------------------------------- */

static bool
damage_fail(const struct file *f)
{
	return dump_fail(
	    "%.300s is damaged before byte %lu: use another backup", f->path, f->offset);
}

static bool
bytes_read(struct file *f, void *bytes, size_t size)
{
	size_t got = fread(bytes, 1, size, f->stream);
	f->sum = crc32c_add(f->sum, bytes, got);
	f->offset += got;
	if (ferror(f->stream))
		return system_fail(f);
	return got == size ||
	       dump_fail("%.300s is cut off at byte %lu: copy it again, or use another backup",
		   f->path, f->offset);
}

/* Returns the type, or 0. A zero byte follows the payload in memory. */
static uint32_t
chunk_read(struct file *f)
{
	struct chunk_head head;
	uint32_t stored;
	f->chunk.size = 0;
	if (!bytes_read(f, &head, sizeof(head)))
		return 0;
	if (head.size > CHUNK_SIZE_MAX || head.type < CHUNK_HEAD || head.type > CHUNK_END)
		return damage_fail(f);
	uint8_t *payload = dump_reserve(&f->chunk, head.size + 1);
	if (!bytes_read(f, payload, head.size))
		return 0;
	const uint32_t sum = f->sum;
	if (!bytes_read(f, &stored, sizeof(stored)))
		return 0;
	f->sum = sum;
	f->chunk.size = head.size;
	payload[head.size] = '\0';
	return stored == ~sum ? head.type : damage_fail(f);
}

static uint64_t
fact_of(const struct file *f, const char *name)
{
	size_t size = strlen(name);
	for (const char *line = (const char *)f->chunk.bytes; line != NULL;) {
		if (strncmp(line, name, size) == 0 && line[size] == ' ')
			return strtoull(line + size, NULL, 10);
		line = strchr(line, '\n');
		line = line != NULL ? line + 1 : NULL;
	}
	return 0;
}

bool
file_open(struct file *f, const char *path)
{
	const size_t name_size = sizeof("oskr-backup");
	char first[sizeof(magic) - 1];
	*f = (struct file){.path = path, .stream = fopen(path, "re"), .sum = UINT32_MAX};
	if (f->stream == NULL)
		return system_fail(f);
	if (!bytes_read(f, first, sizeof(first)))
		return false;
	if (memcmp(first, magic, sizeof(first)) != 0)
		return dump_fail("%.300s is %s", path,
		    memcmp(first, magic, name_size) == 0
			? "a backup of a later format: use the release that wrote it"
			: "no backup: name a file that `oskr backup` wrote");
	uint32_t type = chunk_read(f);
	if (type != CHUNK_HEAD)
		return type != 0 && damage_fail(f);
	f->facts.id = fact_of(f, "id");
	f->facts.time_us = fact_of(f, "time-us");
	f->facts.memory_size = fact_of(f, "memory-size");
	f->facts.used_size = fact_of(f, "used-size");
	return true;
}

static bool
command_take(struct file *f, struct reply *r, struct dump_sink *to, struct dump_buffer *words)
{
	struct reply_item head = reply_next(r);
	struct reply arguments = *r;
	if (head.count == 0)
		return damage_fail(f);
	words->size = 0;
	for (uint32_t i = 0; i < head.count; i++) {
		struct reply_item word = reply_next(r);
		if (word.kind != REPLY_TEXT)
			return damage_fail(f);
		dump_append(words, &word.text, sizeof(word.text));
	}
	f->facts.commands++;
	if (!dump_equal(reply_text(&arguments), dump_word("SELECT"))) {
		const struct dump_command command = {f->db, head.count, (void *)words->bytes};
		return to == NULL || to->put(to, &command) == DUMP_TAKEN;
	}
	int64_t db = reply_number(&arguments, -1);
	f->db = (uint32_t)db;
	return (head.count == 2 && db >= 0 && db < COMMAND_DATABASES) || damage_fail(f);
}

bool
file_read(struct file *f, struct dump_sink *to)
{
	struct dump_buffer words = {0};
	struct stat status = {0};
	uint32_t type = 0;
	bool fine = true;
	(void)fstat(fileno(f->stream), &status);
	while (fine && (type = chunk_read(f)) == CHUNK_COMMANDS) {
		for (struct reply r = reply_of(&f->chunk); fine && reply_has_more(r);)
			fine = command_take(f, &r, to, &words);
		dump_progress("MiB checked", f->offset >> 20, (uint64_t)status.st_size >> 20);
	}
	dump_free(&words);
	if (!fine || type == 0)
		return false;
	f->facts.counts = (struct copier_counts){.keys = fact_of(f, "keys"),
	    .libraries = fact_of(f, "libraries"),
	    .scripts = fact_of(f, "scripts")};
	return (type == CHUNK_END && fact_of(f, "commands") == f->facts.commands &&
		   fgetc(f->stream) == EOF) ||
	       damage_fail(f);
}

void
file_close(struct file *f)
{
	if (f->stream != NULL)
		(void)fclose(f->stream);
	if (f->stream != NULL && f->draft[0] != '\0')
		(void)unlink(f->draft);
	dump_free(&f->chunk);
	f->stream = NULL;
}
