#!/usr/bin/python3
"""A request over HTTP is done as it says, or refused with the name of what was not understood."""
# takes: 1 s
import email.utils
import gzip
import json
import socket
import urllib.parse

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, Serve, case, contains, equal, expect, http_get, main, raw_exchange,
                     settled, wait_until)

server = Serve(1, options=["--shards", "1"])
BYTES = {"Content-Type": "application/octet-stream"}
JSON = {"Content-Type": "application/json"}
PUT = json.dumps([{"op": "put", "key": "k", "value": "x"}])


def ask(method, path, headers=None, body=None):
    def attempt():
        answer = http_get(server.http(1), f"/v1/default{path}", method, headers, body, 30)
        return answer[0] != 503 and answer
    return wait_until(attempt, 30, f"{method} {path} is served")


def raw(text):
    return raw_exchange(server.http(1), text.encode()).decode()


def expect_unchanged():
    equal(settled(server.resp(1), "GET", "k"), b"41")


@case("what a route would not honour is refused by name, and nothing is written")
def refused():
    server.start(1)
    server.wait_ready()
    settled(server.resp(1), "SET", "k", "41")
    for name, *request in (
            ("increment", "PUT", "/k?increment=1"),
            ("ttl", "POST", "/k?increment=1&ttl=500", BYTES),
            ("TTL", "PUT", "/k?TTL=500", {}, "x"),
            ("%74tl", "PUT", "/k?%74tl=500", {}, "x"),
            ("ttl", "PUT", "/k?ttl", {}, "x"),
            ("ttl", "PUT", "/k?ttl=500&ttl=900", {}, "x"),
            ("TTL", "PUT", "/k", {"TTL": "500"}, "x"),
            ("if-match", "DELETE", "/k?if-match=1.0"),
            ("if-match", "DELETE", "/k", {"If-Match": "*", "if-match": '"1.0"'}),
            ("If-Match", "POST", "", {**JSON, "If-Match": '"1.0"'}, PUT),
            ("atomic", "POST", "?atomic=true", JSON, PUT),
            ("Quorate-Level", "PUT", "/k", {"Quorate-Level": "all"}, "x"),
            ("nx", "PUT", "/k?nx=1", {}, "x"),
            ("ex", "PUT", "/k?ttl=90000&ex=10", {}, "x"),
            ("dry-run", "DELETE", "/k?dry-run"),
            ("max", "POST", "/k?increment=1&max=41", BYTES),
            ("nx", "POST", "?nx=1", JSON, PUT),
            ("inspect", "GET", "/k?inspect=perhaps")):
        status, _, body = ask(*request)
        error = json.loads(body)
        equal((status, error.get("error"), error.get("detail")), (400, "bad_parameter", name))
        expect_unchanged()


@case("a body that means something else than its bytes is refused")
def bodies():
    for method, path, headers, body in (("PUT", "/k", {}, b"x"), ("POST", "/k", BYTES, b"x"),
                                        ("POST", "", JSON, PUT.encode())):
        status, _, text = ask(method, path, {**headers, "Content-Encoding": "gzip"},
                              gzip.compress(body))
        equal(status, 415)
        contains(text.decode(), "Content-Encoding")
        equal(ask(method, path, {**headers, "Content-Range": "bytes 5-5/9"}, body)[0], 400)
    answer = raw("PUT /v1/default/k HTTP/1.0\r\n\r\nvalue")
    contains(answer, " 411 Length Required\r\n")
    contains(answer, "Content-Length")
    expect_unchanged()
    equal(ask("PUT", "/k", {"Content-Encoding": "identity"}, b"41")[0], 200)


@case("unknown headers, and a read's unknown parameters, are named; general headers are not")
def unknown():
    for method in ("GET", "HEAD"):
        status, told, _ = ask(method, "/k?ttl_ms=500&a%0d%0a<b>", {"X-Trace": "1"})
        equal((status, told.get("Quorate-Ignored")), (200, "ttl_ms, a%0d%0a%3Cb%3E, X-Trace"))
    status, told, _ = ask("PUT", "/k?", {"X-Trace": "1"}, b"41")
    equal((status, told.get("Quorate-Ignored")), (200, "X-Trace"))
    contains(ask("PUT", "/k?ttl_ms=500", {}, b"x")[2].decode(),
             "unknown parameter ?ttl_ms does not apply to this request; it takes ?level")
    status, told, body = ask("GET", "/k?inspect=0", {"User-Agent": "x", "X-Forwarded-For": "y",
                                                     "Idempotency-Key": "1700000000000-read"})
    equal((status, told.get("Quorate-Ignored"), body), (200, None, b"41"))


