"""Opens the clusters that earlier releases left behind: tests/fixtures/RELEASE/clusters."""
import collections
import concurrent.futures
import io
import json
import re
import signal
import sys
import tarfile
import threading
import time
import zlib

from harness import LONG, QUORATE, case, equal, expect, http_get, run, wait_until
from helpers.released import FIXTURES, NEWEST
from helpers.rocks_files import SPACE_KEY, Database
from helpers.stored_tokens import read_token

RELEASES = ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0")
LIMIT_S = 120
# With these, replicas compare their checksums at once, and stop without waiting for clients.
OPTIONS = ["--checksum-every-ms", 200, "--drain-ms", 0]
HINTS = ["--hint-bytes-max", "16M"]
CLUSTERS_AT_ONCE = 6  # Most of a cluster's time goes to waiting for elections and leases.
OLDEST = NEWEST - 1  # The cluster version at which old directories open.
# A node logs these in turn: it has raised VERSION, has read its log, leads a group,
# and has the finalized map.
OPENING_STEPS = ("old_data_opens", "serving", "raft_role .*role=leader", "map_changed")
META, LOCK = b"\0applied", b"\0lock"


def path_of(release, name):
    return FIXTURES / release / "clusters" / f"{name}.tar.xz"


def unpack(release, name, directory):
    """Returns the facts that the maker has noted."""
    with tarfile.open(path_of(release, name)) as archive:
        archive.extractall(directory)
    return json.loads((directory / "facts.json").read_text())


def summary(reply):
    """The form of a reply in the facts."""
    if isinstance(reply, list):
        return [summary(item) for item in reply]
    if isinstance(reply, bytes):
        return reply.decode() if len(reply) < 100 else f"{len(reply)} bytes, {zlib.crc32(reply)}"
    return reply


def wait_for(predicate, what):
    """As wait_until, but asks seldom enough for several clusters to share a small machine."""
    def after_pause():
        time.sleep(0.15)
        return predicate()
    return wait_until(after_pause, LIMIT_S, what)


def data_version(directory):
    return int((directory / "VERSION").read_text().split()[1])


def version_at(http):
    """The version of the map at the node with this native HTTP port; 0 if it does not say."""
    try:
        status, _, body = http_get(http, "/v1/cluster")
    except OSError:
        return 0
    return json.loads(body)["cluster_version"] if status == 200 else 0


def kill_at_each_step(cluster, start, http):
    """Kills all nodes as soon as the first has logged a step, so the others are at earlier ones.
    The kill may come late, and a later step is then not logged again."""
    for step in OPENING_STEPS:
        start()
        logs = [path for process in cluster.processes.values() for path in process.logs()]
        began = asked = time.monotonic()
        while not any(re.search(f"event={step}", path.read_text(errors="replace"))
                      for path in logs if path.exists()):
            expect(time.monotonic() < began + LIMIT_S, f"no node logs {step}")
            time.sleep(0.002)
            if time.monotonic() > asked + 1:
                asked = time.monotonic()
                if version_at(http) >= OLDEST:
                    break
        kill_all(cluster)
        for path in logs:
            path.unlink(missing_ok=True)


def kill_all(cluster):
    for process in cluster.processes.values():
        process.send_signal(signal.SIGKILL)
    for process in cluster.processes.values():
        process.kill()
    if hasattr(cluster, "kill_all"):  # A manager's nodes end a little later.
        cluster.kill_all()
    expect_no_divergence(cluster.processes.values())


def start_and_upgrade(cluster, start, nodes, is_killed=False):
    """Starts old directories with the current program, which brings them to version OLDEST, and
    finalizes the newest version. `start` starts all nodes without waiting for them. Returns what
    the operator is told."""
    http = cluster.http(nodes[0])
    directories = [*map(cluster.data_directory, nodes)]
    if is_killed and data_version(directories[0]) < OLDEST:
        kill_at_each_step(cluster, start, http)
    start()
    equal(wait_for(lambda: version_at(http) >= OLDEST and version_at(http), "the data opens"),
          OLDEST, "the version without a command")
    if hasattr(cluster, "recover_failed"):
        cluster.recover_failed()

    def finalize():
        code, output, errors = run([QUORATE, "upgrade", "finalize", "--http", f"127.0.0.1:{http}"])
        if code != 0:
            raise ValueError(errors)
        return output + errors
    told = wait_for(finalize, "the upgrade is finalized")
    if is_killed:
        kill_all(cluster)
        start()
    wait_until(lambda: {*map(data_version, directories)} == {NEWEST}, LIMIT_S,
               "all nodes have the newest version")
    return told


