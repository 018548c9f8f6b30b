"""The lines of the report's first table: what is compared, its target, and the verdict."""
import dataclasses
import operator

from . import rows
from .results import in_common, median, problem, values

ROUNDS_MIN = 5
MEMORY_KEYS = 20000000
HOLDS = {"≥": operator.ge, "≤": operator.le, "<": operator.lt}


@dataclasses.dataclass
class Comparison:
    """The median of a figure in cell `ours` of a row, divided by that in cell `theirs` if there is
    one. `goal` is a relation and a bound, such as "≥ 0.8"."""
    title: str
    row: str
    ours: str
    theirs: str = ""
    goal: str = ""
    figure: str = "ops_per_s"
    their_figure: str = ""  # If it is not the same.
    scale: float = 1

    def __post_init__(self):
        names = {entry.name for entry in rows.ROWS[self.row].entries}
        assert {self.ours, self.theirs} <= {"", *names}

    def caveat(self, cell):
        """What limits the worth of the figure, if anything does."""
        count, keys = len(cell["runs"]), cell["runs"][0].get("more", {}).get("keys", MEMORY_KEYS)
        if count < min(ROUNDS_MIN, rows.ROWS[self.row].rounds_max):
            return f"only {count} of {ROUNDS_MIN} rounds"
        if keys != MEMORY_KEYS:
            return f"with {keys:,} keys"
        if self.row == "compaction" and compaction_count(cell) < count:
            return f"a compaction in only {compaction_count(cell)} of {count} turns"
        return ""

    def judge(self, saved):
        said = {"title": self.title, "row": self.row, "goal": self.goal, "figure": self.figure}
        cells = [saved.get(self.row, {}).get("cells", {}).get(name, {"absent": "not run"})
                 for name in filter(None, (self.ours, self.theirs))]
        for cell in filter(problem, cells):
            return {**said, "verdict": problem(cell)}
        cells = in_common(cells)
        if not cells[0]["runs"]:
            return {**said, "verdict": "not measured: never run together"}
        said["ours"] = median(cells[0], self.figure)
        value = said["ours"] * self.scale
        samples = [each * self.scale for each in values(cells[0], self.figure)]
        if self.theirs:
            their_figure = self.their_figure or self.figure
            if not all(values(cells[1], their_figure)):
                return {**said, "verdict": "not measured: a turn completed nothing"}
            said["theirs"] = median(cells[1], their_figure)
            value /= said["theirs"]
            samples = [a / b for a, b in zip(values(cells[0], self.figure),
                                             values(cells[1], their_figure))]
        verdict, caveat = "", self.caveat(cells[0])
        if self.goal:
            relation, bound = self.goal.split()
            said["is_met"] = HOLDS[relation](value, float(bound))
            # A median that passes proves little if single rounds fail.
            said["is_established"] = all(HOLDS[relation](each, float(bound))
                                         for each in [value, *samples])
            verdict = ("met" if said["is_established"] else
                       "not established" if said["is_met"] else "missed")
        return {**said, "value": value, "samples": samples, "caveat": caveat,
                "verdict": f"{verdict} ({caveat})".strip() if caveat else verdict}


def compaction_count(cell):
    """Of the turns in which a node compacted."""
    return sum(run.get("compaction_cpu_s", 0) > rows.background.COMPACTION_CPU_S
               for run in cell["runs"])


def during(work, row, goal="< 2"):
    return Comparison(f"p99 of SET during {work} / quiet", row, "quorate", "quorate", goal,
                      "p99_us", "quiet_p99_us")


def floor_of(row, floor="floor"):
    return Comparison("the floor under that load / Redis", row, floor, "redis")


