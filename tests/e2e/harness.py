"""What every end-to-end test needs: TAP output, real processes with bounded waits, raw clients.

A suite is a file <name>_test.py whose functions are decorated with @case("a sentence") and which
ends with `harness.main()`. Cases run in the order of the file. A case fails by any exception, is
skipped by `raise Skip("why")`. With `long_only=True` it runs under QUORATE_LONG=1, or when it is
named on the command line. `random` starts from SEED ($QUORATE_TEST_SEED) in every case.

The program under test is build/release/quorate or $QUORATE_BIN. Every process started here dies
with the test (PR_SET_PDEATHSIG, and a group kill at the end); nothing else is ever killed.
"""
import atexit
import collections
import contextlib
import ctypes
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
QUORATE = os.path.abspath(os.environ.get("QUORATE_BIN", ROOT / "build" / "release" / "quorate"))

LONG = os.environ.get("QUORATE_LONG") == "1"
SEED = int(os.environ.get("QUORATE_TEST_SEED", "0"))
random.seed(SEED)

READY_LIMIT_S = 30
STOP_LIMIT_S = 15
RECOVER_LIMIT_S = 120
DEFAULT_SHARDS = "default-shards"
IO_LIMIT_S = 10
PR_SET_PDEATHSIG = 1
# Flags for a cluster that loses no node. With the defaults a stall of 350 ms causes an election,
# and the writes under way end in doubt.
STEADY_LEADERS = ("--election-min-ms", 2000, "--election-max-ms", 2500, "--prefer-leader-ms", 0)

_cases = []
_clean_ups = []
_processes = []
_directories = []
_reported = set()
_limits = []
_recent_ports = collections.deque(maxlen=100)  # Given out, and perhaps not bound yet.
_ports_lock = threading.Lock()
_libc = ctypes.CDLL(None, use_errno=True)


class Skip(Exception):
    """The case cannot be judged here; its text says why."""


# --- TAP ----------------------------------------------------------------------------------------


def _left_to_long_run():
    raise Skip("only in the long run")


def case(sentence, long_only=False):
    def register(function):
        runs = LONG or not long_only or any(word in sentence for word in sys.argv[1:])
        _cases.append((sentence, function if runs else _left_to_long_run))
        return function
    return register


def note(text):
    for line in str(text).rstrip().split("\n"):
        print("# " + line, flush=True)


def report(line):
    """Prints a result on a line of its own, also if a thread or a child is in the middle of one."""
    print(f"{'' if sys.stdout.isatty() else os.linesep}{line}\n", end="", flush=True)


def main(select=list):
    """Runs the cases that `select` keeps, prints TAP, exits 1 when one failed."""
    wanted = sys.argv[1:]
    chosen = select([one for one in _cases if not wanted or any(w in one[0] for w in wanted)])
    failed = 0
    if not os.access(QUORATE, os.X_OK):
        sys.exit(f"{QUORATE} is missing: build it first (make release), or set QUORATE_BIN")
    print(f"1..{len(chosen)}", flush=True)
    for number, (sentence, function) in enumerate(chosen, 1):
        began = time.monotonic()
        random.seed(f"{SEED} {sentence}")
        earlier = len(_processes)
        try:
            function()
            _expect_no_crash()
            report(f"ok {number} - {sentence}")
        except Skip as why:
            report(f"ok {number} - {sentence} # SKIP {why}")
        except Exception:  # Every kind of failure of a case is reported, then the next one runs.
            failed += 1
            report(f"not ok {number} - {sentence}")
            note(traceback.format_exc())
            _note_warnings(_processes[earlier:][-5:])
        took = time.monotonic() - began
        if took > 5:
            note(f"{took:.1f} s")
    _stop_everything()
    sys.exit(1 if failed else 0)


def _note_warnings(processes):
    """The logs are deleted at the end, and may hold the cause of a failure: a crash, for one."""
    for process in processes:
        lines = [line[:200] for path in process.logs() if path.exists()
                 for line in path.read_text(errors="replace").splitlines()
                 if re.search("level=(warn|error)|check failed|Sanitizer:", line)]
        status = process.child.poll()
        if lines or status not in (None, 0, -signal.SIGKILL):
            note("\n".join([f"{process.err_path.stem}, exit status {status}:", *lines[-8:]]))


def _expect_no_crash():
    """No process that a case started may have failed a check or a sanitizer, whoever noticed."""
    for process in _processes:
        for path in process.logs():
            if path in _reported or not path.exists():
                continue
            with open(path, errors="replace") as log:
                bad = [line for line in log if "check failed" in line or "Sanitizer:" in line]
            if bad:
                _reported.add(path)
                raise AssertionError(f"{path}: {bad[0]}")


