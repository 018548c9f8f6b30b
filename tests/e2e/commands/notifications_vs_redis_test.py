#!/usr/bin/python3
# long only: it repeats the commands of commands_vs_redis_test.py
"""The fixed commands of differential/ cause the same keyspace notifications as in redis-server."""
import contextlib

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, IO_LIMIT_S, Dev, Process, Resp, answers_ping, case, equal,
                     free_base_port, main, need, new_directory, note, wait_until)
from helpers.differential import families
from helpers.peer_server import REDIS_7_4

MARK = b"end of the command"
# They change nothing, so they have no event here. Redis has one.
WITHOUT_EVENTS = [("SET", "e", "v", "PXAT", "1")]


def start_redis(program):
    program = REDIS_7_4 if program == "redis-server" else program
    port = free_base_port(1)
    Process([need(program), "--port", port, "--bind", "127.0.0.1", "--save", ""],
            new_directory(), "redis")
    wait_until(lambda: answers_ping(port), IO_LIMIT_S, f"{program} answers")
    return port


def events_of(writer, subscriber, words):
    writer.command(*words)
    writer.ok("SET", MARK, "")
    events = []
    while True:
        _, _, channel, key = subscriber.read()
        if key != MARK:
            events.append((channel.split(b":")[1].decode(), key))
        elif channel.endswith(b":set"):
            return events


def compare_events(peer):
    with Dev(1, options=[DEFAULT_SHARDS]) as dev, contextlib.ExitStack() as stack:
        pairs = [(stack.enter_context(Resp(port)), stack.enter_context(Resp(port)))
                 for port in (start_redis(peer), dev.resp(1))]
        for writer, subscriber in pairs:
            # Without `expired`, which depends on the time.
            writer.ok("CONFIG", "SET", "notify-keyspace-events", "Eng$lshzt")
            subscriber.ok("PSUBSCRIBE", "__keyevent@0__:*")
        count = different = 0
        for family in families(peer).values():
            for words in [("FLUSHDB",), *getattr(family, "FIXED", [])]:
                if words[0] in ("MULTI", "SELECT", "HELLO", "RESET", "DISCARD", "WATCH",
                                "CLIENT"):
                    continue
                theirs, ours = (events_of(*pair, words) for pair in pairs)
                count += 1
                if ours != ([] if words in WITHOUT_EVENTS else theirs):
                    different += 1
                    note(f"{str(words)[:100]}: redis {theirs}, quorate {ours}")
        note(f"{count} commands")
        equal(different, 0, "commands with other events")


@case("every command family sends Redis's events, in its order")
def events():
    compare_events("redis-server")


@case("commands that follow Valkey send its events")
def events_of_valkey():
    compare_events("valkey-server")


if __name__ == "__main__":
    main()
