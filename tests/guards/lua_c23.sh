#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# lua_c23.sh LIBRARY-DIRECTORY: lua_link.sh makes the same object, byte for byte, whether or not Lua
# calls glibc's functions by their C23 names. So scripts get the same results from both.
set -euo pipefail

link=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../engine/store/script/lua_link.sh")
libraries=$(realpath "$1")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

# variant NAME OLD=NEW FUNCTION...: links a copy of Lua with one call renamed and others added.
variant()
{
	mkdir "$1"
	cp "$libraries"/liblua5.1{,-cjson,-bitop}.a "$1"
	objcopy --redefine-sym "$2" "$1/liblua5.1.a"
	printf 'call %s\n' "${@:3}" | as --noexecstack -o "$1/further.o"
	ar r "$1/liblua5.1-cjson.a" "$1/further.o"
	"$link" "$1.o" "$PWD/$1"
}

variant c17 __isoc23_strtoul=strtoul strtoll __isoc99_sscanf
variant c23 strtoul=__isoc23_strtoul __isoc23_strtoll __isoc23_sscanf
grep -q __isoc23_strtoul c23/liblua5.1.a
cmp c17.o c23.o
