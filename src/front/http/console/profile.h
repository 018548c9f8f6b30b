/* Describes a cluster in the terms of the older system that it replaces. */
#ifndef Q_FRONT_HTTP_CONSOLE_PROFILE_H
#define Q_FRONT_HTTP_CONSOLE_PROFILE_H

#include "front/session/session.h"

#include <jansson.h>

struct console_profile {
    const char *name;
    const char *keyspace;
    const char *encoding; /* How keys and values are stored: docs/reference/http.md. */
    const char *node_noun;
    const char *shard_noun;
    /* Returns the system's number for a node, or -1 if the node is known by its address. */
    int (*node_number)(const struct front *front, const struct cluster_node *node);
    /* Writes the address that clients know the node by. NULL: that is its peer address. */
    void (*node_address)(const struct control *control,
                         const struct cluster_node *node,
                         char out[NODE_ADDRESS_SIZE_MAX]);
    /* Returns the system's name for a shard, as a string that the caller owns. */
    json_t *(*shard_label)(const struct cluster_shard *shard);
    /* Appends the stored form of a client's key. Returns NULL, or why the key is invalid. Without
     * this function, keys are stored as they are. */
    const char *(*encode_key)(struct bytes key, struct buf *out);
};

/* These add the member `profile` to the session and to the status, if the node has a profile. */
void console_profile_add_terms(json_t *session, const struct front *front);
void console_profile_add_status(json_t *status, const struct front *front);

#endif
