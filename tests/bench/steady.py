#!/usr/bin/python3
"""`make bench NAME=steady`: what background work and crowds cost the other clients.

Measures $QUORATE_BIN or the release build, and with --baseline another program in alternating
rounds. Prints a Markdown table, and exits with 1 if a target is missed or a part fails.
docs/reference/performance.md describes the parts.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import pathlib
import re
import resource
import selectors
import socket
import ssl
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
import probes  # noqa: E402
import steady_jobs  # noqa: E402
from harness import QUORATE, Skip, encode, run, wait_until  # noqa: E402
from helpers.limited_cluster import Client, Data, LimitedCluster  # noqa: E402
from report.page import replace_block  # noqa: E402
from steady_jobs import LIMIT_S, Cluster  # noqa: E402
from helpers.storage_work import Node  # noqa: E402
from helpers.throttled_disk import write_beside_compaction  # noqa: E402
from helpers.tls_harness import Authority, TlsResp, context  # noqa: E402

PAGE = ROOT / "docs" / "reference" / "performance.md"
REPORT = ROOT / "tests" / "bench" / "REPORT.md"
BEGIN, END = (f"<!-- {which}: written by tests/bench/steady.py --publish -->\n"
              for which in ("begin", "end"))
MB = 10**6
DISK_WATCH_S = 20
CROWD_LIMIT_S = 90
CONNECT_BATCH = 1000

# Each part takes a program and the options. It yields a title, a figure and its limit.


def expiry_seconds(program, count, spread_ms):
    with Cluster(program, 1, 0, options=["--request-timeout-ms", 60000]) as cluster, \
            cluster.client(1) as client:
        def loop_seconds():
            schedstat = pathlib.Path(f"/proc/{cluster.pids()[1]}/schedstat")
            return int(schedstat.read_text().split()[0]) / 1e9

        node, due = Node(cluster, client), int(time.time() * 1000) - 1000
        node.send([("Q.HOLDEXPIRY",),
                   *(("SET", n, 1, "PXAT", due - n * spread_ms) for n in range(count))])
        before = loop_seconds()
        node.send([("Q.RESUMEEXPIRY",), *[("SET", "other", 1)] * (count // 16 + 1)])
        wait_until(lambda: node.metric("expiring_keys") == 0, LIMIT_S, "the keys are purged")
        return loop_seconds() - before


def expiry(program, options):
    count = round(100_000 * options.scale)
    together, spread = (expiry_seconds(program, count, spread_ms) for spread_ms in (0, 1))
    yield f"CPU to expire {count:,} keys at one time / spread", together / spread, 2


def jobs(is_leaderless, program, options):
    for name, ratio in steady_jobs.measure(program, options, is_leaderless):
        yield f"p99 of SET during {name} / without", ratio, 2


def disk(program, options):
    with contextlib.closing(Cluster(program, 1, 0)) as node:
        outcome = write_beside_compaction(node, round(32 * options.scale), DISK_WATCH_S)
    yield "longest INCR beside a compaction at 10 MB/s, in s", max(outcome.waits_s), 0.5


def ping_over_tls(connection):
    """A generator that yields whenever it must wait for input. Raises OSError on a failure."""
    for step in (connection.do_handshake, lambda: connection.send(encode("PING")), connection.recv):
        while True:
            try:
                result = step()
                break
            except ssl.SSLWantReadError:
                yield
    if result != b"+PONG\r\n":
        raise ConnectionError(result)


def connect_crowd(port, count):
    """Returns how many clients have got no answer to a PING in time. They share one core, so they
    do not check the certificate."""
    settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    selector, served, end = selectors.DefaultSelector(), [], time.monotonic() + CROWD_LIMIT_S

    def advance(key):
        try:
            next(key.data)
        except StopIteration:
            served.append(selector.unregister(key.fileobj))  # It stays connected.
        except OSError:
            selector.unregister(key.fileobj).fileobj.close()

    while len(served) < count and time.monotonic() < end:
        for _ in range(min(CONNECT_BATCH, count - len(served) - len(selector.get_map()))):
            try:
                plain = socket.create_connection(("127.0.0.1", port), 0.1)
                plain.setblocking(False)
                connection = settings.wrap_socket(plain, do_handshake_on_connect=False)
            except OSError:
                break  # The listen queue is full.
            advance(selector.register(connection, selectors.EVENT_READ, ping_over_tls(connection)))
        for key, _ in selector.select(0.01):
            advance(key)
    return count - len(served)


def tls(program, options):
    """The crowd has a process of its own, so that it does not delay the PINGs in Python."""
    authority, count, longest_s = Authority(), round(5000 * options.scale), 0
    with Cluster(program, 1, 0, options=[*authority.flags(), "--tls-mode", "optional"]) as node, \
            TlsResp(node.resp(1), context(authority.ca)) as client, \
            concurrent.futures.ProcessPoolExecutor(1) as pool:
        client.socket.settimeout(LIMIT_S)
        crowd = pool.submit(connect_crowd, node.resp(1), count)
        while not crowd.done():
            began = time.monotonic()
            client.ok("PING")
            longest_s = max(longest_s, time.monotonic() - began)
            time.sleep(0.005)
    yield f"TLS clients left out, of {count:,} that connect at once", crowd.result(), 0
    yield "longest PING of a connected client meanwhile, in s", longest_s, 0.2


def refill(program, options):
    data = Data(40 * MB * options.scale)
    with LimitedCluster("raft", programs=dict.fromkeys((1, 2, 3), program)) as cluster:
        data.load(cluster)
        shard = cluster.shards()[0]
        node = 3 if shard["leader"] != 3 else 2
        cluster.stop(node)
        cluster.wipe(node)
        with Client(cluster, shard["leader"]) as client:
            for index in range(len(data.versions) * 3 // 40):
                client.ok(*data.command(index, 0))
        cluster.network.set_rate(12_500_000)
        before = cluster.network.received(node)
        cluster.start(node)
        cluster.wait_caught_up(node, LIMIT_S)
        sent = cluster.network.received(node) - before
        data.verify(cluster, node, 20)
    yield "bytes to refill a node at its old address / its data", sent / data.size, 1.3


PARTS = {"expiry": expiry, "raft": functools.partial(jobs, False),
         "leaderless": functools.partial(jobs, True), "disk": disk, "tls": tls, "refill": refill}


def run_part(name, programs, options):
    """Returns each program's figures by title and target, and whether the first one has failed."""
    rows, has_failed = collections.defaultdict(lambda: ([], [])), False
    sides = list(enumerate(programs))
    for number in range(options.rounds):
        for side, program in sides[::-1] if number % 2 else sides:
            began = time.monotonic()
            try:
                for title, figure, target in PARTS[name](program, options):
                    rows[title, target][side].append(figure)
                    print(f"{program}: {title}: {figure:.3g} (at {time.monotonic() - began:.0f} s)",
                          file=sys.stderr)
            except (AssertionError, OSError, EOFError, Skip) as failure:
                has_failed |= side == 0
                print(f"{program}: {name} failed: {failure!r}", file=sys.stderr)
    return rows, has_failed


