#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests of the scripts themselves, against stand-ins for the measured programs
# that answer at once: options, results, resuming, interruption, failures.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

case ${1:-} in
"") ;;
-h | --help)
	echo "Usage: tests/scripts.sh"
	echo "Tests the scripts in deploy/, perf/ and tests/; exit status 1 when one misbehaves."
	exit 0
	;;
*)
	echo "scripts: unknown option '$1' (-h lists the options)" >&2
	exit 2
	;;
esac

place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
fake=$place/build
passed=0
failed=0

# expect NAME COMMAND...: the command must succeed.
expect()
{
	local name=$1
	shift
	if "$@" >"$place/out" 2>"$place/err"; then
		passed=$((passed + 1))
	else
		failed=$((failed + 1))
		echo "scripts: FAILED: $name"
		sed 's/^/        /' "$place/out" "$place/err"
	fi
}

# Exit status STATUS, nothing on stdout, exactly one line on stderr.
refuses()
{
	local status=0
	"$@" >"$place/refused.out" 2>"$place/refused.err" || status=$?
	[[ $status == 2 && ! -s $place/refused.out && $(wc -l <"$place/refused.err") == 1 ]] || {
		echo "exit status $status"
		cat "$place/refused.out" "$place/refused.err"
		return 1
	}
}

# `!` before a command would hide its failure from errexit.
fails()
{
	if "$@"; then
		echo "succeeded, but should fail: $*"
		return 1
	fi
}

helps()
{
	[[ $("$1" -h 2>"$place/help.err" | wc -l) -ge 2 && ! -s $place/help.err ]]
}

fake_cluster()
{
	cat <<-'END'
	#!/usr/bin/env -S python3 -S
	import json, os, sys, time
	words = sys.argv[1:]
	words = words[words.index("--") + 1:] if "--" in words else words
	if words == ["--modes=json"]:
	    names = os.environ.get("FAKE_MODES", "unreplicated unreplicated-signed").split()
	    json.dump([dict(number=i, name=name, alias=None, title=name.title(),
	                    flags={"neobft": ["sequenced", "stamps_batches"], "hotstuff": ["votes_signed"],
	                           "minbft-simulated": ["trusted_counter", "requests_signed"]}.get(name, []),
	                    description=f"all about {name}", replicas_per_fault=3, replicas_base=1,
	                    fault_model="none" if "unreplicated" in name else
	                    "crash" if name == "raft" else "byzantine",
	                    rotates="hotstuff" in name, messages={})
	               for i, name in enumerate(names)], sys.stdout)
	    sys.exit(0)
	if words == ["--help"]:
	    print(os.environ.get("FAKE_HELP", ""))
	    sys.exit(0)
	value = lambda name, usual=None: words[words.index(name) + 1] if name in words else usual
	if value("--network") == "moon":
	    print("oskr-cluster: --network: line 2: no such region")
	    sys.exit(2)
	if "--dry-run" in words:
	    print(json.dumps({"protocol": value("-m"),
	                      "round_trip_ms": 250 if value("-m") == "raft" else 300}, indent=1))
	    sys.exit(0)
	with open("/dev/null" if "--node-cores" in words else os.environ["FAKE_LOG"], "a") as log:
	    log.write(" ".join(words) + "\n")
	if os.environ.get("FAKE_SLEEP"):
	    time.sleep(float(os.environ["FAKE_SLEEP"]))
	if os.environ.get("FAKE_FAIL", "-") in words:
	    sys.exit("oskr-cluster: no memory for the pool")
	clients = int(value("-t"))
	rate = 50000.0 if value("-m") == "unreplicated-signed" else 3e6
	rate = 900000.0 if "batch" in words else rate
	rate = min(rate, clients * 5e5)
	figures = {"throughput": rate, "errors": int(os.environ.get("FAKE_ERRORS", "0"))}
	for name in ("p50_us", "p90_us", "p99_us", "p999_us", "max_us", "mean_us"):
	    figures[name] = clients * 1e6 / rate
	figures.update(n=4, f=1, lcores=2, cpu_us_per_op=3.0, nodes=[
	    {"role": "replica", "lcore": 0}, {"role": "replica", "lcore": 0},
	    {"role": "replica", "lcore": 0}, {"role": "replica", "lcore": 1},
	    {"role": "client", "lcore": 1}])
	figures["reply_quorum"] = 4 if value("-m") == "zyzzyva" else 2
	for node in figures["nodes"]:
	    client = node["role"] == "client"
	    node.update(signatures=0 if client else 100, verifications=200 if client else 0)
	    node.update({"completed": 100} if client else {}, rx_frames=300, tx_frames=100)
	mode, f = value("-m"), int(value("-f", 1))
	signs = mode == "minbft-simulated"
	figures.update(protocol=mode, n=3 * f + 1, f=f, clients=clients, batch=int(value("-b", 100)),
	               adaptive="--adaptive" in words, mtu=int(value("--mtu", 1500)), workload="null",
	               auth="mac", request_auth=value("--request-auth", "sign" if signs else "mac"),
	               reply_auth=value("--reply-auth", "sign" if "signed" in mode else "mac"),
	               message_delays=5, messages_per_op=3.0, bytes_per_op=700.0, macs_per_op=4.0,
	               hashed_bytes_per_op=100.0, busiest_node="r0", busiest_us_per_op=0.5,
	               node_costs=[{"node": "r0", "us_per_op": 2.0}, {"node": "c0", "us_per_op": 1.0}],
	               network=value("--network"), round_trip_ms=250 if mode == "raft" else 300,
	               simulated="testbed" in sys.argv[0], timeline_step_ms=100,
	               departure="no gap agreement" if mode == "neobft" else None,
	               timeline=[{"t": i / 10, "throughput": 0 if i == 1 else rate,
	                          "p50_us": None if i == 1 else 20} for i in range(3)])
	if signs:
	    figures["counter_cost_us"] = float(value("--counter-cost", 0))
	if mode == "neobft":
	    figures.update(sequencers=1, stamp_batch=int(value("--stamp-batch", 1)))
	if "--kill-leader-at" in words:
	    figures["crash"] = {"killed_s": 0.1, "gap_ms": 250}
	    figures["events"] = [{"t": 0.1, "what": "crash leader (r0)"}]
	if "--node-cores" in words:
	    figures.update(throughput=1e5 * int(value("--node-cores")), bottleneck={"text": "r0's CPU"})
	if "--network" in words:
	    # An operation takes 0.3 s until the mode's capacity is reached.
	    rate = min(clients / 0.3, 1e6 if mode == "raft" else 1000)
	    figures.update(throughput=rate, p50_us=clients * 1e6 / rate, p99_us=clients * 2e6 / rate)
	figures.update(json.loads(os.environ.get("FAKE_MORE", "{}")))
	if "--instances" in words:
	    # An operation takes 2 us and 0.1 us for each instance, or ever less; half a
	    # microsecond of it is lcore 0's, the others share the rest.
	    instances = int(value("--instances"))
	    eal = sys.argv[1:sys.argv.index("--")]
	    lcores = instances + 1 if "--lcores" in eal else len(eal[eal.index("-l") + 1].split(","))
	    us = 2 + 0.1 * instances if value("-m") == "pbft" else 3 - 0.05 * instances
	    us += 2 if os.environ.get("FAKE_BENT") and instances == 4 else 0
	    shares = [us] if lcores == 1 else [0.5] + [(us - 0.5) / (lcores - 1)] * (lcores - 1)
	    figures.update(throughput=1e5, seconds=2.0, operations=200000,
	                   lcores_busy=[0.1 * share for share in shares])
	    for node in figures["nodes"][:4]:
	        node.update(batches=10, executed=430)
	if value("-m") == os.environ.get("FAKE_DISTURBED"):
	    figures.update(cpu_taken=0.31, cpu_stolen=0.02, disturbed=True)
	if os.environ.get("FAKE_PHASES"):
	    # The second run takes five times as long: a median does not show it.
	    us = clients / 100 * (5 if open(os.environ["FAKE_LOG"]).read().count("\n") == 2 else 1)
	    figures["phases"] = {side: {"receive": us, "prove": 3 * us, "client": on_clients * us}
	                         for side, on_clients in (("replicas", 0), ("clients", 1))}
	with open(value("--json"), "w") as file:
	    json.dump(figures, file)
	END
}

