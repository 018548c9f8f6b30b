#!/usr/bin/python3
"""Unmodified libraries against a cluster with default settings, through two different nodes."""
# takes: 25 s
import os

import e2e_path  # noqa: F401
import node_packages
from harness import (DEFAULT_SHARDS, ROOT, Process, Resp, Serve, case, contains, equal,
                     expect, http_get, main, need, run, settled, wait_until)
from helpers import django_package, job_queues

HERE = ROOT / "tests/e2e/helpers/applications"
PYTHON = "/usr/bin/python3"
# With SHARDS=8 in the environment, the same scenarios use transactions across shards.
cluster = Serve(4, options=["--shards", os.environ["SHARDS"]] if "SHARDS" in os.environ
                else [DEFAULT_SHARDS])


def ports():
    if not cluster.processes:
        cluster.start_all()
        settled(cluster.resp(4), "SET", "ready", 1)
    return [cluster.resp(2), cluster.resp(4)]


def succeed(*command):
    code, out, err = run(command, limit_s=120, env=node_packages.ENVIRONMENT)
    equal(code, 0, (out + err)[-3000:])
    return out


def add_node_case(sentence, name):
    @case(sentence)
    def scenario():
        node_packages.install()
        succeed(need("node"), HERE / "node_libraries.js", name, *ports())


def add_python_case(sentence, name, find_python=lambda: PYTHON):
    case(sentence)(lambda: succeed(find_python(), HERE / "python_libraries.py", name, *ports()))


add_node_case("BullMQ: priorities, delays, retries, flows and events", "bullmq")
add_node_case("connect-redis: sessions", "connectRedis")
add_node_case("rate-limiter-flexible: two nodes share one limit", "rateLimiter")
add_node_case("socket.io adapter: a broadcast crosses nodes", "socketIo")
add_python_case("Celery: results, countdowns and chords", "celery")
add_python_case("RQ: results, dependencies and failures", "rq")
add_python_case("redis-py Lock", "lock")
add_python_case("redis-py pipeline() with WATCH", "pipeline")
add_python_case("Django RedisCache", "django", django_package.python)


@case("PHP sessions with locking")
def php_sessions():
    for visit, port in enumerate(ports(), 1):
        equal(succeed(need("php"), HERE / "sessions.php", port), str(visit))
    with Resp(ports()[0]) as client:
        client.ok("SELECT", 3)
        equal(client.command("KEYS", "*"), [b"PHPREDIS_SESSION:visitor"])


@case("Sidekiq: scheduler, retries and statistics")
def sidekiq_api():
    succeed(need("ruby"), HERE / "sidekiq_api.rb", ports()[0])


@case("redis exporter: memory, keys and commands")
def exporter():
    port = cluster.http(1) + 3
    settled(ports()[0], "SET", "exported", 1)
    process = Process([need("prometheus-redis-exporter"), "-redis.addr", f"127.0.0.1:{ports()[0]}",
                       "-web.listen-address", f"127.0.0.1:{port}"], cluster.directory, "exporter")
    page = wait_until(lambda: http_get(port, "/metrics", limit_s=30)[2], 60, "it is scraped")
    process.kill()
    for series in ("redis_up 1", "redis_memory_used_bytes ", 'redis_db_keys{db="db0"}',
                   'redis_commands_total{cmd="set"}'):
        contains(page, series)


def add_example_case(name, long_only):
    @case(f"the {name} example goes on when the node that it uses dies", long_only=long_only)
    def scenario():
        ports()
        addresses = [f"127.0.0.1:{cluster.resp(node)}" for node in cluster.all_nodes()]
        with job_queues.JobQueue(name, addresses) as queue:
            queue.add(20)
            wait_until(lambda: len(set(queue.done())) == 20, 60, "the first jobs run")
            victim = wait_until(master, 30, "a master is named")
            cluster.processes[victim].kill()
            wait_until(lambda: master() not in (None, victim), 30, "another master is named")
            equal(queue.producer.wait(60), 0)
            before = len(queue.done())
            queue.add(20)
            equal(queue.producer.wait(60), 0)
            expect(queue.acknowledged(), queue.producer.stderr())
            wait_until(lambda: len(queue.done()) >= before + len(queue.acknowledged()), 90,
                       "the later jobs run")
        cluster.start(victim)
        cluster.wait_ready()


def master():
    node = next(node for node, process in cluster.processes.items() if process.is_running())
    with Resp(cluster.resp(node)) as client:
        address = client.command("SENTINEL", "get-master-addr-by-name", "mymaster")
    return address and next(node for node in cluster.all_nodes()
                            if cluster.resp(node) == int(address[1]))


for queue_name in job_queues.NAMES:
    add_example_case(queue_name, long_only=queue_name != "Sidekiq")

if __name__ == "__main__":
    main()
