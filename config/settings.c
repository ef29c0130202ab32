/* SPDX-License-Identifier: Apache-2.0 */
/* See settings.h. */
#include "config/settings.h"

#include <errno.h>

#include "config/repeats.h"
#include "config/text.h"
#include "engine/base/random.h"

struct assignment {
	struct text name;
	struct text value;
};

/* Reads one NAME=N, and sets *rest to the next one or to NULL. */
static struct assignment
assignment_next(const char **rest)
{
	struct text name = {*rest, strcspn(*rest, "=," REPEATS_SEPARATOR)};
	const char *value = name.data + name.size + (name.data[name.size] == '=');
	size_t size = strcspn(value, "," REPEATS_SEPARATOR);
	*rest = value[size] != '\0' ? value + size + 1 : NULL;
	return (struct assignment){name, {value, size}};
}

static int
assignment_check(const struct protocol *protocol, struct assignment a, struct config_error *error)
{
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const struct protocol_setting *s = &protocol->settings[i];
		uint64_t value;
		if (s->name == NULL || !text_equal(a.name, s->name))
			continue;
		if (text_parse_count(a.value, s->max, &value) == 0 && value >= s->min)
			return 0;
		config_error_set(error, 0, "bad value '%.*s' for --set %s: give %s=%u..%u",
		    (int)a.value.size, a.value.data, s->name, s->name, s->min, s->max);
		return -EINVAL;
	}
	config_error_set(error, 0, "--set: mode %s has no setting '%.*s': leave it out",
	    protocol->name, (int)a.name.size, a.name.data);
	return -EINVAL;
}

int
settings_check(const struct protocol *protocol, const char *text, struct config_error *error)
{
	int result = 0;
	while (text != NULL && result == 0)
		result = assignment_check(protocol, assignment_next(&text), error);
	return result;
}

bool
settings_has(const struct protocol_setting *setting, const char *text)
{
	while (text != NULL && setting->name != NULL) {
		if (text_equal(assignment_next(&text).name, setting->name))
			return true;
	}
	return false;
}

uint32_t
settings_value(const struct protocol_setting *setting, const char *text)
{
	while (text != NULL && setting->name != NULL) {
		struct assignment a = assignment_next(&text);
		uint64_t value;
		if (text_equal(a.name, setting->name) &&
		    text_parse_count(a.value, setting->max, &value) == 0)
			return (uint32_t)value;
	}
	return setting->initial;
}

bool
settings_agree(const struct protocol *protocol, const char *given, const char *actual)
{
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const struct protocol_setting *s = &protocol->settings[i];
		bool omitted = protocol->settings_since[i] != 0 && !settings_has(s, given);
		if (!omitted && settings_value(s, given) != settings_value(s, actual))
			return false;
	}
	return true;
}

uint32_t
settings_hash(const struct protocol *protocol, const char *text)
{
	uint64_t hash = 0;
	for (uint64_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		uint32_t value = settings_value(&protocol->settings[i], text);
		if (value != protocol->settings[i].initial)
			hash ^= random_mix((i + 1) << 32 | value);
	}
	return (uint32_t)hash;
}
