/* What the importers know of a cluster's rules without asking one. The command line provides it. */
#ifndef Q_CLI_IMPORT_PREVIEW_H
#define Q_CLI_IMPORT_PREVIEW_H

#include <jansson.h>
#include <stdbool.h>

struct user_preview {
    const char *refusal; /* A static text; NULL = a node accepts the user. */
    size_t size;         /* Toward CLUSTER_USERS_SIZE_MAX. */
    /* Rights that the same rules give in Redis, and not here. */
    bool loses_commands;
    bool loses_notifications;
};

struct import_preview {
    /* `rules` is a list of rules of ACL SETUSER. */
    struct user_preview (*user)(const char *name, const json_t *rules);
    size_t stream_name_max;
    size_t libraries_max;
    size_t library_bytes_max;
};

#endif
