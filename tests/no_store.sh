#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the programs without the store, as on a machine that lacks its libraries, and runs them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

build="build-no-store"
libraries='lua|libssl|libcurl'
programs=(oskr-{cluster,replica,client,sequencer,switch,data,sim,testbed} perf/bench
	perf/attack/oskr-{cluster,replica,client,sequencer,switch,testbed})

case ${1-} in
-h | --help)
	cat <<-END
	Usage: tests/no_store.sh [MESON OPTION...]

	Builds the programs in $build with -Dstore=disabled, while pkg-config finds
	neither Lua, libssl nor libcurl. Then runs every mode briefly, and checks that
	options which need the store are refused.
	END
	exit 0
	;;
esac
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

fail()
{
	echo "no_store: $*" >&2
	exit 1
}

# Shows the output of a command only if it fails.
quietly()
{
	"$@" >"$folder/output" 2>&1 && return
	tail -n 40 "$folder/output" >&2
	fail "failed: $*"
}

# Lets pkg-config see links to all packages but the store's.
libraries_hide()
{
	local paths path file
	IFS=: read -ra paths <<<"${PKG_CONFIG_PATH-}:$(pkg-config --variable=pc_path pkg-config)"
	export PKG_CONFIG_LIBDIR=$PWD/$build/pkgconfig PKG_CONFIG_PATH=
	mkdir -p "$PKG_CONFIG_LIBDIR"
	for path in "${paths[@]}"; do
		[[ -d $path ]] || continue
		for file in "$path"/*.pc; do
			[[ ! -e $file || ${file##*/} =~ ^($libraries) || -e $PKG_CONFIG_LIBDIR/${file##*/} ]] ||
				ln -s "$file" "$PKG_CONFIG_LIBDIR"
		done
	done
}

refused()
{
	local status=0 said
	said=$(timeout 60 "$build/$1" -m pbft "${@:2}" 2>&1) || status=$?
	[[ $status == 2 && $said == "$1: $2 "*-Dstore=enabled && $said != *$'\n'* ]] ||
		fail "$* is not refused in one line: status $status: $said"
}

# Meson would remember the packages of an earlier run; ccache keeps the objects.
rm -rf "$build"
libraries_hide
CC=$(deploy/compiler.sh) meson setup "$build" --buildtype=release -Dstore=disabled "$@" \
	>"$folder/setup" 2>&1 || {
	echo "no_store: meson setup failed: $(grep -im 1 'error:' "$folder/setup")" >&2
	exit 2
}
if grep -iE "(dependency|library) ($libraries)" "$folder/setup"; then
	fail "meson looks for a library of the store"
fi
quietly ninja -C "$build" "${programs[@]}"

for program in "${programs[@]}"; do
	quietly readelf --wide --dynamic --symbols "$build/$program"
	if grep -m 3 -E "NEEDED.*($libraries)| (lua_|SSL_|curl_|store_execute)" "$folder/output"; then
		fail "$program links a part of the store"
	fi
done

modes=$("$build/oskr-cluster" --modes=json |
	python3 -c 'import json, sys; print(*(mode["name"] for mode in json.load(sys.stdin)))')
[[ -n $modes ]] || fail "oskr-cluster lists no modes"
for mode in $modes; do
	quietly "$build/oskr-sim" -m "$mode" --seeds 2
done
# With the store, a quarter of a swarm's seeds draw its workload.
quietly "$build/oskr-sim" -m raft --faults swarm --seeds 12
# The second run recovers the first one's data.
for _ in 1 2; do
	quietly "$build/oskr-cluster" -m pbft -w ycsb-a --records 100 -d 1 --cores one --data "$folder/data"
done
quietly "$build/oskr-testbed" -m pbft -w ycsb-a --records 100 -d 0.01 --warm 0.002

refused oskr-cluster --listen 127.0.0.1:0
refused oskr-cluster --serve "$folder/serve"
refused oskr-cluster --peer-listen 127.0.0.1:0
refused oskr-client --listen 127.0.0.1:0
refused oskr-replica --peer-listen 127.0.0.1:0
refused oskr-replica --workload store
refused oskr-sim --workload store
echo "no_store: passed"
