/* SPDX-License-Identifier: Apache-2.0 */
/* See survey.h. */
#include "lcore/store/command/survey.h"

#include <curl/curl.h>
#include <string.h>

#include "lcore/store/command/command.h"

enum { BODY_SIZE_MAX = 16384, POLL_MS = 100, HTTP_OK = 200 };

struct request {
	CURL *handle;
	size_t size;
	char body[BODY_SIZE_MAX];
};

/* NOLINTBEGIN(readability-non-const-parameter): the library's type. */
static size_t
body_take(char *bytes, size_t unit, size_t count, void *self)
/* NOLINTEND(readability-non-const-parameter) */
{
	struct request *r = self;
	size_t size = unit * count;
	if (size > sizeof(r->body) - r->size)
		return 0;
	memcpy(r->body + r->size, bytes, size);
	r->size += size;
	return size;
}

/* It goes straight to the member: through no proxy, and after no redirection. */
static void
request_open(struct request *r, const struct cluster_address *member, uint64_t timeout_ms)
{
	char address[COMMAND_ADDRESS_SIZE];
	char url[COMMAND_ADDRESS_SIZE + sizeof("http:///status")];
	command_address(member, address);
	(void)snprintf(url, sizeof(url), "http://%s/status", address);
	r->size = 0;
	r->handle = curl_easy_init();
	curl_easy_setopt(r->handle, CURLOPT_URL, url);
	curl_easy_setopt(r->handle, CURLOPT_PROXY, "");
	curl_easy_setopt(r->handle, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
	/* Do not wait for a name lookup that has outlasted the timeout. */
	curl_easy_setopt(r->handle, CURLOPT_QUICK_EXIT, 1L);
	curl_easy_setopt(r->handle, CURLOPT_WRITEFUNCTION, body_take);
	curl_easy_setopt(r->handle, CURLOPT_WRITEDATA, r);
}

static struct survey_answer
answer_of(const struct request *r, CURLcode result)
{
	long code = 0;
	curl_easy_getinfo(r->handle, CURLINFO_RESPONSE_CODE, &code);
	if (result == CURLE_COULDNT_CONNECT)
		return (struct survey_answer){.failure = "no connection to its TCP port"};
	if (result == CURLE_COULDNT_RESOLVE_HOST)
		return (struct survey_answer){.failure = "its name does not resolve"};
	if (result == CURLE_OPERATION_TIMEDOUT)
		return (struct survey_answer){.failure = "no answer in time"};
	if (result != CURLE_OK && result != CURLE_WRITE_ERROR)
		return (struct survey_answer){.failure = curl_easy_strerror(result)};
	bool whole = result == CURLE_OK && code == HTTP_OK;
	return (struct survey_answer){whole ? json_loadb(r->body, r->size, 0, NULL) : NULL,
	    "another program has its TCP port"};
}

void
survey_take(const struct cluster_file *file, uint64_t timeout_ms, struct survey_answer *answers)
{
	static struct request requests[LIMIT_REPLICAS];
	CURLM *all = curl_multi_init();
	int running = 1;
	for (uint32_t i = 0; i < file->replicas_count; i++) {
		answers[i] = (struct survey_answer){.failure = "not enough memory to ask"};
		request_open(&requests[i], &file->replicas[i], timeout_ms);
		curl_multi_add_handle(all, requests[i].handle);
	}
	while (curl_multi_perform(all, &running) == CURLM_OK && running > 0)
		curl_multi_poll(all, NULL, 0, POLL_MS, NULL);
	for (const CURLMsg *done; (done = curl_multi_info_read(all, &running)) != NULL;) {
		for (uint32_t i = 0; i < file->replicas_count; i++) {
			if (requests[i].handle == done->easy_handle)
				answers[i] = answer_of(&requests[i], done->data.result);
		}
	}
	for (uint32_t i = 0; i < file->replicas_count; i++) {
		curl_multi_remove_handle(all, requests[i].handle);
		curl_easy_cleanup(requests[i].handle);
	}
	curl_multi_cleanup(all);
}
