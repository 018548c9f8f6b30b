/* PUBLISH and SPUBLISH as operations, for transactions and scripts.
 *
 * They change no state. Their reply is a REPLY_PUBLICATION that holds the message. From cluster
 * version 4 on, replicas keep it for subscribers (logged_messages.h). Before, the node that has the
 * client's connection broadcasts it when the reply arrives.
 *
 * The calls of a script reach that node's monitors the same way, as a trace.
 */
#ifndef Q_DB_PUBSUB_PUBLICATION_H
#define Q_DB_PUBSUB_PUBLICATION_H

#include "base/os/buf.h"
#include "db/request.h"

/* The first byte of an encoded publication. */
#define PUBLICATION_TAG 'P'

/* A script asks its node about subscriptions with this byte, the id of the command u16, and its
 * arguments as in trace_append. */
#define AUDIENCE_QUESTION_TAG 'Q'

struct publication {
    struct bytes channel;         /* Borrowed. */
    struct bytes message;         /* Borrowed. */
    struct message_sender sender; /* In broadcasts and records, not in replies. */
    bool is_sharded;              /* SPUBLISH: shard channels have names of their own. */
    bool is_repeat;               /* In the remembered reply to a request id that came again. */
    bool is_trace; /* Its message is for MONITOR, and it has no channel. Cluster version 3. */
};

bool op_publishes(enum op op);

/* tag u8 | flags u8 (1 sharded, 2 repeat, 4 trace, 8 numbered) | if numbered, the sender | channel
 * size u32 | channel | message. */
void publication_encode(const struct publication *publication, struct buf *out);
/* False when it is malformed. */
bool publication_decode(struct bytes in, struct publication *out_publication);
/* Sets is_repeat in each publication of the reply that begins at `start`. */
void publications_mark_repeated(struct buf *reply, size_t start);
/* Adds a call to the message of a trace: word count u32, then each word as size u32 and bytes. */
void trace_append(struct buf *trace, const struct bytes *words, size_t count);

#endif
