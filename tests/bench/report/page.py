"""The report: Markdown and its JSON, by itself or inside a page of the documents."""
import collections
import json
import sys

from . import charts, deployed, results, tables, targets
from .rows import ROWS

HEADLINE_ROWS = ("set", "set-cloud", "get", "hset", "zadd", "bullmq")
HEADLINE_CHART = "headline.svg"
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


def details(saved):
    """Where each row was measured, and the rates and costs of its entries."""
    cells = saved.get("capacity", {}).get("cells")
    capacity = f"\n{tables.of_capacity(cells)}\n" if cells else ""
    return (f"{settings(saved)}\n\n## Rates and costs\n\n"
            "CPU is in µs per operation. [report.json](report.json) has every turn.\n\n"
            f"{tables.of_cells(saved)}\n{capacity}")


def write(saved, directory):
    verdicts = targets.judge(saved)
    (directory / "report.json").write_text(results.to_json({"targets": verdicts, **saved}))
    path = directory / "report.md"
    path.write_text("# Bench\n\nThe method is in docs/reference/performance.md.\n\n"
                    + f"{judged(verdicts)}\n\n{charts.draw(saved, directory, '')}{details(saved)}")
    return path


def headline_verdicts(saved, peer):
    """The comparisons with one peer that the README shows, by their row's title."""
    verdicts = {each.row: each.judge(saved) for each in targets.COMPARISONS if each.theirs == peer}
    return {ROWS[name].title: verdicts[name] for name in HEADLINE_ROWS
            if "value" in verdicts.get(name, {})}


def headline(saved, directory, link):
    """The README's chart and table. The chart goes into the directory, whose path is `link`."""
    by_peer = {deployed.TITLES[peer]: headline_verdicts(saved, peer)
               for peer in ("replicated", "waitaof")}
    peer, verdicts = next(iter(by_peer.items()))
    chart = charts.draw_ratios(by_peer, directory / HEADLINE_CHART)
    lines = [[title, tables.number(each["ours"]), tables.number(each["theirs"])]
             for title, each in verdicts.items()]
    return (f"![Quorate's rate as a multiple of Valkey's]({link}{HEADLINE_CHART})\n\n" * chart
            + tables.table(["per second", "Quorate", peer], lines))


def machines(rows):
    """For the manual: the machine, the release and its peers."""
    return "\n".join(dict.fromkeys(f"- {'; '.join(row['setting'].split('; ')[1:3])}"
                                   for row in rows.values()))


def replace_block(path, text, begin=BEGIN, end=END):
    before, _, rest = path.read_text().partition(begin)
    _, found, after = rest.partition(end)
    if not found:
        sys.exit(f"bench: {path} must have these two lines:\n{begin}{end}")
    path.write_text(f"{before}{begin}\n{text.rstrip()}\n\n{end}{after}")


def published(runs):
    """The published rows, from the folder `runs`."""
    file = runs / "report.json"
    return json.loads(file.read_text()) if file.exists() else {}


def without_outdated(rows):
    """Keeps the rows of the newest release, though of any of its commits."""
    releases = {name: [int(part) for release in results.build_of(row)[:1]
                       for part in release.split(".")] for name, row in rows.items()}
    newest = max(releases.values(), default=[])
    return {name: row for name, row in rows.items() if releases[name] == newest}


def publish(saved, path, report, runs, readme=None):
    """Replaces what stands between the markers: the manual's page at `path` gets the results, and
    `report` the targets and verdicts. The folder `runs` gets every turn, with its commit. Published
    rows that were not measured again stay, unless they are outdated."""
    known = {**published(runs), **saved}
    rows = without_outdated({name: known[name] for name in ROWS if name in known})
    verdicts = targets.judge(rows)
    folder = path.with_suffix("")
    folder.mkdir(exist_ok=True)
    results_table = tables.of_results([each for each in verdicts if each["verdict"] != NOT_RUN])
    replace_block(path, f"{results_table}\n\n{machines(rows)}\n\n"
                  + charts.draw(rows, folder, f"{path.stem}/"))
    replace_block(report, judged([each for each in verdicts if each["goal"]]))
    replace_block(runs / "README.md", details(rows))
    (runs / "report.json").write_text(results.to_json(rows))
    if readme:
        replace_block(readme, headline(rows, folder, f"{folder.relative_to(readme.parent)}/"))
    return path
