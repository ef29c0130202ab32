/* SPDX-License-Identifier: Apache-2.0 */
/* See data_initial.h. */
#include "lcore/host/data_initial.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/crc32c.h"
#include "engine/base/file_replace.h"

enum { FORMAT = 1, FILE_MODE = 0600, FOLDER_MODE = 0700, BURST = 64 };

static struct {
	struct app_initial *head;
	size_t size;
} mapped;

/* The checksum covers the pages, and then the rest of the head. */
static uint32_t
sum_finish(uint32_t pages_sum, struct app_initial head)
{
	head.sum = 0;
	return ~crc32c_add(pages_sum, &head, sizeof(head));
}

/* ---- Reading ----------------------------------------------------------------------- */

/* Returns 0 or an errno. An empty file leaves nothing mapped. */
static int
file_map(const char *path)
{
	struct stat status;
	if (mapped.head != NULL)
		(void)munmap(mapped.head, mapped.size);
	mapped.head = NULL;
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (file < 0)
		return errno;
	int number = fstat(file, &status) == 0 ? 0 : errno;
	if (number == 0 && status.st_size > 0) {
		mapped.size = (size_t)status.st_size;
		void *at = mmap(NULL, mapped.size, PROT_READ, MAP_PRIVATE, file, 0);
		number = at != MAP_FAILED ? 0 : errno;
		mapped.head = at != MAP_FAILED ? at : NULL;
	}
	close(file);
	return number;
}

static bool
is_whole(const struct app_initial *head, size_t size)
{
	if (head == NULL || size < sizeof(*head) || head->format != FORMAT)
		return false;
	const struct app_page *pages = app_initial_pages(head);
	size -= sizeof(*head);
	if (size / sizeof(*pages) != head->pages_count ||
	    sum_finish(crc32c_add(UINT32_MAX, pages, size), *head) != head->sum)
		return false;
	for (uint64_t i = 0; i < head->pages_count; i++) {
		if (pages[i].index >= head->memory_size / STATE_PAGE_SIZE)
			return false;
	}
	return head->name[sizeof(head->name) - 1] == '\0';
}

bool
data_initial_read(
    const char *folder, const struct manifest *m, const struct app_initial **initial, char *error)
{
	char path[DATA_PATH_SIZE];
	bool recorded = manifest_text(m, DATA_INITIAL) != NULL;
	*initial = NULL;
	(void)snprintf(path, sizeof(path), "%s/" DATA_INITIAL, folder);
	int number = file_map(path);
	if (number == ENOENT && !recorded) {
		(void)snprintf(path, sizeof(path), "%s/" DATA_INITIAL ".new", folder);
		return access(path, F_OK) != 0 ||
		       data_fail(
			   error, "--data %.160s: oskr migrate was interrupted: repeat it", folder);
	}
	if (!recorded && manifest_text(m, "mode") != NULL)
		return data_fail(error,
		    "--data %.120s began without " DATA_INITIAL
		    ": move that file to an empty folder",
		    folder);
	if (number != 0 || !is_whole(mapped.head, mapped.size) ||
	    (recorded && manifest_number(m, DATA_INITIAL) != mapped.head->sum))
		return data_fail(error, "--data %.120s: %s: copy it from a peer or a backup", path,
		    number != 0 ? strerror(number) : "it is damaged, or from another migration");
	*initial = mapped.head;
	return true;
}

/* ---- Writing ----------------------------------------------------------------------- */

/* The functions below return 0 or a negative errno. */
static int
contents_write(int file, struct app_initial head, const uint8_t *memory)
{
	static const uint8_t zeroes[STATE_PAGE_SIZE];
	static struct app_page pages[BURST];
	uint64_t end = head.memory_size / STATE_PAGE_SIZE;
	uint32_t sum = UINT32_MAX;
	head.format = FORMAT;
	head.pages_count = 0;
	int status = file_write_all(file, zeroes, sizeof(head));
	for (uint64_t i = 0; status == 0 && i < end;) {
		uint32_t count = 0;
		for (; i < end && count < BURST; i++) {
			pages[count].index = i;
			memcpy(pages[count].bytes, memory + i * STATE_PAGE_SIZE, STATE_PAGE_SIZE);
			count += memcmp(pages[count].bytes, zeroes, STATE_PAGE_SIZE) != 0;
		}
		head.pages_count += count;
		sum = crc32c_add(sum, pages, count * sizeof(*pages));
		status = file_write_all(file, pages, count * sizeof(*pages));
	}
	if (status != 0)
		return status;
	head.sum = sum_finish(sum, head);
	return lseek(file, 0, SEEK_SET) == 0 ? file_write_all(file, &head, sizeof(head)) : -errno;
}

static int
folder_fill(DIR *folder, struct app_initial head, const uint8_t *memory)
{
	struct file_draft draft;
	if (flock(dirfd(folder), LOCK_EX | LOCK_NB) != 0)
		return -EBUSY;
	for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
		const char *name = entry->d_name;
		if (name[0] != '.' && strcmp(name, "lost+found") != 0 &&
		    strcmp(name, DATA_INITIAL ".new") != 0)
			return -ENOTEMPTY;
	}
	int status = file_draft_open(&draft, dirfd(folder), DATA_INITIAL, FILE_MODE);
	if (status == 0)
		status = file_draft_finish(&draft, contents_write(draft.file, head, memory));
	if (status == 0)
		status = file_draft_open(&draft, dirfd(folder), "cluster", FILE_MODE);
	if (status == 0)
		status = file_draft_finish(&draft,
		    file_write_all(draft.file, MANIFEST_MIGRATED, strlen(MANIFEST_MIGRATED)));
	/* The folder's own name may be new, too. */
	return status != 0 || syncfs(dirfd(folder)) == 0 ? status : -errno;
}

bool
data_initial_write(const char *folder, struct app_initial head, const uint8_t *memory, char *error)
{
	bool made = mkdir(folder, FOLDER_MODE) == 0;
	DIR *files = made || errno == EEXIST ? opendir(folder) : NULL;
	int status = files != NULL ? folder_fill(files, head, memory) : -errno;
	if (files != NULL)
		closedir(files);
	if (status != 0 && made)
		(void)rmdir(folder);
	return status == 0 ||
	       data_fail(error, "%.160s: %s: name another directory", folder, strerror(-status));
}
