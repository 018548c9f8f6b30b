"""The program of the previous release, and what the fixtures of all releases contain."""
import functools
import re
import signal
import subprocess

from harness import ROOT, Error, Process, Resp, Serve, equal, expect

FIXTURES = ROOT / "tests" / "fixtures"
BUILD_SCRIPT = ROOT / "scripts" / "build_released.sh"
BUILD_LIMIT_S = 900
RELEASE, COMMIT = re.search(r"^release=(\S+) commit=(\S+)", BUILD_SCRIPT.read_text(), re.M).groups()
NEWEST = 8  # The cluster version of the current program.
PREVIOUS = NEWEST - 1

EXPIRES_AT_MS = 4102444800000  # The year 2100.
BINARY = bytes(range(256))
PASSWORD = "fixture-password"
# Keyspaces by their number for SELECT, with the flags that create them.
RAFT = {0: None, 1: "ranges --placement ranges --split m --rf 1"}
LEADERLESS = {2: "lww --engine leaderless --shards 2 --rf 1",
              3: "siblings --conflicts siblings --shards 2 --rf 1"}
# Keys of the first generation were flushed to db/; those of the second are only in the log.
GENERATIONS = ("flushed", "logged")


@functools.cache
def program():
    """The path of the previous release's `quorate`, which is built on first use."""
    done = subprocess.run([BUILD_SCRIPT], capture_output=True, text=True, timeout=BUILD_LIMIT_S)
    expect(done.returncode == 0, f"release {RELEASE} cannot be built: {done.stderr[-3000:]}")
    return done.stdout.strip()


class Mixed(Serve):
    """Nodes of which each runs the released program or the current one."""

    def start_released(self, node, **changes):
        command = [program(), *self.command(node, **changes)[1:]]
        self.processes[node] = Process(command, self.directory, f"node{node}")
        return self.processes[node]

    def start_all_released(self):
        for node in self.all_nodes():
            self.start_released(node)
        self.wait_ready()

    def upgrade(self, *nodes, how=signal.SIGTERM):
        """Restarts these nodes with the current program, one at a time."""
        for node in nodes:
            self.processes[node].stop(how)
            self.start(node)
            self.wait_ready()

    def data_version(self, node):
        return (self.data_directory(node) / "VERSION").read_text().strip()


def fill(port, generation):
    """Writes keys of every type into every keyspace."""
    with Resp(port) as client:
        for number in (*RAFT, *LEADERLESS):
            client.ok("SELECT", number)
            for i in range(20):
                client.ok("SET", f"{'az'[i % 2]}:{generation}:{i}", f"value {i}")
            client.ok("SET", generation.encode() + BINARY, BINARY)
            client.ok("SET", f"{generation}:empty", "")
            client.ok("SET", f"{generation}:ttl", "later", "PXAT", EXPIRES_AT_MS)
            client.ok("SET", f"{generation}:expired", "gone", "PX", 1)
            client.ok("SET", f"{generation}:deleted", "gone")
            client.ok("DEL", f"{generation}:deleted")
            client.ok("INCRBY", f"{generation}:counter", 50)
            client.ok("DECRBY", f"{generation}:counter", 8)
            client.ok("SADD", f"{generation}:set", "a", "b", "c")
            client.ok("SREM", f"{generation}:set", "b")
            client.ok("HSET", f"{generation}:hash", "f", "1", "g", "2", "h", BINARY)
            client.ok("HDEL", f"{generation}:hash", "g")
            if number in RAFT:
                _fill_raft(client, generation)
        client.ok("SELECT", 3)
        for value in ("one", "two"):
            client.ok("Q.REPLACE", f"{generation}:siblings", "", value)


def _fill_raft(client, generation):
    client.ok("RPUSH", f"{generation}:list", "b", "c", "d")
    client.ok("LPUSH", f"{generation}:list", "a")
    client.ok("RPOP", f"{generation}:list")
    client.ok("PEXPIREAT", f"{generation}:list", EXPIRES_AT_MS)
    key = f"{generation}:transaction"
    for words in (["MULTI"], ["SET", key, "a"], ["APPEND", key, "b"], ["EXEC"]):
        client.ok(*words)


def check(port):
    """Every keyspace holds exactly what fill() wrote in both generations."""
    with Resp(port) as client:
        for number in (*RAFT, *LEADERLESS):
            client.ok("SELECT", number)
            wanted = set()
            for generation in GENERATIONS:
                wanted |= _check_generation(client, number, generation)
            equal(_all_keys(client), wanted, f"keys of keyspace {number}")


def _check_generation(client, number, generation):
    """Returns the keys that it has checked."""
    keys = set()

    def read(command, name, *arguments):
        key = name if isinstance(name, bytes) else f"{generation}:{name}".encode()
        keys.add(key)
        return client.ok(command, key, *arguments)

    for i in range(20):
        equal(read("GET", f"{'az'[i % 2]}:{generation}:{i}".encode()), f"value {i}".encode())
    equal(read("GET", generation.encode() + BINARY), BINARY)
    equal(read("GET", "empty"), b"")
    equal(read("TTL", "empty"), -1)
    equal(read("GET", "ttl"), b"later")
    equal(read("PEXPIRETIME", "ttl"), EXPIRES_AT_MS)
    equal(read("GET", "counter"), b"42")
    equal(sorted(read("SMEMBERS", "set")), [b"a", b"c"])
    fields = read("HGETALL", "hash")
    equal(dict(zip(fields[::2], fields[1::2])), {b"f": b"1", b"h": BINARY})
    equal(client.ok("MGET", f"{generation}:expired", f"{generation}:deleted"), [None, None])
    if number in RAFT:
        equal(read("LRANGE", "list", 0, -1), [b"a", b"b", b"c"])
        equal(read("PEXPIRETIME", "list"), EXPIRES_AT_MS)
        equal(read("GET", "transaction"), b"ab")
    if number == 3:
        equal(sorted(read("Q.SIBLINGS", "siblings")[1:]), [b"one", b"two"])
    return keys


def _all_keys(client):
    keys, cursor = set(), 0
    for _ in range(1000):
        cursor, found = client.ok("SCAN", cursor, "COUNT", 1000)
        keys.update(found)
        if cursor == b"0":
            return keys
    raise AssertionError("SCAN does not end")


def check_user(port):
    with Resp(port) as client:
        expect(isinstance(client.command("AUTH", "reader", "wrong"), Error), "any password works")
        client.ok("AUTH", "reader", PASSWORD)
        equal(client.ok("GET", "flushed:counter"), b"42")
        expect("NOPERM" in str(client.command("SET", "flushed:counter", 0)), "the reader may write")
