# SPDX-License-Identifier: Apache-2.0
"""Counts one run of tests/tiers.py, and shows what CUnit said at the end of each suite.

    results.py BUILD/meson-logs COUNTS [FAILURES]

Appends one line "passed failed skipped" to the file COUNTS, and to FAILURES one line
for each test that failed: its name, how it ended, and what it said first. Likewise for
each story that was skipped; its test counts as skipped.
"""

import glob
import json
import re
import sys

PASSED = ("OK", "EXPECTEDFAIL")
SKIPPED = ("SKIP",)


def cunit_summary(output):
    """CUnit's closing summary: from 'Run Summary' to the elapsed time."""
    lines = output.splitlines()
    begins = [index for index, line in enumerate(lines) if line.startswith("Run Summary:")]
    if not begins:
        return []
    summary = []
    for line in lines[begins[-1]:]:
        if line.strip():
            summary.append(line.rstrip())
        if line.startswith("Elapsed time"):
            break
    return summary


def first_words(test):
    """What a failed test said first: CUnit's first failure, or else its last line and origin."""
    said = (test.get("stdout") or "") + "\n" + (test.get("stderr") or "")
    lines = [line.strip() for line in said.splitlines() if line.strip()]
    failures = [line for line in lines if re.match(r"\d+\. .+:\d+ +- |\S+: FAILED|FAIL", line)]
    frames = re.findall(r'File ".*?([^/"]+)", line (\d+)', said)
    origin = " at " + ", ".join(f"{name}:{line}" for name, line in frames[-3:]) if frames else ""
    return (failures or lines[-1:] or ["it said nothing"])[0][:160] + origin


def main(folder, counts, failures=None):
    passed = failed = skipped = 0
    failure_lines = []
    for log in sorted(glob.glob(f"{glob.escape(folder)}/queue-*.json")):
        with open(log) as file:
            lines = file.readlines()
        for line in lines:
            test = json.loads(line)
            print(f"{test['result']:8} {test['name']}  ({test['duration']:.2f} s)")
            for summary_line in cunit_summary(test.get("stdout") or ""):
                print(f"         {summary_line}")
            stories = re.findall(r"^(.*): SKIPPED(: .*)", test.get("stdout") or "", re.M)
            if test["result"] in PASSED and not stories:
                passed += 1
            elif test["result"] in PASSED + SKIPPED:
                skipped += 1
                failure_lines += [f"SKIPPED: {test['name']} {story}{why}\n"
                                  for story, why in stories or [("", "")]]
            else:
                failed += 1
                failure_lines.append(f"FAILED: {test['name']} ({test['result']}, "
                                     f"{test['duration']:.0f} s): {first_words(test)}\n")
    with open(counts, "a") as file:
        file.write(f"{passed} {failed} {skipped}\n")
    if failures:
        with open(failures, "a") as file:
            file.writelines(failure_lines)
    print(f"{passed} of {passed + failed} tests passed"
          + (f", {skipped} skipped" if skipped else ""))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
