"""What Quorate is meant to reach, and whether the saved results reach it."""
import dataclasses
import operator
import statistics

from . import background, rows, tail
from .results import cell_of, median, problem, values

ROUNDS_MIN = 5
KILLS_MIN = 30
HOLDS = {"≥": operator.ge, "≤": operator.le, "<": operator.lt}


@dataclasses.dataclass
class Target:
    """figure(*cells) is the value, its samples, and what limits its worth, if anything does."""
    title: str
    row: str
    labels: list
    figure: object
    relation: str
    bound: float

    def judge(self, saved):
        cells = [cell_of(saved, self.row, label) for label in self.labels]
        said = {"target": self.title, "row": self.row, "relation": self.relation,
                "bound": self.bound}
        problems = [problem(cell) for cell in cells if problem(cell)]
        if problems:
            return {**said, "verdict": problems[0]}
        value, samples, caveat = self.figure(*cells)
        is_met = HOLDS[self.relation](value, self.bound)
        return {**said, "value": value, "samples": samples, "is_met": is_met,
                "verdict": ("met" if is_met else "missed") + (f" ({caveat})" if caveat else "")}


def too_few(samples, wanted, what):
    return f"only {len(samples)} of {wanted} {what}" if len(samples) < wanted else ""


def throughput(ours, theirs):
    ratios = [a / b for a, b in zip(values(ours), values(theirs))]
    return median(ours) / median(theirs), ratios, too_few(ratios, ROUNDS_MIN, "rounds")


def tail_ratio(cell):
    ratios = [run["p99_us"] / (2 * run["p50_us"] + run["fdatasync_us"]) for run in cell["runs"]]
    return statistics.median(ratios), ratios, too_few(ratios, ROUNDS_MIN, "rounds")


def slowdown(cell):
    return cell["during"]["p99_us"] / cell["quiet"]["p99_us"], [], cell["seen"]


def gap(title, pick, bound):
    def figure(cell):
        return pick(cell["gaps_s"]), cell["gaps_s"], too_few(cell["gaps_s"], KILLS_MIN, "kills")
    return Target(f"Failover: {title} write gap, seconds", "failover", ["Quorate"], figure, "≤",
                  bound)


def at_least(bound, row, theirs, ours="Quorate"):
    assert {ours, theirs} <= {entry.label for entry in rows.ROWS[row].entries}
    other = "linearizable" if theirs == "Quorate" else theirs
    return Target(f"{rows.ROWS[row].title}: {ours.removeprefix('Quorate, ')} / {other}", row,
                  [ours, theirs], throughput, "≥", bound)


TARGETS = [
    at_least(4.5, "set", "etcd, 64 clients"),
    at_least(0.75, "set", "floor"),
    at_least(0.75, "set-c256", "floor"),
    at_least(0.5, "set-p16", "floor"),
    at_least(0.85, "set-c1", "floor"),
    at_least(5, "get-c256", "etcd"),
    *(at_least(0.9, row, "redis", entry.label)
      for entry in (rows.lease, *rows.followers) for row in ("get", "get-c256")),
    at_least(1, "set-1node", "redis"),
    at_least(0.95, "get-1node", "redis"),
    at_least(0.6, "get-1node-p16", "redis"),
    at_least(1.3, "set-levels", "Quorate", "Quorate, leaderless causal"),
    at_least(1, "set-levels", "Quorate", "Quorate, leaderless quorum"),
    *(Target(f"{row.title} at half of peak: p99 / (2 p50 + fdatasync)", name, ["Quorate"],
             tail_ratio, "≤", 1) for name, row in tail.ROWS.items()),
    *(Target(f"p99 during {title} / quiet", name, ["Quorate"], slowdown, "<", 2)
      for name, (title, *_) in background.ROWS.items()),
    gap("median", statistics.median, 0.5),
    gap("longest", max, 1.5),
]


def judge(saved):
    return [target.judge(saved) for target in TARGETS]
