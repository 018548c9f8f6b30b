#!/usr/bin/python3
# takes: 3 s
# long only: needs redis-py from conda-forge
"""A current redis-py on stand-alone listeners with `hello=redis`, as a restricted user."""
import e2e_path  # noqa: F401
from harness import ROOT, Resp, Serve, Skip, case, equal, main, run, settled, wait_until

PYTHON = ROOT / "build" / "redis-py" / "bin" / "python"
SCENARIOS = ROOT / "tests/e2e/helpers/applications/current_redis_py.py"
cluster = Serve(3, options=["--shards", "8"])


def is_closed(node):
    with Resp(cluster.resp(node)) as client:
        return "NOAUTH" in str(client.command("PING"))


def start():
    for node in cluster.all_nodes():
        cluster.start(node, listener=f"name=standalone,listen=127.0.0.1:{cluster.standalone(node)},"
                      f"mode=standalone,hello=redis,unix={cluster.directory}/socket{node}")
    cluster.wait_ready()
    for user, rules in (("admin", "on >other ~* +@all"),
                        ("shop", "on >secret ~* &* +@all -@admin"), ("default", "off")):
        equal(settled(cluster.resp(1), "ACL", "SETUSER", user, *rules.split()), "OK")
    wait_until(lambda: all(map(is_closed, cluster.all_nodes())), 20, "all nodes have the users")


def add_case(sentence, name):
    @case(sentence)
    def scenario():
        if not PYTHON.exists():
            raise Skip("needs build/redis-py, which `scripts/install_deps.sh test-long` installs")
        if not cluster.processes:
            start()
        code, out, err = run([PYTHON, SCENARIOS, name, cluster.standalone(1), cluster.standalone(2),
                              cluster.directory / "socket3"], limit_s=120)
        equal(code, 0, (out + err)[-3000:])


add_case("its cache sees the writes through another node", "cache")
add_case("its default pipeline has DBSIZE, KEYS and SCAN of all shards", "pipeline")
add_case("it logs in and subscribes on a Unix socket", "unix")

if __name__ == "__main__":
    main()
