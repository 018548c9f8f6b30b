"""The report's tables, in Markdown; empty where nothing is saved."""
import statistics

from . import background, growth, tail
from .results import cell_of, median, problem, values


def number(value):
    """Three digits."""
    for unit, suffix in ((1e6, "M"), (1e3, "k")):
        if value >= unit * 0.9995:
            return f"{value / unit:.3g}{suffix}"
    return f"{round(value, 4):.3g}"


def duration(us):
    return f"{us:.0f} µs" if us < 1000 else f"{us / 1000:.{2 if us < 1e4 else 0}f} ms"


def mib(size):
    return f"{size / 2**20:,.0f}"


def table(head, lines):
    if not lines:
        return ""
    return "\n".join("| " + " | ".join(map(str, line + [""] * (len(head) - len(line)))) + " |"
                     for line in [head, ["---"] * len(head), *lines])


def of_cells(saved, titles, head, columns):
    """A line for each cell of the rows that `titles` names."""
    return table(["row", "system", *head], [
        [f"{title} (`{name}`)" if place == 0 else "", label,
         *([problem(cell)] if problem(cell) else columns(name, cell))]
        for name, title in titles.items() if name in saved
        for place, (label, cell) in enumerate(saved[name]["cells"].items())])


def rate(cell):
    return f"**{number(median(cell))}** ({number(min(values(cell)))}-{number(max(values(cell)))})"


def latencies(cell):
    return [duration(median(cell, figure)) for figure in ("p50_us", "p99_us", "p999_us")]


def per_operation(cell, amounts):
    """Costs are sums over the rounds: a median would leave out the one with a flush."""
    return sum(amounts) / sum(values(cell, "all_operations"))


def cpu(cell):
    return " + ".join(number(1e6 * per_operation(cell, process))
                      for process in zip(*values(cell, "cpu_s")))


def remarks(cell):
    counts = {"errors": sum(values(cell, "errors")), "misses": sum(values(cell, "misses")),
              "repeated": sum(values(cell, "repeats"))}
    said = [f"{count} {what}" for what, count in counts.items() if count]
    return ", ".join(said + ["noisy"] * (median(cell, "other_cpus") > 0.25))


def of_targets(verdicts):
    def line(each):
        samples = each.get("samples")
        return [each["target"], f"{each['relation']} {each['bound']:g}",
                f"**{each['value']:.3f}**" if "value" in each else "",
                f"{min(samples):.2f}-{max(samples):.2f}" if samples else "", each["verdict"]]
    return table(["what", "target", "measured", "min-max", "verdict"], list(map(line, verdicts)))


def of_rows(saved, rows):
    def columns(_name, cell):
        written, stored = sum(values(cell, "written_bytes")), sum(values(cell, "stored_bytes"))
        return [rate(cell), *latencies(cell), cpu(cell),
                number(1e6 * per_operation(cell, values(cell, "client_cpu_s"))),
                number(written / stored) if written and stored else "",
                number(per_operation(cell, values(cell, "syncs"))) if stored else "",
                mib(median(cell, "resident_bytes")), remarks(cell)]
    return of_cells(saved, {name: row.title for name, row in rows.items()},
                    ["ops/s (min-max)", "p50", "p99", "p99.9", "CPU of each node", "of the client",
                     "written / stored", "syncs / op", "MiB", "remarks"], columns)


def of_tail(saved):
    def columns(_name, cell):
        return [number(median(cell, "peak_per_s")), number(median(cell)), *latencies(cell),
                *(duration(median(cell, figure))
                  for figure in ("fdatasync_us", "lag_p50_us", "lag_p99_us")),
                "" if None in values(cell, "standstill") else f"{median(cell, 'standstill'):.1%}",
                remarks(cell)]
    return of_cells(saved, {name: row.title for name, row in tail.ROWS.items()},
                    ["peak ops/s", "ops/s", "p50", "p99", "p99.9", "one fdatasync",
                     "generator's lag p50", "p99", "machine stood still", "remarks"], columns)


def of_background(saved):
    def phase(figures):
        return [f"{figures['seconds']:.1f} s", duration(figures["p50_us"]),
                duration(figures["p99_us"])]

    def columns(_name, cell):
        return [number(cell["rate"]), *phase(cell["quiet"]), *phase(cell["during"]),
                cell["errors"], cell["seen"]]
    return of_cells(saved, {name: title for name, (title, *_) in background.ROWS.items()},
                    ["SET/s", "quiet", "p50", "p99", "at work", "p50", "p99", "errors", "seen"],
                    columns)


def of_failover(saved):
    def columns(_name, cell):
        gaps = cell["gaps_s"]
        return [len(gaps), *(f"{pick(gaps):.2f} s" for pick in (min, statistics.median, max))]
    return of_cells(saved, {"failover": "write gap"}, ["kills", "min", "median", "max"], columns)


def of_keys(saved):
    def columns(name, cell):
        per_key = (cell["resident_bytes"] - cell["empty_bytes"]) / growth.KEYS[name]
        return [number(cell["fill_per_s"]), rate(cell["set"]), cpu(cell["set"]), rate(cell["get"]),
                cpu(cell["get"]), mib(cell["empty_bytes"]), mib(cell["resident_bytes"]),
                f"{per_key:,.0f} B", mib(cell["disk_bytes"]), f"{cell['start_s']:.2f} s"]
    return of_cells(saved, {name: f"{number(keys)} keys" for name, keys in growth.KEYS.items()},
                    ["filled / s", "SET/s", "CPU", "GET/s", "CPU", "MiB empty", "MiB full",
                     "memory / key", "MiB on disk", "start-up"], columns)


def of_simulated(saved):
    if "simulated" not in saved:
        return ""
    cell = cell_of(saved, "simulated", "Quorate")
    return problem(cell) or table(cell["head"], cell["lines"])
