#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# All tests, from a bare machine: set-up, checks of style, builds with gcc and
# clang, every suite in each, sanitizers, and the quick start's smoke run. Goes
# on after a failure, so that one run tells all; its last line counts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

quick=false
long=false
step_failed=()
begin_s=$SECONDS
declare -A job_pids
# Reports need only line numbers; full debug information would add a fifth to the build time.
asan_options=(--buildtype=debugoptimized -Dc_args=-gline-tables-only "-Db_sanitize=address,undefined"
	-Db_lundef=false -Ddebug_checks=true)

usage()
{
	cat <<-END
	Usage: tests/run.sh [--quick] [--long]

	Runs all tests; builds in build-gcc, build-clang, build-asan, build-tsan.

	  --quick      style, the gcc build and its suites only
	  --long       also the rehearsals with many processes: every mode over memif,
	               namespaces and TAP devices, Ansible, hosts; and job queues and
	               libraries written for Redis (a quarter of an hour more)
	  -h, --help   this text

	The last line is "N passed, N failed": meson's tests of all builds, and the
	checks beside them (style, scripts, builds, quick start) as one each.
	Exit status: 0 nothing failed; 1 something did; 2 a bad option, or packages
	are missing and you are not root.
	END
}

say()
{
	printf '\n==> %s\n' "$*"
}

record()
{
	echo "$1 $2 0" >>"$counts"
}

# Runs a check that is not meson's: it counts as one test.
step()
{
	local name=$1 status=0 from_s=$SECONDS
	shift
	say "$name"
	"$@" </dev/null || status=$?
	if ((status == 0)); then
		record 1 0
		echo "$name: passed ($((SECONDS - from_s)) s)"
	else
		record 0 1
		step_failed+=("$name")
		echo "$name: FAILED with exit status $status ($((SECONDS - from_s)) s)"
	fi
	return $status
}

# Starts a job beside the steps that follow; job_end shows its output and returns its status.
job_start()
{
	local name=$1
	shift
	"$@" </dev/null >"$job_logs/$name" 2>&1 &
	job_pids[$name]=$!
}

job_end()
{
	local status=0
	wait "${job_pids[$1]}" || status=$?
	cat "$job_logs/$1"
	return $status
}

# Suites with processes and disks mostly wait, so the later builds begin beside them, on one core.
# Each is completed, and its errors are shown, in its own step.
build_ahead()
{
	renice -n 19 -p "$BASHPID"
	[[ -f build-asan/build.ninja ]] || CC="ccache clang" meson setup build-asan "${asan_options[@]}"
	[[ -f build-clang/build.ninja ]] || CC="ccache clang" meson setup build-clang --buildtype=release
	ninja -j 1 -C build-clang
	ninja -j 1 -C build-asan
}

# Configures a build folder where it is not yet, and builds all of it, or the targets named.
build()
{
	local folder=$1 compiler=$2
	shift 2
	if [[ ! -f $folder/build.ninja ]]; then
		CC="ccache $compiler" meson setup "$folder" "$@" || return 1
	fi
	ninja -C "$folder" "${targets[@]}"
}

# Runs meson's tests of a build (all, or one suite) and adds their counts.
run_suites()
{
	local folder=$1 name=$2 status=0 log
	shift 2
	log=$folder/meson-logs/testlog.json
	rm -f "$log"
	say "$name: meson test"
	"${fixed_addresses[@]}" meson test -C "$folder" --no-rebuild --print-errorlogs "${short[@]}" "$@" \
		</dev/null || status=$?
	if [[ ! -s $log ]]; then
		echo "$name: meson ran no test"
		record 0 1
		status=1
	else
		python3 -B tests/results.py "$log" "$counts" "$failures"
	fi
	((status == 0)) || step_failed+=("$name: meson test")
}

# The build's targets that the suite runs, a line each.
suite_targets()
{
	meson introspect "$1" --tests | python3 -B -c '
import json, os, sys
folder, wanted = sys.argv[1:]
for test in json.load(sys.stdin):
    if wanted in [suite.split(":")[-1] for suite in test["suite"]]:
        print(os.path.relpath(test["cmd"][0], folder))' "$1" "$2"
}

build_and_run()
{
	local name=$1 folder=$2 compiler=$3
	shift 3
	if step "build with $name" build "$folder" "$compiler" "$@"; then
		run_suites "$folder" "$name" "${suite_options[@]}"
	fi
}

sanitize_addresses()
{
	export ASAN_OPTIONS=abort_on_error=1:detect_stack_use_after_return=1:strict_string_checks=1
	export UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
	suite_options=(--timeout-multiplier 4)
	build_and_run "address and undefined sanitizers" build-asan clang "${asan_options[@]}"
	unset ASAN_OPTIONS UBSAN_OPTIONS
}