fake_bench()
{
	cat <<-'END'
	#!/usr/bin/env -S python3 -S
	import json, os, sys
	name = sys.argv[sys.argv.index("--") + 1 if "--" in sys.argv else 1]
	if name == "crypto":
	    print(json.dumps({"job": "aes-cmac", "bytes": 64, "ns_per_op": 25}))
	    print(json.dumps({"job": "sha256-page", "bytes": 1024, "ns_per_op": 1024}))
	    sys.exit(0)
	ring = float(os.environ.get("FAKE_RING", "1e7"))
	rate = {"ring-echo": ring, "sign": 5e4, "verify": 4e4}[name]
	print(json.dumps({"bench": name, "window": 1, "ops_per_s": rate,
	                  "ns_per_op": 1e9 / rate, "rtt_ns": 1000}))
	END
}

sweep_small()
{
	perf/sweep.sh --build "$fake" -m unreplicated,unreplicated-signed -t 1,4 --repeats 2 \
		--seconds 1 --out "$place/sweep" "$@"
}

sweep_writes_results()
{
	: >"$FAKE_LOG"
	sweep_small
	[[ $(wc -l <"$FAKE_LOG") == 8 && $(wc -l <"$place/sweep/sweep.csv") == 5 ]]
	[[ $(find "$place/sweep/runs" -name '*.json' | wc -l) == 8 ]]
	grep -q '<svg' "$place/sweep/curve.svg"
	[[ -s $place/sweep/curve.png ]]
	python3 -B -m json.tool "$place/sweep/sweep.json" >/dev/null
}

sweep_resumes()
{
	: >"$FAKE_LOG"
	rm "$(find "$place/sweep/runs" -name '*signed-t4*-2.json')"
	sweep_small
	[[ $(cat "$FAKE_LOG") == "-m unreplicated-signed -t 4 "* && $(wc -l <"$FAKE_LOG") == 1 ]]
}

sweep_runs_another_command_anew()
{
	: >"$FAKE_LOG"
	sweep_small -- --app kv
	[[ $(grep -c -- '--app kv' "$FAKE_LOG") == 8 ]]
}

sweep_fresh_runs_all()
{
	: >"$FAKE_LOG"
	sweep_small --fresh
	[[ $(wc -l <"$FAKE_LOG") == 8 ]]
}

