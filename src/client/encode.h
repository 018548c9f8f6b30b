/* Encodes a request's command and options in the form that its connection accepts.
 *
 * Options go into a Q.WITH prefix, which makes every argument data. They trail the command instead
 * for nodes of 0.1.0, and for a raw command that may end in trailing options of its own.
 */
#ifndef Q_CLIENT_ENCODE_H
#define Q_CLIENT_ENCODE_H

#include "client/byte_queue.h"

#include <quorate/quorate.h>

/* What a node answered to CLIENT TRAILING-OPTIONS. */
enum option_support {
    SUPPORT_TRAILING_ONLY, /* An error: 0.1.0. */
    SUPPORT_BOTH,
    SUPPORT_PREFIX_ONLY
};

/* A command as a call hands it over. */
struct command_line {
    const struct quorate_bytes *words; /* Borrowed; may begin with Q.WITH. */
    size_t count;
    bool is_raw; /* The program chose the words, so the last ones may be options. */
    /* The last words only keep a node of 0.1.0 from reading keys as options. */
    size_t padding_count;
    bool needs_prefix; /* No padding can do that: such a node is to refuse the command. */
};

/* A command, ready to be sent any number of times. All zero = empty. */
struct encoded_command {
    struct byte_queue words; /* With the padding, without the prefix. */
    size_t word_count;
    size_t padding_count;
    size_t padding_size;
    struct byte_queue options; /* Those of the program's own Q.WITH. */
    size_t option_count;
    bool has_level; /* Among them. */
    bool has_id;
    bool needs_prefix;
    bool may_have_trailing;
    bool ends_like_option;
};

/* The options that the library adds; NULL or 0 = none. */
struct added_options {
    const char *level;
    bool is_level_served; /* By the keyspace's engine, for this kind of command. */
    uint32_t max_stale_ms;
    const char *id;
};

/* The words of the option with this name, itself included; 0: it names none. Ignores case. */
size_t encode_option_width(struct bytes word);
/* The position of the command's name: behind a Q.WITH prefix, else 0. `count` is at least 1. */
size_t encode_name_position(const struct quorate_bytes *words, size_t count);
/* Fills an empty command. Lack of memory shows in its streams. */
void encode_prepare(struct encoded_command *command, const struct command_line *line);
void encode_deinit(struct encoded_command *command);
void encode_append(const struct encoded_command *command,
                   const struct added_options *added,
                   enum option_support support,
                   struct byte_queue *out);

#endif