sanitize_threads()
{
	mapfile -t targets < <(suite_targets build-gcc tsan)
	((${#targets[@]} > 0)) || return 0
	export TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1
	suite_options=(--timeout-multiplier 8 --suite tsan)
	build_and_run "thread sanitizer" build-tsan clang \
		--buildtype=debugoptimized -Dc_args=-gline-tables-only -Db_sanitize=thread \
		-Db_lundef=false
	targets=()
	unset TSAN_OPTIONS
}

# Prints what failed and the closing line; the exit status is that of the whole run.
finish()
{
	local passed failed skipped
	read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 }
		END { print p + 0, f + 0, s + 0 }' "$counts")
	say "finished in $((SECONDS - begin_s)) s"
	$long || echo "the rehearsals with many processes were left out: --long"
	local name
	for name in "${step_failed[@]}"; do
		echo "FAILED: $name"
	done
	sed 's/^/FAILED: /' "$failures"
	((skipped == 0)) || echo "$skipped skipped"
	echo "$passed passed, $failed failed"
	((failed == 0 && ${#step_failed[@]} == 0 && passed > 0))
}

while (($# > 0)); do
	case $1 in
	--quick) quick=true ;;
	--long) long=true ;;
	-h | --help)
		usage
		exit 0
		;;
	*)
		echo "run: unknown option '$1' (-h lists the options)" >&2
		exit 2
		;;
	esac
	shift
done

say "set-up"
setup_options=()
! $long || setup_options=(--programs)
deploy/setup.sh "${setup_options[@]}" </dev/null

counts=$(mktemp)
failures=$(mktemp)
job_logs=$(mktemp -d)
trap 'rm -rf "$counts" "$failures" "$job_logs"' EXIT
trap 'echo "run: interrupted" >&2; exit 130' INT TERM
# The sanitizers' shadow memory of clang 14 can collide with addresses that newer
# kernels draw at random; where the kernel lets us, they are not drawn.
fixed_addresses=(setarch "$(uname -m)" --addr-no-randomize)
"${fixed_addresses[@]}" true 2>/dev/null || fixed_addresses=()
suite_options=()
targets=()
short=()
$long || short=(--no-suite long)
job_start scripts tests/scripts.sh
step "style" tests/tidy.sh || true
gcc_built=true
# Under the name that the quick start uses, its objects are found in the cache.
gcc=gcc
[[ ! $(command -v cc) -ef $(command -v gcc) ]] || gcc=cc
step "build with gcc, release" build build-gcc $gcc --buildtype=release || gcc_built=false
if $gcc_built; then
	job_start lint nice -n 19 tests/lint.sh --build build-gcc
	$quick || job_start builds build_ahead
fi
step "scripts" job_end scripts || true
! $gcc_built || step "what is installed" tests/package.sh --build build-gcc || true
if $gcc_built; then
	run_suites build-gcc "gcc, release" "${suite_options[@]}"
	step "lint of newer files" job_end lint || true
fi
if ! $quick; then
	job_start regress nice -n 19 perf/regress.sh
	! $gcc_built || job_end builds >/dev/null || true
	# Whole programs run as gcc builds them, and as clang does with its sanitizers. What is
	# simulated is the same in clang's release build as in gcc's, if its hashes are.
	suite_options=(--no-suite e2e --no-suite simulated)
	build_and_run "clang, release" build-clang clang --buildtype=release
	step "the same hashes by gcc and clang" tests/sim/hash.sh \
		build-gcc/tests/sim/sim-here build-clang/tests/sim/sim-here || true
	sanitize_addresses
	sanitize_threads
	# Elsewhere the suites have run them.
	grep -qw avx512_vbmi2 /proc/cpuinfo ||
		step "signatures by an emulated AVX-512" tests/wide.sh --build build-gcc || true
	# No timed test: a machine that is merely busy must pass, and a lasting stall must not.
	step "soak" tests/soak.sh --build build-gcc --minutes 1 -m vr pbft --seed 6 --rounds 1 \
		--bound 20 || true
	step "soak of operations" tests/soak.sh --build build-gcc --minutes 1 -m raft pbft --seed 6 \
		--rounds 4 --layout bundles --app-memory 32 --bound 20 --event member_add \
		member_remove member_replace rotate protocol grow backup || true
	step "instructions per operation" job_end regress || true
	step "quick start, smoke run" deploy/quickstart.sh --smoke --build build-gcc \
		--report build-gcc/report || true
fi
finish
