"""One client with one token, which reaches any node through any interface.

Each interface takes Redis commands and returns what Redis would: bytes, integers, None, lists, and
harness.Error with a prefix of docs/reference/errors.md.
"""
import base64
import http.client
import json
import urllib.parse

import client_library as lib
from harness import Error, Resp, encode, expect, wait_until
from helpers.model.cluster import KEYSPACE, KEYSPACE_NUMBER

REPLY_LIMIT_S = 30
HTTP_ERRORS = {"wrong_type": "WRONGTYPE", "not_a_number": "ERR", "needs_raft": "ERR raft keyspace",
               "unavailable": "CLUSTERDOWN", "busy": "BUSY", "causal": "CAUSAL",
               "unknown": "OUTCOMEUNKNOWN", "id_reused": "REQIDREUSED"}
LIBRARY_ERRORS = {lib.UNKNOWN: "OUTCOMEUNKNOWN ", lib.UNAVAILABLE: "CLUSTERDOWN ", lib.REFUSED: ""}


def operation_of(command):
    """A command of plan.HTTP_COMMANDS as an operation of a batch."""
    name, key, *rest = command
    operation = {"key": urllib.parse.quote(key, safe="")}
    if name == "PSETEX":
        return {**operation, "op": "put", "ttl": int(rest[0]), "value": rest[1]}
    if name == "INCRBY":
        return {**operation, "op": "increment", "by": int(rest[0])}
    if name in ("SET", "APPEND"):
        return {**operation, "op": "put" if name == "SET" else "append", "value": rest[0]}
    return {**operation, "op": "get" if name == "GET" else "delete"}


def error_of(result):
    word = result.get("error")
    return Error(f"{HTTP_ERRORS.get(word, 'HTTP')} {result}")


def reply_of(operation, status, result):
    kind = operation["op"]
    if status == 404 and result.get("error") == "no_key":
        return None if kind == "get" else 0
    if status != 200:
        return error_of(result)
    if kind == "get" and "value_base64" in result:
        return base64.b64decode(result["value_base64"])
    member = {"get": "value", "append": "size", "increment": "number"}.get(kind)
    return result[member] if member else {"put": "OK", "delete": 1}[kind]


class Client:
    def __init__(self, cluster, library):
        self.cluster = cluster
        self.libquorate = library
        self.token = b""
        self.connections = {}
        self.batch_id = None

    def disconnect(self):
        for connection in self.connections.values():
            connection.close()
        self.connections = {}

    def connection(self, kind, node, connect):
        if (kind, node) not in self.connections:
            self.connections[kind, node] = connect(node)
        return self.connections[kind, node]

    def send(self, interface, node, commands, batch_id=None):
        """The replies to commands that are sent together. A single one may have a request id: that
        of the first operation of a batch with `batch_id`, whatever the interface."""
        self.cluster.resume_soon(node)
        self.batch_id = batch_id
        return getattr(self, interface)(node, commands)

    def request_id(self):
        return self.batch_id and f"{self.batch_id}_0"

    def page(self, way, node, position, count):
        """(cursor, keys) as SCAN returns them, or an Error."""
        if way in ("resp", "library"):
            return self.send(way, node, [["SCAN", position or b"0", "COUNT", str(count)]])[0]
        self.cluster.resume_soon(node)
        query = urllib.parse.urlencode({"limit": count, **({way: position} if position else {})})
        status, body = self.exchange(node, "GET", f"?{query}", None, "application/json", None)
        result = json.loads(body)
        if status != 200:
            return error_of(result)
        expect(result["keys"] or result["cursor"] is None, f"no progress: {result}")
        return ((result["cursor"] or "0").encode(),
                [urllib.parse.unquote_to_bytes(key) for key in result["keys"]])

    # --- RESP ---

    def connect_resp(self, node):
        connection = Resp(self.cluster.resp_port(node), REPLY_LIMIT_S)
        wait_until(lambda: connection.command("SELECT", KEYSPACE_NUMBER) == "OK", REPLY_LIMIT_S,
                   f"node {node} knows the keyspace")
        return connection

    def pipeline(self, node, commands):
        connection = self.connection("resp", node, self.connect_resp)
        if self.batch_id:
            commands = [("Q.WITH", "REQID", self.request_id(), *command) for command in commands]
        lines = [("Q.AFTER", self.token), *commands, ("Q.TOKEN",)]
        connection.send(b"".join(encode(*line) for line in lines))
        accepted, *replies, self.token = [connection.read() for _ in lines]
        expect(accepted == "OK", f"Q.AFTER: {accepted}")
        return replies

    resp = pipeline

    # --- HTTP ---

    def exchange(self, node, method, path, body, content_type, request_id):
        connection = self.connection("http", node, lambda node: http.client.HTTPConnection(
            "127.0.0.1", self.cluster.http_port(node), timeout=REPLY_LIMIT_S))
        connection.request(method, f"/v1/{KEYSPACE}{path}", body,
                           {"Quorate-Token": self.token, "Content-Type": content_type,
                            **({"Idempotency-Key": request_id} if request_id else {})})
        response = connection.getresponse()
        token = response.getheader("Quorate-Token")
        if token is not None:
            self.token = token.encode()
        return response.status, response.read()

    def http(self, node, commands):
        operation, = map(operation_of, commands)
        method = {"get": "GET", "put": "PUT", "delete": "DELETE"}.get(operation["op"], "POST")
        query = "".join(f"?{parameter}={operation[member]}" for member, parameter
                        in (("ttl", "ttl"), ("by", "increment")) if member in operation)
        status, body = self.exchange(node, method, f"/{operation['key']}{query}",
                                     operation.get("value", "").encode(),
                                     "application/octet-stream", self.request_id())
        is_value = status == 200 and method == "GET"
        return [reply_of(operation, status, {"value": body} if is_value else json.loads(body))]

    def batch(self, node, commands):
        operations = [operation_of(command) for command in commands]
        status, body = self.exchange(node, "POST", "", json.dumps(operations).encode(),
                                     "application/json", self.batch_id)
        if status != 200:
            return [error_of(json.loads(body))] * len(commands)
        return [reply_of(operation, result["status"], result) for operation, result
                in zip(operations, json.loads(body)["results"], strict=True)]

    # --- libquorate ---

    def library(self, node, commands):
        handle = self.connection("library", node, lambda node: lib.Handle(
            self.libquorate, f"127.0.0.1:{self.cluster.resp_port(node)}", KEYSPACE,
            timeout_ms=REPLY_LIMIT_S * 1000))
        command, = commands
        expect(handle.after(self.token) == lib.OK, handle.error)
        fields = {"request_id": self.request_id().encode()} if self.batch_id else {}
        code, reply = handle.command(*command, **fields)
        if code != lib.OK:
            reply = Error(LIBRARY_ERRORS.get(code, "LIBRARY ") + handle.error())
        code, token = handle.token()
        expect(code == lib.OK, handle.error)
        self.token = token
        return [reply]
