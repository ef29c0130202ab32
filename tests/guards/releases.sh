#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# releases.sh COMMAND_STREAM: builds that program for the other one of Debian 12 and 13, and compares
# the two builds' digests.
set -euo pipefail

driver=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
other=trixie
grep -q trixie /etc/os-release && other=bookworm
if ((EUID != 0)) || ! command -v mmdebstrap >/dev/null; then
	echo "skipped: needs root and mmdebstrap"
	exit 77
fi
folder=$(mktemp -d -p /tmp)
trap 'rm -rf "$folder"' EXIT

tests/debian.sh "$other" engine/store/script/lua_link.sh "$folder/lua.o" /usr/lib/x86_64-linux-gnu
read -ra compiler < <(tests/debian.sh "$other" deploy/compiler.sh)
tests/debian.sh "$other" "${compiler[@]}" -std=gnu23 -O1 -march=westmere -D_GNU_SOURCE -I. \
	-o "$folder/driver" \
	tests/guards/command_stream.c engine/store/*.c engine/store/{acl,mail,script,stream}/*.c \
	engine/kv/*.c engine/state/{state*,undo}.c engine/apps/app_kv.c engine/base/{check,pulse}.c \
	"$folder/lua.o" -lm

agree()
{
	local here there
	here=$("$driver" "$@") || exit 1
	there=$(tests/debian.sh "$other" "$folder/driver" "$@") || exit 1
	echo "version $1: $here here, $there on $other"
	[[ $here == "$there" ]]
}

agree 4 300000
if agree 3 20000; then
	echo "the stream no longer reaches the known differences of version 3"
	exit 1
fi
