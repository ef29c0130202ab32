#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The CPU time of each lcore of a durable store; perf/lcores.py does the work, -h
# explains.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
command -v python3 >/dev/null || {
	echo "lcores: python3 is missing; run as root: $here/../deploy/setup.sh" >&2
	exit 2
}
exec python3 -B "$here/lcores.py" "$@"
