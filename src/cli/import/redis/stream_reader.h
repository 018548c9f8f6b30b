/* Reads a stream from any Redis-compatible server as the pairs of its backup record
 * (docs/formats/backup.md): its state, entries, groups, consumers and pending entries.
 *
 * An import writes these pairs, and verifies by reading the target in the same way.
 */
#ifndef Q_CLI_IMPORT_REDIS_STREAM_READER_H
#define Q_CLI_IMPORT_REDIS_STREAM_READER_H

#include "cli/connect/resp_connection.h"

/* Both callbacks return Q_OK, or an error that ends the reading. */
struct stream_reader {
    void *context;
    /* Sends a command and reads its reply. *out_answer is NULL if the key or the group is gone. */
    int (*ask)(void *context,
               const struct bytes *words,
               size_t count,
               const struct resp_connection **out_answer);
    /* Receives a pair. Must not use the connection. */
    int (*take)(void *context, struct bytes name, struct bytes value);
};

/* Returns Q_OK, also for a key that is gone; a callback's error; or Q_EPROTO for a malformed
 * answer. */
int import_stream_read(const struct stream_reader *reader, struct bytes key);
/* Appends the one command, XINFO STREAM FULL, that reads a small stream and can be pipelined. The
 * answer has at most `count` entries, and as many pending ones for each group; 0 = all. */
void import_stream_ask_whole(struct buf *commands, struct bytes key, size_t count);
/* Like import_stream_read, but from the answer to that command. `reader->ask` is not used. */
int import_stream_read_whole(const struct stream_reader *reader,
                             const struct resp_connection *answer);
/* Returns the digest of one pair, without its times, which XPENDING reports only as ages.
 * `is_rough` also leaves out consumers and counters, which a master does not fully replicate, and
 * Redis 6 does not keep. */
uint64_t import_stream_digest(struct bytes name, struct bytes value, bool is_rough);
/* Whether the last reply says that the stream or its group is no longer there. */
bool import_stream_is_gone(const struct resp_connection *connection);

#endif
