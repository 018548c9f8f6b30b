"""A cluster that begins as one node, and gets the others by `member add`."""
import json
import shutil

from harness import QUORATE, Resp, equal, http_get, run, wait_until
from helpers.released import Mixed
from helpers.settling import wait_settled

KEYS = [f"order{number}" for number in range(50)]
LIMIT_S = 60


class Growing(Mixed):
    def __init__(self, places, is_released=False):
        super().__init__(places)
        self.is_released = is_released
        self.members = [1]

    def launch(self, node, **flags):
        """Every node but the first waits for an invitation, unless it is a member."""
        start = self.start_released if self.is_released else self.start
        self.options = [] if node == 1 else ["--await-invite"]
        start(node, cluster=None, **flags)

    def found(self, **flags):
        self.launch(1, **flags)
        self.wait_ready([1])

    def add(self, *nodes):
        for node in nodes:
            self.launch(node)
            wait_until(lambda: self.has_started(node), LIMIT_S, f"node {node} has started")
            self.tool("member", "add", f"127.0.0.1:{self.peer(node)}")
            self.members.append(node)
        wait_settled(self, self.members)

    def lose(self, node):
        self.processes[node].kill()
        shutil.rmtree(self.data_directory(node))

    def tool(self, *words, node=1, code=0):
        """The output of a command, or its errors if it is meant to fail."""
        got, out, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(node)}"], 120)
        equal(got, code, out + errors)
        return errors if code else out

    def post(self, path, **fields):
        status, _, body = http_get(self.http(1), f"/v1/cluster/{path}", "POST",
                                   {"Content-Type": "application/json"}, json.dumps(fields))
        return status, body

    def factors(self, node=1):
        """Each keyspace's replication factor in force, and the wanted one."""
        keyspaces = json.loads(self.tool("keyspace", "list", "-o", "json", node=node))
        return {each["name"]: (each["rf"], each.get("rf_wanted")) for each in keyspaces}

    def _ask(self, node, database, *words):
        with Resp(self.resp(node)) as client:
            return client.command("SELECT", database) == "OK" and client.command(*words)

    def fill(self, databases):
        words = [word for key in KEYS for word in (key, "paid")]
        for database in databases:
            wait_until(lambda: self._ask(1, database, "MSET", *words) == "OK", LIMIT_S,
                       f"database {database} is written")

    def expect_filled(self, node, databases):
        for database in databases:
            wait_until(lambda: self._ask(node, database, "EXISTS", *KEYS) == len(KEYS), LIMIT_S,
                       f"database {database} has all its keys")
