/* Encodes a request's command and its options (LEVEL, REQID ...) in a form that the node accepts.
 *
 * Normally the options come first, as in `Q.WITH LEVEL local GET key`, so the node cannot mistake
 * an argument for an option. The options follow the arguments only if the program chose the
 * command's words, and may itself have ended them with options. A list of arguments is all data.
 */
#ifndef Q_CLIENT_ENCODE_H
#define Q_CLIENT_ENCODE_H

#include "client/byte_queue.h"

#include <quorate/quorate.h>

/* A command as passed in by an API call. */
struct command_line {
    const struct quorate_bytes *words; /* Borrowed; may begin with Q.WITH. */
    size_t count;
    bool is_raw; /* The program chose the words, so the last ones may be options. */
};

/* A command, ready to be sent any number of times. All zero = empty. */
struct encoded_command {
    struct byte_queue words; /* Without the prefix. */
    size_t word_count;
    struct byte_queue options; /* Options from the program's own Q.WITH. */
    size_t option_count;
    bool has_level; /* `options` includes LEVEL. */
    bool has_id;
    bool may_have_trailing;
    bool needs_prefix; /* Even without options, because its data ends like one. */
};

/* The options that the library adds; NULL or 0 = none. */
struct added_options {
    const char *level;
    uint32_t max_stale_ms;
    const char *id;
};

/* Returns the index of the command's name: after the Q.WITH prefix if there is one, else 0. `count`
 * is at least 1. */
size_t encode_name_position(const struct quorate_bytes *words, size_t count);
/* Whether a node would refuse the command's list of arguments, unless Q.WITH precedes it. */
bool encode_list_ends_like_option(const struct quorate_bytes *words, size_t count);
/* Fills an empty command. Out of memory is reported through `has_failed` of its byte queues. */
void encode_prepare(struct encoded_command *command, const struct command_line *line);
void encode_deinit(struct encoded_command *command);
void encode_append(const struct encoded_command *command,
                   const struct added_options *added,
                   struct byte_queue *out);

#endif
