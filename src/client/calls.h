/* What the calls that wait share. */
#ifndef Q_CLIENT_CALLS_H
#define Q_CLIENT_CALLS_H

#include "client/handle.h"

/* The words of a command that is being put together: some from the caller, some made here. All zero
 * = none. */
struct words {
    struct quorate_bytes *list; /* Owned once `room` > 0. */
    size_t count;
    size_t room;
    size_t padding_count; /* These two as in struct command_line. */
    bool needs_prefix;
    bool has_failed; /* No memory; calls_ask says so. */
};

void words_add(struct words *words, struct quorate_bytes word);
/* Borrowed, like all words. */
void words_add_text(struct words *words, const char *text);

/* quorate_command, but takes over the words, and a reply of another type than `type` is refused;
 * QUORATE_NIL: any. *out_reply is the caller's. */
int calls_ask(struct quorate *db,
              struct words *words,
              const struct quorate_options *options,
              int type,
              struct quorate_reply **out_reply);

/* Copies bytes for quorate_free, with a 0 behind them; NULL: no memory, which quorate_error says.
 */
char *calls_copy(struct quorate *db, struct quorate_bytes bytes);

#endif
