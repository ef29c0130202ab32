/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What each feature version enables. A node behaves as its epoch's version says, however new its
 * release is, so that releases can run side by side. docs/internals/epochs.md says how to add one.
 * Pure.
 */
#ifndef OSKR_ENGINE_FEATURES_H
#define OSKR_ENGINE_FEATURES_H

#include <stdint.h>

/* The highest version that this build can run. */
uint32_t features_newest(void);

/* The enum commands_version that clients send, for a version from 1 to the newest. */
uint8_t features_commands_version(uint32_t features);

#endif
