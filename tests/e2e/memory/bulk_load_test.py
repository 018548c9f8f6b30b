#!/usr/bin/python3
# takes: 15 s
"""A client that is merely fast is slowed, and not refused, even under a small memory budget."""
import contextlib
import json
import os
from concurrent.futures import ThreadPoolExecutor

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, encode, equal, http_get, main

LIMIT_S = 200
MIB = 1 << 20


@contextlib.contextmanager
def small_nodes():
    with Serve(3, ["--memory", "128M", "--shards", 1, "--request-timeout-ms", 60000]) as nodes:
        nodes.start_all()
        yield nodes


def pipe(port, commands):
    """Sends all commands while it reads their replies, and returns the different replies."""
    with Resp(port, LIMIT_S) as client, ThreadPoolExecutor(1) as sender:
        sender.submit(client.send, b"".join(encode(*command) for command in commands))
        return {str(client.read()) for _ in commands}


def together(work, count):
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))


@case("no command of a pipeline is refused, whatever its size, and through all nodes at once")
def pipelines():
    with small_nodes() as nodes:
        value = os.urandom(30000)
        equal(pipe(nodes.resp(1), [["SET", key, value] for key in range(1200)]), {"OK"})
        equal(pipe(nodes.resp(2), [["MULTI"], ["SET", "a", value], ["EXEC"]] * 600),
              {"OK", "QUEUED", "['OK']"})
        large = [["SET", key, bytes(2 * MIB)] for key in range(8)]
        equal(together(lambda i: pipe(nodes.resp(1 + i), large), 3), [{"OK"}] * 3)


@case("no operation of a large HTTP batch is refused, nor any of many large PUTs")
def http():
    with small_nodes() as nodes:
        value = os.urandom(5000).hex()
        body = json.dumps([{"op": "put", "key": f"k{key}", "value": value}
                           for key in range(700)]).encode()
        status, _, answer = http_get(nodes.http(1), "/v1/default", "POST",
                                     {"Content-Type": "application/json"}, body, LIMIT_S)
        equal(status, 200)
        equal({result["status"] for result in json.loads(answer)["results"]}, {200})
        equal(set(together(lambda i: http_get(nodes.http(2), f"/v1/default/{i}", "PUT",
                                              body=bytes(MIB // 4), limit_s=LIMIT_S)[0], 64)),
              {200})


main()
