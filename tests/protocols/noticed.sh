#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# A program with broken_rule.c must fail with the expected text when the rule is broken, and pass
# when it is not.
set -euo pipefail

if (($# < 3)); then
	echo "Usage: noticed.sh RULE TEXT PROGRAM [ARGUMENT]..." >&2
	exit 2
fi
rule=$1 text=$2
shift 2
# A story may need its further seeds to show the fault.
unset OSKR_ONE_SEED

if log=$(OSKR_BREAK=$rule "$@" 2>&1) || ! grep -F -- "$text" <<<"$log"; then
	printf '%s\n' "$log" "noticed.sh: with $rule broken, the run does not fail with '$text'" >&2
	exit 1
fi
exec "$@"
