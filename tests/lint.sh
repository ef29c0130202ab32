#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Linters over the C and Python files that are newer than these checks:
# clang-tidy, flake8, and for Python outside the tests mypy with type annotations demanded.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

build=build
named=()
steps=50000
# These headers need definitions from the file that includes them, and are linted as a part of it.
templates='(crypto/curve/.*|engine/store/command_table|tests/support/mutants_rig'
templates+='|tests/protocols/mysticeti/dag_rig|tests/protocols/autobahn/autobahn_rig'
templates+='|tests/protocols/bft/(checkpoints_rig|cluster_rig|lives_scripts|replays|.*_stories))\.h$'

usage()
{
	cat <<-END
	Usage: tests/lint.sh [--build DIR] [--shallow] [FILE...]

	Lints the FILEs, or all C and Python files, but not those that tests/lint-older.txt names.

	  --build DIR  a configured build folder, for the compiler's arguments ($build)
	  --shallow    the same checks, but the analyzer follows fewer paths: half the time, for CI
	  -h, --help   this text

	Exit status: 0 nothing found; 1 something was; 2 a bad option or a missing tool.
	END
}

while (($# > 0)); do
	case $1 in
	--build)
		build=${2:-}
		shift
		;;
	--shallow) steps=8000 ;;
	-h | --help)
		usage
		exit 0
		;;
	[!-]*) named+=("$1") ;;
	*)
		echo "lint: unknown option '$1' (-h lists the options)" >&2
		exit 2
		;;
	esac
	shift
done
for tool in clang-tidy-22 flake8 mypy ninja; do
	command -v "$tool" >/dev/null || {
		echo "lint: $tool is missing; run as root: $PWD/deploy/setup.sh" >&2
		exit 2
	}
done
[[ -f $build/build.ninja ]] || {
	echo "lint: '$build' is no build folder; make one: meson setup $build" >&2
	exit 2
}

# Newer files with this suffix; tests/subproject is a build of its own.
newer()
{
	git ls-files -co --exclude-standard -- "${named[@]}" | grep "\\$1\$" | sort -u |
		grep -vE '^tests/(vectors|subproject)/' |
		grep -vxFf tests/lint-older.txt | while read -r file; do
		[[ ! -f $file ]] || printf '%s\n' "$file"
	done
}

skipped=$templates
grep -q crypto/arm64/ "$build/compile_commands.json" || skipped+='|^crypto/arm64/'
mapfile -t sources < <(newer '.[ch]' | grep -vE "$skipped")
mapfile -t pythons < <(newer .py)
failed=0

# The build may be gcc's: clang knows not all of its options. The analyzer gives a function up after
# a quarter of the steps that it would take by itself: else it takes a quarter of all tests' time,
# for no finding more.
deep=(-Xclang -analyzer-config -Xclang "max-nodes=$steps")
tidy()
{
	printf '%s\n' "${sources[@]}" | sed -n "/\\.$1\$/p" |
		xargs -r -d '\n' -n 1 -P "$(nproc)" clang-tidy-22 -p "$build/lint" --quiet "${@:2}" \
			--header-filter="$templates" --extra-arg=-Wno-ignored-optimization-argument \
			--extra-arg=-Wno-unused-command-line-argument \
			--extra-arg=-Wno-unknown-warning-option "${deep[@]/#/--extra-arg=}" 2>/dev/null
}

if ((${#sources[@]} > 0)); then
	# clang-tidy analyses a file once per compile command. The first one is the product's. A header
	# is analysed by itself, with the arguments of a source that sees DPDK.
	mkdir -p "$build/lint"
	python3 -c '
import json, os, sys
first = {command["file"]: command for command in reversed(json.load(sys.stdin))}
model = next(first[name] for name in first if name.endswith("/lcore/node/node.c"))
for header in (os.path.abspath(name) for name in sys.argv[1:] if name.endswith(".h")):
    first[header] = {**model, "file": header, "command": model["command"].replace(
        "-c " + model["file"], f"-w -x c -c {json.dumps(header)}")}
json.dump(list(first.values()), sys.stdout)' "${sources[@]}" <"$build/compile_commands.json" \
		>"$build/lint/compile_commands.json"
	tidy c || failed=1
	# Shared structs group their fields by meaning and by owning core, whatever padding that takes.
	tidy h --checks=-clang-analyzer-optin.performance.Padding || failed=1
fi
if ((${#pythons[@]} > 0)); then
	flake8 --max-line-length 100 --extend-ignore E203,W503 "${pythons[@]}" || failed=1
fi
mapfile -t typed < <(newer .py | grep -v '^tests/')
if ((${#typed[@]} > 0)); then
	MYPYPATH=deploy:perf mypy --strict --allow-untyped-calls --follow-imports=silent \
		--cache-dir="$build/mypy-cache" --no-error-summary "${typed[@]}" || failed=1
fi
echo "lint: ${#sources[@]} C and ${#pythons[@]} Python files"
exit "$failed"
