/* PUBLISH and SPUBLISH as operations, for transactions and scripts.
 *
 * They change no state. Their reply is a REPLY_PUBLICATION that holds the message. Replicas keep
 * the message for subscribers (logged_messages.h).
 *
 * The calls of a script are a publication too, a *trace*. The node that has the client's connection
 * passes it to MONITOR clients when the reply arrives.
 */
#ifndef Q_DB_PUBSUB_PUBLICATION_H
#define Q_DB_PUBSUB_PUBLICATION_H

#include "base/os/buf.h"
#include "db/request.h"

/* The first byte of an encoded publication. */
#define PUBLICATION_TAG 'P'

/* The first byte of a script's question to its node about subscriptions. The id of the command
 * follows as u16, and then its arguments as in trace_append. */
#define AUDIENCE_QUESTION_TAG 'Q'

struct publication {
    struct bytes channel;         /* Borrowed. */
    struct bytes message;         /* Borrowed. */
    struct message_sender sender; /* Set in broadcasts and records, not in replies. */
    bool is_sharded;              /* SPUBLISH: shard channels have names of their own. */
    bool is_repeat; /* Part of a remembered reply, sent again for a retried request id. */
    bool is_trace;  /* The message is for MONITOR, and has no channel. */
};

bool op_publishes(enum op op);

/* tag u8 | flags u8 (1 sharded, 2 repeat, 4 trace, 8 numbered) | if numbered, the sender | channel
 * size u32 | channel | message. */
void publication_encode(const struct publication *publication, struct buf *out);
/* Returns false if `in` is malformed. */
bool publication_decode(struct bytes in, struct publication *out_publication);
/* Sets is_repeat in each publication of the reply that begins at `start`. */
void publications_mark_repeated(struct buf *reply, size_t start);
/* Adds a call to the message of a trace: word count u32, then each word as size u32 and bytes. */
void trace_append(struct buf *trace, const struct bytes *words, size_t count);

#endif