def expect(condition, text="expectation failed"):
    if not condition:
        raise AssertionError(text() if callable(text) else text)


def equal(got, wanted, what=""):
    if got != wanted:
        raise AssertionError(f"{what + ': ' if what else ''}got {got!r}, wanted {wanted!r}")


def contains(text, part, what=""):
    text = text.decode(errors="replace") if isinstance(text, bytes) else text
    if part.lower() not in text.lower():
        raise AssertionError(f"{what + ': ' if what else ''}no {part!r} in {text!r}")


def wait_until(predicate, limit_s, what):
    """Polls until `predicate` returns something true, and returns that."""
    end = time.monotonic() + limit_s
    problem = None
    while time.monotonic() < end:
        try:
            result = predicate()
            if result:
                return result
            problem = None
        except (OSError, http.client.HTTPException, ValueError, EOFError, KeyError) as error:
            problem = error
        time.sleep(0.02)
    raise AssertionError(f"not within {limit_s} s: {what}" + (f" ({problem!r})" if problem else ""))


# --- Processes ----------------------------------------------------------------------------------


def _die_with_parent():
    _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


class Process:
    """A child in its own process group, its output in files."""

    def __init__(self, command, directory, name="out", env=None, cwd=None, user=None):
        self.command = [str(word) for word in command]
        self.out_path = pathlib.Path(directory) / f"{name}.stdout"
        self.err_path = pathlib.Path(directory) / f"{name}.stderr"
        self.more_logs = []  # Of processes that this one starts.
        self.mapped_size = 0  # RssFile when it was first ready, or at the last `take_peak`.
        environment = {key: value for key, value in os.environ.items()
                       if not key.startswith("QUORATE_")}
        environment.update(env or {})
        with open(self.out_path, "wb") as out, open(self.err_path, "wb") as err:
            self.child = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=out, stderr=err, env=environment,
                cwd=cwd, start_new_session=True, preexec_fn=_die_with_parent, user=user,
                group=user, extra_groups=[] if user is not None else None)
        self.pid = self.child.pid
        _processes.append(self)

    def stdout(self):
        return self.out_path.read_text(errors="replace")

    def stderr(self):
        return self.err_path.read_text(errors="replace")

    def logs(self):
        return [self.err_path, *self.more_logs]

    def memory(self):
        """The sizes in /proc/PID/status, in bytes. A process that has ended has none."""
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text() if self.is_running() else ""
        return {name: int(kib) << 10 for name, kib in re.findall(r"(\w+):\s*(\d+) kB", status)}

    def is_running(self):
        return self.child.poll() is None

    def wait(self, limit_s=STOP_LIMIT_S):
        """The exit code, negative for a signal."""
        try:
            return self.child.wait(limit_s)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"{' '.join(self.command)} did not end within {limit_s} s; "
                                 f"stderr ends: {self.stderr()[-2000:]}") from None

    def send_signal(self, number):
        if self.is_running():
            self.child.send_signal(number)

    def stop(self, number=signal.SIGTERM, limit_s=STOP_LIMIT_S):
        self.send_signal(number)
        return self.wait(limit_s)

    def kill(self):
        """Ends the child and what it started."""
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, signal.SIGKILL)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.child.wait(STOP_LIMIT_S)


def at_stop(clean_up):
    """Calls `clean_up` before the children are killed, at the script's end or on a signal."""
    _clean_ups.append(clean_up)


def _stop_everything():
    while _clean_ups:
        with contextlib.suppress(OSError, AssertionError):
            _clean_ups.pop()()
    for process in _processes:
        if process.is_running():
            process.kill()
    _processes.clear()
    for path in _directories:
        shutil.rmtree(path, ignore_errors=True)
    _directories.clear()


def _on_signal(number, frame):
    _stop_everything()
    os._exit(128 + number)


atexit.register(_stop_everything)
signal.signal(signal.SIGTERM, _on_signal)
signal.signal(signal.SIGINT, _on_signal)


def run(command, limit_s=60, stdin=b"", env=None, cwd=None, user=None):
    """Runs to the end: (exit code, stdout, stderr) as text. A hang is a failure."""
    environment = {key: value for key, value in os.environ.items()
                   if not key.startswith("QUORATE_")}
    environment.update(env or {})
    try:
        done = subprocess.run([str(word) for word in command], input=stdin, capture_output=True,
                              timeout=limit_s, env=environment, cwd=cwd, user=user, group=user,
                              extra_groups=[] if user is not None else None,
                              preexec_fn=_die_with_parent)
    except subprocess.TimeoutExpired as late:
        raise AssertionError(f"{command} did not end within {limit_s} s; "
                             f"stderr: {late.stderr}") from None
    return (done.returncode, done.stdout.decode(errors="replace"),
            done.stderr.decode(errors="replace"))


