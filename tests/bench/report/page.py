"""The report: Markdown and its JSON, by itself or inside a page of the documents."""
import collections
import json
import re
import sys

from . import results, tables, targets
from .rows import ROWS

HEADLINE_ROWS = ("set", "set-p16", "get", "zadd", "limiter", "bullmq")
BEGIN = "<!-- begin: written by tests/bench/bench.py --publish -->\n"
END = "<!-- end: written by tests/bench/bench.py --publish -->\n"


def settings(saved):
    """Lists the rows by release, machine and options. Only the JSON names commits."""
    names = collections.defaultdict(list)
    for name, row in saved.items():
        pooled = f", {row['invocations']} runs pooled" if "invocations" in row else ""
        names[re.sub(r", commit [^;]*", "", row["setting"]) + pooled].append(f"`{name}`")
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


def details(saved, link):
    """What follows the comparisons. The JSON is under `link`."""
    return (f"\n\n{settings(saved)}\n\n## Rates and costs\n\n"
            f"CPU is in µs per operation. [report.json]({link}report.json) has every turn.\n\n"
            f"{tables.of_cells(saved)}\n")


def write(saved, directory):
    verdicts = targets.judge(saved)
    (directory / "report.json").write_text(results.to_json({"targets": verdicts, **saved}))
    path = directory / "report.md"
    path.write_text("# Bench\n\nThe method is in docs/reference/performance.md.\n\n"
                    + judged(verdicts) + details(saved, ""))
    return path


def headline(saved):
    """The README's table."""
    verdicts = [each.judge(saved) for each in targets.COMPARISONS
                if each.row in HEADLINE_ROWS and (each.ours, each.theirs) == ("quorate", "redis")]
    lines = [[each["title"].removesuffix(" / Redis"), tables.number(each["ours"]),
              f"{each['value']:.2f} ({min(each['samples']):.2f} to {max(each['samples']):.2f})",
              str(len(each["samples"]))] for each in verdicts if "value" in each]
    return tables.table(["load", "Quorate, per second", "ratio to Valkey (range)", "rounds"], lines)


def replace_block(path, text, begin=BEGIN, end=END):
    before, _, rest = path.read_text().partition(begin)
    _, found, after = rest.partition(end)
    if not found:
        sys.exit(f"bench: {path} must have these two lines:\n{begin}{end}")
    path.write_text(f"{before}{begin}\n{text.rstrip()}\n\n{end}{after}")


def publish(saved, path, report, readme=None):
    """Replaces what stands between the markers: the manual's page at `path` gets the figures, and
    `report` the targets and verdicts. The JSON goes into a folder of the page's name.
    Published rows that were not measured again stay."""
    published = path.with_suffix("") / "report.json"
    known = {**(json.loads(published.read_text()) if published.exists() else {}), **saved}
    rows = {name: known[name] for name in ROWS if name in known}
    verdicts = targets.judge(rows)
    replace_block(path, tables.of_results(verdicts) + details(rows, f"{path.stem}/"))
    replace_block(report, judged(verdicts))
    published.parent.mkdir(exist_ok=True)
    published.write_text(results.to_json(rows))
    if readme:
        replace_block(readme, headline(rows))
    return path
