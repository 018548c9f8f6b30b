/* Helpers shared by the blocking calls of libquorate (calls.c, multi_key.c). */
#ifndef Q_CLIENT_CALLS_H
#define Q_CLIENT_CALLS_H

#include "client/handle.h"

/* The words of a command under construction. The words themselves are borrowed. All zero =
 * empty. */
struct words {
    struct quorate_bytes *list; /* Owned once `room` > 0. */
    size_t count;
    size_t room;
    bool has_failed; /* Out of memory; reported by calls_ask. */
};

void words_add(struct words *words, struct quorate_bytes word);
/* Adds a C string, which is borrowed like all words. */
void words_add_text(struct words *words, const char *text);

/* Like quorate_command, but frees the word list, and fails if the reply's type is not `type`
 * (QUORATE_NIL accepts any). The caller owns *out_reply. */
int calls_ask(struct quorate *db,
              struct words *words,
              const struct quorate_options *options,
              int type,
              struct quorate_reply **out_reply);

#endif