def need(program):
    peers = os.pathsep.join(str(ROOT / "build" / peer / "bin")
                            for peer in ("valkey", "kvrocks", "minio"))
    path = shutil.which(program) or shutil.which(program, path=peers)
    if path is None:
        raise Skip(f"{program} is not installed")
    return path


def new_directory():
    """Removed when the test ends."""
    path = pathlib.Path(tempfile.mkdtemp(prefix="quorate-e2e-"))
    _directories.append(path)
    return path


@contextlib.contextmanager
def temporary_directory():
    path = new_directory()
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


# --- Ports --------------------------------------------------------------------------------------


def is_free(port, host="127.0.0.1"):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError:
            return False
    return True


def cell_offsets(options):
    """How far the ports of a process and of each of its cells are from the process's."""
    words = list(map(str, options))
    values = dict(zip(words, words[1:]))
    cells, step = int(values.get("--cells", 0)), int(values.get("--cell-port-step", 100))
    return [cell * step for cell in range(cells + 1)]


def free_base_port(nodes=3, options=()):
    """A port P such that P + 10 i + {0, ..., 4} are free, and the ports 10,000 above them, which
    profiles use between nodes. All are below the ephemeral range: a client's socket there, also a
    closed one, makes a bind fail. The ports of the cells that `options` ask for are free too."""
    for _ in range(200):
        # Not from the seed: tests that run at the same time would pick the same ports.
        base = random.SystemRandom().randrange(11000, 21000, 10)
        firsts = [base + 10 * i + offset for i in range(nodes) for offset in cell_offsets(options)]
        with _ports_lock:
            if set(firsts).isdisjoint(_recent_ports) and all(
                    is_free(first + k + above)
                    for first in firsts for k in range(5) for above in (0, 10000)):
                _recent_ports.extend(firsts)
                return base
    raise AssertionError("no free ports")


# --- RESP ---------------------------------------------------------------------------------------


class Error(Exception):
    """An error reply."""


def encode(*words):
    parts = [b"*%d\r\n" % len(words)]
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode()
        parts.append(b"$%d\r\n%s\r\n" % (len(data), data))
    return b"".join(parts)


