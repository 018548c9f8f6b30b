/* Encodes a request's command and its options (LEVEL, REQID ...) in a form that the node accepts.
 *
 * Normally the options come first, as in `Q.WITH LEVEL local GET key`, so the node cannot mistake
 * an argument for an option. The options follow the arguments instead in two cases: for nodes of
 * release 0.1.0, which lack Q.WITH, and for a command whose words the program chose and may itself
 * have ended with options.
 */
#ifndef Q_CLIENT_ENCODE_H
#define Q_CLIENT_ENCODE_H

#include "client/byte_queue.h"

#include <quorate/quorate.h>

/* What a node answered to CLIENT TRAILING-OPTIONS. */
enum option_support {
    SUPPORT_TRAILING_ONLY, /* The node replied with an error: release 0.1.0. */
    SUPPORT_BOTH,
    SUPPORT_PREFIX_ONLY
};

/* A command as passed in by an API call. */
struct command_line {
    const struct quorate_bytes *words; /* Borrowed; may begin with Q.WITH. */
    size_t count;
    bool is_raw; /* The program chose the words, so the last ones may be options. */
    /* Number of final words that are padding: harmless extra arguments that keep a node of release
     * 0.1.0 from mistaking the last keys for options. */
    size_t padding_count;
    bool needs_prefix; /* Always use Q.WITH, even though a node of 0.1.0 refuses it. */
};

/* A command, ready to be sent any number of times. All zero = empty. */
struct encoded_command {
    struct byte_queue words; /* With the padding, without the prefix. */
    size_t word_count;
    size_t padding_count;
    size_t padding_size;
    struct byte_queue options; /* Options from the program's own Q.WITH. */
    size_t option_count;
    bool has_level; /* `options` includes LEVEL. */
    bool has_id;
    bool needs_prefix;
    bool may_have_trailing;
    bool ends_like_option;
};

/* The options that the library adds; NULL or 0 = none. */
struct added_options {
    const char *level;
    bool is_level_served; /* The keyspace's engine supports the level for this command. */
    uint32_t max_stale_ms;
    const char *id;
};

/* Returns how many words the option with this name takes, including the name, or 0 if it is no
 * option. Ignores case. */
size_t encode_option_width(struct bytes word);
/* Returns the index of the command's name: after the Q.WITH prefix if there is one, else 0. `count`
 * is at least 1. */
size_t encode_name_position(const struct quorate_bytes *words, size_t count);
/* Fills an empty command. Out of memory is reported through `has_failed` of its byte queues. */
void encode_prepare(struct encoded_command *command, const struct command_line *line);
void encode_deinit(struct encoded_command *command);
void encode_append(const struct encoded_command *command,
                   const struct added_options *added,
                   enum option_support support,
                   struct byte_queue *out);

#endif
