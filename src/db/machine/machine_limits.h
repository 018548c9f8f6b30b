/* The limits and constants of a shard's state machine (machine.h). */
#ifndef Q_DB_MACHINE_MACHINE_LIMITS_H
#define Q_DB_MACHINE_MACHINE_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* Limits on remembered request ids: their age, how far their time may be ahead, their number and
 * their total size (docs/reference/limits.md). */
#define ID_KEEP_MS   ((uint64_t)10 * 60 * 1000)
#define ID_AHEAD_MS  ((uint64_t)60 * 1000)
#define ID_ROWS_MAX  ((uint64_t)1 << 20)
#define ID_BYTES_MAX ((uint64_t)64 * 1024 * 1024)
/* Size limit of one reply; a client that exceeds it must ask for a smaller range. */
#define REPLY_SIZE_MAX ((size_t)64 * 1024 * 1024)
/* Size limit of a write's reply. It is lower, because the reply is also kept with its request id,
 * as one record of a snapshot that must fit into a peer frame. */
#define WRITE_REPLY_SIZE_MAX ((size_t)32 * 1024 * 1024)
/* SCAN returns at most this many keys a call, whatever COUNT says. */
#define SCAN_COUNT_MAX 10000
/* SCAN also stops once it has collected SCAN_BYTES of values, or has passed over SCAN_MET_BYTES,
 * matching or not, because the node serves nobody else while a SCAN runs. */
#define SCAN_BYTES     ((size_t)1024 * 1024)
#define SCAN_MET_BYTES ((size_t)16 * 1024 * 1024)

/* A value of `a` in OP_NOTHING: the reply is the applied index that a read of all keys would
 * see. */
#define MACHINE_SAY_INDEX 1

/* The most expired keys that an ordinary entry removes, and that an OP_TICK entry, which has no
 * other work, removes. Since every entry removes some, a busy shard removes expired keys faster
 * than it adds keys. */
#define PURGE_PER_ENTRY 16
#define PURGE_PER_TICK  1024
/* This many expired fields of a hash count as one key. */
#define PURGE_FIELDS_PER_KEY 8

#endif