class Resp:
    """A raw RESP connection that knows both protocol versions and hides nothing."""

    def __init__(self, port, limit_s=IO_LIMIT_S, host="127.0.0.1"):
        self.socket = socket.create_connection((host, port), limit_s)
        self.socket.settimeout(limit_s)
        self.file = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.close()

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def line(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise EOFError(f"the connection ended after {line!r}")
        return line[:-2]

    def is_closed_by_peer(self):
        """Reads to the end; true when the server has closed the connection."""
        try:
            return self.file.read() is not None
        except ConnectionResetError:
            return True

    def read(self):
        """One reply. Errors are returned as Error, not raised; RESP3 types as Python's."""
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind == b"+":
            return rest.decode()
        if kind == b"-":
            return Error(rest.decode(errors="replace"))
        if kind == b":":
            return int(rest)
        if kind == b"_":
            return None
        if kind == b"#":
            return rest == b"t"
        if kind == b",":
            return float(rest)
        if kind in b"$=":
            size = int(rest)
            if size < 0:
                return None
            data = self.file.read(size + 2)
            if len(data) != size + 2 or data[-2:] != b"\r\n":
                raise EOFError("cut bulk reply")
            return data[:-2]
        if kind in b"*~>":
            count = int(rest)
            return None if count < 0 else [self.read() for _ in range(count)]
        if kind == b"%":
            return {_hashable(self.read()): self.read() for _ in range(int(rest))}
        raise ValueError(f"unknown reply type {line!r}")

    def command(self, *words):
        self.send(encode(*words))
        return self.read()

    def ok(self, *words):
        """As command, but an error reply is raised."""
        reply = self.command(*words)
        if isinstance(reply, Error):
            raise AssertionError(f"{words[:2]}: {reply}")
        return reply


def _hashable(value):
    return tuple(value) if isinstance(value, list) else value


def resp(port, *words):
    """One command on a fresh connection."""
    with Resp(port) as connection:
        return connection.command(*words)


def settled(port, *words, limit_s=20):
    """As resp, but repeats while the outcome is unknown: for what may be done twice, and has REQID.

    That answer is right when the leader died with the request in its hands.
    """
    def attempt():
        reply = resp(port, *words)
        unknown = isinstance(reply, Error) and str(reply).startswith("OUTCOMEUNKNOWN")
        return None if unknown else (reply,)
    return wait_until(attempt, limit_s, f"an outcome of {words[0]}")[0]


def answers_ping(port):
    return resp(port, "PING") == "PONG"


# --- HTTP ---------------------------------------------------------------------------------------


def http_get(port, path, method="GET", headers=None, body=None, limit_s=IO_LIMIT_S, tls=None):
    """(status, headers, body) of one request; over HTTPS if `tls` is an SSL context."""
    connection = (http.client.HTTPSConnection("127.0.0.1", port, timeout=limit_s, context=tls)
                  if tls else http.client.HTTPConnection("127.0.0.1", port, timeout=limit_s))
    try:
        connection.request(method, path, body=body, headers=headers or {})
        response = connection.getresponse()
        return response.status, dict(response.getheaders()), response.read()
    finally:
        connection.close()


def raw_exchange(port, data, limit_s=IO_LIMIT_S):
    """Sends bytes and returns everything that comes until the server closes, or is silent for 1 s
    after it has begun to answer."""
    with socket.create_connection(("127.0.0.1", port), limit_s) as connection:
        connection.sendall(data)
        received = b""
        with contextlib.suppress(socket.timeout, ConnectionResetError):
            while True:
                chunk = connection.recv(65536)
                if not chunk:
                    break
                received += chunk
                connection.settimeout(1)
        return received


# --- Time limits --------------------------------------------------------------------------------


def record_limit(what, value, limit):
    """Notes a figure that depends on the machine's speed. The case of `limits_case` judges it."""
    note(f"{what}: {value:.3g}, limit {limit}")
    _limits.append((what, value, limit))


def limits_case(sentence):
    """Adds a case that fails if a recorded figure has reached its limit. A busy machine could
    fail it, so it is left to the long run, and counted as skipped elsewhere."""
    @case(sentence, long_only=True)
    def judge():
        if "TSAN_OPTIONS" in os.environ:
            raise Skip("the limits hold for the release build, and TSan is several times slower")
        expect(_limits, "no earlier case has recorded a figure")
        equal([entry for entry in _limits if entry[1] >= entry[2]], [], "past their limits")


# --- Clusters -----------------------------------------------------------------------------------


STARTING = b"this node is starting"


class Ports:
    """Ports of the nodes 1..n of a cluster."""

    def __init__(self, base, nodes):
        self.base = base
        self.nodes = nodes

    def resp(self, node):
        return self.base + 10 * (node - 1)

    def http(self, node):
        return self.resp(node) + 1

    def peer(self, node):
        return self.resp(node) + 2

    def standalone(self, node):
        return self.resp(node) + 3

    def redis_cluster(self, node):
        return self.resp(node) + 4

    def all_nodes(self):
        return range(1, self.nodes + 1)

    def is_ready(self, node):
        return http_get(self.http(node), "/readyz", limit_s=2)[0] == 200

    def has_started(self, node):
        """/livez answers earlier, if the start is slow."""
        return STARTING not in http_get(self.http(node), "/readyz")[2]

    def status(self, node):
        status, _, body = http_get(self.http(node), "/status", limit_s=2)
        if STARTING in body:
            raise ConnectionError(STARTING.decode())
        equal(status, 200, "/status")
        return json.loads(body)


# Hundreds of tests found a cluster; second_cluster_test.py and the dialects keep the default.
FOUND_AT_ONCE = {"QUORATE_FOUNDING_WAIT_MS": "0"}


def sharded(options):
    """The options, with 16 shards unless they say otherwise: several shards show more faults.
    DEFAULT_SHARDS among them stands for no --shards at all."""
    words = [str(word) for word in options]
    if DEFAULT_SHARDS in words:
        return [word for word in options if word != DEFAULT_SHARDS]
    if any(word.startswith(("--shards", "--profile", "--config")) for word in words):
        return list(options)
    return [*options, "--shards", "16"]


class Dev(Ports):
    """`quorate dev`: supervises n node processes."""

    def __init__(self, nodes=3, directory=None, options=(), base=None):
        super().__init__(base or free_base_port(nodes, options), nodes)
        self.directory = pathlib.Path(directory or new_directory())
        self.options = list(options)
        self.process = None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, kind, *ignored):
        if self.process is not None:
            self.process.stop()
        if kind is None:
            _expect_no_crash()

    def start(self):
        self.process = Process([QUORATE, "dev", "--nodes", self.nodes, "--dir",
                                self.directory / "data", "--base-port", self.base,
                                *sharded(self.options + ["--"] * ("--" not in self.options))],
                               self.directory, "dev", env=FOUND_AT_ONCE)
        self.process.more_logs = [self.directory / "data" / "nodes" / str(node) / "log"
                                  for node in self.all_nodes()]
        self.wait_ready()

    def wait_ready(self):
        def ready():
            expect(self.process.is_running(),
                   lambda: f"quorate dev ended: {self.process.stderr()[-3000:]}")
            return "ready" in self.process.stdout().split()
        wait_until(ready, READY_LIMIT_S, "`quorate dev` prints ready")

    def pid_of(self, node):
        return int((self.directory / "data" / "nodes" / str(node) / "pid").read_text())


