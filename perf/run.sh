#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# All measurements: perf/run.sh COMMAND [options]; -h lists the commands.
# The links beside this file run the command that they are named after.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=$(basename "${BASH_SOURCE[0]}" .sh)
[[ $name == run ]] || set -- "$name" "$@"
command -v python3 >/dev/null || {
	echo "$name: python3 is missing; run as root: $here/../deploy/setup.sh" >&2
	exit 2
}
exec python3 -B "$here/main.py" "$@"
