/* The settings of `quorate serve`, in the order of its help. config.c interprets them. */
#include "base/limits.h"
#include "compat/common/server/profile.h"
#include "compat/replicas/front/replicas.h"
#include "core/cluster/map.h"
#include "server/config/config.h"
#include "server/config/redis_settings.h"

static const struct option_group groups[] = {
    {"common settings", "config"},
    {"security", "admin-password-file"},
    {"forming a cluster", "shards"},
    {"clients and scripts", "listener"},
    {"memory and disk", "table-memory"},
    {"threads", "cells"},
    {"elections and replication", "heartbeat-ms"},
    {"repair and rebalancing", "dead-after-ms"},
    {"logging and probes", "log-level"},
    {"emergency recovery", "skip-auth"},
    {"profiles of older systems", "profile"},
};

static const struct option_spec specs[] = {
    {"config", OPTION_PATH, true, "", "read settings from this file, one `name = value` per line",
     0, 0, NULL},
    {"data-dir", OPTION_PATH, false, "",
     "directory for this node's data (default /var/lib/quorate for root, otherwise quorate in "
     "$XDG_DATA_HOME or ~/.local/share)",
     0, 0, NULL},
    {"listen", OPTION_ADDRESS, false, "127.0.0.1:7480", "address for Redis clients", PORT_RESP, 0,
     NULL},
    {"http", OPTION_ADDRESS, false, "127.0.0.1:7481",
     "address for the HTTP API, metrics and the console", PORT_HTTP, 0, NULL},
    {"peer", OPTION_ADDRESS, false, "127.0.0.1:7482", "address for connections from other nodes",
     PORT_PEER, 0, NULL},
    {"cluster", OPTION_ADDRESSES, false, "",
     "peer addresses of all nodes of a new cluster; use the same list on every node (default: a "
     "cluster of one node)",
     PORT_PEER, 0, NULL},
    {"join", OPTION_ADDRESSES, false, "",
     "peer addresses of members of a cluster that this new node joins; not with --cluster",
     PORT_PEER, 0, NULL},
    {"advertise", OPTION_TEXT, false, "",
     "peer address at which other nodes reach this one, as written in --cluster; listeners on "
     "0.0.0.0 advertise its host (default: the value of --peer)",
     0, 0, NULL},
    {"zone", OPTION_TEXT, false, "",
     "this node's rack or availability zone; replicas are spread across zones (default: none)", 0,
     0, NULL},
    {"memory", OPTION_MEMORY, false, OPTION_AUTO,
     "memory budget: at least 80M, or a share of the host's memory or the cgroup's limit, such as "
     "50%. It sizes the caches and buffers that you do not set. auto uses the cgroup's limit, and "
     "0 sets no budget. Without one, data may take half of the host's memory",
     0, (uint64_t)1 << 40, NULL},
    {"print-config", OPTION_SWITCH, true, "false", "print every setting with its origin, and exit",
     0, 0, NULL},
    {"check-config", OPTION_SWITCH, true, "false", "check the settings, and exit", 0, 0, NULL},

    {"admin-password-file", OPTION_PATH, false, "",
     "file with the initial password of the user `admin`, the same on every node. Clients must "
     "then log in. The user is created if the user `default` has never been changed, or if no "
     "other user can log in and change users",
     0, 0, NULL},
    {"tls-cert", OPTION_PATH, false, "",
     "PEM file with this node's certificate and its chain; enables TLS on all ports", 0, 0, NULL},
    {"tls-key", OPTION_PATH, false, "", "PEM file with the private key of --tls-cert", 0, 0, NULL},
    {"tls-ca", OPTION_PATH, false, "",
     "PEM file with the CAs that sign the certificates of nodes and clients; all TLS files are "
     "reloaded when they change",
     0, 0, NULL},
    {"tls-serving-cert", OPTION_PATH, false, "",
     "PEM file with a certificate and its chain that the Redis and HTTP ports present instead of "
     "--tls-cert, for example from a public CA",
     0, 0, NULL},
    {"tls-serving-key", OPTION_PATH, false, "",
     "PEM file with the private key of --tls-serving-cert", 0, 0, NULL},
    {"tls-mode", OPTION_CHOICE, false, OPTION_AUTO,
     "auto requires TLS if there is a certificate; optional also accepts plain connections, for "
     "moving a cluster to TLS",
     0, 0, OPTION_AUTO "|required|optional"},
    {"tls-client-auth", OPTION_SWITCH, false, "false",
     "require a certificate from Redis and HTTP clients", 0, 0, NULL},
    {"tls-peer-names", OPTION_TEXT, false, "",
     "comma-separated names, *.DOMAIN patterns or IP addresses; a peer's certificate must match "
     "one (default: any node certificate of the CAs)",
     0, 0, NULL},
    {"http-hosts", OPTION_TEXT, false, "",
     "comma-separated names or *.DOMAIN patterns under which HTTP clients without a login or TLS "
     "reach this node, such as a proxy's public name. Addresses, names without a dot and the "
     "node's own names always work",
     0, 0, NULL},
    {"insecure", OPTION_SWITCH, false, "false",
     "allow addresses other than loopback without TLS or without a password", 0, 0, NULL},

    {"shards", OPTION_NUMBER, false, "1",
     "number of shards of the first keyspace; use the same value on every node of --cluster", 1,
     SHARDS_MAX, NULL},
    {"replication", OPTION_NUMBER, false, "3",
     "replicas of each shard of the first keyspace, at most one per node; use the same value on "
     "every node of --cluster",
     1, CLUSTER_REPLICAS_MAX, NULL},
    {"bootstrap", OPTION_CHOICE, false, "all",
     "which nodes of --cluster must be up together to form the cluster; use the same value on "
     "every node. With never, an empty node can only return to an existing cluster",
     0, 0, "all|majority|never"},
    {"await-restore", OPTION_SWITCH, false, "false",
     "a cluster that is formed now answers LOADING until `quorate restore` has filled it, so that "
     "clients never see it empty; use the same value on every node",
     0, 0, NULL},
    {"founding-wait-ms", OPTION_NUMBER, false, "1000",
     "time to wait for members of an existing cluster to connect before forming a new one; on a "
     "loopback address the default is 250",
     0, 600000, NULL},
    {"await-invite", OPTION_SWITCH, false, "false",
     "make a new node wait for `quorate member add`; not with --cluster", 0, 0, NULL},
    {"auto-join", OPTION_SWITCH, false, "false",
     "on an empty data directory, join the cluster that any node of --cluster knows, whether this "
     "node is listed or not, so that all nodes can share their settings. If the node was removed, "
     "its next start renames the data directory and joins again",
     0, 0, NULL},

    {"listener", OPTION_LISTENERS, false, "",
     "add a listener for Redis clients, or configure that of --listen with name=client; may be "
     "repeated (default without --listen: a stand-alone port for applications on 127.0.0.1:7483, "
     "if that is free)",
     0, 0, NULL},
    {"clients-max", OPTION_NUMBER, false, "10000",
     "maximum number of connections from Redis clients", 1, 1 << 20, NULL},
    {"waiting-max", OPTION_NUMBER, false, "65536",
     "maximum number of requests in flight on this node; further ones get BUSY", 1, 1 << 20, NULL},
    {"request-timeout-ms", OPTION_NUMBER, false, "5000",
     "how long a request may wait for a leader or a majority", 10, 600000, NULL},
    {"idle-timeout-ms", OPTION_NUMBER, false, "0",
     "close client connections that are idle for this long; 0 keeps them open", 0, 86400000, NULL},
    {"drain-ms", OPTION_NUMBER, false, "2000",
     "time that a stopping node has to finish the requests in flight", 0, 60000, NULL},
    {"value-size-max", OPTION_SIZE, false, "16M",
     "largest value that this node accepts, even if a keyspace allows more", 1, VALUE_SIZE_MAX,
     NULL},
    {"bitmap-size-max", OPTION_SIZE, false, "512M",
     "largest string that SETBIT, BITFIELD and BITOP may write; use the same value on every node",
     VALUE_SIZE_MAX, BITMAP_SIZE_MAX, NULL},
    {"scripts", OPTION_SWITCH, false, "true",
     "accept and run Lua scripts; use the same value on every node", 0, 0, NULL},
    {"script-time-ms", OPTION_NUMBER, false, "20000",
     "CPU time after which a script is aborted, with nothing written", 1, 600000, NULL},
    {"script-memory-max", OPTION_SIZE, false, "256M",
     "memory use at which a script is aborted, with nothing written", (uint64_t)1 << 20,
     (uint64_t)512 << 20, NULL},

    {"table-memory", OPTION_SIZE, false, "128M",
     "memory for writes that are not flushed yet; if set, it also limits all data in memory",
     UINT64_C(65536), (uint64_t)1 << 30, NULL},
    {"preload", OPTION_SWITCH, false, "true",
     "load stored rows into free cache memory in the background; false loads only what is read", 0,
     0, NULL},
    {"client-memory-max", OPTION_SIZE, false, "512M",
     "memory for all clients' unread replies and incomplete commands; above it, the clients that "
     "have gone longest without reading are disconnected",
     UINT64_C(1048576), (uint64_t)1 << 40, NULL},
    {"memory-split", OPTION_NUMBER, false, "1",
     "number of node processes that share --memory, or the host, evenly; `quorate dev` and the "
     "profile replicas "
     "set it",
     1, CLUSTER_NODES_MAX, NULL},
    {"log-keep-bytes", OPTION_SIZE, false, "64M",
     "amount of log kept in memory; if set, it also limits the log kept on disk for replicas that "
     "are down",
     UINT64_C(65536), (uint64_t)64 << 30, NULL},
    {"wal-segment-size", OPTION_SIZE, false, "64M", "size of one file of the write-ahead log",
     UINT64_C(65536), (uint64_t)1 << 30, NULL},
    {"disk-reserve", OPTION_SIZE, false, OPTION_AUTO,
     "refuse writes that add data when less disk space is free. auto is 32M plus the size of the "
     "data, up to the 1G that a compaction needs; 0 never refuses",
     0, (uint64_t)1 << 50, NULL},

    {"cells", OPTION_NUMBER, false, "1",
     "number of serving threads; each is a node of the cluster, with a share of the shards, "
     "clients and memory",
     1, PROCESS_CELLS_MAX, NULL},
    {"cell-port-step", OPTION_NUMBER, false, "100",
     "distance between the ports of cells: cell k also listens on each configured port plus k "
     "times this number",
     1, 30000, NULL},
    {"send-thread", OPTION_SWITCH, false, "false",
     "under load, write replies to Redis clients on a second thread; needs a spare core for each "
     "cell",
     0, 0, NULL},

    {"heartbeat-ms", OPTION_NUMBER, false, "50", "interval between a leader's heartbeats", 5, 60000,
     NULL},
    {"election-min-ms", OPTION_NUMBER, false, "350",
     "lower bound of the random time that a follower waits for a silent leader before an election",
     20, 600000, NULL},
    {"election-max-ms", OPTION_NUMBER, false, "700", "upper bound of that time", 21, 600000, NULL},
    {"quiet-after-ms", OPTION_NUMBER, false, "500",
     "stop the heartbeats of a shard that is idle for this long; 0 never stops them", 0, 600000,
     NULL},
    {"prefer-leader-ms", OPTION_NUMBER, false, "5000",
     "time after which a leader hands over to the shard's preferred node; 0 disables this", 0,
     86400000, NULL},
    {"linger-ms", OPTION_NUMBER, false, "3",
     "time to batch writes for a replica that is busy, or that no commit waits for (up to four "
     "times as long while commits continue); 0 sends them at once, as profiles always do",
     0, 20, NULL},
    {"lease-reads", OPTION_SWITCH, false, "false",
     "let leaders answer linearizable reads without asking a majority; safe only if no node's "
     "clock ever stops or runs more than 10% fast or slow",
     0, 0, NULL},
    {"hint-bytes-max", OPTION_SIZE, false, "0",
     "space for hinted handoff, which keeps forwarded leaderless writes for replicas that missed "
     "them; at most --log-keep-bytes, and 0 disables it; use the same value on every node",
     0, (uint64_t)64 << 30, NULL},

    {"dead-after-ms", OPTION_NUMBER, false, "10000",
     "time after which a silent node gets no new replicas, and another node takes its vote on the "
     "cluster map",
     1000, 86400000, NULL},
    {"replace-after-ms", OPTION_NUMBER, false, "0",
     "time after which a silent node's replicas are rebuilt on other nodes; 0 leaves that to an "
     "operator",
     0, 604800000, NULL},
    {"removed-wait-ms", OPTION_NUMBER, false, "86400000",
     "time for which a node that was removed while silent can return and hand over its leaderless "
     "writes; deleted keys take space meanwhile, and the lowest value of all nodes counts",
     0, 2592000000, NULL},
    {"replace-stopped", OPTION_SWITCH, false, "false",
     "replace a node as soon as its peer port refuses connections; every restart then moves "
     "replicas",
     0, 0, NULL},
    {"moves-max", OPTION_NUMBER, false, "4",
     "maximum number of replicas that move to or from one node at a time", 1, 64, NULL},
    {"reshard-pace", OPTION_NUMBER, false, "50",
     "percentage of its time that a node spends moving keys during a reshard; below 100, clients "
     "come first",
     1, 100, NULL},
    {"background-rate", OPTION_SIZE, false, "32M",
     "bytes per second for each snapshot or state transfer, and for checksums and scrubs; "
     "a higher rate repairs sooner, and a lower one disturbs clients less",
     (uint64_t)16 << 20, (uint64_t)1 << 40, NULL},
    {"checksum-every-ms", OPTION_NUMBER, false, "60000",
     "interval at which the replicas of a changed shard compare a part of it; 0 disables this", 0,
     86400000, NULL},
    {"heal-damage", OPTION_SWITCH, false, "true",
     "set a corrupt log or database aside and refill from the other replicas; if false, the node "
     "exits instead",
     0, 0, NULL},

    {"log-level", OPTION_CHOICE, false, "info", "lowest severity that is logged", 0, 0,
     "debug|info|warn|error|off"},
    {"log-format", OPTION_CHOICE, false, "logfmt", "format of log lines", 0, 0, "logfmt|json"},
    {"slow-log-us", OPTION_NUMBER, false, "10000",
     "record requests that take at least this long in SLOWLOG; 0 records none", 0, 60000000, NULL},
    {"probe-socket", OPTION_TEXT, false, "",
     "name of a local socket that answers `quorate probe`; the container image sets it", 0, 0,
     NULL},

    {"skip-auth", OPTION_SWITCH, false, "false",
     "give all permissions on this node to clients that do not log in, so that you can replace a "
     "lost password",
     0, 0, NULL},
    {"resume-alone", OPTION_SWITCH, false, "false",
     "after a restart, serve requests that need no majority before reaching one. A node started "
     "from an outdated copy of its data directory then serves old values until a peer detects that",
     0, 0, NULL},
    {"give-up-cells", OPTION_SWITCH, false, "false",
     "start even though a cell's directory is missing; data that only this cell held is lost", 0, 0,
     NULL},
    {"upgrade-without", OPTION_TEXT, false, "",
     "when opening data from before 0.7.0, do not wait for these members: node numbers with commas "
     "between them, or all; any of them that still runs an older release may be stopped",
     0, 0, NULL},
    {"give-up-lost", OPTION_SWITCH, false, "false",
     "restart a leaderless shard empty, losing its keys, if all its replicas are on dead nodes "
     "that are being removed; use the same value on every node",
     0, 0, NULL},
    {"rebuild-map", OPTION_SWITCH, false, "false",
     "handle empty restarts as the leaderless profiles always do: replace the member at once, and "
     "rebuild the cluster map if its majority is lost, which can undo its latest changes; use the "
     "same value on every node",
     0, 0, NULL},

    {"profile", OPTION_CHOICE, false, PROFILE_NONE,
     "take the arguments of an older system, and speak its protocol", 0, 0,
     PROFILE_NONE "|raft-keys|ring|partitioned|sharded|replicas"},
    {"bind", OPTION_TEXT, false, "",
     "address on which a profile's two ports listen (default: the host of the profile's own "
     "addresses)",
     0, 0, NULL},
    {"token", OPTION_TEXT, false, REPLICAS_TOKEN_DEFAULT,
     "token that clients of the profile replicas send as `Authorization: Bearer TOKEN`", 0, 0,
     NULL},
};

const struct option_table serve_options = {
    .command = "serve",
    .purpose = "Runs one node in the foreground until SIGTERM or Ctrl-C.",
    .examples = "  quorate serve --data-dir ./data   # a cluster of one\n"
                "  quorate serve --data-dir ./n1 --listen 10.0.0.1:7480 --http 10.0.0.1:7481 \\\n"
                "      --peer 10.0.0.1:7482 --insecure \\\n"
                "      --cluster 10.0.0.1:7482,10.0.0.2:7482,10.0.0.3:7482\n"
                "  quorate serve --config /etc/quorate.conf --check-config\n"
                "  quorate serve --profile raft-keys 8080 \\\n"
                "      127.0.0.1:6000 127.0.0.1:6001 127.0.0.1:6002\n"
                "  quorate serve --profile ring 9000\n"
                "  quorate serve --profile replicas 5000 3   # port, nodes\n",
    .groups = groups,
    .group_count = sizeof groups / sizeof groups[0],
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .has_settings = true,
    .operands = "[arguments of a profile]",
    .operands_max = 1 + NODES_MAX,
    .redis_advice = redis_setting_advice,
};
