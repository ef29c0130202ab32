#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# The tests, from a bare machine, in three tiers. Goes on after a failure, so that one run tells
# all; its last line counts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Each part is a function part_NAME; NAME:WORD gives it an argument. They run in this order.
parts_first=(style suites)
parts_ci=(suites_ci tiers installed no_store quickstart asan soak nic lint)
# The tier long, a shard per element. Split one that takes 20 minutes on two cores.
shards=(
	"suites_long:commands"
	"suites_long:uploads"
	"suites_long:members"
	"suites_long:recovery"
	"suites_long:hosts"
	"suites_long:programs"
	"suites_long:rest"
	"suites_long:simulated"
	"instructions scripts"
	"tsan fuzz"
	"packages"
	"image"
	"seeds avx512"
	"clang"
	"lint_deep"
	asan_long:{1,2,3,4}/4
	nic_long:{bookworm,trixie}:{1,2,3,4}/4
	"suites_long:sentinel"
	"suites_long:chores"
	"asan_units"
	"helm"
	"arm64"
	"suites_long:regressions"
)
# On arm64 there is no store, which most of the other parts need.
if [[ $(uname -m) == aarch64 ]]; then
	parts_ci=(suites_ci quickstart)
	shards=(suites_long:{hosts,rest,simulated,regressions} seeds)
fi

tier=quick
shard=
list=false
only=()
match=
step_failed=()
begin_s=$SECONDS
declare -A job_pids
# Reports need only line numbers; full debug information would add a fifth to the build time.
sanitizer_options=(--buildtype=plain -Doptimization=1 -Dc_args=-gline-tables-only -Db_lundef=false)