def cell(figures):
    if not figures:
        return ""
    median, least, most = (f"{figure:,.0f}" if figure >= 100 else f"{figure:.3g}"
                           for figure in (statistics.median(figures), min(figures), max(figures)))
    return f"{median} ({least}-{most})" if len(figures) > 1 else median


def verdict(figures, target, rounds):
    if len(figures) < rounds:
        return "failed"
    if statistics.median(figures) > target:
        return "missed"
    return "met" if max(figures) <= target else "not established"


def version_of(program):
    return re.search(r"\d+(\.\d+)+", run([program, "--version"])[1])[0]


def table(rows):
    return "\n".join([f"On {probes.hardware()}:", "",
                      "| | this release | baseline | at most | | rounds |",
                      "|---|--:|--:|--:|---|--:|", *rows])


def without_verdicts(text):
    """The manual's table lacks the three columns before the last. A failed row says so there."""
    text = re.sub(r"\| failed \| \d+ \|$", "| | some failed |", text, flags=re.M)
    return re.sub(r"(\|[^|\n]*){3}(\|[^|\n]*\|)$", r"\2", text, flags=re.M)


def publish(rows):
    """Published rows that were not measured again stay."""
    block = REPORT.read_text().partition(BEGIN)[2].partition(END)[0]
    old = [line for line in block.splitlines() if line.startswith("|")][2:]
    by_title = {row.split("|")[1]: row for row in old + rows}
    text = table(by_title.values())
    replace_block(REPORT, text, BEGIN, END)
    # One stall during a short job decides a ratio of p99s, so the manual leaves those out.
    stable = [row for row in by_title.values() if not row.startswith("| p99 ")]
    replace_block(PAGE, without_verdicts(table(stable)), BEGIN, END)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", type=pathlib.Path, metavar="PROGRAM", help="0.4.0 or later")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of the load without a job")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the data and the crowd")
    parser.add_argument("--publish", action="store_true", help="write the manual and REPORT.md")
    options = parser.parse_args()
    if options.rounds < 1 or options.seconds < 1 or options.scale < 0.1:
        parser.error("--rounds and --seconds must be at least 1, and --scale 0.1")
    if options.publish and options.scale != 1:
        parser.error("--publish needs the default --scale")
    if options.baseline and not options.baseline.is_file():
        parser.error(f"--baseline: there is no file {options.baseline}")
    return options


def main():
    options = parse_options()
    programs = [QUORATE, *([options.baseline.resolve()] if options.baseline else [])]
    baseline = f" in {version_of(programs[1])}" if options.baseline else ""
    lines, is_good = [], True
    for name in options.only:
        rows, has_failed = run_part(name, programs, options)
        is_good &= not has_failed
        for (title, target), (ours, theirs) in rows.items():
            judged = verdict(ours, target, options.rounds)
            is_good &= judged == "met"
            lines.append(f"| {title} | {cell(ours)} | {cell(theirs)}{baseline * bool(theirs)} | "
                         f"{target} | {judged} | {options.rounds} |")
        if options.publish:
            publish(lines)
    print(table(lines))
    sys.exit(0 if is_good else 1)


if __name__ == "__main__":
    main()