def add_cases(sentences, check, killed_in_short_run):
    """Adds two cases for each fixture whose name is in `sentences`. They call check(release, name,
    is_killed), while the next cases' checks run in the background. Only the long run kills other
    fixtures than those in `killed_in_short_run`."""
    fixtures = [(release, name, is_killed) for is_killed in (False, True) for name in sentences
                for release in RELEASES if path_of(release, name).exists()]
    equal({name for _, name, _ in fixtures}, set(sentences), "the stored fixtures")
    pool = concurrent.futures.ThreadPoolExecutor(CLUSTERS_AT_ONCE)
    jobs = {}
    in_use = {fixture[:2]: threading.Lock() for fixture in fixtures}  # Its ports may be fixed.

    def is_long_only(fixture):
        return fixture[2] and fixture[:2] not in killed_in_short_run

    def runs(fixture):
        if sys.argv[1:]:
            return any(word in text(fixture) for word in sys.argv[1:])
        return LONG or not is_long_only(fixture)

    def check_alone(release, name, is_killed):
        with in_use[release, name]:
            check(release, name, is_killed)

    def result(fixture):
        if not jobs:
            jobs.update({one: pool.submit(check_alone, *one) for one in filter(runs, fixtures)})
        jobs[fixture].result()

    def text(fixture):
        release, name, is_killed = fixture
        return f"{release} {name}{', killed at each step' * is_killed}: {sentences[name]}"

    for fixture in fixtures:
        case(text(fixture), is_long_only(fixture))(lambda fixture=fixture: result(fixture))


def expect_no_divergence(processes):
    """A replica whose checksum differs is refilled, so only the logs tell of it."""
    for path in (path for process in processes for path in process.logs() if path.exists()):
        equal(re.findall(r".*event=(?:replicas_disagree|replica_diverged|key_count_mismatch).*",
                         path.read_text(errors="replace")), [], path.name)


def cluster_map(cluster, node):
    return json.loads(http_get(cluster.http(node), "/v1/cluster")[2])


def stop_all(processes):
    """Stops them at the same time. They flush their rows."""
    for process in processes:
        process.send_signal(signal.SIGTERM)
    equal({process.wait(LIMIT_S) for process in processes}, {0}, "the exit codes")
    expect_no_divergence(processes)


def stored_groups(directory):
    """The rows of each group in a stopped node."""
    groups = collections.defaultdict(dict)
    with Database(directory) as database:
        for name, value in database.rows().items():
            groups[int.from_bytes(name[:4], "big")][name[4:]] = value
    return groups


def split_token(value):
    """Returns a leaderless row (docs/formats/storage.md) without its causal token, and the token's
    floor and entries, or None."""
    flags_at = 14 + 8 * (value[1] & 1)
    if not value[flags_at] & 1:
        return value, None
    token_at = flags_at + 1 + 13 * bool(value[flags_at] & 2)
    rest = io.BytesIO(value[token_at:])
    token = read_token(rest)
    return (value[:flags_at] + bytes([value[flags_at] & ~1]) + value[flags_at + 1:token_at]
            + rest.read()), token


def is_same_version(values):
    """Whether the replicas' rows of one key agree. A replica drops the dependencies that are stable
    when it stores the row, so tokens are compared above their highest floor, and may be absent."""
    rows, tokens = zip(*map(split_token, values))
    tokens = [token for token in tokens if token]
    stable = max((floor for floor, _ in tokens), default=0)
    unstable = {tuple(one for one in entries if one[-1] > stable) for _, entries in tokens}
    return len(set(rows)) == 1 and len(unstable) <= 1


def differing_keys(replicas):
    """Leaderless replicas forget deleted keys at different times, and have rows of their own."""
    live = [{name: value for name, value in rows.items()
             if name[0] == SPACE_KEY and value[:1] != b"T"} for rows in replicas]
    return {name for name in set().union(*live) if not all(name in rows for rows in live)
            or not is_same_version([rows[name] for rows in live])}


def unfinished_work(directories, layout):
    """Compares the rows of the stopped nodes' replicas. Returns a text if a lock remains, or if
    replicas differ that may still catch up. `directories` is by the nodes' numbers."""
    stored = {number: stored_groups(directory) for number, directory in directories.items()}
    engines = {keyspace["name"]: keyspace["engine"] for keyspace in layout["keyspaces"]}
    for shard in layout["shards"]:
        replicas = [stored[number][shard["id"]] for number in shard["replicas"]]
        is_level = False
        if engines[shard["keyspace"]] == "raft":
            if not all(META in rows for rows in replicas):
                return f"a replica of group {shard['id']} has applied nothing yet"
            is_level = len({rows.pop(META)[:8] for rows in replicas}) == 1
            differing = {name for rows in replicas
                         for name, _ in rows.items() ^ replicas[0].items()}
        else:
            differing = differing_keys(replicas)
        if differing:
            text = f"{len(differing)} rows of group {shard['id']} differ, such as {min(differing)}"
            expect(not is_level, text)
            return text
        if any(name.startswith(LOCK) for name in replicas[0]):
            return f"a lock remains in group {shard['id']}"
    return None


def expect_same_rows(cluster, nodes, wait_at_rest):
    """Stops the cluster and compares its replicas. Only a stopped node shows its rows, so the
    cluster runs again, for longer each time, while work remains."""
    for pause_s in (1, 20, 60, None):  # A decision is kept for twice the request timeout.
        maps = {node: cluster_map(cluster, node) for node in nodes}
        stop_all(cluster.processes.values())
        work = unfinished_work({one["self"]: cluster.data_directory(node)
                                for node, one in maps.items()}, maps[nodes[0]])
        if work is None:
            return
        expect(pause_s, work)
        cluster.start_all()
        time.sleep(pause_s)
        wait_at_rest(cluster)


def upgrade(cluster, is_killed=False):
    """Calls start_and_upgrade for a cluster of the harness, and waits until it is ready."""
    nodes = cluster.all_nodes()
    told = start_and_upgrade(cluster, lambda: [*map(cluster.start, nodes)], nodes, is_killed)
    cluster.wait_ready()
    return told
