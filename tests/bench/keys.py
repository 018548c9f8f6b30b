#!/usr/bin/python3
"""Times DBSIZE, INFO, a selective KEYS and FLUSHDB in a large keyspace, and the slowest PING of
another client meanwhile.

usage: tests/bench/keys.py [KEYS [raft | leaderless]]     (10,000,000 keys and raft by default)
"""
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from harness import DEFAULT_SHARDS, QUORATE, Dev, Resp, run, wait_until  # noqa: E402

BATCH = 1000
LIMIT_S = 3600


def measure(port, connection, *words):
    is_over = threading.Event()
    pings = []

    def ping():
        with Resp(port, LIMIT_S) as other:
            while not pings or not is_over.wait(0.002):
                began = time.monotonic()
                other.ok("PING")
                pings.append(time.monotonic() - began)

    thread = threading.Thread(target=ping)
    thread.start()
    began = time.monotonic()
    reply = connection.command(*words)
    took = time.monotonic() - began
    is_over.set()
    thread.join()
    shown = f"{len(reply)} keys" if isinstance(reply, list) else str(reply)[-40:]
    print(f"{' '.join(words):16} {took * 1000:10.1f} ms, slowest PING {max(pings) * 1000:7.1f} ms: "
          f"{shown}")


def main():
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 10_000_000
    engine = sys.argv[2] if len(sys.argv) > 2 else "raft"
    with Dev(1, options=[DEFAULT_SHARDS]) as dev, Resp(dev.resp(1), LIMIT_S) as connection:
        run([QUORATE, "keyspace", "create", "large", "--number", "1", "--engine", engine, "--rf",
             "1", "--shards", "1", "--http", f"127.0.0.1:{dev.http(1)}"])
        wait_until(lambda: connection.command("SELECT", 1) == "OK", 20, "the keyspace is there")
        for first in range(0, count, BATCH):
            connection.ok("MSET", *(word for i in range(first, min(first + BATCH, count))
                                    for word in (f"key:{i}", "x")))
        for words in (("DBSIZE",), ("INFO", "keyspace"), ("KEYS", "key:9999*"), ("FLUSHDB",)):
            measure(dev.resp(1), connection, *words)


if __name__ == "__main__":
    main()
