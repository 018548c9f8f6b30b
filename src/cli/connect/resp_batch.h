/* RESP commands, encoded to be sent together. */
#ifndef Q_CLI_CONNECT_RESP_BATCH_H
#define Q_CLI_CONNECT_RESP_BATCH_H

#include "base/os/buf.h"

#include <stdbool.h>

struct resp_batch {
    struct buf bytes; /* The commands, one behind the other. */
    size_t *ends;     /* Owned: where each ends in `bytes`. */
    size_t count;
    size_t room;
};

void resp_batch_deinit(struct resp_batch *batch);
/* Adds a command. */
void resp_batch_add(struct resp_batch *batch, const struct bytes *words, size_t count);
/* Adds one that resp_command has written. */
void resp_batch_add_written(struct resp_batch *batch, struct bytes command);
/* Borrowed until the batch changes. */
struct bytes resp_batch_at(const struct resp_batch *batch, size_t place);
/* A command in three pieces, of which resp_word has written the middle one. */
struct resp_pieces {
    const struct bytes *first;
    size_t first_count;
    struct bytes middle;
    size_t middle_count;
    const struct bytes *last;
    size_t last_count;
};
void resp_batch_add_pieces(struct resp_batch *batch, const struct resp_pieces *pieces);
void resp_word(struct buf *out, struct bytes word);
void resp_command(struct buf *out, const struct bytes *words, size_t count);
/* A word that a node of 0.1.0 may take for a trailing option, or for the name of one. */
bool resp_is_like_option(struct bytes word);
/* The word at `place` of a command that was written so; it has that many. */
struct bytes resp_word_of(struct bytes command, size_t place);

#endif