sweep_takes_rates()
{
	: >"$FAKE_LOG"
	perf/sweep.sh --build "$fake" -m 'unreplicated --reply-auth batch' --rates 1000,2000 \
		--repeats 1 --seconds 1 --out "$place/rates"
	grep -q -- '--reply-auth batch -t 256 --rate 2000' "$FAKE_LOG"
}

# Interrupted in its second run: says so, keeps the first, leaves no child.
sweep_makes_the_table()
{
	: >"$FAKE_LOG"
	perf/sweep.sh --table --build "$fake" --workers 1 --repeats 2 --seconds 1 --out "$place/table"
	# Three rows with 1 and 64 clients, twice; nothing again.
	[[ $(wc -l <"$FAKE_LOG") == 16 && $(wc -l <"$place/table/table.csv") == 5 ]]
	grep -q '^| unreplicated, a signature a reply | 1 | 64 | 50 |.*154 K.*| signed replies |$' "$place/table/table.md"
	grep -q '<svg' "$place/table/table.svg"
	python3 -B -m json.tool "$place/table/table.json" >/dev/null
	: >"$FAKE_LOG"
	perf/sweep.sh --table --build "$fake" --workers 1 --repeats 2 --seconds 1 --out "$place/table"
	[[ $(wc -l <"$FAKE_LOG") == 0 ]]
	fails perf/sweep.sh --table --build "$fake" --workers 1 --rows 'no such row'
}

sweep_stops_cleanly()
{
	local status=0 child
	: >"$FAKE_LOG"
	FAKE_SLEEP=1 perf/sweep.sh --build "$fake" -m unreplicated -t 1,2,3 --repeats 1 \
		--seconds 1 --out "$place/stopped" &
	child=$!
	while (($(wc -l <"$FAKE_LOG") < 2)); do
		kill -0 "$child"
		sleep 0.1
	done
	kill -INT "$child"
	wait "$child" || status=$?
	[[ $status == 130 && $(find "$place/stopped/runs" -name '*.json' | wc -l) == 1 ]]
	fails grep -las "$fake/oskr-cluster" /proc/[0-9]*/cmdline
}

sweep_tells_failures()
{
	local status=0
	FAKE_FAIL=unreplicated-signed sweep_small --fresh 2>"$place/told" || status=$?
	[[ $status == 1 && $(grep -c 'no memory for the pool' "$place/told") == 4 ]]
	grep -q '4 of 8 runs failed' "$place/told"
}

ratio_judges()
{
	perf/ratio.sh --build "$fake" --repeats 1 --seconds 1 --json "$place/ratio.json" \
		>"$place/ratio"
	# Fakes: 3 M of 10 M; 50 K of the tighter 40 K, twice; 900 K of 50 K; 2 us of 1 us.
	python3 -B - "$place/ratio.json" <<-'END'
	import json, sys
	ratios = {r["key"]: r for r in json.load(open(sys.argv[1]))["ratios"]}
	shown = {key: (round(r["ratio"], 3), r["holds"]) for key, r in ratios.items()}
	assert shown == {"mac": (0.3, True), "none": (0.3, False), "bursts": (1.25, True), "signed": (1.25, True),
	                 "batch": (18.0, True), "latency": (2.0, True)}, shown
	assert ratios["signed"]["bound_of"] == "verify"
	END
	grep -q 'at least 0.5: MISSED' "$place/ratio"
	fails perf/ratio.sh --build "$fake" --repeats 1 --seconds 1 --strict
}

artifact_judges()
{
	local status=0 runs
	: >"$FAKE_LOG"
	FAKE_MORE='{"replica_us_per_op": 0.5}' \
		perf/artifact.sh --build "$fake" --repeats 2 --seconds 1 --out "$place/artifact" \
		--figures --only ratio >"$place/artifact.out" || status=$?
	runs=$(python3 -B -c 'import json; print(len(json.load(open("perf/claims.json"))["runs"]))')
	# Fakes: 3 M ops/s whatever the mode, so that ratios are 1.
	[[ $status == 1 && $(grep -c -- '--warm 0.3' "$FAKE_LOG") == $((2 * runs)) ]]
	grep -q '^1 .*0.2 to 0.5  MISSED' "$place/artifact.out"
	grep -q '^1 .*0.85 to 1.5  holds' "$place/artifact.out"
	grep -q '^\$ perf/run.sh ratio' "$place/artifact/ratio.txt"
	[[ -s $place/artifact/ratio.json ]]
	grep -q '^| .unreplicated --mtu 9000 -t 512. | 4 | 3 M | 171 us .*| MTU 9000 |$' "$place/artifact/protocols.md"
	fails perf/artifact.sh --check "$place/artifact/results.json" >"$place/artifact.again"
	diff <(grep -E 'holds|MISSED' "$place/artifact.out") <(grep -E 'holds|MISSED' "$place/artifact.again")
	refuses perf/artifact.sh --check "$place/artifact/ratio.json"
	refuses perf/artifact.sh --only nothing
}

