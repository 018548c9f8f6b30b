/* Describes a cluster to the web console in the terms of the older system that its profile
 * imitates. */
#ifndef Q_FRONT_HTTP_CONSOLE_PROFILE_H
#define Q_FRONT_HTTP_CONSOLE_PROFILE_H

#include "front/http/admin/findings.h"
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
    /* Writes the address that clients know the node by. If NULL, they use its peer address. */
    void (*node_address)(const struct control *control,
                         const struct cluster_node *node,
                         char out[NODE_ADDRESS_SIZE_MAX]);
    /* Returns the system's name for a shard, as a string that the caller owns. */
    json_t *(*shard_label)(const struct cluster_shard *shard);
    /* Appends the stored form of a client's key. Returns NULL, or why the key is invalid. Without
     * this function, keys are stored as they are. */
    const char *(*encode_key)(struct bytes key, struct buf *out);
};

/* Returns NULL if the node has no profile, or its keyspace does not exist yet. */
const struct cluster_keyspace *console_profile_keyspace(const struct front *front);
/* Adds which requests fail in the profile's keyspace. Its keys are served without a majority of the
 * cluster map. */
void console_profile_add_findings(struct status_findings *findings,
                                  const struct front *front,
                                  const struct cluster_keyspace *keyspace);
/* If the node has a profile, these add the member `profile` to the JSON of /v1/cluster/session and
 * of /status. */
void console_profile_add_terms(json_t *session, const struct front *front);
void console_profile_add_status(json_t *status, const struct front *front);

#endif
