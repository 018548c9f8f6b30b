/* Every limit of the system, with the reason for its size. Each has a test on it and one past it.
 *
 * Limits a user may change are defaults here and options in server/config/options.
 */
#ifndef Q_BASE_LIMITS_H
#define Q_BASE_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* Nodes in the static list = voters of the one group. Raft gains nothing past 7. */
#define NODES_MAX 7
/* Voters of one configuration of a group; a joint one has two sets of them. */
#define VOTERS_MAX 7
/* Members of a group: voters of both halves of a joint configuration, and learners. */
#define REPLICAS_MAX 16
/* Nodes that a cluster may have at a time: its map is one message, and every node may talk to every
 * other. */
#define CLUSTER_NODES_MAX 128

/* Client data. A new Raft keyspace takes values of VALUE_SIZE_MAX. VALUE_SIZE_DEFAULT is for
 * dialects, for keyspaces of earlier releases, and for leaderless ones, which rewrite a whole set
 * or hash at each change. */
#define KEY_SIZE_MAX        ((size_t)16 * 1024)
#define VALUE_SIZE_DEFAULT  ((size_t)2 * 1024 * 1024)
#define VALUE_SIZE_MAX      ((size_t)16 * 1024 * 1024)
#define REQUEST_ID_SIZE_MAX ((size_t)56)               /* <unix ms>-<up to 40 characters> */
#define REQUEST_ARGS_MAX    ((size_t)1 << 20)          /* Arguments of one command, e.g. MSET. */
#define REQUEST_SIZE_MAX    ((size_t)32 * 1024 * 1024) /* All arguments of one command. */
#define INLINE_SIZE_MAX     ((size_t)64 * 1024)        /* An inline command, as Redis. */
/* 2^32 bits, as in Redis. Only the bit commands take a string past VALUE_SIZE_MAX. */
#define BITMAP_SIZE_MAX ((size_t)512 * 1024 * 1024)
/* A large bitmap is stored, backed up and imported in chunks of this size. */
#define BITMAP_CHUNK_SIZE ((size_t)4096)
/* As many arguments as release 0.1.0 decodes. Also the limit in leaderless keyspaces, where each
 * key is a request of its own, and the least that a memory budget allows. */
#define REQUEST_ARGS_FEW ((size_t)1 << 16)
/* A time to live in ms: added to the largest time there is (2^48 ms) it does not overflow. */
#define TTL_MS_MAX (INT64_MAX - (INT64_C(1) << 48))

/* One AppendEntries message carries at most this, or one entry. */
#define APPEND_SIZE_MAX ((size_t)1024 * 1024)
/* Window of unacknowledged AppendEntries per follower. */
#define INFLIGHT_MESSAGES_MAX 256
#define INFLIGHT_BYTES_MAX    ((size_t)8 * 1024 * 1024)
/* Proposals accepted but not committed, bytes per group: past it clients are told BUSY. */
#define UNCOMMITTED_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* Requests in flight in a node, encoded, in sum: past it clients are told BUSY. Their number alone
 * would let 65,536 of the largest in. */
#define WAITING_BYTES_MAX ((size_t)256 * 1024 * 1024)
/* Records that wait for the log device: past it entries from peers are dropped, as on a network.
 * Each leader has its own window, and with thousands of groups a disk that hangs would fill the
 * memory. */
#define LOG_PENDING_MAX ((size_t)256 * 1024 * 1024)
/* The log on disk for absent members may reach this size however small the data is. */
#define LOG_RETAIN_MIN ((uint64_t)1024 * 1024 * 1024)
/* From this size on, a write of the log is given time at that rate before the disk counts as hung.
 */
#define LOG_WRITE_LARGE      ((uint64_t)1024 * 1024)
#define LOG_BYTES_PER_MS_MIN ((uint64_t)16 * 1024)
/* Messages to peers that wait for the log device: while it hangs each heartbeat adds one. Past it
 * they are lost, as on a network. */
#define GATED_MESSAGES_MAX 4096
/* Entries applied in one go, so that a loop turn stays short. */
#define APPLY_BYTES_MAX ((size_t)1024 * 1024)
/* Replies of entries applied in one go: past it they are delivered first. A transaction of a few
 * bytes may read 32 MiB. */
#define APPLY_REPLIES_MAX ((size_t)32 * 1024 * 1024)
/* Replies of reads in one turn of the loop, and one more: the rest waits for the next one.
 * Thousands of clients that ask for large values at once must not keep heartbeats and others
 * waiting. */
#define READ_REPLIES_MAX ((size_t)4 * 1024 * 1024)
/* What entries applied in one go may write: past it that is handed to the engine first. */
#define APPLY_WRITES_MAX ((size_t)64 * 1024 * 1024)
/* What one transaction may write, and how many commands in it may look for some member of a set: a
 * few bytes may append to the largest strings again and again. */
#define TRANSACTION_WRITES_MAX ((size_t)128 * 1024 * 1024)
#define TRANSACTION_POPS_MAX   1000
/* Log kept in memory and on disk behind the applied index for followers that lag. */
#define LOG_KEEP_BYTES ((size_t)64 * 1024 * 1024)

/* Hashed by each replica for one checksum entry, a minute at most: a shard of 10 GiB is gone
 * through in a day. */
#define CHECKSUM_STEP_BYTES ((size_t)8 * 1024 * 1024)

/* One frame between nodes: the largest request plus its headers. */
#define FRAME_SIZE_MAX ((size_t)40 * 1024 * 1024)

#endif