compare_prints()
{
	: >"$FAKE_LOG"
	FAKE_MODES="unreplicated raft pbft neobft minbft-simulated hotstuff" perf/compare.sh \
		--build "$fake" --repeats 1 --seconds 1 -f 2 --out "$place/compare" >"$place/told"
	grep -q -- '^-m pbft -b 64 --adaptive -f 2 -t 512 ' "$FAKE_LOG"
	grep -q -- '^-m unreplicated -t 1 ' "$FAKE_LOG"
	python3 -B - "$place/compare/compare.md" <<-'END'
	import re, sys
	parts = dict(part.split("\n", 1) for part in open(sys.argv[1]).read().split("## ")[1:])
	def marks(title):
	    return dict(re.findall(r"^\| `(.*)` .*\| (.*) \|$", parts[title], re.M))
	counters = {"minbft-simulated": "0 us per counter call",
	            "minbft-simulated --counter-cost 16": "16 us per counter call"}
	for title, requests in (("Byzantine faults, batched", "MACs on requests"),
	                        ("Byzantine faults, batched, signed requests", "signed requests")):
	    assert marks(title) == {"pbft": "", **counters, "hotstuff": "signed votes",
	                            "neobft": "batches of up to 64, partial ones at once"}
	    assert f"f = 2, {requests}," in parts[title] and "batches of up to 64" in parts[title]
	    assert "Departure of `neobft`: no gap agreement" in parts[title]
	assert marks("Crash faults, unbatched") == {"raft": ""}
	assert "no batching" in parts["Byzantine faults, unbatched"]
	assert ("| `pbft` | 7 | 3 M | 171 us | 171 us | 2 us | 5 | 3 | 700 | 0.5 us (r0) | 3 us "
	        "| replicas, 67 % |") in parts["Byzantine faults, batched"]
	END
	refuses perf/compare.sh --repeats 0
}

# The marks come from what the runs report: MinBFT's signatures are in no option here.
sweep_marks_unequal_terms()
{
	FAKE_MODES="raft pbft zyzzyva neobft minbft-simulated" perf/run.sh sweep --build "$fake" -t 4 \
		-m pbft,zyzzyva,minbft-simulated,neobft,raft -m 'pbft --mtu 9000' --repeats 1 \
		--out "$place/marks"
	python3 -B - "$place/marks" <<-'END'
	import csv, sys
	marks = [row["unequal"] for row in csv.DictReader(open(sys.argv[1] + "/sweep.csv"))]
	assert marks == ["", "", "signed requests; 0 us per counter call", "no batching",
	                 "crash faults", "MTU 9000"], marks
	drawn = open(sys.argv[1] + "/curve.svg").read()
	for text in ("neobft: no batching.", "Departure of neobft: no gap agreement"):
	    assert text in drawn, text
	assert "simulated)" not in drawn
	END
}

sweep_follows_the_network()
{
	local words=(perf/sweep.sh --build "$fake" -m 'pbft,raft' --out "$place/world")
	: >"$FAKE_LOG"
	FAKE_MODES="raft pbft" "${words[@]}" --network world --simulated >"$place/told"
	grep -q -- '^-m raft -t 65535 -d 6.05 --warm 6.02 --network world --round-trip 300' "$FAKE_LOG"
	# pbft is saturated by 300 clients: two points beyond that are enough.
	[[ $(grep -c -- '^-m pbft -t .* -d 6' "$FAKE_LOG") == 4 ]]
	[[ $(grep 'not reached its knee' "$place/told") == "raft has"* ]]
	grep -q '^mode (simulated)' "$place/told"
	grep -q SIMULATED "$place/world/curve.svg"
	[[ $(grep -c ',True,world,' "$place/world/sweep.csv") == 11 ]]
	# Simulated runs are never taken for real ones.
	FAKE_MODES="raft pbft" "${words[@]}" --network world -t 1 --seconds 6.05 --warm 6.02
	[[ $(grep -c ',False,world,' "$place/world/sweep.csv") == 2 ]]
	refuses "${words[@]}" --network moon
	grep -q 'line 2: no such region' "$place/refused.err"
}

plots_are_written()
{
	FAKE_MODES="raft pbft" perf/run.sh plots --build "$fake" -t 1,64 -n 4,64 -m pbft --simulated \
		--out "$place/plots"
	for name in load peak latency failover; do
		grep -q SIMULATED "$place/plots/$name.svg"
		grep -q ',True,' "$place/plots/$name.csv"
	done
	[[ $(cut -d, -f2,20 "$place/plots/peak.csv" | xargs) == "clients,n 64,4 64,64" ]]
	grep -q 'crash leader' "$place/plots/failover.svg"
	[[ $(grep -o '<svg' "$place/plots/index.html" | wc -l) == 8 ]]
	grep -q '& outage' "$place/plots/tables.tex"
	grep -q '& 250 ms' "$place/plots/tables.tex"
}

# Only what is between the marks changes, and nothing does after a disturbed measurement.
publish_rewrites_the_pages()
{
	local words=(perf/run.sh publish --build "$fake" --repeats 1 --pages "$place/pages"
		--out "$place/published")
	mkdir -p "$place/pages/docs/measuring" "$fake/meson-info"
	cp README.md "$place/pages"
	cp docs/measuring/performance.md "$place/pages/docs/measuring"
	export FAKE_MODES=raft
	refuses "${words[@]}"
	echo '[{"name": "buildtype", "value": "release"}]' >"$fake/meson-info/intro-buildoptions.json"
	FAKE_DISTURBED=raft fails "${words[@]}"
	cmp README.md "$place/pages/README.md"
	"${words[@]}"
	for page in README.md docs/measuring/performance.md; do
		grep -q '^| .raft. .* 3 M | 171 us ' "$place/pages/$page"
		diff <(sed '/<!-- measured/,/<!-- end/d' "$page") \
			<(sed '/<!-- measured/,/<!-- end/d' "$place/pages/$page")
	done
	grep -q '<svg' "$place/pages/docs/measuring/failover-crash.svg"
}

