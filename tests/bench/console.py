#!/usr/bin/python3
"""`make bench NAME=console`: the web console on a large cluster, and what an open page costs.

Three nodes and Chromium share this machine. Prints Markdown.
"""
import argparse
import json
import pathlib
import re
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import QUORATE, Dev, Resp, expect, http_get, run, wait_until  # noqa: E402
from helpers.console_driver import Browser  # noqa: E402
from probes import cpu_seconds, machine  # noqa: E402

BATCH = 2000
VIEWS = (("topology", ".ring", "shard"), ("raft", ".logs", "Node 3"), ("keys", ".keys", "key:"),
         ("overview", "tbody", "MiB"))


def row(what, value):
    print(f"| {what} | {value} |", flush=True)


def fill(dev, count):
    """The keys of a batch share a hash tag, so that it is one log entry."""
    with Resp(dev.resp(1), 60) as client:
        for first in range(0, count, BATCH):
            client.ok("MSET", *(word for i in range(first, min(first + BATCH, count))
                                for word in (f"key:{i}{{{first}}}", i)))


def weight(dev):
    headers = {"Accept": "text/html", "Accept-Encoding": "gzip"}
    html = http_get(dev.http(1), "/", headers={"Accept": "text/html"})[2].decode()
    return sum(len(http_get(dev.http(1), f"/{path}", headers=headers)[2])
               for path in ["", *re.findall(r'"(console/[^"]+)"', html)])


def busy_share(dev, seconds):
    """Of each node, in cores."""
    pids = [dev.pid_of(node) for node in dev.all_nodes()]
    before = [cpu_seconds(pid) for pid in pids]
    time.sleep(seconds)
    return [(cpu_seconds(pid) - old) / seconds for pid, old in zip(pids, before)]


def throughput(dev, seconds):
    code, out, err = run([QUORATE, "bench", "--nodes", f"127.0.0.1:{dev.resp(1)}", "--duration-ms",
                          seconds * 1000, "--warm-up-ms", 300, "--pipeline", 16, "-o", "json"])
    expect(code == 0, err)
    return json.loads(out)["ops_per_s"]


def measure_views(browser, keys):
    for view, where, text in VIEWS:
        row(f"opening {view}", f"{browser.time_view(view=view, where=where, text=text):.0f} ms")
    row("longest stall of the overview in 4 s", f"{browser.longest_stall(4000):.0f} ms")
    browser.look(view="keys", where=".keys", text="key:")
    last = keys - 1
    row("finding a key by its name",
        f"{browser.time_search(f'key:{last}{{{last - last % BATCH}}}'):.0f} ms")


def measure_cost(dev, browser, url, options):
    """An idle node's CPU time shows the page's cost exactly; throughput also has the browser's."""
    costs = []
    for _ in range(3):  # The flush that follows the fill can fall into one round.
        browser.open("about:blank")
        closed = busy_share(dev, options.idle_seconds)
        browser.open(url)
        browser.every_node_answers(3)
        opened = busy_share(dev, options.idle_seconds)
        costs.append(max(b - a for a, b in zip(closed, opened)))
    row("CPU time for an open overview, busiest node",
        f"{100 * statistics.median(costs):.2f} % of a core")
    rates = {"about:blank": [], url: []}
    throughput(dev, 1)
    for _ in range(options.rounds):
        for page, found in rates.items():
            browser.open(page)
            if page == url:
                browser.every_node_answers(3)
            found.append(throughput(dev, options.load_seconds))
    for name, found in zip(("no page", "an open overview"), rates.values()):
        row(f"requests per second with {name}",
            f"{statistics.median(found):,.0f} ({min(found):,.0f} to {max(found):,.0f})")


def measure_failover(dev, browser):
    browser.faults = True
    browser.look(view="raft", text="won term")
    node = browser.leader(None)
    row("from kill -9 of a leader until the next one shows",
        f"{browser.time_failover(node=node, pid=dev.pid_of(node)):.0f} ms")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("shards", 1000), ("keys", 1_000_000), ("idle-seconds", 10),
                          ("load-seconds", 4), ("rounds", 7)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    browser = Browser()
    with Dev(3, options=["--no-restart", "--", "--shards", str(options.shards)]) as dev:
        wait_until(lambda: all(one["leader"] for one in dev.status(1)["shards"]), 60, "leaders")
        fill(dev, options.keys)
        print(f"{options.shards:,} shards, {options.keys:,} keys; {machine()}\n")
        print("| what | measured |\n|---|---|")
        row("size, compressed", f"{weight(dev) / 1000:.0f} KB")
        url = f"http://127.0.0.1:{dev.http(1)}/"
        browser.open(url)
        browser.every_node_answers(3)
        measure_views(browser, options.keys)
        measure_cost(dev, browser, url, options)
        measure_failover(dev, browser)


if __name__ == "__main__":
    main()
