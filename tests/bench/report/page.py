"""The report: Markdown and its JSON, by itself or inside a page of the documents."""
import collections
import re
import sys

from . import results, tables, targets

BEGIN = "<!-- begin: written by tests/bench/bench.py --publish -->\n"
END = "<!-- end: written by tests/bench/bench.py --publish -->\n"


def settings(saved):
    """Lists the rows by release, machine and options. Only the JSON names commits."""
    names = collections.defaultdict(list)
    for name, row in saved.items():
        names[re.sub(r", commit [^;]*", "", row["setting"])].append(f"`{name}`")
    return "\n".join(f"- {setting}" + (f": {', '.join(of)}" if len(names) > 1 else "")
                     for setting, of in names.items())


def render(saved, directory, link):
    """Writes the JSON into `directory`; returns Markdown that finds it under `link`."""
    directory.mkdir(exist_ok=True)
    verdicts = targets.judge(saved)
    (directory / "report.json").write_text(results.to_json({"targets": verdicts, **saved}))
    counts = collections.Counter(each.get("is_met") for each in verdicts if each["goal"])
    met = sum(each.get("is_established", False) for each in verdicts)
    doubtful = f", {counts[True] - met} not established" if counts[True] > met else ""
    unmeasured = f", {counts[None]} not measured" if counts[None] else ""
    return (f"{tables.of_verdicts(verdicts)}\n\n"
            f"Of {counts.total()} targets: {met} met{doubtful}, {counts[False]} missed"
            f"{unmeasured}.\n\n{settings(saved)}\n\n## Rates and costs\n\n"
            f"CPU is in µs per operation. [report.json]({link}report.json) has every turn.\n\n"
            f"{tables.of_cells(saved)}\n")


def write(saved, directory):
    path = directory / "report.md"
    path.write_text("# Bench\n\nThe method is in docs/reference/performance.md.\n\n"
                    + render(saved, directory, ""))
    return path


def publish(saved, path):
    """Replaces what stands between the markers; the JSON goes into a folder of the page's name."""
    before, _, rest = path.read_text().partition(BEGIN)
    _, found, after = rest.partition(END)
    if not found:
        sys.exit(f"bench: {path} must have these two lines:\n{BEGIN}{END}")
    text = render(saved, path.with_suffix(""), f"{path.stem}/")
    path.write_text(f"{before}{BEGIN}\n{text}\n{END}{after}")
    return path
