#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes one object of Debian's static Lua 5.1, lua-cjson and lua-bitop, in which the calls listed
# below go to hook_NAME instead of NAME (hooks_vm.c, hooks_libc.c). For meson.
set -euo pipefail

if (($# != 2)); then
	echo "Usage: lua_link.sh OUTPUT.o LIBRARY-DIRECTORY" >&2
	exit 2
fi
output=$(realpath "$1")
libraries=$2
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

for name in lua5.1 lua5.1-cjson lua5.1-bitop; do
	ar x "$libraries/lib$name.a"
done
# Files, processes, modules and the debug library are not even linked.
rm ldblib.o linit.o liolib.o loadlib.o loslib.o

# In C23, glibc gives strtol, scanf and their relatives new names, which also accept "0b1". Scripts
# must get the same results from every build of Lua, so the calls get their former names back.
for object in *.o; do
	nm --undefined-only --format=just-symbols "$object" |
		sed -nE 's/^__isoc23_(.*scanf)$/& __isoc99_\1/p; t; s/^__isoc23_(.*)/& \1/p' >renamed
	objcopy --redefine-syms=renamed "$object"
done

# A call that a build of Lua makes differently would change what scripts cost: that is an error.
while read -r object names; do
	called=$(nm --undefined-only --format=just-symbols "$object")
	options=()
	for name in $names; do
		if ! grep -qx -- "$name" <<<"$called"; then
			echo "lua_link.sh: $object does not call $name: use Debian's build of Lua 5.1.5" >&2
			exit 1
		fi
		options+=(--redefine-sym "$name=hook_${name#__}")
	done
	objcopy "${options[@]}" "$object"
done <<-END
	fpconv.o __snprintf_chk free malloc strtod
	lapi.o luaH_get luaH_getn luaH_getnum luaH_next luaH_set luaH_setnum luaS_newlstr
	lauxlib.o lua_checkstack lua_getstack
	lbaselib.o lua_checkstack lua_setmetatable strtoul
	lcode.o luaH_set pow
	ldebug.o luaO_chunkid
	lgc.o strchr
	llex.o luaH_setstr luaS_newlstr
	lmathlib.o acos asin atan atan2 cos cosh exp fmod log log10 pow rand sin sinh srand tan tanh
	lmathlib.o luaL_register
	lobject.o __sprintf_chk luaS_newlstr strtod
	lparser.o luaK_concat luaK_infix luaX_next
	lstrlib.o __sprintf_chk luaL_addlstring luaL_pushresult
	ltable.o luaM_realloc_
	ltablib.o luaL_addlstring
	ltm.o luaH_getstr
	lua_cjson.o lua_tolstring
	lvm.o __sprintf_chk luaD_poscall luaD_precall luaF_findupval luaH_get luaH_getn luaH_set
	lvm.o luaH_setnum luaS_newlstr pow strcoll
	strbuf.o free malloc realloc
END
ld -r -o "$output" ./*.o