usage()
{
	cat <<-END
	Usage: tests/run.sh [--quick | --ci | --long] [--shard K/N] [--only PART,...]
	                    [--match REGEX] [--list]

	Without options: every mode's scenarios, conformance and some seeds, the stored data of
	each release, and the main end-to-end stories. Within 15 minutes on two cores.

	  --quick        the same. Its parts: ${parts_first[*]}
	  --ci           adds: ${parts_ci[*]}
	  --long         everything, for some hours: it adds ${#shards[@]} shards to --ci
	  --shard K/N    with --long, only the K-th of N shares of these shards; each K/${#shards[@]}
	                 has a budget of 20 minutes. With --ci, that share is added
	  --list         print the parts of each tier and shard, and run nothing
	  --only LIST    these parts alone, of any tier
	  --match REGEX  of meson's tests, only those with such names
	                 (tests/tiers.py list build-gcc shows them)
	  -h, --help     this text

	Builds in build-gcc, and in other folders named build-*.
	The last line is "N passed, N failed": meson's tests of all builds, and the
	checks beside them as one each. What was skipped is listed above it.
	Exit status: 0 nothing failed; 1 something did; 2 a bad option, or packages
	are missing and you are not root, or GCC 16 is missing.
	END
}

refuse()
{
	echo "run: $* (-h lists the options)" >&2
	exit 2
}

say()
{
	printf '\n==> %d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"
}

record()
{
	echo "$1 $2 ${3:-0}" >>"$counts"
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
	elif ((status == 77)); then
		record 0 0 1
		echo "SKIPPED: $name" | tee -a "$failures"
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
	set -m
	"$@" </dev/null >"$job_logs/$name" 2>&1 &
	set +m
	job_pids[$name]=$!
}

job_end()
{
	local status=0
	wait "${job_pids[$1]}" || status=$?
	cat "$job_logs/$1"
	return $status
}

jobs_stop()
{
	local pid
	for pid in $(jobs -rp); do
		kill -- "-$pid" 2>/dev/null || true
	done
}

has_part()
{
	[[ " ${parts[*]} " == *" $1"[\ :]* ]]
}

# Adds the shards K, K + N, K + 2 N and so on to the parts.
shards_add()
{
	local k=${1%/*} n=${1#*/} words
	if [[ ! $1 =~ ^[1-9][0-9]?/[1-9][0-9]?$ ]] || ((k > n || n > ${#shards[@]})); then
		refuse "--shard needs K/N with 1 <= K <= N <= ${#shards[@]}"
	fi
	for (( ; k <= ${#shards[@]}; k += n)); do
		read -ra words <<<"${shards[k - 1]}"
		parts+=("${words[@]}")
	done
}

parts_list()
{
	local k
	echo "first ${parts_first[*]}"
	echo "ci ${parts_ci[*]}"
	for k in "${!shards[@]}"; do
		echo "$((k + 1))/${#shards[@]} ${shards[k]}"
	done
}

configure()
{
	local folder=$1 compiler=$2
	shift 2
	[[ -f $folder/build.ninja ]] || CC="ccache $compiler" meson setup "$folder" "$@"
}

configure_gcc()
{
	configure build-gcc "$gcc" --buildtype=release && ninja -C build-gcc lcore/metric_rules.h
}

# Builds and runs the tests that the options of tests/tiers.py select, and adds their counts.
suites()
{
	local name=$1 folder=$2
	shift 2
	step "$name: build" tests/tiers.py compile "$folder" --match "$match" "$@" || return
	say "$name: tests"
	# Through a pipe, meson prints a line per test and leaves the cursor alone.
	"${fixed_addresses[@]}" tests/tiers.py run "$folder" --match "$match" "$@" </dev/null | cat ||
		step_failed+=("$name: tests")
	python3 -B tests/results.py "$folder/meson-logs" "$counts" "$failures" ||
		step_failed+=("$name: results")
}

# Runs a command that needs gcc's programs.
with_programs()
{
	tests/tiers.py compile build-gcc --tiers first --suite e2e && "$@"
}

# Without root, the command counts as skipped.
as_root()
{
	((EUID == 0)) || return 77
	"$@"
}

sanitize_addresses()
{
	local -x ASAN_OPTIONS=abort_on_error=1:detect_stack_use_after_return=1:strict_string_checks=1
	local -x UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
	configure build-asan clang-22 "${sanitizer_options[@]}" -Db_sanitize=address,undefined \
		-Ddebug_checks=true
	suites "ASan and UBSan, $1" build-asan --tiers "$@"
}

part_style()
{
	step style tests/tidy.sh
}

part_suites()
{
	OSKR_ONE_SEED=1 suites "gcc, first tier" build-gcc --tiers first
}

part_seeds()
{
	suites "gcc, all seeds of the scenarios" build-gcc --tiers first ci --scenarios
}

part_tiers()
{
	step "every test is in a tier" with_programs tests/tiers.py check build-gcc
}

part_no_store()
{
	step "a build without the store" tests/no_store.sh
}

part_suites_ci()
{
	OSKR_ONE_SEED=1 suites "gcc, tier ci" build-gcc --tiers ci
}

part_installed()
{
	step "what is installed" with_programs tests/package.sh --build build-gcc
}

# Whole programs, and the decoders on their corpora.
part_asan()
{
	sanitize_addresses first ci --suite e2e fuzz
}

part_asan_units()
{
	sanitize_addresses first ci --no-suites e2e fuzz
}

# No timed test: a machine that is merely busy must pass, and a lasting stall must not.
part_soak()
{
	local soak=(with_programs tests/soak.sh --build build-gcc --minutes 1 --seed 6 --bound 20)
	step "soak" "${soak[@]}" -m vr pbft --rounds 1
	step "soak of operations" "${soak[@]}" -m raft pbft --rounds 4 --layout bundles \
		--app-memory 32 --event member_add member_remove member_replace rotate protocol grow backup
}

part_nic()
{
	step "a PCI NIC behind an IOMMU" tests/nic.sh --short
}

part_nic_long()
{
	local release there
	for release in ${1:-bookworm trixie}; do
		there=(as_root tests/debian.sh "$release")
		[[ $release != "$own_release" ]] || there=()
		step "PCI NICs on $release" "${there[@]}" tests/nic.sh --share="${2:-1/1}"
	done
}

part_packages()
{
	step "liboskr as a subproject" tests/package.sh --subproject
	step "installed from a clone" tests/package.sh --clone
	step "Debian packages: build" deploy/package.sh &&
		step "Debian packages" as_root tests/package.sh --packages build-package/packages \
			--release "$own_release"
}

part_image()
{
	step "container image" tests/package.sh --image --release trixie
}

part_fuzz()
{
	step fuzzing tests/fuzz.sh 120
}

part_scripts()
{
	step scripts tests/scripts.sh
}

part_helm()
{
	step "Helm chart: build" ninja -C build-gcc oskr &&
		step "Helm chart" tests/helm/helm_stories.py build-gcc
}

part_lint()
{
	step "lint of newer files" job_end lint
}

part_lint_deep()
{
	step "lint of newer files, on more paths" tests/lint.sh --build build-gcc
}

# The argument is a group of tests/tiers.toml.
part_suites_long()
{
	[[ ${1:-rest} != rest ]] || step "gcc, all targets" ninja -C build-gcc
	suites "gcc, tier long${1:+, $1}" build-gcc --tiers long ${1:+--group "$1"}
}

part_asan_long()
{
	sanitize_addresses long --share "${1:-1/1}"
}

part_tsan()
{
	local -x TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1
	configure build-tsan clang-22 "${sanitizer_options[@]}" -Db_sanitize=thread
	suites TSan build-tsan --suite tsan
}

# Whole programs run as gcc builds them, and as clang does with its sanitizers. What is simulated
# is the same in clang's release build as in gcc's, if its hashes are.
part_clang()
{
	configure build-clang clang-22 --buildtype=release
	step "clang, all targets" ninja -C build-clang || return
	suites "clang, release" build-clang --no-suites e2e simulated
	step "the same hashes by gcc and clang" with_programs tests/sim/hash.sh \
		build-gcc/oskr-sim build-clang/oskr-sim
}

# On a CPU that has it, the suites have run this code.
part_avx512()
{
	grep -qw avx512_vbmi2 /proc/cpuinfo ||
		step "signatures by an emulated AVX-512" tests/wide.sh --build build-gcc
}

# A cross build under qemu-user: the suites of what differs there, and then whole programs.
part_arm64()
{
	local names='channel|crypto_steady|ecdsa|link|mac|merkle|sha256|tunnel|usig'
	names+='|data|phases|undo_large_pages|launch|.*_tsan|lcore_(endpoint|fabric|frame)'
	local match=${match:-^($names)$} programs=(oskr-{cluster,replica,client,sequencer,sim,testbed})
	step "arm64: configure" tests/arm64/configure.sh build-arm64 || return
	suites arm64 build-arm64
	step "arm64: lint" tests/lint.sh --build build-arm64 --shallow crypto/arm64
	step "arm64: programs" ninja -C build-arm64 "${programs[@]}" oskr-{switch,data} perf/bench &&
		step "x86-64: programs" ninja -C build-gcc "${programs[@]}" &&
		step "arm64 beside x86-64" tests/arm64/beside_x86.py build-gcc
}

part_instructions()
{
	step "instructions per operation" perf/regress.sh
}

part_quickstart()
{
	step "quick start, smoke run" deploy/quickstart.sh --smoke --build build-gcc \
		--report build-gcc/report
}

# Prints what failed and the closing line; the exit status is that of the whole run.
finish()
{
	local passed failed skipped
	read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 }
		END { print p + 0, f + 0, s + 0 }' "$counts")
	say "finished in $((SECONDS - begin_s)) s"
	echo "parts${shard:+, with shard $shard}: ${parts[*]}"
	local name
	for name in "${step_failed[@]}"; do
		echo "FAILED: $name"
	done
	sort -r "$failures"
	((skipped == 0)) || echo "$skipped skipped"
	echo "$passed passed, $failed failed"
	((failed == 0 && ${#step_failed[@]} == 0 && passed > 0))
}

while (($# > 0)); do
	case $1 in
	--quick | --ci | --long) tier=${1#--} ;;
	--list) list=true ;;
	--only | --match | --shard)
		[[ -n ${2:-} ]] || refuse "$1 needs a value"
		if [[ $1 == --only ]]; then IFS=, read -ra only <<<"$2"; else declare "${1#--}=$2"; fi
		shift
		;;
	-h | --help)
		usage
		exit 0
		;;
	*) refuse "unknown option '$1'" ;;
	esac
	shift
done
if $list; then
	parts_list
	exit 0
fi
case $tier,$shard in
quick,) parts=("${parts_first[@]}") ;;
quick,*) refuse "--shard goes with --long or --ci" ;;
long,?*) parts=() ;;
*) parts=("${parts_first[@]}" "${parts_ci[@]}") ;;
esac
[[ $tier != long && -z $shard ]] || shards_add "${shard:-1/1}"
((${#only[@]} == 0)) || parts=("${only[@]}")
for part in "${parts[@]}"; do
	declare -F "part_${part%%:*}" >/dev/null || refuse "there is no part '$part'"
done

say "set-up"
setup_options=()
! has_part suites_long || [[ $(uname -m) != x86_64 ]] || setup_options=(--programs)
! has_part helm || setup_options+=(--helm)
! has_part arm64 || setup_options+=(--cross)
! has_part image || setup_options+=(--image)
deploy/setup.sh "${setup_options[@]}" </dev/null
# Under the name that the quick start uses, its objects are found in the cache.
gcc=$(CC='' deploy/compiler.sh)
gcc=${gcc#ccache }
if [[ $gcc == clang* ]]; then
	echo "run: the tests need GCC 16 or later: install it as cc, gcc or gcc-16" >&2
	exit 2
fi
own_release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)

counts=$(mktemp)
failures=$(mktemp)
job_logs=$(mktemp -d)
trap 'jobs_stop; rm -rf "$counts" "$failures" "$job_logs"' EXIT
trap 'echo "run: interrupted" >&2; exit 130' INT TERM
# The sanitizers' shadow memory of clang 14 can collide with addresses that newer
# kernels draw at random; where the kernel lets us, they are not drawn.
fixed_addresses=(setarch "$(uname -m)" --addr-no-randomize)
"${fixed_addresses[@]}" true 2>/dev/null || fixed_addresses=()
if step "configure" configure_gcc; then
	# The linters take the CPU time that the other parts leave.
	! has_part lint || job_start lint nice -n 19 tests/lint.sh --build build-gcc --shallow
	for part in "${parts[@]}"; do
		IFS=: read -ra words <<<"part_$part"
		[[ $part == lint ]] || "${words[@]}" || true
	done
	! has_part lint || part_lint || true
fi
finish
