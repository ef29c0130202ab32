/* SPDX-License-Identifier: Apache-2.0 */
/* See option_list.h. */
#include "config/option_list.h"

#include <errno.h>

#include "config/option_table.h"
#include "config/settings.h"
#include "engine/base/check.h"

void
option_list_set(struct option_list *list, enum option_id id, const char *text)
{
	uint32_t at = 0;
	while (at < list->count && (list->words[at].id != id || id == OPTION_LOG_LEVEL))
		at++;
	check(at < OPTION_LIST_MAX);
	list->words[at] = (struct option_word){id, text};
	list->count += at == list->count;
}

const struct option_word *
option_list_find(const struct option_list *list, enum option_id id)
{
	for (uint32_t i = 0; i < list->count; i++) {
		if (list->words[i].id == id)
			return &list->words[i];
	}
	return NULL;
}

const char *
option_word_name(const struct option_word *word)
{
	return option_row_at(word->id)->name;
}

bool
option_word_is_for(const struct option_word *word, enum program program)
{
	return (option_row_at(word->id)->programs & program) != 0;
}

int
option_word_apply(
    const struct option_word *word, struct options *options, struct config_error *error)
{
	const struct option_row *row = option_row_at(word->id);
	char values[OPTION_VALUES_SIZE] = "no value";
	if ((word->text != NULL) == (row->argument != NULL) &&
	    row->parse(row, word->text, options) == 0)
		return 0;
	if (row->argument != NULL)
		option_row_values(row, values);
	config_error_set(error, 0, "bad value '%.64s' for --%s: give %s",
	    word->text != NULL ? word->text : "", row->name, values);
	return -EINVAL;
}

bool
option_word_holds(const struct option_word *word, const struct options *options)
{
	const struct options_mode *mode = options->mode;
	if (word->id == OPTION_MODE)
		return strcmp(word->text, mode->name) == 0 ||
		       (mode->alias != NULL && strcmp(word->text, mode->alias) == 0);
	if (word->id == OPTION_SET)
		return settings_check(mode->protocol, word->text, NULL) == 0 &&
		       settings_agree(mode->protocol, word->text, options->settings);
	struct options copy;
	memcpy(&copy, options, sizeof(copy));
	/* Padding was copied too, and a parser writes only its field. */
	return option_word_apply(word, &copy, NULL) == 0 &&
	       memcmp((const char *)&copy, (const char *)options, sizeof(copy)) == 0;
}
