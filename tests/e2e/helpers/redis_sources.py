"""The kinds of source that a move can have: one server, Sentinel and a Redis Cluster.

Each is a context that yields its servers, the masters first."""
import contextlib

from harness import ROOT, Process, free_base_port, need, new_directory, resp, wait_until
from helpers.following import LIMIT_S, Redis

REDIS_6 = str(ROOT / "build" / "redis6" / "bin" / "redis-server")
REDIS_8 = str(ROOT / "build" / "redis8" / "bin" / "redis-server")
DOWN_AFTER_S = 5


@contextlib.contextmanager
def one_server(program="redis-server"):
    with Redis(program=program) as server:
        yield [server]


@contextlib.contextmanager
def with_replica(program="redis-server"):
    with Redis(program=program) as master, Redis(program=program) as replica:
        replica.replicate(master)
        yield [master, replica]


@contextlib.contextmanager
def with_sentinel(program="redis-server"):
    with with_replica(program) as servers:
        port, directory = free_base_port(1), new_directory()
        path = directory / "sentinel.conf"
        path.write_text(f"port {port}\nbind 127.0.0.1\ndir {directory}\n"
                        f"sentinel monitor main 127.0.0.1 {servers[0].port} 1\n"
                        f"sentinel down-after-milliseconds main {1000 * DOWN_AFTER_S}\n")
        sentinel = Process([need(program), path, "--sentinel"], directory, "sentinel")
        try:
            wait_until(lambda: resp(port, "SENTINEL", "REPLICAS", "main")
                       and servers[0].info("pubsub_channels") == "1", LIMIT_S, "it is monitored")
            yield servers
        finally:
            sentinel.kill()


@contextlib.contextmanager
def redis_cluster(program="redis-server", *flags):
    """Two masters, which own the hash tags "b" and "a", and a replica of the first."""
    def node():
        port = free_base_port(1)
        return Redis("--cluster-enabled", "yes", "--cluster-port", port + 1, *flags,
                     program=program, port=port)

    with node() as low, node() as high, node() as replica:
        servers = [low, high, replica]
        low.ok("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        high.ok("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        for server, other in (high, low), (replica, low), (replica, high):
            server.ok("CLUSTER", "MEET", "127.0.0.1", other.port, other.port + 1)
        wait_until(lambda: all(b"cluster_state:ok" in s.ok("CLUSTER", "INFO") for s in servers),
                   LIMIT_S, "the cluster is formed")
        replica.ok("CLUSTER", "REPLICATE", low.ok("CLUSTER", "MYID"))
        wait_until(lambda: replica.info("master_link_status") == "up"
                   and b"slave" in low.ok("CLUSTER", "NODES"), LIMIT_S, "the replica is known")
        yield servers


def add_user(servers, rights):
    """Returns the flags that log in as that user."""
    for server in servers:
        server.ok("ACL", "SETUSER", "mover", "reset", "on", ">secret", "~*", *rights.split())
    return "--user", "mover", "--password", "secret"
