#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the exporter's RULES as the rows of lcore/report/metrics.c. The build runs it."""
import json
import re

import exporter

GROUP = re.compile(r"\((?:\?P<(\w+)>|\?:)?")


def row(command: str, pattern: str, metric: str, kind: str, text: str) -> str:
    """POSIX expressions have neither named groups nor shorthand classes."""
    labels = ["NULL"] + [json.dumps(name) if name else "NULL" for name in GROUP.findall(pattern)]
    posix = GROUP.sub("(", pattern).replace(r"\w", "[0-9A-Za-z_]").replace(r"\d", "[0-9]")
    words = [json.dumps(word) for word in (command, f"^{posix}$", metric, kind, text)]
    return "{%s, %s, {%s, %s, %s}, {%s}}," % (*words, ", ".join(labels))


if __name__ == "__main__":
    print("\n".join(row(*rule) for rule in exporter.RULES))
