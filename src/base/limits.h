/* The limits that several layers share, with the reasons for their sizes. Each is tested at the
 * limit and just past it. For a limit that users may change, the default is here and the option in
 * server/config/options. */
#ifndef Q_BASE_LIMITS_H
#define Q_BASE_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* Nodes in the static list that founds a cluster; all of them vote. Raft gains nothing past 7. */
#define NODES_MAX 7
/* Voters of one configuration of a group; a joint one has two sets of them. */
#define VOTERS_MAX 7
/* Members of a group: voters of both halves of a joint configuration, and learners. */
#define REPLICAS_MAX 16
/* Nodes in a cluster at one time. The cluster map must fit into one message, and every node may
 * talk to every other. */
#define CLUSTER_NODES_MAX 128

/* Sizes of client data. A new Raft keyspace takes values of up to VALUE_SIZE_MAX. The lower
 * VALUE_SIZE_DEFAULT applies to dialects, to keyspaces created by earlier releases, and to
 * leaderless keyspaces, which rewrite a whole set or hash at each change. */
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
/* The most arguments of one command that release 0.1.0 can decode. This is also the limit in
 * leaderless keyspaces, where each key is a separate request. A small memory budget lowers
 * REQUEST_ARGS_MAX, but never below this number. */
#define REQUEST_ARGS_FEW ((size_t)1 << 16)
/* The longest time to live, in ms. Adding it to the largest timestamp (2^48 ms) does not
 * overflow. */
#define TTL_MS_MAX (INT64_MAX - (INT64_C(1) << 48))

/* One AppendEntries message carries at most this, or one entry. */
#define APPEND_SIZE_MAX ((size_t)1024 * 1024)
/* Window of unacknowledged AppendEntries per follower. */
#define INFLIGHT_MESSAGES_MAX 256
#define INFLIGHT_BYTES_MAX    ((size_t)8 * 1024 * 1024)
/* Bytes of uncommitted proposals per group. Beyond this, clients get BUSY. */
#define UNCOMMITTED_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* Total encoded size of a node's requests in flight. Beyond this, clients get BUSY. The limit on
 * their number alone would admit 65,536 requests of the largest size. */
#define WAITING_BYTES_MAX ((size_t)256 * 1024 * 1024)
/* Bytes of records that wait for the log device. Beyond this, entries from peers are dropped as if
 * the network had lost them. Each leader has its own window, so with thousands of groups a hung
 * disk would otherwise fill the memory. */
#define LOG_PENDING_MAX ((size_t)256 * 1024 * 1024)
/* The log that is kept on disk for absent replicas may always grow to this size, even if the stored
 * data is smaller. */
#define LOG_RETAIN_MIN ((uint64_t)1024 * 1024 * 1024)
/* A log write of at least LOG_WRITE_LARGE bytes gets extra time before the disk counts as hung: 1
 * ms for each LOG_BYTES_PER_MS_MIN bytes. */
#define LOG_WRITE_LARGE      ((uint64_t)1024 * 1024)
#define LOG_BYTES_PER_MS_MIN ((uint64_t)16 * 1024)
/* Messages to peers that wait for a log sync. While the disk hangs, each heartbeat adds one. Beyond
 * this limit they are dropped as if the network had lost them. */
#define GATED_MESSAGES_MAX 4096
/* Bytes of entries applied in one batch, so that a turn of the event loop stays short. */
#define APPLY_BYTES_MAX ((size_t)1024 * 1024)
/* Bytes of replies in one batch of applied entries. Beyond this, the replies are delivered before
 * more is applied. A transaction of a few bytes may read 32 MiB. */
#define APPLY_REPLIES_MAX ((size_t)32 * 1024 * 1024)
/* Bytes of read replies in one turn of the event loop; one reply may pass the limit. Further reads
 * wait for the next turn, so that thousands of clients that read large values do not delay
 * heartbeats and other clients. */
#define READ_REPLIES_MAX ((size_t)4 * 1024 * 1024)
/* Bytes that one batch of applied entries may write. Beyond this, the writes go to the engine
 * before more is applied. */
#define APPLY_WRITES_MAX ((size_t)64 * 1024 * 1024)
/* Limits of one transaction: the bytes that it may write, and the number of its SPOP commands.
 * Without the byte limit, a short transaction could write gigabytes by appending to very large
 * strings again and again. */
#define TRANSACTION_WRITES_MAX ((size_t)128 * 1024 * 1024)
#define TRANSACTION_POPS_MAX   1000
/* Log kept in memory and on disk behind the applied index for followers that lag. */
#define LOG_KEEP_BYTES ((size_t)64 * 1024 * 1024)

/* Bytes that each replica hashes for one checksum entry. At one entry a minute, a shard of 10 GiB
 * is covered in a day. */
#define CHECKSUM_STEP_BYTES ((size_t)8 * 1024 * 1024)

/* One frame between nodes: the largest request plus its headers. */
#define FRAME_SIZE_MAX ((size_t)40 * 1024 * 1024)

#endif