versus_gives_intervals()
{
	FAKE_MODES=raft perf/run.sh versus "$fake" --build "$fake" --repeats 6 >"$place/versus"
	grep -q '^raft  *1.00 (1.00 to 1.00)' "$place/versus"
	refuses perf/run.sh versus "$fake" --build "$fake" -m pigeon
	PYTHONPATH=perf python3 -B -c 'from harness.turns import interval
assert [interval(range(1, n + 1)) for n in (5, 6, 11, 20)] == [None, (1, 6), (2, 10), (6, 15)]'
}

protocols_judges()
{
	local status=0
	FAKE_MODES="unreplicated pbft hotstuff zyzzyva" perf/protocols.sh --build "$fake" \
		--repeats 1 --seconds 1 --strict --json "$place/protocols.json" >"$place/protocols" ||
		status=$?
	# Fakes: a signature 20 us, a verification 25 us; 3 M ops/s, 500 K of one client.
	python3 -B - "$place/protocols.json" <<-'END'
	import json, sys
	rows = {(r["mode"], r["row"]): r for r in json.load(open(sys.argv[1]))["rows"]}
	assert len(rows) == 12, list(rows)
	signed = rows["pbft", "signed"]["bound"]
	assert round(signed["bound"]) == round(2e6 / (4 * 20 + 2 * 25)), signed
	assert round(signed["placed_bound"]) == round(1e6 / (20 + 2 * 25)), signed
	own = rows["pbft", "signed"]["own"]
	assert (own["signatures"], own["verifications"], own["sum_us"]) == (4, 2, 130), own
	assert round(own["cpu_of_sum"], 3) == round(3 / 130, 3), own
	assert rows["zyzzyva", "signed"]["bound"]["verifications_per_op"] == 4
	path = rows["hotstuff", "alone"]["bound"]
	assert path["path_us"] == 3 * (20 + 2 * 2 * 25), path
	assert path["placed_path_us"] >= path["path_us"], path
	# One certificate, by hand: on one lcore all of it, one after the other; on lcores of
	# their own a vote, two verified, and two of those in the certificate.
	sys.path.insert(0, "perf")
	from harness.chain_model import Chain
	assert Chain([0] * 4, 0, 3, 1, 1, (20, 25)).operation_us() == 3 * 20 + 7 * 25
	assert Chain([0, 1, 2, 3], 4, 3, 1, 1, (20, 25)).operation_us() == 20 + 4 * 25
	told = {(r["mode"], d["field"]): d["holds"] for r in rows.values() for d in r["demands"]}
	assert told["pbft", "cpu_us_per_op"] and told["pbft", "of_bound"], told
	assert told["hotstuff", "of_path"] and told["zyzzyva", "of_pbft"], told
	END
	[[ $status == 0 ]]
	# The same, but a hundred times later.
	sed 's/\* 1e6 \/ rate/* 1e8 \/ rate/' "$fake/oskr-cluster" >"$place/slow"
	mkdir -p "$place/late/perf"
	cp "$fake/perf/bench" "$place/late/perf/"
	install -m 755 "$place/slow" "$place/late/oskr-cluster"
	FAKE_MODES="pbft" fails perf/protocols.sh --build "$place/late" --repeats 1 --seconds 1 \
		--strict >"$place/protocols"
	grep -q 'at most 40 us median: 200 MISSED' "$place/protocols"
}

protocols_needs_a_protocol()
{
	fails perf/protocols.sh --build "$fake" --repeats 1
	FAKE_MODES="pbft" fails perf/protocols.sh --build "$fake" --repeats 1 -m hotstuff
	FAKE_MODES="pbft" FAKE_ERRORS=1 fails perf/protocols.sh --build "$fake" --repeats 1 \
		--rows fast
}

where_shares()
{
	: >"$FAKE_LOG"
	FAKE_PHASES=1 perf/where.sh --build "$fake" --rows 'pbft fast, one' --repeats 3 --seconds 1 \
		--json "$place/where.json" >"$place/told"
	[[ $(wc -l <"$FAKE_LOG") == 3 ]]
	grep -q 'pbft fast, one client: 500 Kops/s, 3 us of CPU an operation' "$place/told"
	grep -q 'clients us .* 0.01 .* 0.03 .* 0.01 .* 0.05$' "$place/told"
	grep -q 'share .* 22.2% .* 66.7% .* 11.1% .* 100.0%$' "$place/told"
	python3 -B - "$place/where.json" <<-'END'
	import json, sys
	(row,) = json.load(open(sys.argv[1]))["rows"]
	assert row["phases"]["replicas"] == {"receive": 0.01, "prove": 0.03, "client": 0}, row
	END
}

where_tells_failures()
{
	fails perf/where.sh --build "$fake" --repeats 1 --seconds 1 2>"$place/told"
	grep -q 'counts no phases' "$place/told"
	FAKE_PHASES=1 FAKE_FAIL=zyzzyva fails perf/where.sh --build "$fake" --rows zyzzyva
}

scale_small()
{
	FAKE_MODES="pbft hotstuff" perf/scale.sh --build "$fake" --lcores 1 --repeats 2 --seconds 1 \
		--out "$place/scale" "$@"
}

