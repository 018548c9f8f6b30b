/* Encodes RESP commands into a batch, to be sent together. */
#ifndef Q_CLI_CONNECT_RESP_BATCH_H
#define Q_CLI_CONNECT_RESP_BATCH_H

#include "base/os/buf.h"

#include <stdbool.h>

struct resp_batch {
    struct buf bytes; /* The encoded commands, back to back. */
    size_t *ends;     /* Owned: the offset in `bytes` at which each command ends. */
    size_t count;
    size_t room;
};

void resp_batch_deinit(struct resp_batch *batch);
void resp_batch_add(struct resp_batch *batch, const struct bytes *words, size_t count);
/* Adds a command that resp_command has already encoded. */
void resp_batch_add_written(struct resp_batch *batch, struct bytes command);
/* Returns the encoded command with index `place`, valid until the batch changes. */
struct bytes resp_batch_at(const struct resp_batch *batch, size_t place);
/* A command in two pieces. The words in `rest` are already encoded by resp_word. */
struct resp_pieces {
    const struct bytes *first;
    size_t first_count;
    struct bytes rest;
    size_t rest_count;
};
void resp_batch_add_pieces(struct resp_batch *batch, const struct resp_pieces *pieces);
void resp_word(struct buf *out, struct bytes word);
void resp_command(struct buf *out, const struct bytes *words, size_t count);
/* Like resp_command, for a few words that are separated by single spaces. */
void resp_command_line(struct buf *out, const char *line);
/* Returns a number as a word, which borrows from `room`. */
struct bytes resp_number(int64_t number, uint8_t room[20]);
/* Returns the word with index `place` of an encoded command, which must have that many words. */
struct bytes resp_word_of(struct bytes command, size_t place);

#endif
