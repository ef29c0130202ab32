#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests the durable store from outside, under seeded loads and faults (docs/internals/testing.md).
set -euo pipefail
exec python3 -B "$(dirname "${BASH_SOURCE[0]}")/soak/soak.py" "$@"
