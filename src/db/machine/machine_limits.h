/* The limits and constants of a shard's state machine (machine.h). */
#ifndef Q_DB_MACHINE_MACHINE_LIMITS_H
#define Q_DB_MACHINE_MACHINE_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* Rows of idempotency ids: how long, how many, how large in sum (docs/reference/limits.md). */
#define ID_KEEP_MS   ((uint64_t)10 * 60 * 1000)
#define ID_AHEAD_MS  ((uint64_t)60 * 1000)
#define ID_ROWS_MAX  ((uint64_t)1 << 20)
#define ID_BYTES_MAX ((uint64_t)64 * 1024 * 1024)
/* One reply may not be larger; a client asks for a smaller range then. */
#define REPLY_SIZE_MAX ((size_t)64 * 1024 * 1024)
/* A write's reply is also kept with its request id, as one record of a snapshot: it must leave room
 * in a frame. */
#define WRITE_REPLY_SIZE_MAX ((size_t)32 * 1024 * 1024)
/* SCAN returns at most this many keys a call, whatever COUNT says. */
#define SCAN_COUNT_MAX 10000
/* ... nor goes on when it has values of so many bytes in sum, or has met so many, wanted or not:
 * meanwhile the node serves nobody else. */
#define SCAN_BYTES     ((size_t)1024 * 1024)
#define SCAN_MET_BYTES ((size_t)16 * 1024 * 1024)

/* As `a` of OP_NOTHING: the reply is the applied index that a read of all keys would see. */
#define MACHINE_SAY_INDEX 1

/* Keys removed at most because their time has come: by one entry, and by one OP_TICK, which has
 * nothing else to do. A shard under load removes faster than it can add. */
#define PURGE_PER_ENTRY 16
#define PURGE_PER_TICK  1024
/* So many expired fields of a hash count as one key. */
#define PURGE_FIELDS_PER_KEY 8

#endif