COMPARISONS = [
    Comparison("SET / floor", "set", "quorate", "floor", "≥ 0.8"),
    Comparison("SET / Redis", "set", "quorate", "redis", "≥ 0.8"),
    floor_of("set"),
    Comparison("SET / etcd", "set-etcd", "quorate", "etcd"),
    Comparison("SET, pipeline 16 / Redis", "set-p16", "quorate", "redis", "≥ 0.8"),
    floor_of("set-p16"),
    Comparison("linearizable GET / Redis", "get", "quorate", "redis", "≥ 1"),
    floor_of("get", "read-floor"),
    Comparison("linearizable GET / etcd", "get-etcd", "quorate", "etcd"),
    Comparison("redis-benchmark GET, pipeline 16 / Redis", "redis-benchmark", "quorate", "redis",
               "≥ 0.9"),
    Comparison("SET, one client / Redis", "set-c1", "quorate", "redis", "≥ 0.65"),
    floor_of("set-c1"),
    Comparison("GET, one client / Redis", "get-c1", "quorate", "redis", "≥ 0.45"),
    floor_of("get-c1", "read-floor"),
    Comparison("SET at a follower / at the leader", "set-setups", "follower", "quorate", "≥ 0.8"),
    Comparison("GET at a follower / at the leader", "get", "follower", "quorate", "≥ 0.8"),
    Comparison("SET, 16 shards, plain client / one shard", "set-setups", "shards", "quorate",
               "≥ 0.8"),
    Comparison("CPU of a pipeline that alternates SET and GET / grouped", "pipelines",
               "alternating", "grouped", "≤ 2", "cpu_us"),
    Comparison("the same, each GET of the key just set", "pipelines", "same-key", "grouped",
               figure="cpu_us"),
    Comparison("SET with REQID / plain, pipeline 16", "set-p16", "reqid", "quorate", "≥ 0.7"),
    Comparison("leaderless `quorum` SET / linearizable", "set-setups", "quorum", "quorate",
               "≥ 0.6"),
    Comparison("BullMQ jobs / Redis", "bullmq", "quorate", "redis", "≥ 0.8"),
    Comparison("Sidekiq jobs / Redis", "sidekiq", "quorate", "redis", "≥ 0.7"),
    Comparison("a script with a GET and a SET / Redis", "script", "quorate", "redis"),
    *(Comparison(f"{row.title} / Redis", name, "quorate", "redis", "≥ 0.55")
      for name, row in rows.structures.ROWS.items()),
    *(Comparison(f"{row.title} / Kvrocks", name, "quorate", "kvrocks")
      for name, row in rows.ROWS.items() if row.only(["kvrocks"]).entries),
    Comparison("SET with TLS / without", "set-setups", "tls", "quorate"),
    Comparison("SET with 1 ms of delay between nodes / without", "set-setups", "delay", "quorate"),
    during("compaction", "compaction"),
    during("checksums", "checksum"),
    during("the join of a node", "join", goal=""),
    Comparison("p99 of cached keys while other reads wait for a 5 ms disk / without", "slow-disk",
               "quorate", "alone", "< 2", "p99_us"),
    Comparison("write gap after kill -9 of the leader / etcd", "failover", "quorate", "etcd",
               "≤ 0.15", "gap_s"),
    Comparison("write gap after the leader goes silent / etcd", "silent-leader", "quorate", "etcd",
               figure="gap_s"),
    Comparison("that gap in seconds", "silent-leader", "quorate", goal="≤ 0.6", figure="gap_s"),
    Comparison("GET with 20 million keys, files in the page cache / with all keys cached", "memory",
               "quorate", "quorate", "≥ 0.35", their_figure="cached_ops_per_s"),
    Comparison("resident MiB of a node with 20 million keys", "memory", "quorate", goal="≤ 347",
               figure="resident_bytes", scale=2**-20),
    Comparison("simulated cluster-hours per CPU-minute", "simulator", "quorate", goal="≥ 10",
               figure="hours_per_cpu_minute"),
]


def judge(saved):
    """Comparisons of optional rows appear only when they were measured."""
    return [each.judge(saved) for each in COMPARISONS
            if each.row in saved or each.row in rows.SECTIONS["main"]]
