/* PUBLISH and SPUBLISH as operations, for transactions and scripts.
 *
 * They change no state. Their reply is a REPLY_PUBLICATION that holds the message, and the node
 * that has the client's connection publishes it when the reply arrives, which is after the commit.
 * So neither other replicas nor a replay of the log publish anything.
 */
#ifndef Q_DB_PUBLICATION_H
#define Q_DB_PUBLICATION_H

#include "base/os/buf.h"
#include "db/op.h"

/* The first byte of an encoded publication. */
#define PUBLICATION_TAG 'P'

struct publication {
    struct bytes channel; /* Borrowed. */
    struct bytes message; /* Borrowed. */
    bool is_sharded;      /* SPUBLISH: shard channels have names of their own. */
    bool is_repeat;       /* In the remembered reply to a request id that came again. */
};

bool op_publishes(enum op op);

/* tag u8 | flags u8 (1 sharded, 2 repeat) | channel size u32 | channel | message. */
void publication_encode(const struct publication *publication, struct buf *out);
/* False when it is malformed. */
bool publication_decode(struct bytes in, struct publication *out_publication);
/* Sets is_repeat in each publication of the reply that begins at `start`. */
void publications_mark_repeated(struct buf *reply, size_t start);

#endif
