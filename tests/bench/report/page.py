"""The report: Markdown with its plots and its JSON, by itself or inside a page of the documents."""
import collections
import sys

from . import growth, results, rows, tables, targets

BEGIN = "<!-- begin: written by tests/bench/bench.py --publish -->\n"
END = "<!-- end: written by tests/bench/bench.py --publish -->\n"


def settings(saved):
    """Rows of different invocations are told apart."""
    names = collections.defaultdict(list)
    for name, row in saved.items():
        names[row["setting"]].append(f"`{name}`")
    return "\n".join(f"- {setting}" + (f": {', '.join(of)}" if len(names) > 1 else "")
                     for setting, of in names.items())


def draw(saved, directory):
    try:
        from . import plots  # Here, so that measuring and the tests need no matplotlib.
    except ImportError as error:
        print(f"bench: no plots: {error}; see scripts/install_deps.sh bench", file=sys.stderr)
        for stale in directory.glob("*.svg"):
            stale.unlink()
    else:
        plots.draw(saved, directory)


def render(saved, directory, link):
    """Writes plots and JSON into `directory`; returns Markdown that finds them under `link`."""
    directory.mkdir(exist_ok=True)
    verdicts = targets.judge(saved)
    (directory / "report.json").write_text(results.to_json({"targets": verdicts, **saved}))
    draw(saved, directory)
    counts = collections.Counter(each.get("is_met") for each in verdicts)
    parts = [settings(saved),
             f"Of {len(verdicts)} targets: {counts[True]} met, {counts[False]} missed, "
             f"{counts[None]} without a figure. Every run is in [report.json]({link}report.json). "
             "CPU is in seconds per million operations."]
    for title, plot, table in (
            ("Targets", "targets", tables.of_targets(verdicts)),
            ("Throughput and cost", "rows", tables.of_rows(saved, rows.ROWS)),
            ("Latency at half of peak", None, tables.of_tail(saved)),
            ("Latency during background work", "background", tables.of_background(saved)),
            ("Failover", "failover", tables.of_failover(saved)),
            ("More keys, on one node", "keys", tables.of_keys(saved)),
            ("More shards and nodes", "clusters", tables.of_rows(saved, growth.CLUSTERS)),
            ("What one node sends in large simulated clusters", None, tables.of_simulated(saved))):
        if table:
            has_plot = plot and (directory / f"{plot}.svg").exists()
            parts += [f"### {title}", has_plot and f"![{title}]({link}{plot}.svg)", table]
    return "\n\n".join(filter(None, parts)) + "\n"


def write(saved, directory):
    path = directory / "report.md"
    path.write_text("# Bench\n\nThe method is in docs/reference/performance.md.\n\n## Results\n\n"
                    + render(saved, directory, ""))
    return path


def publish(saved, path):
    """Replaces what stands between the markers; the files go into a folder of the page's name."""
    before, _, rest = path.read_text().partition(BEGIN)
    _, found, after = rest.partition(END)
    if not found:
        sys.exit(f"bench: {path} must have these two lines:\n{BEGIN}{END}")
    text = render(saved, path.with_suffix(""), f"{path.stem}/")
    path.write_text(f"{before}{BEGIN}\n{text}\n{END}{after}")
    return path
