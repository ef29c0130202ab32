# SPDX-License-Identifier: Apache-2.0
"""What a rehearsal tells: each second of the client among the faults that were ordered, and in
the end what the switch did to frames and what that did to the service."""
import json
import re

UNITS = {"": 1, "s": 1, "ms": 1e-3, "us": 1e-6, "ns": 1e-9}
OUTAGE_S = 0.1  # without an answer for so long is worth a line
FATES = ("cut", "lost", "delayed", "reordered", "duplicated", "corrupted")
# Lines that describe the network, and are no faults.
DECLARATIONS = ("preset", "regions", "rtt", "place", "jitter", "bandwidth", "queue")


def faults_of(script):
    """[(seconds, command)] of oskr-switch's script, which the switch itself judges."""
    faults = []
    for line in script.splitlines():
        line = line.split("#")[0].strip()
        match = re.fullmatch(r"at\s+(\d+(?:\.\d*)?)(s|ms|us|ns|)\s+(.*)", line)
        if match:
            faults.append((float(match[1]) * UNITS[match[2]], match[3]))
        elif line and line.split()[0] not in DECLARATIONS:
            faults.append((0, line))
    return sorted(faults, key=lambda fault: fault[0])


class Progress:
    """The client's answers, as its telemetry counts them: when measuring begins, and each time
    that nothing was answered for a while."""

    def __init__(self, ask):
        self.ask = ask  # how many operations were measured; None: nobody says
        self.count, self.moved = 0, 0

    def look(self, now):
        """Looks; how long nothing had been answered, if that has just ended, else None."""
        count = self.ask()
        if not count or count == self.count:
            return None
        silence = now - self.moved if self.count > 0 else 0
        self.count, self.moved = count, now
        return silence if silence >= OUTAGE_S else None


class Story:
    """Follows the client's log and its answers; times count from when measuring begins."""

    def __init__(self, say, log, script=""):
        self.say, self.log, self.read = say, log, 0
        self.faults = faults_of(script)
        self.begin = None  # time.monotonic() when measuring began
        self.longest = 0  # without an answer, in seconds

    def tell(self, text, now):
        """A line with its time; before measuring there is none."""
        at = " " * 8 if self.begin is None else f"{now - self.begin:6.1f} s"
        self.say(f"{at}  {text}")

    def answered(self, silence, now):
        """Answers come again."""
        self.longest = max(self.longest, silence)
        self.tell(f"answers again, after {silence:.2f} s without", now)

    def go_on(self, now):
        """What has come since the last time."""
        while self.begin is not None and self.faults and self.faults[0][0] <= now - self.begin:
            self.tell(f"fault: {self.faults.pop(0)[1]}", now)
        with open(self.log, encoding="utf-8", errors="replace") as file:
            file.seek(self.read)
            text = file.read()
        whole = text.rfind("\n") + 1
        self.read += len(text[:whole].encode())
        for line in text[:whole].splitlines():
            match = re.match(r"\s+[0-9.]+ s  (.* ops/s)$", line)
            if match:
                self.tell(match[1], now)


def stats_of(out, name, what):
    path = out / f"{name}.{what}.json"
    return json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}


def frames_text(stats):
    """Of all links: how many frames, and the fate of those that met a fault."""
    total = dict.fromkeys(("frames",) + FATES, 0)
    for name, value in stats.items():
        match = re.fullmatch(r"link_\w+/(\w+)", name)
        if match and match[1] in total:
            total[match[1]] += value
    frames = total.pop("frames")
    met = [f"{name} {value} ({value / frames:.1%})" for name, value in total.items() if value > 0]
    return f"switch: {frames} frames; " + (", ".join(met) or "all went through")


def service_text(out, result, replicas):
    """What clients noticed, and where the replicas are."""
    views = sorted({value for name in replicas
                    for key, value in stats_of(out, name, "view").items()
                    if key.endswith("/view")})
    text = (f"clients: {result['retransmissions']} retransmissions, the longest wait "
            f"{result['max_us'] / 1000:.1f} ms")
    if views:
        text += f"; view {' and '.join(map(str, views))} in the end"
    return text
