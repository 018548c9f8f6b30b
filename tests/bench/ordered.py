#!/usr/bin/python3
"""`make bench NAME=ordered`: what it costs to keep pipelines in order across eight shards.

Each load runs on three nodes, in alternating rounds: on connections as they are, and on connections
with CLIENT ORDER SHARD. Prints Markdown: the medians of the first over those of the second, for the
CPU time of all nodes, log syncs, log bytes and a pipeline's duration. A missed target is no
failure.
"""
import argparse
import dataclasses
import pathlib
import random
import selectors
import socket
import statistics
import sys
import threading
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from harness import Resp, encode, expect, wait_until  # noqa: E402
from report.systems import Latencies, Quorate  # noqa: E402

Commands = list[tuple[object, ...]]
ORDERS = ("FULL", "SHARD")
# A load that logs next to nothing has no ratio of syncs or bytes.
LOGGED_BYTES_MIN = 20


@dataclasses.dataclass
class Load:
    text: str
    clients: int
    pipelines: int  # Of each client in a round.
    make: Callable[[], Commands]
    data: Callable[[], Commands] = list
    beside: Commands = dataclasses.field(default_factory=list)  # Another client repeats these.


def below(limit: int = 10 ** 6) -> int:
    return random.randrange(limit)


def times(count: int, make: Callable[[], Commands]) -> Callable[[], Commands]:
    return lambda: [command for _ in range(count) for command in make()]


def new_string() -> Commands:
    return [("SET", f"key:{below()}", below())]


def old_string() -> Commands:
    return [("GET", f"old:{below(2000)}")]


def old_strings() -> Commands:
    return [("SET", f"old:{i}", "x" * 100) for i in range(2000)]


def job() -> Commands:
    name = f"job:{below()}"
    return [("SET", name, 1), ("RPUSH", "hot", name)]


def zipf_pipeline() -> Commands:
    name = random.choice(("INCR", "GET"))
    return [(name, f"zipf:{int(10 ** random.uniform(0, 6))}") for _ in range(50)]


def with_id() -> Commands:
    return [("Q.WITH", "REQID", f"{int(time.time() * 1000)}-{below(10 ** 15)}", *new_string()[0])]


LOADS = {
    "set2": Load("2 SETs", 1, 60, times(2, new_string)),
    "set8": Load("8 SETs", 1, 40, times(8, new_string)),
    "set16": Load("16 SETs", 1, 40, times(16, new_string)),
    "set100": Load("100 SETs", 1, 30, times(100, new_string)),
    "set50x16": Load("50 clients, 16 SETs", 50, 8, times(16, new_string)),
    "ids": Load("100 SETs with request ids", 1, 30, times(100, with_id)),
    "hset": Load("100 HSETs, existing hashes", 1, 30,
                 times(100, lambda: [("HSET", f"user:{below(200)}", below(40), below())]),
                 lambda: [("HSET", f"user:{i}", *range(80)) for i in range(200)]),
    "zadd": Load("100 ZADDs, large sets", 1, 20,
                 times(100, lambda: [("ZADD", f"rank:{below(8)}", below(), below(20000))]),
                 lambda: [("ZADD", f"rank:{i % 8}", *(below(20000) for _ in range(2000)))
                          for i in range(160)]),
    "pfadd": Load("100 PFADDs", 1, 20,
                  times(100, lambda: [("PFADD", f"seen:{below(100)}", below(10 ** 9))]),
                  lambda: [("PFADD", f"seen:{i}", *(below() for _ in range(3000)))
                           for i in range(100)]),
    "large": Load("32 SETs of 64 KB", 1, 4,
                  times(32, lambda: [("SET", f"blob:{below(100)}", random.randbytes(64000))])),
    "get100": Load("100 GETs", 1, 100, times(100, old_string), old_strings),
    "gethot": Load("100 GETs, one key changing", 1, 50,
                   lambda: [*times(50, old_string)(), ("GET", "count"), *times(49, old_string)()],
                   old_strings, [("INCR", "count")]),
    "mixed": Load("SETs and GETs in turn", 1, 4, times(50, lambda: new_string() + old_string()),
                  old_strings),
    "hot12": Load("12 clients, one hot list", 12, 8, times(25, job)),
    "hot50": Load("50 clients, one hot list", 50, 5, times(8, job)),
    "counters": Load("12 clients, 16 hot counters", 12, 12,
                     times(24, lambda: [("INCR", f"count:{below(16)}")])),
    "zipf": Load("12 clients read or write Zipf keys", 12, 12, zipf_pipeline),
}


def connect(cluster: Quorate, node: int, order: str) -> Resp:
    client = Resp(cluster.resp(node), 60)
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    client.ok("CLIENT", "ORDER", order)
    return client


def send_all(client: Resp, commands: Commands) -> None:
    client.send(b"".join(encode(*words) for words in commands))
    for _ in commands:
        reply = client.read()
        expect(not isinstance(reply, Exception), reply)


