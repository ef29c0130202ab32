# SPDX-License-Identifier: Apache-2.0
"""Speed as a share of what the machine can do: bounds and the real thing, alternately.

A virtual machine's speed wanders; a ratio of two medians whose runs alternate
in time wanders least. The floors are goals for a reader, never a timed test:
the exit status tells them only with --strict.
"""

import json

from harness import cli, output, runs, turns

EPILOG = """
Measures, one after the other and --repeats times over:
  bound   build/perf/bench ring-echo (window = -t, and 1); sign, verify on one lcore while
          the other does the same, as in the cluster: in bursts, by the best way that the
          CPU has, and one by one by libsecp256k1
  real    oskr-cluster: unreplicated with MACs, without, signed, Merkle-signed
and prints each ratio of medians with the floor that is demanded of it.
Exit status: 0; 1 a run failed, or with --strict a ratio misses its floor.
"""

# Each demand: (key, what a reader sees, the real thing, the bounds, floor or ceiling, its kind).
# Of several bounds the tighter, that is the slowest, counts.
DEMANDS = (
    ("mac", "unreplicated, MACs / bare ring", "mac", ("ring",), 0.15, "at least"),
    ("none", "unreplicated, no authentication / bare ring", "none", ("ring",), 0.5, "at least"),
    ("bursts", "unreplicated-signed / tighter of sign, verify", "bursts",
     ("sign_bursts", "verify_bursts"), 0.5, "at least"),
    ("signed", "the same by libsecp256k1", "signed", ("sign", "verify"), 0.95, "at least"),
    ("batch", "Merkle-batched replies / one signature a reply, the same", "batch", ("signed",),
     15.0, "at least"),
    ("latency", "median, one client, no authentication / bare round trip", "latency",
     ("round_trip",), 3.0, "at most"),
)


class Figure:
    """One field of a measure's results, in the unit of the ratios."""

    def __init__(self, measure, field, scale=1):
        self.measure, self.field, self.scale = measure, field, scale

    def values(self):
        return [runs.require_numbers(self.measure.title, result, self.field)[self.field]
                * self.scale for result in self.measure.results]


def options_parse(arguments):
    parser = cli.Parser("ratio", __doc__, EPILOG)
    parser.add_argument("-t", "--clients", type=cli.number, default=64, metavar="N",
                        help="clients of the throughput rows, and the bare ring's window (64)")
    parser.shared("json", "strict", "eal", repeats=5, seconds=3, warm=1)
    return parser.read(arguments)


def figures_make(options):
    def bench(field, *words, scale=1):
        return Figure(turns.bench(options, *words, "--seconds", f"{min(options.seconds, 1):g}"),
                      field, scale)

    def cluster(field, clients, *words):
        return Figure(turns.cluster(options, [*words, "-t", str(clients)]), field)

    count = options.clients
    none = ("unreplicated", "--request-auth", "none", "--reply-auth", "none")
    library = ("--signatures", "library")
    # In the order of the runs: a real thing stands beside its bound.
    return {
        "mac": cluster("throughput", count, "unreplicated", "--request-auth", "mac",
                       "--reply-auth", "mac"),
        "ring": bench("ops_per_s", "ring-echo", "--window", str(count)),
        "none": cluster("throughput", count, *none),
        "sign_bursts": bench("ops_per_s", "sign", "--beside"),
        "verify_bursts": bench("ops_per_s", "verify", "--beside"),
        "bursts": cluster("throughput", count, "unreplicated-signed"),
        "sign": bench("ops_per_s", "sign", "--beside", *library),
        "verify": bench("ops_per_s", "verify", "--beside", *library),
        "signed": cluster("throughput", count, "unreplicated-signed", *library),
        "batch": cluster("throughput", count, "unreplicated-signed", "--reply-auth", "batch",
                         *library),
        # In us, as the cluster's latency is.
        "round_trip": bench("rtt_ns", "ring-echo", "--window", "1", scale=0.001),
        "latency": cluster("p50_us", 1, *none),
    }


def measure(options):
    figures = figures_make(options)
    turns.take([figure.measure for figure in figures.values()], options.repeats)
    return figures


def ratios_make(figures):
    """One record a demand: both medians, the ratio, and whether it holds.

    The ratio is the median of the repeats' own ratios: a real thing is held against the bound
    that ran beside it, as the host may give this machine another speed a minute later.
    """
    medians = {key: turns.median(figure.values()) for key, figure in figures.items()}
    records = []
    for key, text, real, bounds, limit, kind in DEMANDS:
        bound = min(bounds, key=medians.get)
        pairs = zip(figures[real].values(), figures[bound].values(), strict=True)
        ratio = turns.median([mine / other for mine, other in pairs])
        records.append({
            "key": key, "text": text, "unit": "us" if key == "latency" else "ops/s",
            "real": medians[real], "bound": medians[bound], "bound_of": bound, "ratio": ratio,
            "limit": limit, "kind": kind,
            "holds": ratio >= limit if kind == "at least" else ratio <= limit,
        })
    return records


def table(records):
    rows = []
    for record in records:
        shown = output.span if record["unit"] == "us" else output.rate
        rows.append((record["text"], shown(record["real"]), shown(record["bound"]),
                     output.digits(record["ratio"]),
                     f"{record['kind']} {record['limit']:g}: {output.verdict(record['holds'])}"))
    return output.Table(("ratio of", "real", "bound", "ratio", "<target"), rows)


def main(arguments):
    options = options_parse(arguments)
    runs.require_programs(options.build, "oskr-cluster", "perf/bench")
    figures = measure(options)
    records = ratios_make(figures)
    print(table(records).text())
    print(json.dumps(output.record(
        options, clients=options.clients, ratios=records,
        measures={key: {"what": figure.measure.title, "field": figure.field,
                        "median": turns.median(figure.values()), "values": figure.values()}
                  for key, figure in figures.items()})))
    return 1 if options.strict and not all(record["holds"] for record in records) else 0
