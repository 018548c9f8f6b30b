"""The lines of the report's first table: what is compared, its target, and the verdict."""
import dataclasses
import operator

from . import capacity, deployed, rows
from .results import build_of, in_common, median, problem, values
from .turns import TARGET_ROUNDS

ROUNDS_MIN = 5
MEMORY_KEYS = 20000000
HEADLINE_S = 30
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

    def caveat(self, cells):
        """What limits the worth of the figure, if anything does."""
        cell, lengths = cells[0], [turn_s(each) for each in cells]
        count, keys = len(cell["runs"]), cell["runs"][0].get("more", {}).get("keys", MEMORY_KEYS)
        rounds = min(ROUNDS_MIN, rows.ROWS[self.row].rounds_max)
        if count < rounds:
            return f"only {count} of {rounds} rounds"
        if self.row in rows.TARGET_ROWS and min(lengths) < HEADLINE_S:
            return f"turns of {' : '.join(f'{each:g} s' for each in dict.fromkeys(lengths))}"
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
        said["build"] = ", ".join(build_of(saved[self.row]))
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
        verdict, caveat = "", self.caveat(cells)
        if self.goal:
            relation, bound = self.goal.split()
            said["is_met"] = HOLDS[relation](value, float(bound))
            # A median that passes proves little if single rounds fail, or there is only one.
            said["is_established"] = len(samples) >= TARGET_ROUNDS and all(
                HOLDS[relation](each, float(bound)) for each in [value, *samples])
            verdict = ("met" if said["is_established"] else
                       "not established" if said["is_met"] else "missed")
        return {**said, "value": value, "samples": samples, "caveat": caveat,
                "verdict": f"{verdict} ({caveat})".strip() if caveat else verdict}


def turn_s(cell):
    """The length of its shortest turn."""
    return round(min(run.get("measured_us", 0) for run in cell["runs"]) / 1e6, 1)


def compaction_count(cell):
    """Of the turns in which a node compacted."""
    return sum(run.get("compaction_cpu_s", 0) > rows.background.COMPACTION_CPU_S
               for run in cell["runs"])


def during(work, row):
    return Comparison(f"p99 of SET during {work} / quiet", row, "quorate", "quorate", "",
                      "p99_us", "quiet_p99_us")


def floor_of(row, floor="floor"):
    return Comparison("the floor under that load / one Valkey", row, floor, "redis")


def beside_valkey(row, goal=""):
    """With each of the row's Valkey deployments. The goal is for three Valkeys without WAITAOF."""
    names = {entry.name for entry in rows.ROWS[row].entries}
    return [Comparison(f"{rows.ROWS[row].title} / {title}", row, "quorate", name,
                       goal if name == "replicated" else "")
            for name, title in deployed.TITLES.items() if name in names - {"quorate"}]


COMPARISONS = [
    *beside_valkey("set", "≥ 1"),
    Comparison("SET / floor", "set", "quorate", "floor"),
    *beside_valkey("get"),
    Comparison("GET / floor", "get", "quorate", "read-floor"),
    *beside_valkey("hset", "≥ 1"),
    *(each for row in ("zadd", "sadd", "lpush", "rpop", "bullmq")
      for each in beside_valkey(row, "≥ 1")),
    *beside_valkey("set-cloud"),
    *beside_valkey("get-cloud"),
    Comparison("GET, 1 client / floor", "get-c1", "quorate", "read-floor", "≥ 0.85"),
    *beside_valkey("get-c1"),
    Comparison("SET, 1 client / floor", "set-c1", "quorate", "floor", "≥ 0.85"),
    *beside_valkey("set-c1"),
    *(Comparison(f"{command.upper()}, capacity of {nodes} nodes / 3 nodes, an estimate for "
                 "separate machines", "capacity", f"{command}-{nodes}", f"{command}-3", "",
                 "capacity")
      for command in capacity.READS for nodes in (12, 24)),
    *(Comparison(f"{command.upper()}, capacity of 24 nodes / {capacity.CONTROL_TITLE}", "capacity",
                 f"{command}-24", f"{command}-control", goal, "capacity")
      for command, goal in (("set", "≥ 0.8"), ("get", ""))),

    *(each for row in ("set-p16", "redis-benchmark", "script", "sidekiq", "pfadd", "limiter")
      for each in beside_valkey(row)),
    floor_of("set-p16"),
    *(Comparison(f"{rows.ROWS[row].title} / Kvrocks", row, "quorate", "kvrocks")
      for row in ("set-p16", "pfadd", "limiter")),
    Comparison("GET / Kvrocks", "get-setups", "quorate", "kvrocks"),
    Comparison("SET / etcd", "set-etcd", "quorate", "etcd"),
    Comparison("linearizable GET / etcd", "get-etcd", "quorate", "etcd"),
    Comparison("SET at a follower / at the leader", "set-setups", "follower", "quorate"),
    Comparison("GET at a follower / at the leader", "get-setups", "follower", "quorate"),
    Comparison("SET, 16 shards, plain client / one shard", "set-setups", "shards", "quorate"),
    Comparison("leaderless `quorum` SET / linearizable", "set-setups", "quorum", "quorate"),
    Comparison("SET with TLS / without", "set-setups", "tls", "quorate"),
    Comparison("SET with 1 ms of delay between nodes / without", "set-setups", "delay", "quorate"),
    Comparison("SET with REQID / plain, pipeline 16", "set-p16", "reqid", "quorate"),
    Comparison("CPU of a pipeline that alternates SET and GET / grouped", "pipelines",
               "alternating", "grouped", figure="cpu_us"),
    Comparison("the same, each GET of the key just set", "pipelines", "same-key", "grouped",
               figure="cpu_us"),
    during("compaction", "compaction"),
    during("checksums", "checksum"),
    during("the join of a node", "join"),
    Comparison("p99 of cached keys while other reads wait for a 5 ms disk / without", "slow-disk",
               "quorate", "alone", figure="p99_us"),
    Comparison("write gap after kill -9 of the leader / etcd", "failover", "quorate", "etcd",
               figure="gap_s"),
    Comparison("write gap after the leader goes silent / etcd", "silent-leader", "quorate", "etcd",
               figure="gap_s"),
    Comparison("GET with 20 million keys, files in the page cache / with all keys cached", "memory",
               "quorate", "quorate", their_figure="cached_ops_per_s"),
    Comparison("resident MiB of a node with 20 million keys", "memory", "quorate",
               figure="resident_bytes", scale=2**-20),
    Comparison("simulated cluster-hours per CPU-minute", "simulator", "quorate",
               figure="hours_per_cpu_minute"),
]


def judge(saved):
    """Every target, and those other comparisons whose entries were run."""
    return [each.judge(saved) for each in COMPARISONS if each.goal or
            {each.ours, each.theirs} <= {"", *saved.get(each.row, {}).get("cells", {})}]
