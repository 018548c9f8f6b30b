"""The applications of soak.py. Each runs at a fixed rate, and keeps a bounded amount of data."""
import collections
import contextlib
import json
import pathlib
import random
import signal
import threading
import time
import traceback

import redis

import node_packages
from harness import Process, equal, expect, need, wait_until

QUEUES = pathlib.Path(__file__).resolve().parent / "queues"
RAFT, LEADERLESS, CACHE, TABLE = range(4)  # Numbers of the keyspaces.
CACHE_QUOTA = 4 << 20
LIMIT_S = 180
INTERVAL_S = 1
BATCH = 20
LIVE_STEPS = 60


class JobQueue:
    """A producer and its worker in one process."""

    def __init__(self, name, command, cluster, directory):
        settings = {**cluster.login, "interval_s": INTERVAL_S / 2,
                    "ports": [cluster.port(node) for node in cluster.all_nodes()]}
        self.name = name
        self.process = Process(command, directory, name,
                               env={**node_packages.ENVIRONMENT, "SOAK": json.dumps(settings)})

    def is_alive(self):
        return self.process.is_running()

    def jobs(self, state):
        return {int(line.split()[1]) for line in self.process.stdout().split("\n")[:-1]
                if line.startswith(state)}

    def finish(self, table):
        def missing():
            return self.jobs("added") - self.jobs("done")

        def is_drained():
            time.sleep(1)
            return not self.is_alive() or "stopped" in self.process.stdout() and not missing()
        self.process.send_signal(signal.SIGUSR2)
        with contextlib.suppress(AssertionError):  # The rows below report it.
            wait_until(is_drained, LIMIT_S, "the queue is empty")
        self.process.kill()
        added = len(self.jobs("added"))
        table.row(f"{self.name}: acknowledged jobs", added, "some, until the end",
                  added > 0 and "stopped" in self.process.stdout())
        table.none_of(f"{self.name}: lost jobs", missing())


class Application(threading.Thread):
    """Calls `step(client, number)` with the redis-py client of each node in turn. After an error,
    the step is repeated at the next node, so it must be idempotent."""

    def __init__(self, name, cluster, keyspace):
        super().__init__(name=name, daemon=True)
        login = cluster.login
        self.clients = collections.deque(
            redis.Redis("127.0.0.1", cluster.port(node), keyspace, username=login["username"],
                        password=login["password"], ssl=True, ssl_ca_certs=login["ca"],
                        socket_timeout=LIMIT_S) for node in cluster.all_nodes())
        self.stopping = threading.Event()
        self.steps = 0
        self.errors = collections.Counter()
        self.failures = []
        self.start()

    def retry(self, function, *arguments):
        deadline = time.monotonic() + LIMIT_S
        while True:
            self.clients.rotate()
            try:
                return function(self.clients[0], *arguments)
            except (redis.RedisError, OSError) as error:
                self.errors[type(error).__name__] += 1
                expect(time.monotonic() < deadline, f"no success in {LIMIT_S} s: {error}")
                time.sleep(0.1)

    def run(self):
        try:
            while not self.stopping.wait(INTERVAL_S - time.monotonic() % INTERVAL_S):
                self.retry(self.step, self.steps)
                self.steps += 1
            self.check_at_end()
        except Exception as failure:  # Ends the soak, with its report.
            traceback.print_exc()
            self.failures.append(repr(failure)[:300])

    def check_at_end(self):
        pass

    def finish(self, table):
        self.stopping.set()
        self.join(2 * LIMIT_S)
        table.row(f"{self.name}: steps; retries", f"{self.steps}; {dict(self.errors)}",
                  "some steps, until the end", self.steps > 0 and not self.is_alive())
        table.none_of(f"{self.name}: failed checks", self.failures)


class Records(Application):
    """Writes new keys, checks and deletes them later, and checks that they stay deleted. Also
    writes sessions that expire, and keeps a sliding window in a hash."""

    @staticmethod
    def batch(number):
        generator = random.Random(number)
        return {f"record:{number}:{index}": generator.randbytes(4096) for index in range(BATCH)}

    def check(self, client, number, is_live):
        records = self.batch(number)
        for (key, value), found in zip(records.items(), client.mget(list(records))):
            expect(found == (value if is_live else None),
                   f"{key} is {'lost or wrong' if is_live else 'back after its deletion'}")

    def step(self, client, number):
        oldest = number - LIVE_STEPS
        self.check(client, oldest + 1, is_live=oldest + 1 >= 0)
        self.check(client, oldest - LIVE_STEPS, is_live=False)
        pipeline = client.pipeline(transaction=False)
        for key, value in self.batch(number).items():
            pipeline.set(key, value).set(f"session:{key}", value[:200], ex=20)
        pipeline.set(f"session:record:{number - 10}:0", "renewed", ex=120)
        pipeline.delete(*self.batch(oldest))
        pipeline.hset("window", number, "live").hdel("window", oldest).execute()

    def check_at_end(self):
        live = range(self.steps)[-LIVE_STEPS:]
        for number in live:
            self.retry(self.check, number, True)
        equal(sorted(map(int, self.retry(redis.Redis.hkeys, "window"))), list(live), "the window")


