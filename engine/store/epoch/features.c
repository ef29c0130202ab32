/* SPDX-License-Identifier: Apache-2.0 */
/* See features.h. */
#include "engine/store/epoch/features.h"

#include "engine/base/check.h"
#include "engine/store/command.h"

static const uint8_t COMMANDS_VERSIONS[] = {
    [1] = COMMANDS_V3, [2] = COMMANDS_V4, [3] = COMMANDS_V5};
static_assert(COMMANDS_VERSION == COMMANDS_V5, "a new commands version needs a feature version");

uint32_t
features_newest(void)
{
	return sizeof(COMMANDS_VERSIONS) - 1;
}

uint8_t
features_commands_version(uint32_t features)
{
	check(features >= 1 && features <= features_newest());
	return COMMANDS_VERSIONS[features];
}