class Serve(Ports):
    """`quorate serve` processes, one by one."""

    def __init__(self, nodes=1, options=(), base=None):
        super().__init__(base or free_base_port(nodes, options), nodes)
        self.directory = new_directory()
        self.options = list(options)
        self.processes = {}

    def __enter__(self):
        return self

    def __exit__(self, kind, *ignored):
        for process in self.processes.values():
            process.kill()
        if kind is None:
            _expect_no_crash()

    def data_directory(self, node):
        return self.directory / f"node{node}"

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node)}" for node in self.all_nodes())

    def command(self, node, **changes):
        """The command line of a node; `changes` replace flags (None leaves one out)."""
        flags = {"data-dir": self.data_directory(node), "cluster": self.cluster(),
                 "listen": f"127.0.0.1:{self.resp(node)}",
                 "http": f"127.0.0.1:{self.http(node)}",
                 "peer": f"127.0.0.1:{self.peer(node)}"}
        flags.update({key.replace("_", "-"): value for key, value in changes.items()})
        words = [QUORATE, "serve"]
        for key, value in flags.items():
            if value is not None:
                words += [f"--{key}", value]
        return sharded(words + self.options)

    def start(self, node, env=None, name=None, **changes):
        process = Process(self.command(node, **changes), self.directory, name or f"node{node}",
                          env={**FOUND_AT_ONCE, **(env or {})})
        if name is None:
            self.processes[node] = process
        return process

    def start_all(self):
        for node in self.all_nodes():
            self.start(node)
        self.wait_ready()

    def wait_ready(self, nodes=None, limit_s=None):
        for node in nodes or self.all_nodes():
            process = self.processes[node]

            def ready(node=node, process=process):
                expect(process.is_running(),
                       lambda: f"node {node} ended: {process.stderr()[-3000:]}")
                return self.is_ready(node)
            wait_until(ready, limit_s or READY_LIMIT_S, f"node {node} is ready")
            if not process.mapped_size:
                process.mapped_size = process.memory().get("RssFile", 0)

    def run_recover(self, step, node, *words):
        return run([QUORATE, "recover", step, "--data-dir", self.data_directory(node), *words],
                   RECOVER_LIMIT_S)

    def recover_alone(self, node, *flags):
        """Recovers a stopped node as the only survivor. Returns the messages of the plan."""
        code, plan, notes = self.run_recover("plan", node, "-o", "json", *flags)
        if "about to install a snapshot" in notes:
            process = self.start(node)
            wait_until(lambda: "event=serving" in process.stderr(), RECOVER_LIMIT_S,
                       "the snapshot is installed")
            process.stop()
            code, plan, notes = self.run_recover("plan", node, "-o", "json", *flags)
        equal(code, 0, notes)
        path = self.directory / "plan.json"
        path.write_text(plan)
        code, _, errors = self.run_recover("apply", node, *flags, path)
        equal(code, 0, errors)
        return notes

    def role_changes(self):
        """How often the nodes have logged a new Raft role or leader, in any group. If this is the
        same before and after a measurement, no election or transfer has disturbed it."""
        return sum(process.stderr().count("event=raft_role ")
                   for process in self.processes.values())

    def leader(self):
        """The number of the node that leads, asked at those that run."""
        def find():
            for node, process in self.processes.items():
                if process.is_running():
                    with contextlib.suppress(OSError):
                        leader = leader_of(self.status(node))
                        if leader:
                            return leader
            return None
        return wait_until(find, READY_LIMIT_S, "a leader")


def leader_of(status):
    """The leader's node number in a status document (docs/reference/http.md)."""
    shards = status.get("shards") or []
    return shards[0].get("leader") if shards else None
