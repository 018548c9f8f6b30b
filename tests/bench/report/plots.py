"""The report's plots. Each function returns a figure, or None where nothing is saved."""
import matplotlib
from matplotlib.figure import Figure
from matplotlib.ticker import NullFormatter

from . import background, growth, rows, targets
from .results import median, sound_cells, values
from .tables import duration, number

# Of Okabe and Ito: told apart by the colour-blind too.
COLOURS = {"Quorate": "#0072b2", "etcd": "#009e73", "redis": "#d55e00", "floor": "#999999"}
STYLE = {"svg.fonttype": "none", "svg.hashsalt": "quorate", "font.size": 9, "axes.titlesize": 10,
         "font.sans-serif": ["DejaVu Sans"], "axes.spines.top": False, "axes.spines.right": False,
         "legend.frameon": False}


def colour(label):
    return COLOURS[label.partition(",")[0]]


def panels(count, height, columns=3):
    columns = min(columns, count)
    lines = -(-count // columns)
    figure = Figure(figsize=(10, height * lines), layout="constrained")
    return figure, [figure.add_subplot(lines, columns, place + 1) for place in range(count)]


def label_ticks(axis, text):
    axis.set_major_formatter(lambda value, _: text(value))
    axis.set_minor_formatter(NullFormatter())


def of_targets(saved):
    judged = [each for each in targets.judge(saved) if "value" in each]
    if not judged:
        return None
    figure, (axes,) = panels(1, 0.8 + 0.22 * len(judged))
    reached = [min(2, (each["value"] / each["bound"]) ** (1 if each["relation"] == "≥" else -1))
               for each in judged]
    bars = axes.barh([each["target"] for each in judged], reached,
                     color=["#0072b2" if each["is_met"] else "#e69f00" for each in judged])
    axes.bar_label(bars, [f"{each['value']:.2f} ({each['relation']} {each['bound']:g})"
                          for each in judged], padding=3, bbox={"color": "white", "pad": 0})
    axes.axvline(1, color="black", linewidth=0.8)
    axes.set(xlabel="share of the target reached: met from 1 on, cut off at 2",
             ylim=(len(judged) - 0.4, -0.6), xlim=(0, 1.25 * max(1, *reached)))
    return figure


def of_rows(saved, table=rows.ROWS, columns=3):
    names = [name for name in table if sound_cells(saved, name)]
    if not names:
        return None
    figure, all_axes = panels(len(names), 1.5, columns)
    figure.suptitle("Operations a second: median, least and most; each row has its own scale")
    for name, axes in zip(names, all_axes):
        cells = sound_cells(saved, name)
        for place, (label, cell) in enumerate(cells.items()):
            axes.barh(label.removeprefix("Quorate, "), median(cell), color=colour(label))
            axes.hlines(place, min(values(cell)), max(values(cell)), "black", linewidth=0.8)
            axes.annotate(number(median(cell)), (max(values(cell)), place), (3, 0),
                          textcoords="offset points", va="center")
        axes.margins(x=0.3)
        axes.set(xticks=[], ylim=(max(4, len(cells)) - 0.5, -0.5))
        axes.set_title(table[name].title, loc="left")
        axes.spines["bottom"].set_visible(False)
    return figure


def of_clusters(saved):
    return of_rows(saved, growth.CLUSTERS, columns=2)


def of_background(saved):
    names = [name for name in background.ROWS if sound_cells(saved, name)]
    if not names:
        return None
    figure, all_axes = panels(len(names), 2, columns=1)
    for name, axes in zip(names, all_axes):
        times, p99s, at_work = zip(*sound_cells(saved, name)["Quorate"]["timeline"])
        axes.step(times, p99s, color=COLOURS["Quorate"], linewidth=1)
        axes.fill_between(times, at_work, step="pre", color="#e69f00", alpha=0.3, linewidth=0,
                          transform=axes.get_xaxis_transform())
        axes.set(title=f"p99 of SET in each interval; shaded: {background.ROWS[name][0]}",
                 xlabel="seconds", ylim=(0, None))
        label_ticks(axes.yaxis, duration)
    return figure


def of_failover(saved):
    cells = sound_cells(saved, "failover")
    if not cells:
        return None
    figure, (axes,) = panels(1, 2.6)
    for label, cell in cells.items():
        gaps = sorted(cell["gaps_s"])
        axes.step(gaps[:1] + gaps, [100 * i / len(gaps) for i in range(len(gaps) + 1)],
                  where="post", color=colour(label), label=label)
    axes.set(xlabel="write gap after kill -9 of the leader, seconds",
             ylabel="% of kills, cumulative", xlim=(0, None))
    axes.legend()
    return figure


def of_keys(saved):
    sizes = {keys: sound_cells(saved, name) for name, keys in growth.KEYS.items()}
    if not any(sizes.values()):
        return None
    shown = {"SET a second": lambda cell: median(cell["set"]),
             "GET a second": lambda cell: median(cell["get"]),
             "resident MiB": lambda cell: cell["resident_bytes"] / 2**20,
             "start-up, seconds": lambda cell: cell["start_s"]}
    figure, all_axes = panels(len(shown), 2.6, columns=4)
    for (title, value), axes in zip(shown.items(), all_axes):
        for label in growth.STORES:
            counts = [keys for keys in sizes if label in sizes[keys]]
            axes.plot(counts, [value(sizes[keys][label]) for keys in counts], "o-",
                      color=colour(label), label=label)
        axes.set(title=title, xlabel="keys", xscale="log", ylim=(0, 1.1 * axes.get_ylim()[1]))
        axes.set_xticks(list(sizes))
        label_ticks(axes.xaxis, number)
        label_ticks(axes.yaxis, number)
    all_axes[-1].legend(loc="upper left", bbox_to_anchor=(1, 1))
    return figure


PLOTS = {"targets": of_targets, "rows": of_rows, "background": of_background,
         "failover": of_failover, "keys": of_keys, "clusters": of_clusters}


def draw(saved, directory):
    """Leaves NAME.svg of exactly those for which there are results."""
    with matplotlib.rc_context(STYLE):
        for name, plot in PLOTS.items():
            figure, path = plot(saved), directory / f"{name}.svg"
            path.unlink(missing_ok=True)
            if figure is not None:
                figure.savefig(path, metadata={"Date": None, "Creator": None})
