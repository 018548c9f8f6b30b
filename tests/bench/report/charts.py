"""The report's two charts. Each is drawn only if its rows have results."""
import sys

from . import capacity, deployed, tail
from .results import median, values

KEPT_UP_SHARE = 0.95  # Of the offered load.


def measured(saved, row, name):
    cell = saved.get(row, {}).get("cells", {}).get(name, {})
    return cell if "runs" in cell else None


def draw_latency(figure, saved):
    names = [name for name in tail.ROWS if name in saved]
    figure.suptitle("p99 of SET against the offered load, in short turns; lower is better, and × "
                    "marks a load that the system did not keep up with", fontsize=10)
    for axes, row in zip(figure.subplots(1, len(names), sharey=True, squeeze=False)[0], names):
        for number, (name, title) in enumerate(deployed.TITLES.items()):
            cells = {rate: cell for rate in tail.RATES
                     for cell in [measured(saved, row, f"{name}-{rate}")] if cell}
            p99_ms = {rate: median(cell, "p99_us") / 1000 for rate, cell in cells.items()}
            axes.plot(list(p99_ms), list(p99_ms.values()), f"C{number}.-", label=title)
            behind = [rate for rate, cell in cells.items() if median(cell) < KEPT_UP_SHARE * rate]
            axes.plot(behind, [p99_ms[rate] for rate in behind], f"C{number}x", markersize=9)
        axes.set(xscale="log", yscale="log", xlabel="offered requests a second", ylabel="p99, ms",
                 title=deployed.CLOUD_TITLE if row.endswith("cloud") else "this machine")
        axes.set_xticks(tail.RATES, [f"{rate:,}" for rate in tail.RATES])
        axes.set_xticks([], minor=True)
    figure.axes[0].legend()


def draw_capacity(figure, saved):
    figure.suptitle("Capacity against nodes: an estimate for separate machines, from processes on "
                    "one; lines are medians, and dots are rounds", fontsize=10)
    panels = (("capacity", 1000, "1,000 requests for a CPU second of the busiest loop"),
              ("segments", 1, "TCP segments a request"))
    for axes, (name, unit, title) in zip(figure.subplots(1, 2), panels):
        for number, command in enumerate(capacity.READS):
            cells = {nodes: cell for nodes in capacity.NODES
                     for cell in [measured(saved, "capacity", f"{command}-{nodes}")] if cell}
            axes.plot(list(cells), [median(cell, name) / unit for cell in cells.values()],
                      f"C{number}-", label=command.upper())
            for nodes, cell in cells.items():
                rounds = [each / unit for each in values(cell, name)]
                axes.plot([nodes] * len(rounds), rounds, f"C{number}.")
        axes.set(xlabel="nodes", xticks=capacity.NODES, title=title)
        axes.set_ylim(bottom=0)
    figure.axes[0].legend()


CHARTS = (("latency.svg", "p99 of SET against the offered load", tail.ROWS, draw_latency),
          ("capacity.svg", "Capacity and TCP segments against nodes", ["capacity"], draw_capacity))


def draw(saved, directory, link):
    """Writes the charts into the directory, and returns the Markdown that shows them."""
    charts = [chart for chart in CHARTS if any("runs" in cell for row in chart[2] if row in saved
                                               for cell in saved[row]["cells"].values())]
    if not charts:
        return ""
    try:
        import matplotlib.figure
    except ImportError:
        print("bench: the charts need matplotlib; `make bench` installs it", file=sys.stderr)
        return ""
    matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "bench", "font.size": 9,
                                "axes.titlesize": 9, "axes.spines.top": False,
                                "axes.spines.right": False})
    for name, _, _, fill in charts:
        figure = matplotlib.figure.Figure(figsize=(9, 3.6), layout="constrained")
        fill(figure, saved)
        figure.savefig(directory / name, metadata={"Date": None})
    return "".join(f"![{text}]({link}{name})\n\n" for name, text, _, _ in charts)
