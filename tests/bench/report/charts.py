"""The charts of the report and the README. Each is drawn only if its rows have results."""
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
            if control := measured(saved, "capacity", f"{command}-{capacity.CONTROL}"):
                axes.plot(capacity.NODES[-1], median(control, name) / unit, f"C{number}x",
                          label=f"{command.upper()}, {capacity.CONTROL_TITLE}")
        axes.set(xlabel="nodes", xticks=capacity.NODES, title=title)
        axes.set_ylim(bottom=0)
    figure.axes[0].legend()


CHARTS = (("latency.svg", "p99 of SET against the offered load", tail.ROWS, draw_latency),
          ("capacity.svg", "Capacity and TCP segments against nodes", ["capacity"], draw_capacity))


def new_figure():
    """None without matplotlib."""
    try:
        import matplotlib.figure
    except ImportError:
        print("bench: the charts need matplotlib; `make bench` installs it", file=sys.stderr)
        return None
    matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "bench", "font.size": 9,
                                "axes.titlesize": 9, "axes.spines.top": False,
                                "axes.spines.right": False})
    return matplotlib.figure.Figure(figsize=(9, 3.6), layout="constrained")


def save(figure, path):
    figure.savefig(path, metadata={"Date": None})


def draw(saved, directory, link):
    """Writes the report's charts into the directory, and returns the Markdown that shows them."""
    markdown = ""
    for name, text, rows, fill in CHARTS:
        cells = [cell for row in rows if row in saved for cell in saved[row]["cells"].values()]
        if any("runs" in cell for cell in cells) and (figure := new_figure()):
            fill(figure, saved)
            save(figure, directory / name)
            markdown += f"![{text}]({link}{name})\n\n"
    return markdown


def draw_ratios(by_peer, path):
    """Draws a bar for each load and peer, from {peer: {load: verdict}}. Returns whether it did."""
    loads = list(dict.fromkeys(load for verdicts in by_peer.values() for load in verdicts))
    if not loads or not (figure := new_figure()):
        return False
    axes, height = figure.subplots(), 0.8 / len(by_peer)
    for number, (peer, verdicts) in enumerate(by_peer.items()):
        places = [loads.index(load) + (number + 0.5) * height - 0.4 for load in verdicts]
        axes.barh(places, [each["value"] for each in verdicts.values()], height * 0.9,
                  color=f"C{number}", label=f"beside {peer}")
        for place, each in zip(places, verdicts.values()):
            axes.plot(each["samples"], [place] * len(each["samples"]), "k.", markersize=3)
            axes.annotate(f"{each['value']:.2f}", (max(each["samples"]), place), xytext=(5, 0),
                          textcoords="offset points", va="center")
    axes.axvline(1, color="grey", linewidth=0.8, zorder=0)
    axes.set_yticks(range(len(loads)), loads)
    axes.invert_yaxis()
    axes.set_xlabel("Quorate's rate / Valkey's; bars are medians, and dots are rounds")
    axes.legend(loc="lower right", frameon=False)
    save(figure, path)
    return True
