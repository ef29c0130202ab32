/* SPDX-License-Identifier: Apache-2.0 */
/* See data_manifest.h. */
#include "lcore/host/data_manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/api/message.h"
#include "engine/base/check.h"
#include "engine/base/crc32c.h"
#include "engine/base/file_replace.h"
#include "engine/disk/snapshot.h"

enum {
	TEXT_SIZE = (MANIFEST_TERMS_MAX + 2) * sizeof(struct manifest_term),
	FILE_MODE = 0600,
	FORMAT_1_LAYOUT = 1, /* which that format implies */
	FORMAT_1_MESSAGES = 3,
};

static_assert((int)SNAPSHOT_LAYOUT == FORMAT_1_LAYOUT && (int)MESSAGE_VERSION == FORMAT_1_MESSAGES,
    "released directories need a reader for their versions first; rules_check() refuses them");

void
manifest_init(struct manifest *m, uint64_t id)
{
	*m = (struct manifest){.format = MANIFEST_FORMAT, .id = id};
	manifest_add(m, "layout", NULL, SNAPSHOT_LAYOUT);
	manifest_add(m, "messages", NULL, MESSAGE_VERSION);
}

void
manifest_add(struct manifest *m, const char *name, const char *text, uint64_t number)
{
	check(m->count < MANIFEST_TERMS_MAX);
	struct manifest_term *term = &m->terms[m->count++];
	(void)snprintf(term->name, sizeof(term->name), "%.*s", MANIFEST_WORD_SIZE - 1, name);
	if (text != NULL)
		(void)snprintf(
		    term->value, sizeof(term->value), "%.*s", MANIFEST_WORD_SIZE - 1, text);
	else
		(void)snprintf(term->value, sizeof(term->value), "%lu", number);
}

const char *
manifest_text(const struct manifest *m, const char *name)
{
	for (uint32_t i = 0; i < m->count; i++) {
		if (strcmp(m->terms[i].name, name) == 0)
			return m->terms[i].value;
	}
	return NULL;
}

uint64_t
manifest_number(const struct manifest *m, const char *name)
{
	const char *text = manifest_text(m, name);
	return text != NULL ? strtoull(text, NULL, 10) : 0;
}

/* The id stays last, so that release 0.2.0 gets as far as refusing the format. Returns the size. */
static size_t
text_make(const struct manifest *m, char *text)
{
	size_t size = (size_t)snprintf(text, TEXT_SIZE, "oskr-data %u\n", m->format);
	for (uint32_t i = 0; i < m->count; i++)
		size += (size_t)snprintf(
		    text + size, TEXT_SIZE - size, "%s %s\n", m->terms[i].name, m->terms[i].value);
	uint32_t sum = ~crc32c_add(crc32c_add(UINT32_MAX, text, size), &m->id, sizeof(m->id));
	if (m->format > 1)
		size += (size_t)snprintf(text + size, TEXT_SIZE - size, "checksum %08x\n", sum);
	return size + (size_t)snprintf(text + size, TEXT_SIZE - size, "id %lx\n", m->id);
}

/* The text is valid if writing what was understood of it gives the same text. */
static bool
text_parse(struct manifest *m, const char *text, size_t size)
{
	char copy[TEXT_SIZE];
	char *rest = memcpy(copy, text, size + 1);
	while (rest != NULL && m->count + 2 < MANIFEST_TERMS_MAX) {
		char *value = strsep(&rest, "\n");
		const char *name = strsep(&value, " ");
		if (value == NULL || strcmp(name, "checksum") == 0)
			continue;
		if (strcmp(name, "oskr-data") == 0)
			m->format = (uint32_t)strtoul(value, NULL, 10);
		else if (strcmp(name, "id") == 0)
			m->id = strtoull(value, NULL, 16);
		else
			manifest_add(m, name, value, 0);
	}
	return m->format != 0 && m->id != 0 && text_make(m, copy) == size &&
	       strcmp(copy, text) == 0;
}

static bool
release_refuse(const char *folder, const char *name, uint64_t version, char *error)
{
	return data_fail(error,
	    "--data %.120s: it is of another release (\"%.20s %lu\"): start that release", folder,
	    name, version);
}

static bool
rules_check(const struct manifest *m, const char *folder, char *error)
{
	struct manifest own;
	manifest_init(&own, 0);
	for (uint32_t i = 0; i < own.count; i++) {
		const char *name = own.terms[i].name;
		if (manifest_number(m, name) != manifest_number(&own, name))
			return release_refuse(folder, name, manifest_number(m, name), error);
	}
	return true;
}

/* Returns the size, 0 if there is no such file, or a negative errno. */
static ssize_t
text_read(const char *folder, char *text)
{
	char path[DATA_PATH_SIZE];
	if (snprintf(path, sizeof(path), "%s/cluster", folder) >= (int)sizeof(path))
		return -ENAMETOOLONG;
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (file < 0)
		return errno == ENOENT ? 0 : -errno;
	ssize_t size = read(file, text, TEXT_SIZE - 1);
	size = size < 0 ? -errno : size;
	close(file);
	return size;
}

enum manifest_result
manifest_read(struct manifest *m, const char *folder, char *error)
{
	char text[TEXT_SIZE] = "";
	*m = (struct manifest){0};
	ssize_t size = text_read(folder, text);
	if (size == 0 || strcmp(text, MANIFEST_MIGRATED) == 0)
		return MANIFEST_READ;
	if (size < 0) {
		(void)data_fail(error, "--data %.160s/cluster: %s", folder, strerror((int)-size));
		return MANIFEST_UNUSABLE;
	}
	bool valid = text_parse(m, text, (size_t)size);
	if (m->format > MANIFEST_FORMAT) {
		(void)release_refuse(folder, "oskr-data", m->format, error);
		return MANIFEST_UNUSABLE;
	}
	if (!valid) {
		(void)data_fail(error,
		    "--data %.160s/cluster: it is damaged: restore it, or run oskr-data recover",
		    folder);
		return MANIFEST_DAMAGED;
	}
	if (m->format == 1) {
		manifest_add(m, "layout", NULL, FORMAT_1_LAYOUT);
		manifest_add(m, "messages", NULL, FORMAT_1_MESSAGES);
	}
	return rules_check(m, folder, error) ? MANIFEST_READ : MANIFEST_UNUSABLE;
}

bool
manifest_keys_exist(const struct manifest *m, const char *folder, char *error)
{
	char path[DATA_PATH_SIZE];
	uint64_t count = manifest_text(m, "replica") == NULL ? manifest_number(m, "replicas") : 0;
	for (uint32_t i = 0; count > 1 && i < count; i++) {
		(void)snprintf(path, sizeof(path), "%s/node-%u.pem", folder, i);
		if (access(path, F_OK) != 0)
			return data_fail(error,
			    "--data %.120s is missing: restore it, or as a last resort create it "
			    "empty to get a new key",
			    path);
	}
	return true;
}

bool
manifest_write(const struct manifest *m, const char *folder, char *error)
{
	char text[TEXT_SIZE];
	char path[PATH_MAX];
	size_t size = text_make(m, text);
	int status = snprintf(path, sizeof(path), "%s/cluster", folder) < (int)sizeof(path)
			 ? file_replace(path, FILE_MODE, text, size)
			 : -ENAMETOOLONG;
	return status == 0 ||
	       data_fail(error, "--data %.160s/cluster: %s", folder, strerror(-status));
}