scale_measures()
{
	: >"$FAKE_LOG"
	scale_small --json "$place/scale.json" >"$place/told"
	cmp "$place/told" <(cat "$place/scale/scale.txt" - <<-END
		written: $place/scale/scale.txt, scale.csv, scale.json, scale.svg

		results: $place/scale/index.html
	END
	)
	# Of two modes one lcore, and 1, 2, 4, 8, 14 instances, twice; in the sheet are the testbed's
	# 1, 14 and 30 lcores, too.
	[[ $(wc -l <"$FAKE_LOG") == 24 && $(wc -l <"$place/scale/scale.csv") == $((1 + 2 * (6 + 3))) ]]
	[[ $(grep -c '^-m pbft --profile fast -b 100 --adaptive -t 3200 --instances 14 --pillars 0 -d 1 ' \
		"$FAKE_LOG") == 2 ]]
	[[ $(grep -c '^-m hotstuff .* -t 12800 --instances 14 --pillars 0 -d 1 ' "$FAKE_LOG") == 2 ]]
	cmp "$place/scale.json" "$place/scale/scale.json"
	python3 -B - "$place/scale.json" <<-'END'
	import json, os, sys
	pbft, hotstuff = json.load(open(sys.argv[1]))["modes"]
	cpus = sorted(os.sched_getaffinity(0))
	def near(one, other):
	    return abs(one - other) < 1e-9 * max(1, abs(other))
	rows = {(r["kind"], r["instances"]): r for r in pbft["rows"]}
	assert len(rows) == 6, rows
	row = rows["instances", 14]
	assert row["lcores"] == 15 and row["runs"] == 2 and row["batch_mean"] == 43, row
	assert f",14@{cpus[14 % len(cpus)]} " in row["command"], row
	assert near(row["busy_us_per_op"], 3.4) and row["interrupted"], row
	assert near(row["busiest_us_per_op"], 0.5) and row["busiest_lcore"] == 0, row
	row = rows["lcores", 1]
	assert row["lcores"] == row["cpus"] == 1 and not row["interrupted"], row
	assert near(row["busy_us_per_op"], 2.1) and near(row["busiest_us_per_op"], 2.1), row
	told = [(v["instances"], round(v["ratio"], 3), v["holds"]) for v in pbft["verdicts"]]
	assert told == [(2, 1.048, True), (4, 1.143, True), (8, 1.333, False),
	                (14, 1.619, False)], told
	assert all(v["holds"] for v in hotstuff["verdicts"]), hotstuff
	model = pbft["model"]
	assert model["source"] == "model, not measured", model
	assert near(model["a_us"], 2) and near(model["b_us"], 0.1), model
	assert near(model["u_us"], 0.5) and model["u_lcore"] == 0, model
	assert near(model["residual_us"], 0) and not model["poor"], model
	line = [(p["lcores"], round(p["throughput"]), p["bound_by"]) for p in model["line"]]
	assert line == [(cores, 1e5 * cores, "r0's CPU") for cores in (1, 14, 30)], line
	# Less with more instances is no cost: the line is flat, at the mean of 3 - S / 20.
	model = hotstuff["model"]
	assert model["b_us"] == 0 and near(model["a_us"], 3 - 0.05 * 30 / 6), model
	assert "held at 0" in model["note"] and model["worst_instances"] == 14, model
	END
}

scale_tells()
{
	scale_small -m 'pbft -b 7' >"$place/told"
	grep -q '^S = 4: 1.143 times (process: 1.000), within 15 % of S = 1: holds$' "$place/told"
	grep -q '^S = 8: 1.333 times (process: 1.000), within 15 % of S = 1: MISSED$' "$place/told"
	grep -q '^instances  *15 .* 3.4\* .* 0.5 (#0)  *43$' "$place/told"
	grep -q 'a + b S, a = 2 us, b = 0.1 us;' "$place/told"
	grep -q 'residual 0.000 us, 0.0 % of the mean of 6 points' "$place/told"
	grep -q "^simulated, cores per node: 30: *3000 Kops/s r0's CPU$" "$place/told"
	[[ $(grep -c 'simulated, cores' "$place/scale/scale.csv") == 3 ]]
	grep -q '<svg' "$place/scale/scale.svg"
	grep -q 'simulated, cores' "$place/scale/scale.svg"
	fails scale_small -m pbft --strict
	scale_small -m pbft --instances 1,2,4 --strict
	scale_small -m hotstuff --strict
	FAKE_BENT=1 scale_small -m pbft >"$place/told"
	grep -q 'POOR FIT' "$place/told"
	scale_small -m pbft --instances 1 >"$place/told"
	grep -q '^no model: ' "$place/told"
}

scale_divides()
{
	: >"$FAKE_LOG"
	FAKE_HELP="      --pillars L   lcores" scale_small -m pbft --instances 1,4,20 --pillars all
	[[ $(grep -c -- '--instances 4 --pillars 4 -d' "$FAKE_LOG") == 2 ]]
	[[ $(grep -c -- '--instances 20 --pillars 15 -d' "$FAKE_LOG") == 2 ]]
	[[ $(grep -c -- '--instances 1 --pillars 0 -d' "$FAKE_LOG") == 4 ]]
	: >"$FAKE_LOG"
	FAKE_HELP="      --pillars L   lcores" scale_small -m pbft --instances 1,4 --pillars none
	# More lcores than CPUs.
	FAKE_HELP="      --pillars L   lcores" scale_small -m pbft --instances 1,"$(nproc)"
	[[ $(wc -l <"$FAKE_LOG") == 12 && $(grep -c -- '--pillars 0 ' "$FAKE_LOG") == 12 ]]
	: >"$FAKE_LOG"
	scale_small -m pbft -t 10 --per-instance --floating --json "$place/scale.json" >/dev/null
	grep -q '(0-14)@(' "$place/scale.json"
	[[ $(grep -c -- '-t 10 --instances 1 ' "$FAKE_LOG") == 4 ]]
	[[ $(grep -c -- '-t 140 --instances 14 ' "$FAKE_LOG") == 2 ]]
}