class Locks(Application):
    """Under a lock, counts its steps in a transaction across shards. Often reconnects."""

    def step(self, client, number):
        with client.lock(f"lock:{number}", timeout=10, blocking_timeout=LIMIT_S), \
                client.pipeline() as transaction:
            transaction.watch("count")
            count = int(transaction.get("count") or 0)
            expect(count in (number, number + 1), f"the count is {count} in step {number}")
            if count == number:
                transaction.multi()
                transaction.incr("count").rpush("recent", number).ltrim("recent", -LIVE_STEPS, -1)
                transaction.zadd("ranking", {number: number})
                transaction.zremrangebyscore("ranking", "-inf", number - LIVE_STEPS).execute()
        if number % 20 == 0:
            client.connection_pool.disconnect()

    def check_at_end(self):
        for read, key in ((redis.Redis.lrange, "recent"), (redis.Redis.zrange, "ranking")):
            equal(list(map(int, self.retry(read, key, 0, -1))),
                  list(range(self.steps)[-LIVE_STEPS:]), key)


class Events(Application):
    """Adds to a trimmed stream, reads it in a consumer group, and publishes to a new channel."""

    def step(self, client, number):
        if number == 0 and not client.exists("events"):
            client.xgroup_create("events", "readers", mkstream=True)
        pipeline = client.pipeline(transaction=False)
        for _ in range(BATCH):
            pipeline.xadd("events", {"body": random.randbytes(200)}, maxlen=BATCH * LIVE_STEPS)
        pipeline.xreadgroup("readers", "reader", {"events": ">"})
        *added, _, pending = pipeline.xreadgroup("readers", "reader", {"events": 0}).execute()
        delivered = {entry for entry, _ in pending[0][1]}
        equal(set(added) - delivered, set(), "undelivered entries")
        client.xack("events", "readers", *delivered)
        if number % 20 == 0:
            self.publish(client, f"channel:{number}")

    def publish(self, client, channel):
        """Delivery is at most once, so a missing message only repeats the step."""
        with self.clients[1].pubsub() as subscriber:
            subscriber.subscribe(channel)
            subscriber.get_message(timeout=LIMIT_S)
            for index in range(BATCH):
                client.publish(channel, index)
                if not subscriber.get_message(timeout=10):
                    raise TimeoutError(f"no message on {channel}")


class Cache(Application):
    """Writes new keys without end into a keyspace that evicts, and keeps reading a few old ones."""

    def step(self, client, number):
        hot = Records.batch(-1)
        found = dict(zip(hot, client.mget(list(hot))))
        expect(all(found[key] in (None, hot[key]) for key in hot), "a cached value is wrong")
        missed = {key: value for key, value in hot.items() if found[key] is None}
        try:
            client.mset({**missed, **Records.batch(number)})
        except redis.ResponseError as error:
            expect("OOM" not in str(error) and "NOSPACE" not in str(error), f"no room: {error}")
            raise
        size = client.dbsize() * len(next(iter(hot.values())))
        expect(size < 1.1 * CACHE_QUOTA, f"the cache has {size} bytes")


class Rows(Application):
    """Loads many keys, and then overwrites some and reads others, all over their range."""
    LOADED_AT_ONCE = 1000

    def __init__(self, name, cluster, key_count):
        self.versions = [0] * key_count
        super().__init__(name, cluster, TABLE)

    def value(self, key):
        return random.Random(f"{key}:{self.versions[key]}").randbytes(600)

    def write(self, client, keys):
        client.mset({key: self.value(key) for key in keys})

    def check(self, client, keys):
        for key, found in zip(keys, client.mget(keys)):
            expect(found == self.value(key), f"row {key} is lost or wrong")

    def batches(self):
        keys, size = range(len(self.versions)), self.LOADED_AT_ONCE
        return [list(keys[first:first + size]) for first in keys[::size]]

    def step(self, client, number):
        for keys in self.batches() if number == 0 else []:
            self.retry(self.write, keys)
        keys = random.Random(number).sample(range(len(self.versions)), 10 * BATCH)
        for key in keys[:BATCH]:
            self.versions[key] = number
        self.write(client, keys[:BATCH])
        self.check(client, keys)

    def check_at_end(self):
        for keys in self.batches():
            self.retry(self.check, keys)


def start_applications(cluster, directory, table_keys):
    return [JobQueue("BullMQ", [need("node"), QUEUES / "bullmq_soak.js"], cluster, directory),
            JobQueue("Sidekiq", [need("sidekiq"), "-c", 2, "-r", QUEUES / "sidekiq_soak.rb"],
                     cluster, directory),
            Records("Raft records", cluster, RAFT),
            Records("leaderless records", cluster, LEADERLESS),
            Locks("locks", cluster, RAFT), Events("events", cluster, RAFT),
            Cache("cache", cluster, CACHE), Rows("rows", cluster, table_keys)]
