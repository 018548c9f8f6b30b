"""The report: Markdown and its JSON, by itself or inside a page of the documents."""
import collections
import json
import sys

from . import charts, deployed, results, tables, targets
from .rows import ROWS, TARGET_ROWS

HEADLINE_ROWS = ("set", "set-cloud", "get", "hset", "zadd", "bullmq")
NOT_RUN = results.problem({"absent": "not run"})
BEGIN = "<!-- begin: written by tests/bench/bench.py --publish -->\n"
END = "<!-- end: written by tests/bench/bench.py --publish -->\n"


def settings(saved):
    """Lists the rows by commit, machine, release and options."""
    names = collections.defaultdict(list)
    for name, row in saved.items():
        pooled = f", {row['invocations']} runs pooled" if "invocations" in row else ""
        names[row["setting"] + pooled].append(f"`{name}`")
    return "\n".join(f"- {setting}" + (f": {', '.join(of)}" if len(names) > 1 else "")
                     for setting, of in names.items())


def judged(verdicts):
    """The comparisons with their targets and verdicts, which the manual does not show."""
    counts = collections.Counter(each.get("is_met") for each in verdicts if each["goal"])
    met = sum(each.get("is_established", False) for each in verdicts)
    doubtful = f", {counts[True] - met} not established" if counts[True] > met else ""
    unmeasured = f", {counts[None]} not measured" if counts[None] else ""
    return (f"{tables.of_verdicts(verdicts)}\n\n"
            f"Of {counts.total()} targets: {met} met{doubtful}, {counts[False]} missed"
            f"{unmeasured}.")


def details(saved, directory, link):
    """What follows the comparisons. Charts go into the directory, whose path from the page is
    `link`, as that of the JSON is."""
    cells = saved.get("capacity", {}).get("cells")
    capacity = f"\n{tables.of_capacity(cells)}\n" if cells else ""
    return (f"\n\n{settings(saved)}\n\n{charts.draw(saved, directory, link)}## Rates and costs\n\n"
            f"CPU is in µs per operation. [report.json]({link}report.json) has every turn.\n\n"
            f"{tables.of_cells(saved)}\n{capacity}")


def write(saved, directory):
    verdicts = targets.judge(saved)
    (directory / "report.json").write_text(results.to_json({"targets": verdicts, **saved}))
    path = directory / "report.md"
    path.write_text("# Bench\n\nThe method is in docs/reference/performance.md.\n\n"
                    + judged(verdicts) + details(saved, directory, ""))
    return path


def headline(saved):
    """The README's table: Quorate's rate, and its ratio to each peer that was measured."""
    def ratio(name, peer):
        each, cells = verdicts[name, peer], saved[name]["cells"]
        is_short = min(targets.turn_s(cells[side])
                       for side in ("quorate", peer)) < targets.HEADLINE_S
        return (f"{each['value']:.2f} ({min(each['samples']):.2f} to {max(each['samples']):.2f})"
                + " †" * is_short)

    verdicts = {(each.row, each.theirs): verdict for each in targets.COMPARISONS
                if each.row in HEADLINE_ROWS and each.theirs in deployed.TITLES
                for verdict in [each.judge(saved)] if "value" in verdict}
    names = [name for name in HEADLINE_ROWS if any(row == name for row, _ in verdicts)]
    peers = [name for name in deployed.TITLES if any(peer == name for _, peer in verdicts)]
    rates = {row: verdict["ours"] for (row, _), verdict in reversed(verdicts.items())}
    lines = [[ROWS[name].title, tables.number(rates[name]),
              *(ratio(name, peer) if (name, peer) in verdicts else "" for peer in peers)]
             for name in names]
    releases = sorted({release for name in names for release in results.build_of(saved[name])[:1]})
    head = ["load", "Quorate, per second", *(f"ratio to {deployed.TITLES[peer]}" for peer in peers)]
    return (f"{tables.table(head, lines)}\n\nMedians and ranges of rounds, from development builds "
            f"of {' and '.join(releases)}. Turns last {targets.HEADLINE_S} s and include their "
            "compactions, except that at † one side or both had short turns, which flatter writes.")


def replace_block(path, text, begin=BEGIN, end=END):
    before, _, rest = path.read_text().partition(begin)
    _, found, after = rest.partition(end)
    if not found:
        sys.exit(f"bench: {path} must have these two lines:\n{begin}{end}")
    path.write_text(f"{before}{begin}\n{text.rstrip()}\n\n{end}{after}")


def published(path):
    """The rows of the manual's page at `path`, from the folder of the page's name."""
    file = path.with_suffix("") / "report.json"
    return json.loads(file.read_text()) if file.exists() else {}


def without_outdated(rows):
    """The sections with targets show the newest release alone, though of any of its commits."""
    releases = {name: [int(part) for release in results.build_of(row)[:1]
                       for part in release.split(".")] for name, row in rows.items()}
    newest = max((releases[name] for name in TARGET_ROWS & set(rows)), default=[])
    return {name: row for name, row in rows.items()
            if name not in TARGET_ROWS or releases[name] == newest}


def publish(saved, path, report, readme=None):
    """Replaces what stands between the markers: the manual's page at `path` gets the figures, and
    `report` the targets and verdicts. Published rows that were not measured again stay, unless they
    are outdated."""
    known = {**published(path), **saved}
    rows = without_outdated({name: known[name] for name in ROWS if name in known})
    verdicts = targets.judge(rows)
    folder = path.with_suffix("")
    folder.mkdir(exist_ok=True)
    replace_block(path, tables.of_results([each for each in verdicts if each["verdict"] != NOT_RUN])
                  + details(rows, folder, f"{path.stem}/"))
    replace_block(report, judged([each for each in verdicts if each["goal"]]))
    (folder / "report.json").write_text(results.to_json(rows))
    if readme:
        replace_block(readme, headline(rows))
    return path