# One configuration that fails costs its own rows, not the others'.
scale_tells_failures()
{
	local status=0
	FAKE_FAIL=14 scale_small -m pbft --ahead 30 >"$place/told" 2>"$place/failed" || status=$?
	[[ $status == 1 && $(grep -c 'no memory for the pool' "$place/failed") == 2 ]]
	grep -q '2 of 14 runs failed' "$place/failed"
	grep -q '^S = 14: not measured, .*: MISSED$' "$place/told"
	grep -q '^S = 4: 1.143 times .*: holds$' "$place/told"
	FAKE_ERRORS=1 fails scale_small -m pbft >"$place/told" 2>"$place/failed"
	grep -q '1 operations had no answer or a wrong one' "$place/failed"
}

# Every mode that the build offers has a row, those that the table does not know too.
report_has_every_mode()
{
	FAKE_MODES="unreplicated pbft hotstuff novel" python3 -B deploy/report.py --build "$fake" \
		--report "$place/every" --smoke
	python3 -B - "$place/every/results.json" <<-'END'
	import json, sys
	report = json.load(open(sys.argv[1]))
	modes = " ".join(row["mode"] for row in report["rows"])
	assert modes == "unreplicated pbft hotstuff novel", modes
	assert "-m novel -b 64 --adaptive -t 512" in report["rows"][-1]["command"]
	assert report["protocols"][-1]["about"] == "all about novel"
	END
}

# A row for each protocol: its speed, the machine's bound and the share; all of them in the curve.
report_compares_protocols()
{
	FAKE_MODES="unreplicated hotstuff" FAKE_MORE='{"signatures_per_op": 0.01, "signature_us": 10}' \
		python3 -B deploy/report.py --build "$fake" --report "$place/full" >"$place/told"
	python3 -B - "$place/full" <<-'END'
	import json, re, sys
	report = json.load(open(sys.argv[1] + "/results.json"))
	page = open(sys.argv[1] + "/index.html").read()
	names = ["unreplicated", "hotstuff"]
	rows = {row["protocol"]: row for row in report["protocols"]}
	assert list(rows) == names, rows
	# Two lcores over 0.3 us of messages, and 0.1 us each of MACs, digests and signatures.
	bounds = [round(rows[name]["bound"] / 1e6, 2) for name in names]
	assert bounds == [3.33, 3.33], bounds
	assert all(abs(row["share"] - row["throughput"] / row["bound"]) < 1e-9 and row["alone_us"]
	           for row in rows.values())
	table = page[page.index('<table class="speeds">'):page.index("</table>")]
	for name in names:
	    row = re.search(f"<tr><td><b>{name}</b>.*?</tr>", table).group()
	    width = float(re.search(r'<i style="width:([0-9.]+)%', row).group(1))
	    assert "3 M</b> ops/s" in row and "90 %" in row, row
	    assert 10 < width < 100 and "<u style" in row, row
	for title in ("Latency over load", "Peak throughput over cluster size", "Through a leader"):
	    assert f"<title>{title}" in page, title
	ids = re.findall(r"""\bid=['"](\w+)""", page)
	assert len(ids) == len(set(ids)) and "Byzantine faults, unbatched" in page
	assert "prefers-color-scheme: dark" in page and "max-width: 760px" in page
	assert "Other programs took" not in page and "width=device-width" in page
	END
	grep -qE '^hotstuff\* +3 M +3.33 M +90 %' "$place/told"
	[[ -s $place/full/peak-byzantine.csv && -s $place/full/sweep/curve.svg ]]
	fails grep -q DISTURBED "$place/told"
}

report_warns_of_other_programs()
{
	FAKE_DISTURBED=unreplicated FAKE_RING=1e3 python3 -B deploy/report.py --build "$fake" \
		--report "$place/disturbed" --smoke >"$place/told"
	# A ring slower than the protocol on it was not left alone: no bound, and no share of it.
	grep -qE '^unreplicated +3 M +- +- ' "$place/told"
	grep -q '^DISTURBED: other programs took up to 33 %' "$place/told"
	python3 -B - "$place/disturbed/index.html" <<-'END'
	import sys
	page = open(sys.argv[1]).read()
	assert page.index("Other programs took the CPUs.") < page.index("Which protocol")
	assert "In 1 of 2 runs, up to 33 %" in page and "<li>DISTURBED" in page
	END
}

report_is_whole()
{
	FAKE_MODES=raft python3 -B deploy/report.py --build "$fake" --report "$place/report" --smoke
	python3 -B -m json.tool "$place/report/results.json" >/dev/null
	grep -q '<svg' "$place/report/index.html"
	# Self-contained: nothing is fetched.
	fails grep -qE '(src|href)="?(https?:|/|\.)|@import|url\(http' "$place/report/index.html"
	fails grep -qi 'pbft' "$place/report/index.html"
}

