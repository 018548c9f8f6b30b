"""For interfaces.py: clusters of the five dialects, and their rows.

A dialect's peer is RESP on a cluster with as many nodes, on the same engine, at the nearest level.
Clients are spread over all nodes, and send the causal metadata of their last answer.
"""
import dataclasses

from generator import run_load
from harness import QUORATE, http_get
from interface_rows import RAFT, READS, leaderless
from report import loads
from report.systems import System
from report.turns import Entry

KEYS_SHARE = 0.1  # Of many keys: these protocols have no batches to fill a cluster with.
JSON = "\nContent-Type: application/json\n\n"
TOKEN = "your_api_token_here"
BEARER = f"\nAuthorization: Bearer {TOKEN}"


class Dialect(System):
    """Its protocol is on the port that Redis clients would have. A subclass has the profile, the
    number of nodes, a template of http_load.c for each command, and what a ready node answers."""
    protocol = "http"

    def __init__(self, *data):
        super().__init__(self.node_count, *data)

    def address(self, node):
        return f"127.0.0.1:{self.resp(node)}"

    def operands(self, node):
        return []

    def command(self, node):
        return [QUORATE, "serve", "--profile", self.profile, *self.operands(node), "--data-dir",
                self.data_directory(node)]

    def is_ready(self, node):
        path, status = self.when_ready
        return http_get(self.resp(node), path)[0] == status

    @classmethod
    def flags_of(cls, command):
        """For the generator. The command is SET, GET, or `fill` for the SET of a new key."""
        return {"commands": cls.requests.get(command, cls.requests["SET"])}

    def prepare(self):
        self.settle(window_s=0.2)
        run_load(self.ports("all"), **self.flags(), **self.flags_of("fill"), fill=True)
        self.settle(window_s=0.2)

    def counters(self):
        return {}


class RaftKeys(Dialect):
    profile, node_count, when_ready = "raft-keys", 3, ("/keys/none", 404)
    requests = {"SET": "POST /keys/k{number}" + JSON + '{"type":"PUT","value":["{value}"]}',
                "GET": "GET /keys/k{number}"}

    def operands(self, node):
        others = [other for other in self.all_nodes() if other != node]
        return [self.resp(node), *(f"127.0.0.1:{self.peer(each)}" for each in (node, *others))]


class Ring(Dialect):
    profile, node_count, protocol = "ring", 4, "ring"

    def operands(self, node):
        return [self.resp(node), self.directory / "nodes.txt",
                "--http", f"127.0.0.1:{self.http(node)}"]

    def start_all(self):
        (self.directory / "nodes.txt").write_text(
            "".join(f"{self.address(node)}\n" for node in self.all_nodes()))
        super().start_all()

    def is_ready(self, node):
        return http_get(self.http(node), "/readyz/ring")[0] == 200

    @classmethod
    def flags_of(cls, command):
        return {"level": "QUORUM", "reads": READS.get(command, 0)}


class Replicas(Dialect):
    """The manager, which starts its three nodes itself."""
    profile, node_count = "replicas", 3
    BODY = BEARER + JSON + '{"key":"k{number}","value":"{value}"}'
    requests = {"fill": "POST /write" + BODY, "SET": "PUT /update" + BODY,
                "GET": "GET /read/k{number}" + BEARER}

    def all_nodes(self):
        return [1]

    def operands(self, node):
        return [self.resp(1), self.node_count]

    def is_ready(self, node):
        answer = http_get(self.resp(1), "/nodes", headers={"Authorization": f"Bearer {TOKEN}"})[2]
        return answer.count(b'"alive"') == self.node_count

    def pids(self):
        nodes = [int(path.read_text()) for path in self.data_directory(1).glob("node-*/pid")]
        return dict(enumerate([self.processes[1].pid, *nodes], 1))


class ViewDialect(Dialect):
    """Both have two groups of three nodes, so that their costs can be compared."""
    node_count = 6

    def start(self, node):
        return super().start(node, {"VIEW": ",".join(map(self.address, self.all_nodes())),
                                    self.address_variable: self.address(node), **self.layout})


class Partitioned(ViewDialect):
    profile, when_ready = "partitioned", ("/kvs/get_partition_id", 200)
    address_variable, layout = "IPPORT", {"K": "3"}
    requests = {"SET": "PUT /kvs\nContent-Type: application/x-www-form-urlencoded\n\n"
                       "key=k{number}&value={value}&causal_payload={past}",
                "GET": "GET /kvs?key=k{number}&causal_payload={past}"}


class Sharded(ViewDialect):
    profile, when_ready = "sharded", ("/shard/node-shard-id", 200)
    address_variable, layout = "SOCKET_ADDRESS", {"SHARD_COUNT": "2"}
    requests = {"SET": "PUT /kvs/k{number}" + JSON +
                       '{"value":"{value}","causal-metadata":"{past}"}',
                "GET": "GET /kvs/k{number}" + JSON + '{"causal-metadata":"{past}"}'}


# By name: the dialects of a row, their peer, and its level for each command.
ROWS = {"raft-keys": ([RaftKeys], RAFT, {"SET": "linearizable", "GET": "linearizable"}),
        "ring": ([Ring], leaderless(4, 4), {"SET": "quorum", "GET": "quorum"}),
        "replicas": ([Replicas], leaderless(3, 1), {"SET": "all", "GET": "one"}),
        "views": ([Partitioned, Sharded], leaderless(6, 2), {"SET": "causal", "GET": "causal"})}


def rows(shape):
    def entry(command, name, title, kind, flags, level=None):
        """A dialect cannot be told to flush, so neither is its peer."""
        return Entry(name, title, kind,
                     shape.turn(command, loads.generator(**flags), "all", level, may_flush=False))

    if shape.name == "many":
        shape = dataclasses.replace(shape, keys=max(1, round(shape.keys * KEYS_SHARE)))
    return {f"{name}-{command.lower()}": shape.row(f"{command}, {kinds[0].node_count} nodes", [
        entry(command, "resp", f"RESP at `{level}`", peer, {"reads": READS[command]}, level),
        *(entry(command, kind.profile, f"`{kind.profile}`", kind, kind.flags_of(command))
          for kind in kinds)])
        for name, (kinds, peer, levels) in ROWS.items() for command, level in levels.items()}
