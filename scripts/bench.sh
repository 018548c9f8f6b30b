#!/usr/bin/env bash
# Lists the benchmarks, or installs and builds what one of them needs and runs it.
#
# usage: scripts/bench.sh [list | NAME [ARGUMENT...]]
set -euo pipefail
cd "$(dirname "$0")/.."

# Two lines for each benchmark: its name and description; then its program, its set of packages in
# install_deps.sh, and its build targets.
benchmarks="\
report        rates, latency, capacity and failover beside Valkey, Kvrocks and etcd
    tests/bench/bench.py bench quorate quorate-sim loadgen template_load floor delay_relay
archive       CPU time, storage and memory of backup --follow (needs root) and restore --at
    tests/bench/archive.py test-all quorate
away          catch-up of a leaderless replica after ten minutes of downtime
    tests/bench/away.py test-all quorate
backup-pause  the longest write during a backup of 2, 16 and 64 databases
    tests/bench/backup_pause.py test-all quorate
catch-up      restarts, refills, reshards and restores on slow links (needs root)
    tests/bench/catch_up.py test-all quorate
churn         CPU time of collections under churn, mass expiry and large deletes
    tests/bench/churn.py test-all quorate
console       the web console with 1,000 shards and 1,000,000 keys
    tests/bench/console.py test-all quorate
contention    hot keys, job queues and imports on eight shards against one
    tests/bench/contention.py test-all quorate
cost          instructions for the common commands of every type, beside Redis
    tests/bench/cost.py bench quorate
cross-shard   rates and CPU time of transactions across shards
    tests/bench/cross_shard.py test-all quorate
disk-use      bytes written for each overwrite, and the time until deleted data is freed
    tests/bench/disk_use.py test-all quorate
eviction      hit ratios of LRU and LFU beside Valkey, and the rate of SET while evicting
    tests/bench/eviction.py bench quorate loadgen
failover      job queues while the leader is killed, beside Sentinel (needs root)
    tests/bench/failover.py test-all quorate
families      each command family at 1,000 and 1,000,000 elements, beside Redis
    tests/bench/families.py test-all quorate tools
follow        rate of import redis --follow, beside a Redis replica
    tests/bench/follow.py test-all quorate
grow          duration of a join and a reshard, and their effect on clients
    tests/bench/grow.py test-all quorate tools
idle          CPU time, messages and memory of 1 and of 1,000 idle shards
    tests/bench/idle.py test-all quorate
idle-commands requests that change nothing beside reads; Huey, Bee-Queue and BullMQ beside Valkey
    tests/bench/idle_commands.py bench quorate template_load
import        rate and memory of import rdb, beside redis-cli --pipe
    tests/bench/import_rdb.py test-all quorate
incremental   bytes that an incremental backup fetches and stores, and its memory
    tests/bench/incremental.py test-all quorate
interfaces    CPU time of RESP, HTTP, dialects, libquorate and tools beside peers, worst gap first
    tests/bench/interfaces.py bench quorate loadgen template_load http_load ring_load client_load
keys          DBSIZE, INFO, KEYS and FLUSHDB in a large keyspace
    tests/bench/keys.py test-all quorate
long-writes   waits of short writes while another database runs a long one
    tests/bench/long_writes.py test-all quorate
logins        lost connections and pauses of 200 users on ioredis in six rolling restarts
    tests/bench/logins.py test-all quorate
memory        write rates of a container with and without a 256 MB limit (needs root)
    tests/bench/memory.py test-long quorate tools
neighbours    one user's latency beside another's flood, beside Valkey; the cost of counting by user
    tests/bench/neighbours.py bench quorate
ordered       pipelines in order across eight shards, beside order per shard
    tests/bench/ordered.py test-all quorate delay_relay
overload      1 MiB writes, a million arguments and long pipelines
    tests/bench/overload.py test-all quorate
refill        CPU time, memory and disk for sending and receiving one snapshot
    tests/bench/refill.py test-all quorate
replicas      the replica manager with full replication and consistent hashing, with a chart
    tests/bench/replicas.py chart quorate
resident      data in and beyond memory: rates, bytes for a key and pauses, beside peers
    tests/bench/resident.py bench quorate loadgen template_load delay_relay
restart       start-up time with 1,000,000 keys, and when lagging in 300 shards
    tests/bench/restart.py test-all quorate tools
rolling       longest wait of the other nodes' clients in 20 restarts under expensive writes
    tests/bench/rolling.py test-all quorate
scale         traffic between 10, 30 and 100 nodes, in simulated time
    build/release/tools/scale test-all tools
scaling       large scripts and commands at two sizes; fails unless the cost is linear
    tests/bench/scaling.py test-all quorate tools
slow-readers  memory and latency while 10,000 clients do not read their replies
    tests/chaos/slow_readers_test.py test-all quorate tools
snapshots     CPU time of a large MGET beside a writer; memory with waiting reads or a backup
    tests/bench/snapshots.py test-all quorate
soak          two hours of libraries, an archiver and restarts; fails unless costs level off
    tests/bench/soak.py test-all quorate
steady        mass expiry, latency during each background job, a slow disk, 5,000 TLS clients
    tests/bench/steady.py test-all quorate loadgen
stored-size   size of six kinds of data in Redis's memory, in its dump and on a node's disk
    tests/bench/stored_size.py test quorate
tokens        size of causal tokens, also in a partitioned cluster of 30 nodes
    build/release/tools/tokens test-all tools
turns         longest turn of the event loop for each command on its largest input
    tests/bench/turns.py test-all quorate
warm-start    time until 3,000,000 keys are in memory after a restart, and the rate of GET then
    tests/bench/warm_start.py test-all quorate loadgen"

list() {
    printf 'usage: make bench NAME=name [ARGS="..."]    (without NAME: report)\n\n'
    sed -n 's/^[a-z]/  &/p' <<<"$benchmarks"
}

wanted=${1:-list}
if [ "$wanted" = list ]; then
    list
    exit
fi
shift

while read -r name _ && read -r -a row; do
    [ "$name" != "$wanted" ] || break
done <<<"$benchmarks"
if [ "$name" != "$wanted" ]; then
    printf "bench: unknown benchmark '%s'\n" "$wanted" >&2
    list >&2
    exit 2
fi

program=("${row[0]}")
[[ ${row[0]} != *.py ]] || program=(/usr/bin/python3 "${row[0]}")
scripts/install_deps.sh "${row[1]}"
[ "$name" != console ] || scripts/console.sh install dev
scripts/build.sh release "${row[@]:2}"

[ "$name" != slow-readers ] || export SLOW_READERS=10000
if [ "$name" = restart ] && [ $# -eq 0 ]; then
    "${program[@]}"
    set -- --lagging
fi
exec "${program[@]}" "$@"