class Repeater:
    """Sends one pipeline after another on each of some connections, in threads."""

    def __init__(self, clients: list[Resp], make: Callable[[], Commands]) -> None:
        self.goes_on = True
        self.threads = [threading.Thread(target=self.repeat, args=(client, make))
                        for client in clients]

    def repeat(self, client: Resp, make: Callable[[], Commands]) -> None:
        with client:
            while self.goes_on:
                send_all(client, make())

    def __enter__(self) -> None:
        for thread in self.threads:
            thread.start()

    def __exit__(self, *ignored: object) -> None:
        self.goes_on = False
        for thread in self.threads:
            thread.join(60)


def run_pipelines(left: dict[socket.socket, list[bytes]]) -> list[float]:
    """Each client sends its next pipeline when the last has ended. Returns their seconds."""
    selector = selectors.DefaultSelector()
    tails, began, seconds = {}, {}, []

    def send_next(connection: socket.socket) -> None:
        tails[connection], began[connection] = b"\r\n", time.monotonic()
        connection.sendall(left[connection].pop())

    for connection in left:
        selector.register(connection, selectors.EVENT_READ, connection)
        send_next(connection)
    while selector.get_map():
        ready = selector.select(60)
        expect(ready, "no reply came for a minute")
        for connection in (key.data for key, _ in ready):
            data = connection.recv(1 << 20)
            tails[connection] = tail = tails[connection][-8:] + data
            expect(data and b"\r\n-" not in tail, tail[:300])
            if tail.endswith(b"+PONG\r\n"):
                seconds.append(time.monotonic() - began[connection])
                if left[connection]:
                    send_next(connection)
                else:
                    selector.unregister(connection)
    return seconds


def run_round(cluster: Quorate, clients: list[Resp], load: Load) -> list[float]:
    """CPU µs, log syncs and log bytes for each command, and a pipeline's ms."""
    made = {client.socket: [load.make() for _ in range(load.pipelines)] for client in clients}
    count = sum(len(pipeline) for pipelines in made.values() for pipeline in pipelines)
    left = {connection: [b"".join(encode(*words) for words in [*pipeline, ("PING",)])
                         for pipeline in pipelines] for connection, pipelines in made.items()}
    names = ("quorate_log_syncs_total", "quorate_log_written_bytes_total")
    logged = [cluster.total(name) for name in names]
    with Repeater([connect(cluster, 2, "SHARD")] if load.beside else [], lambda: load.beside):
        cpu = cluster.cpu_seconds()
        seconds = run_pipelines(left)
        cpu = cluster.cpu_seconds() - cpu
    return [cpu * 1e6 / count,
            *((cluster.total(name) - before) / 3 / count for name, before in zip(names, logged)),
            statistics.median(seconds) * 1000]


def measure(cluster: Quorate, load: Load, rounds: int) -> str:
    data = load.data()
    with connect(cluster, 1, "SHARD") as loader:
        for first in range(0, len(data), 50):
            send_all(loader, data[first:first + 50])
    clients = {order: [connect(cluster, i % 3 + 1, order) for i in range(load.clients)]
               for order in ORDERS}
    runs = [[run_round(cluster, clients[order], load) for order in ORDERS]
            for _ in range(rounds + 1)][1:]
    for client in (*clients["FULL"], *clients["SHARD"]):
        client.close()
    full, shard = ([statistics.median(run[side][i] for run in runs) for i in range(4)]
                   for side in range(2))
    logs = shard[2] >= LOGGED_BYTES_MIN and not load.beside
    ratios = [f"{full[i] / shard[i]:.1f}" if logs or i in (0, 3) else "" for i in range(4)]
    each = ", ".join(f"{ordered[0] / weak[0]:.1f}" for ordered, weak in runs)
    return f"| {load.text} | {' | '.join(ratios)} | {full[0]:.1f} | {each} |"


def neighbours_wait(cluster: Quorate, order: str) -> float:
    """The median seconds of a read of the hot list, while a client of each node adds jobs."""
    seconds = []
    with Repeater([connect(cluster, node, order) for node in (1, 2, 3)], times(25, job)), \
            connect(cluster, 2, order) as reader:
        for _ in range(150):
            began = time.monotonic()
            reader.ok("LLEN", "hot")
            seconds.append(time.monotonic() - began)
            time.sleep(0.005)
    return statistics.median(seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("loads", nargs="*", help=f"some of {', '.join(LOADS)} (all)")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--link-us", type=int, default=0, help="delay between nodes, each way (0)")
    options = parser.parse_args()
    print("| pipeline | CPU | syncs | log bytes | duration | CPU µs | CPU in each round |")
    print("|---|--:|--:|--:|--:|--:|---|")
    with Quorate(3, 0, shards=8, latencies=Latencies(link_us=options.link_us)) as cluster:
        wait_until(cluster.has_preferred_leaders, 120, "leaders are on their preferred nodes")
        for name in options.loads or LOADS:
            print(measure(cluster, LOADS[name], options.rounds), flush=True)
        waits = [neighbours_wait(cluster, "FULL") / neighbours_wait(cluster, "SHARD")
                 for _ in range(options.rounds)]
        print("\nAnother client's wait for the hot list:", ", ".join(f"{w:.1f}" for w in waits))


if __name__ == "__main__":
    main()
