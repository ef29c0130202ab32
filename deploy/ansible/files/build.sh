#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# For experiment.yml, on one host of each kind: build.sh TREE STAMP VARIANT [MESON OPTION...]
# Turns TREE/source.tar.gz into TREE/programs.tar.gz, whose last file holds STAMP.
set -euo pipefail
cd "$1"
stamp=$2 programs=("$3oskr-"{replica,client,sequencer})
shift 3

# The build of an interrupted experiment may still be running.
exec 9>lock
flock 9
# Only files that differ get a new time, so ninja rebuilds what it must, whatever the clocks say.
rm -rf new
mkdir -p new source
tar -xzmf source.tar.gz -C new --no-same-owner
while read -r file; do
	touch -r "source/$file" "new/$file"
done < <(LC_ALL=C diff -rsq source new | sed -n 's|^Files source/\(.*\) and new/.* are identical$|\1|p')
rm -rf source
mv new source

compiler=$(bash source/deploy/compiler.sh)
if [[ ! -f build/build.ninja || $(cat options) != "$compiler $*" ]]; then
	rm -rf build
	echo "$compiler $*" >options
	CC=$compiler meson setup build source -Dtests=disabled -Dman=disabled -Dwerror=false "$@" |
		tail -n 5
fi
ninja --quiet -C build "${programs[@]}" | tail -n 100
echo "$stamp" >build/built
tar -czf programs.tar.gz -C build "${programs[@]}" built
