# SPDX-License-Identifier: Apache-2.0
"""Where a microsecond goes: an operation's time by what lcores did, for every protocol.

The program counts itself, in a build made for it (-Dphases=true, engine/base/phases.h):
at each change of what an lcore does it reads the cycle counter, a few times a burst.
"""

from harness import cli, output, runs, turns

EPILOG = """
Builds oskr-cluster once more, with counters (a few per cent slower), runs each row --repeats
times, and prints the medians: microseconds of an lcore for an operation, of all replicas
and of all clients together, and the share of each phase:

  receive  frames out of queues, and buffers back     parse    headers; segments put together
  screen   the protocol's cheap checks                prove    MACs and signatures of what came
  step     the protocol itself, replies included      seal     MACs and signatures of what goes
  send     frames into queues, new envelopes          execute  the application, checkpoints, merge
  client   operations begun, answers judged

Bursts in which nothing was done are left out, and so is the poll loop around them. A burst that
the kernel interrupts to run something else is counted to its end: on a machine with other
load all of it is too large.
Exit status: 0; 1 a run or the build failed; 2 usage.
"""

BUSY = ("-b", "100", "--adaptive", "-t", "400")
CHAIN = ("-b", "100", "--adaptive", "-t", "800")
# (name, options): what perf/run.sh protocols measures, and the echo without any of it.
ROWS = (
    ("unreplicated, no authentication",
     ("-m", "unreplicated", "--request-auth", "none", "--reply-auth", "none", "-t", "64")),
    ("unreplicated", ("-m", "unreplicated", "-t", "64")),
    ("unreplicated-signed", ("-m", "unreplicated-signed", "-t", "64")),
    ("vr", ("-m", "vr", *BUSY)),
    ("nopaxos", ("-m", "nopaxos", "-t", "400")),
    ("pbft fast", ("-m", "pbft", "--profile", "fast", *BUSY)),
    ("pbft fast, one client", ("-m", "pbft", "--profile", "fast", "--adaptive", "-t", "1")),
    ("pbft seed", ("-m", "pbft", "--profile", "seed", *BUSY)),
    ("hotstuff fast", ("-m", "hotstuff", "--profile", "fast", *CHAIN)),
    ("hotstuff seed", ("-m", "hotstuff", "--profile", "seed", *CHAIN)),
    ("hotstuff2 fast", ("-m", "hotstuff2", "--profile", "fast", *CHAIN)),
    ("zyzzyva fast", ("-m", "zyzzyva", "--profile", "fast", *BUSY)),
    ("zyzzyva seed", ("-m", "zyzzyva", "--profile", "seed", *BUSY)),
)
SIDES = ("replicas", "clients")


def options_parse(arguments):
    parser = cli.Parser("where", __doc__, EPILOG, build="build-phases")
    parser.add_argument("--rows", metavar="TEXT", default="",
                        help="only rows whose name has this in it")
    parser.shared("eal", "json", repeats=3, seconds=2)
    options = parser.read(arguments)
    options.chosen = [row for row in ROWS if options.rows in row[0]]
    if not options.chosen:
        parser.error(f"no row has '{options.rows}' in its name")
    return options


def row_record(row, measure):
    """Medians over the repeats, phase by phase."""
    results = measure.values("phases")
    phases = {side: {phase: turns.median(result[side][phase] for result in results)
                     for phase in results[0][side]} for side in SIDES}
    return {"name": row[0], "options": " ".join(row[1]), "phases": phases,
            "throughput": measure.median("throughput"),
            "cpu_us_per_op": measure.median("cpu_us_per_op")}


def record_print(record):
    phases = record["phases"]
    names = list(phases["replicas"])
    total = sum(sum(phases[side].values()) for side in SIDES)
    print(f"{record['name']}: {output.kilo(record['throughput'])} Kops/s, "
          f"{output.digits(record['cpu_us_per_op'])} us of CPU an operation")
    rows = [[f"{side} us", *(output.digits(value or None) for value in
                             [*phases[side].values(), sum(phases[side].values())])]
            for side in SIDES]
    shares = [sum(phases[side][name] for side in SIDES) / total for name in names]
    rows.append(["share", *(f"{share:.1%}" for share in [*shares, 1])])
    print(output.Table(["", *names, "all"], rows).text() + "\n")


def main(arguments):
    options = options_parse(arguments)
    runs.build_variant(options.build, "oskr-cluster", "-Dphases=true")

    def require_phases(measure, repeat):
        if "phases" not in measure.by_repeat[repeat]:
            raise runs.RunFailed(f"{options.build}: its oskr-cluster counts no phases; "
                                 "give another --build, or remove it")

    measures = [turns.cluster(options, words[1:]) for _, words in options.chosen]
    runner = turns.Runner()
    runner.done = require_phases
    runner.run(measures, options.repeats)
    records = list(map(row_record, options.chosen, measures))
    for record in records:
        record_print(record)
    output.record(options, rows=records)
    return 0
