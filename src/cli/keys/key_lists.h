/* The subcommands that list keys or their changes: `quorate scan` and `quorate watch`. */
#ifndef Q_CLI_KEYS_KEY_LISTS_H
#define Q_CLI_KEYS_KEY_LISTS_H

#include "cli/keys/key_request.h"

struct key_list_terms {
    const char *prefix;
    bool has_values; /* Each string's value is read afterwards, so it may be newer than a change. */
    /* For watch. */
    bool is_exact;      /* Only the key that equals `prefix`. */
    bool has_existing;  /* The keys that exist come first, as changes named "exists". */
    uint64_t count_max; /* The number of lines after which it ends; 0 = none. */
};

/* Prints all keys with the prefix. Keys written during the scan may be missed. */
enum cli_exit key_list_scan(const struct key_command *verb, const struct key_list_terms *terms);
/* Prints a line for each change from now on, and waits through outages. Returns CLI_ERROR as soon
 * as no node can tell all changes since the last one that was printed. */
enum cli_exit key_list_watch(const struct key_command *verb, const struct key_list_terms *terms);

#endif
