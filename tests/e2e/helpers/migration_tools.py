"""Rights, clusters and commands that the tests of a move's checks share."""
import contextlib

from harness import DEFAULT_SHARDS, QUORATE, Resp, Serve, encode, equal, run
from helpers.following import LIMIT_S, url_of

CUT_OVER = ["--cut-over", "--pause-ms", 20000]
FOLLOW = "+@read +info +psync +replconf "
PAUSE = FOLLOW + "+client|pause +client|unpause "


@contextlib.contextmanager
def new_cluster(*options, nodes=1):
    with Serve(nodes, options=list(options) or [DEFAULT_SHARDS]) as cluster:
        cluster.start_all()
        yield cluster


def send(port, lines):
    commands = [line.split() for line in lines.split(";")]
    with Resp(port, LIMIT_S) as server:
        server.send(b"".join(encode(*words) for words in commands))
        return [server.read() for _ in commands]


def tool(cluster, *words, code=0, limit_s=LIMIT_S):
    got, out, err = run([QUORATE, *words, "--url", url_of(cluster)], limit_s)
    equal(got, code, out + err)
    return out + err


def takes_writes(server):
    with contextlib.suppress(TimeoutError), Resp(server.port, 0.2) as client:
        return client.command("SET", "late", 1) == "OK"
    return False


def subscribe(port):
    """Listens to the events of the key s."""
    listener = Resp(port, LIMIT_S)
    listener.ok("CONFIG", "SET", "notify-keyspace-events", "KA")
    listener.ok("SUBSCRIBE", "__keyspace@0__:s")
    return listener


def events_until_deletion(listener):
    return list(iter(lambda: listener.read()[2].decode(), "del"))
