/* Tells whether a command reads or writes each of its keys, for the ACL rules %R~ and %W~. */
#ifndef Q_DB_KEYS_KEY_ACCESS_H
#define Q_DB_KEYS_KEY_ACCESS_H

#include "db/command.h"

/* A bit mask. As in Redis, reading means that stored data reaches the client or another key. */
enum key_access {
    KEY_ACCESS_METADATA = 0, /* Existence, type or size: either permission allows it. */
    KEY_ACCESS_READ = 1,
    KEY_ACCESS_WRITE = 2,
    KEY_ACCESS_BOTH = 3
};

struct key_accesses {
    enum key_access first; /* For the first key that command_each_key visits. */
    enum key_access others;
};

/* `args` begins with the command's name. A write that is not listed in key_access.c needs both
 * permissions. */
struct key_accesses command_key_accesses(const struct command *command,
                                         const struct bytes *args,
                                         size_t arg_count);

#endif
