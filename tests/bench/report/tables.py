"""The tables of the report and the manual, in Markdown."""
import statistics

from .results import median, problem, values
from .targets import compaction_count
from .turns import STOLEN_CPUS_MAX


def number(value):
    """Three digits."""
    for unit, suffix in ((1e6, "M"), (1e3, "k")):
        if value >= unit * 0.9995:
            return f"{value / unit:.3g}{suffix}"
    return f"{round(value, 4):.3g}"


def duration(us):
    return f"{us:.0f} µs" if us < 1000 else f"{number(us / 1000)} ms"


FORMATS = {"ops_per_s": lambda value: f"{number(value)}/s", "p99_us": duration, "capacity": number,
           "cpu_us": lambda value: f"{number(value)} µs",
           "gap_s": lambda value: f"{value * 1000:,.0f} ms"}


def table(head, lines):
    return "\n".join("| " + " | ".join(line + [""] * (len(head) - len(line))) + " |"
                     for line in [head, ["---"] * len(head), *lines])


RESULT_HEAD = ["work", "medians", "result", "range of rounds"]


def result(each):
    if "value" not in each:
        return [each["title"], "", "", ""]
    samples, show = each["samples"], FORMATS.get(each["figure"])
    return [each["title"],
            f"{show(each['ours'])} : {show(each['theirs'])}" if "theirs" in each else "",
            f"**{number(each['value'])}**",
            f"{number(min(samples))}-{number(max(samples))}" if len(set(samples)) > 1 else ""]


def of_results(verdicts):
    """For the manual. A comparison without a result has the reason in place of a caveat."""
    return table([*RESULT_HEAD, "remarks"],
                 [[*result(each), each.get("caveat", each["verdict"])] for each in verdicts])


def of_verdicts(verdicts):
    return table([*RESULT_HEAD, "release, commit", "target", "verdict"],
                 [[*result(each), each.get("build", ""), each["goal"], each["verdict"]]
                  for each in verdicts])


def remarks(cell):
    runs = cell["runs"]

    def total(figure):
        return sum(run.get(figure, 0) for run in runs)

    said = [f"{name} {number(statistics.median(run['more'][name] for run in runs))}"
            for name in runs[0].get("more", {})]
    if total("flushes") >= 1:
        said.append(f"{total('flushes'):.0f} flushes, compactions in {compaction_count(cell)} of "
                    f"{len(runs)} turns")
    said += [f"{total(figure):.0f} {what}" for figure, what in (
        ("rewrites", "AOF rewrites"), ("resyncs", "full resyncs of replicas"),
        ("errors", "errors"), ("misses", "misses"), ("unsent", "requests never sent"),
        ("elections", "elections"), ("repeats", "turns repeated")) if total(figure)]
    if any(figure in runs[0] and median(cell, figure) > STOLEN_CPUS_MAX
           for figure in ("other_cpus", "stolen_cpus")):
        said.append("noisy")
    return "; ".join(said)


def columns(cell):
    """Costs are sums over the turns: a median could leave out those with a compaction."""
    def latency(figure):
        return duration(median(cell, figure)) if figure in first else ""

    def per_operation(amounts, scale=1):
        return number(scale * sum(amounts) / sum(values(cell, "all_operations")))

    first, costs = cell["runs"][0], [""] * 5
    if "cpu_s" in first:
        costs = [" + ".join(per_operation(node, 1e6) for node in zip(*values(cell, "cpu_s"))),
                 per_operation(values(cell, "loop_cpu_s"), 1e6) if "loop_cpu_s" in first else "",
                 per_operation(values(cell, "client_cpu_s"), 1e6),
                 per_operation(values(cell, "syncs")),
                 f"{median(cell, 'resident_bytes') / 2**20:,.0f}"]
    return [number(median(cell)), latency("p50_us"), latency("p99_us"), *costs, remarks(cell)]


def of_capacity(cells):
    figures = ("capacity", "shared_per_s", "cpu_us", "segments")
    return table(["load", "requests for a CPU second of the busiest loop", "ops/s on one machine",
                  "CPU of all nodes", "TCP segments / op"],
                 [[cell["title"], *([problem(cell)] if problem(cell) else
                                    [number(median(cell, figure)) for figure in figures])]
                  for cell in cells.values()])


def of_cells(saved):
    """A line for each entry that was under load or has failed."""
    lines = []
    for name, row in saved.items():
        shown = [cell for cell in row["cells"].values()
                 if problem(cell) or "ops_per_s" in cell["runs"][0]]
        lines += [[f"{row['title']} (`{name}`)" if place == 0 else "", cell["title"],
                   *([problem(cell)] if problem(cell) else columns(cell))]
                  for place, cell in enumerate(shown)]
    return table(["row", "system", "ops/s", "p50", "p99", "CPU of each node", "of the event loop",
                  "of the client", "syncs / op", "MiB", "remarks"], lines)
