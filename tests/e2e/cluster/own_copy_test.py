#!/usr/bin/python3
"""Pipelined GETs of large values across shards, which followers read from their own copies."""
# takes: 10 s
import concurrent.futures

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, encode, equal, expect, main

KEYS = [f"key{i}" for i in range(16)]
SIZE, GENERATIONS = 6000, 40
cluster = Serve(3, options=["--shards", "6"])


def value_of(key, generation):
    return f"{generation} {key} ".encode().ljust(SIZE, b"%d" % (generation % 10))


def write_all(writer, generation):
    for key in KEYS:
        writer.ok("SET", key, value_of(key, generation))


def read_all(reader):
    """Returns the generations in the order in which they were read: the last key first."""
    reader.send(b"".join(encode("GET", key) for key in reversed(KEYS)))
    generations = []
    for key in reversed(KEYS):
        value = reader.read()
        expect(isinstance(value, bytes), value)
        generations.append(int(value.split()[0]))
        expect(value == value_of(key, generations[-1]), f"{key} has a wrong value")
    return generations


@case("every node returns the values that were last written")
def current():
    cluster.start_all()
    with Resp(cluster.resp(1), 60) as writer:
        for generation in range(3):
            write_all(writer, generation)
            for node in (1, 2, 3):
                with Resp(cluster.resp(node), 60) as reader:
                    for _ in range(3):
                        equal(read_all(reader), [generation] * len(KEYS))


@case("beside a writer, a pipeline that reads against the order of writes never goes back")
def ordered():
    def write():
        with Resp(cluster.resp(1), 60) as writer:
            for generation in range(3, GENERATIONS):
                write_all(writer, generation)

    with concurrent.futures.ThreadPoolExecutor(1) as pool, Resp(cluster.resp(2), 60) as reader:
        writing = pool.submit(write)
        before = read_all(reader)
        while not writing.done():
            generations = read_all(reader)
            equal(generations, sorted(generations))
            expect(all(new >= old for new, old in zip(generations, before)), (before, generations))
            before = generations
        writing.result()
        equal(read_all(reader), [GENERATIONS - 1] * len(KEYS))


if __name__ == "__main__":
    main()