report_tells_failures()
{
	: >"$FAKE_LOG"
	FAKE_FAIL=unreplicated-signed fails python3 -B deploy/report.py --build "$fake" \
		--report "$place/report" --smoke
	grep -q 'no memory for the pool' "$place/report/index.html"
	[[ $(grep -c '^-m unreplicated-signed ' "$FAKE_LOG") == 2 ]]
}

report_tells_wrong_answers()
{
	FAKE_ERRORS=3 fails python3 -B deploy/report.py --build "$fake" \
		--report "$place/report" --smoke
}

setup_is_repeatable()
{
	deploy/setup.sh --check && deploy/setup.sh --check --packaging
}

setup_refuses_an_old_release()
{
	echo 'PRETTY_NAME="Ubuntu 22.04.5 LTS"' >"$place/os-release"
	sed "s|/etc/os-release|$place/os-release|" deploy/setup.sh >"$place/setup.sh"
	[[ $(bash "$place/setup.sh" --check 2>&1) == *"too old"* ]]
}

# compiler_is WANTED VERSION: with a cc and a gcc of that version, and no other program.
compiler_is()
{
	mkdir -p "$place/compilers"
	printf '#!/bin/sh\necho %s\n' "$2" >"$place/compilers/cc"
	chmod +x "$place/compilers/cc"
	cp "$place/compilers/"{cc,gcc}
	[[ $(CC='' PATH=$place/compilers "$BASH" deploy/compiler.sh) == "$1" ]]
}

build_refuses_an_old_compiler()
{
	(($(/usr/bin/gcc -dumpversion) < 16)) || return 0
	[[ $(CC=/usr/bin/gcc meson setup "$place/old" 2>&1) == *"needs GCC 16 or clang 22"* ]]
}

export FAKE_LOG=$place/log
mkdir -p "$fake/perf"
fake_cluster >"$fake/oskr-cluster"
fake_bench >"$fake/perf/bench"
chmod +x "$fake/oskr-cluster" "$fake/perf/bench"
cp "$fake/oskr-cluster" "$fake/oskr-testbed"
install -D "$fake/oskr-testbed" "$fake/perf/attack/oskr-testbed"

for script in deploy/{setup,compiler,quickstart}.sh perf/*.sh \
	tests/run.sh tests/tidy.sh tests/lint.sh tests/wide.sh; do
	expect "$script -h" helps "$script"
	expect "$script refuses an unknown option" refuses "$script" --no-such-option
done
expect "setup refuses an old release" setup_refuses_an_old_release
expect "GCC 16 is preferred" compiler_is cc 16
expect "clang builds where GCC is older" compiler_is clang-22 15
expect "the build refuses an old compiler" build_refuses_an_old_compiler
expect "the front door refuses no command" refuses perf/run.sh
expect "quickstart refuses a missing folder" refuses deploy/quickstart.sh --build
expect "wide refuses no checks" refuses tests/wide.sh --checks 0
expect "wide refuses a build that is not there" refuses tests/wide.sh --build "$place"
expect "sweep refuses no mode" refuses perf/sweep.sh
expect "sweep refuses a bad count" refuses perf/sweep.sh -m unreplicated -t 0
expect "sweep refuses two counts with rates" refuses perf/sweep.sh -m a -t 1,2 --rates 5
expect "sweep refuses a build that is not there" refuses perf/sweep.sh -m a --build "$place"
expect "the table refuses workers that are not there" refuses perf/sweep.sh --table --workers 5000
expect "noise refuses no rivals" refuses perf/noise.sh --rivals 0
expect "disorder refuses more than all frames" refuses perf/disorder.sh --shares 200
expect "service refuses no connections" refuses perf/service.sh --connections 0
expect "service refuses a build that is not there" refuses perf/service.sh --build "$place"
expect "protocols refuses an unknown mode" refuses perf/protocols.sh -m nonesuch
expect "ratio refuses no repeats" refuses perf/ratio.sh --repeats 0
expect "links refuses a link that is none" refuses perf/links.sh --links pigeon
expect "scale refuses lcores that are not there" refuses perf/scale.sh --lcores 5000
expect "where refuses a row that is none" refuses perf/where.sh --rows 'no such row'
expect "scale refuses instances without one" refuses perf/scale.sh --instances 2,4
# A function in `expect` runs without errexit, so each story is a shell of its own.
for story in sweep_writes_results sweep_resumes sweep_runs_another_command_anew \
	sweep_fresh_runs_all sweep_takes_rates sweep_makes_the_table sweep_stops_cleanly sweep_tells_failures \
	sweep_marks_unequal_terms sweep_follows_the_network plots_are_written publish_rewrites_the_pages \
	ratio_judges where_shares where_tells_failures scale_measures scale_tells scale_divides scale_tells_failures \
	protocols_judges protocols_needs_a_protocol artifact_judges compare_prints report_has_every_mode \
	report_compares_protocols report_warns_of_other_programs \
	report_is_whole report_tells_failures report_tells_wrong_answers \
	versus_gives_intervals setup_is_repeatable; do
	export -f fails refuses sweep_small scale_small "${story?}"
	expect "$story" env place="$place" fake="$fake" bash -euo pipefail -c "$story"
done

echo "scripts: $passed of $((passed + failed)) tests passed"
((failed == 0))
