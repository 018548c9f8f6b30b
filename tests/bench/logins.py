#!/usr/bin/python3
"""Rolling restarts of a closed cluster under ioredis clients with the migration guide's settings:
first with one shared user, then with a user for each client. A client's pause is its longest wait
for an INCR during one rolling restart. It is lost if ioredis gives up, which the guide's handler of
`end` would hide. Each node is stopped once every client has been served since the last restart.

TLS is left out: one process plays all applications, and their handshakes would queue in it for
longer than the guide's timeouts.

Exits with 1 if a client is lost, or if many users pause over 1.5 times as long as one, in the
median or the 99th percentile."""
import argparse
import json
import signal
import statistics
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
import node_packages  # noqa: E402
from harness import Process, Resp, Serve, need, new_directory, wait_until  # noqa: E402

LIMIT_S = 120
RATIO_MAX = 1.5

# After each SIGUSR2 it prints a report, as soon as every client has been served again.
CLIENTS = """
const Redis = require('ioredis');
const { ports, users } = JSON.parse(process.argv[1]);
const sleep = ms => new Promise(done => setTimeout(done, ms));
let lost = 0, lastError;
const clients = users.map(username => {
  const password = `password of ${username}`;
  const redis = new Redis({
    name: 'mymaster', failoverDetector: true,
    sentinels: ports.map(port => ({ host: '127.0.0.1', port })),
    username, password, sentinelUsername: username, sentinelPassword: password,
    connectTimeout: 1000, sentinelCommandTimeout: 1000, disconnectTimeout: 500,
    sentinelReconnectStrategy: () => 1000, socketTimeout: 15000,
  });
  redis.on('error', ({ message }) => {
    if (message !== lastError) console.error(message);
    lastError = message;
  });
  redis.on('end', () => { lost++; redis.connect().catch(() => {}); });
  return { redis, pause: 0, servedFrom: 0 };
});
clients.forEach(async (client, number) => {
  for (;;) {
    const began = Date.now();
    while (!await client.redis.incr(`visits:${number}`).catch(() => 0)) await sleep(10);
    client.pause = Math.max(client.pause, Date.now() - began);
    client.servedFrom = began;
    await sleep(100 + 100 * Math.random());
  }
});
async function report() {
  const asked = Date.now();
  while (clients.some(client => client.servedFrom < asked)) await sleep(20);
  console.log(JSON.stringify({ lost, pauses: clients.map(client => client.pause) }));
  lost = 0;
  clients.forEach(client => { client.pause = 0; });
}
process.on('unhandledRejection', () => {});
process.on('SIGUSR2', report);
report();
"""


class Cluster(Serve):
    def command(self, node):
        return super().command(
            node, listener=f"name=plain,listen=127.0.0.1:{self.standalone(node)},mode=standalone")


def await_report(clients, number):
    try:
        lines = wait_until(lambda: clients.stdout().split("\n")[number:-1], LIMIT_S, "a report")
    except AssertionError:
        sys.exit(f"not all clients are served; their last errors:\n{clients.stderr()[-2000:]}")
    return json.loads(lines[0])


def restart(cluster, node, clients):
    """Returns the clients' report."""
    number = clients.stdout().count("\n")
    cluster.processes[node].stop()
    cluster.start(node)
    cluster.wait_ready([node])
    clients.send_signal(signal.SIGUSR2)
    return await_report(clients, number)


def measure(cluster, users, rounds):
    """Prints a row, and returns the clients that were lost and the median and p99 of the pauses."""
    ports = list(map(cluster.standalone, cluster.all_nodes()))
    clients = Process([need("node"), "-e", CLIENTS, json.dumps({"ports": ports, "users": users})],
                      cluster.directory, f"clients-{len(set(users))}",
                      env=node_packages.ENVIRONMENT)
    lost, pauses = 0, []
    try:
        await_report(clients, 0)
        for _ in range(rounds):
            reports = [restart(cluster, node, clients) for node in cluster.all_nodes()]
            lost += sum(report["lost"] for report in reports)
            pauses += map(max, *(report["pauses"] for report in reports))
    finally:
        clients.kill()
    median, p99 = statistics.median(pauses), statistics.quantiles(pauses, n=100)[-1]
    print(f"{len(set(users)):5} {lost:5} of {len(pauses):<5} {median:10.0f} ms {p99:6.0f} ms "
          f"{max(pauses):8} ms", flush=True)
    return lost, (median, p99)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--users", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=6, help="rolling restarts of three nodes")
    options = parser.parse_args()
    node_packages.install()
    password = new_directory() / "password"
    password.write_text("of admin\n")
    users = [f"app{number}" for number in range(options.users)]
    with Cluster(3, ["--admin-password-file", password]) as cluster:
        cluster.start_all()
        with Resp(cluster.resp(1), LIMIT_S) as admin:
            wait_until(lambda: admin.command("AUTH", "admin", "of admin") == "OK", LIMIT_S, "admin")
            for user in users:
                admin.ok("ACL", "SETUSER", user, "on", f">password of {user}", "~*", "&*", "+@all",
                         "-@admin")
        print("users  clients lost   median pause       p99     longest")
        lost_one, pause_one = measure(cluster, users[:1] * len(users), options.rounds)
        lost, pause = measure(cluster, users, options.rounds)
    ratios = [many / one for many, one in zip(pause, pause_one)]
    print(f"{len(users)} users pause {ratios[0]:.2f} times as long as one; p99: {ratios[1]:.2f}")
    sys.exit(1 if lost_one + lost > 0 or max(ratios) > RATIO_MAX else 0)


if __name__ == "__main__":
    main()
