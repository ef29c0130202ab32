# SPDX-License-Identifier: Apache-2.0
"""Measures this machine's CPU costs, and writes them for oskr-testbed --costs."""

from harness import cli, costs, turns

EPILOG = """
Times the cryptography for each burst size, and fits the engine's costs to short runs of
oskr-cluster. docs/measuring/testbed.md describes the file; perf/run.sh validate checks it.
"""


def main(arguments: list[str]) -> int:
    parser = cli.Parser("calibrate", __doc__, EPILOG)
    parser.add_argument("--costs", type=cli.path, default=cli.path("costs.json"), metavar="FILE",
                        help="the file to write (costs.json)")
    costs.options_add(parser)
    options = parser.read(arguments)
    calibration = costs.Calibration(options)
    turns.take(calibration.measures, options.repeats)
    found = calibration.costs()
    costs.write(options.costs, found)
    costs.warn_disturbed(list(calibration.reals.values()))
    print(f"{options.costs}: the costs of {found['machine']}")
    return 0