@case("a scrape may send format=prometheus, as 0.1.0 allowed")
def scrape():
    equal(http_get(server.http(1), "/metrics?format=prometheus")[0], 200)


@case("a batch past a limit is told the limit, and one that is no JSON the place")
def batches():
    many = [{"op": "get", "key": "k"}] * 70000
    for body, wanted, text in ((json.dumps(many), 413, "1000 operations"),
                               (" " + json.dumps({"operations": many}), 413, "1000 operations"),
                               ("\n " + json.dumps(many[:1001]), 413, "1000 operations"),
                               (json.dumps([[0] * 250000]), 413, "200000"),
                               ("[" * 3000 + "]" * 3000, 413, "2048"),
                               ('[{"op" "get"}]', 400, "at byte 7")):
        status, _, answer = ask("POST", "", JSON, body)
        equal(status, wanted, answer.decode())
        contains(answer.decode(), text)


@case("a conditional get in a batch has the status that it has by itself")
def conditions():
    gets = [{"op": "get", "key": "none", "if_none_match": "*"},
            {"op": "get", "key": "none", "if_match": "*"},
            {"op": "get", "key": "k", "if_match": "*"}]
    results = json.loads(ask("POST", "", JSON, json.dumps(gets))[2])["results"]
    equal([result["status"] for result in results], [404, 412, 200])


@case("unescaped text in the target is refused with its escaped form")
def unescaped():
    for target, escaped in (("/v1/default?prefix=é", "%C3%A9"), ("/v1/default/a東b", "%E6%9D%B1")):
        answer = raw(f"GET {target} HTTP/1.1\r\nHost: x\r\n\r\n")
        contains(answer, " 400 ")
        contains(answer, f'write it as {escaped}"')


@case("a client that expects 100 Continue gets it before the answer, also without a body")
def expects():
    with socket.create_connection(("127.0.0.1", server.http(1)), IO_LIMIT_S) as client:
        client.sendall(b"PUT /v1/default/empty HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                       b"Content-Length: 0\r\nConnection: close\r\n\r\n")
        answer = client.makefile("rb").read()
    expect(answer.startswith(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 "), answer)
    equal(answer.count(b"100 Continue"), 1)


@case("Accept is a list with weights, a target may be absolute, and an answer has a Date")
def negotiation():
    changes = "/v1/cluster/keyspaces/default/changes"
    ask("GET", "/k")
    for path, accept, wanted in (
            (changes, "text/event-stream, */*", "text/event-stream"),
            (changes, "application/json;q=0.9, Text/Event-Stream;charset=utf-8",
             "text/event-stream"),
            (changes, "application/json, text/event-stream", "application/json"),
            (changes, "text/event-stream;q=0", "application/json"),
            (changes, "*/*", "application/json"),
            ("/v1/default", "application/x-ndjson, */*;q=0.1", "application/x-ndjson")):
        status, headers, _ = http_get(server.http(1), path, headers={"Accept": accept})
        equal((status, headers["Content-Type"]), (200, wanted), accept)
    equal(email.utils.formatdate(email.utils.parsedate_to_datetime(headers["Date"]).timestamp(),
                                 usegmt=True), headers["Date"])
    contains(raw("GET https://x/livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"), " 200 ")


@case("a position that is too long for a head is taken from the body")
def long_position():
    changes = "/v1/cluster/keyspaces/default/changes"
    cluster, place = json.loads(http_get(server.http(1), changes)[2])["position"].split("/")
    ask("PUT", "/watched", {}, b"1")
    # Shards that the keyspace does not have make it long; they count as missed.
    position = f"{cluster}/{place}," + ",".join(f"{group}:1" for group in range(100, 2000))
    equal(http_get(server.http(1), f"{changes}?from={position}")[0], 431)
    status, _, body = http_get(server.http(1), f"{changes}?wait=10000",
                               body=urllib.parse.urlencode({"from": position}))
    equal((status, [change["key"] for change in json.loads(body)["changes"]]), (200, ["watched"]))


@case("an EventSource is told to come again where others get 503")
def event_source():
    with Serve(3, options=["--request-timeout-ms", "100"]) as lonely:
        lonely.start(1)
        wait_until(lambda: lonely.has_started(1), 60, "the node has started")
        path = "/v1/cluster/keyspaces/default/changes"
        wait_until(lambda: http_get(lonely.http(1), path)[0] == 503, 20, "a refusal")
        status, headers, body = http_get(lonely.http(1), path,
                                         headers={"Accept": "text/event-stream"})
        equal((status, headers["Content-Type"]), (200, "text/event-stream"))
        expect(body.startswith(b'retry: 1000\n: {"error"') and b"\n\n" not in body, body)


if __name__ == "__main__":
    main()
