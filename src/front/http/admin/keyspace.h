/* Parses the keyspace settings in a request's body, and builds the map command that creates, alters
 * or reshards the keyspace. */
#ifndef Q_FRONT_HTTP_ADMIN_KEYSPACE_H
#define Q_FRONT_HTTP_ADMIN_KEYSPACE_H

#include "base/os/buf.h"
#include "front/http/keys/fields.h"
#include "node/router/map/map_change.h"

struct front;

/* The settings that the client gave. Others get a default (create) or stay unchanged (alter). */
struct http_keyspace {
    json_t *given;                /* Owned: the members of the body, all valid. */
    bool is_forced;               /* Reshard even though cross-slot operations will then fail. */
    uint64_t unchanged_since;     /* The map version that the client has seen; 0 = any. */
    struct cluster_keyspace said; /* The values of the given settings. */
    size_t split_count;
    struct buf splits; /* Owned; encoded as in cluster_command.splits. */
};

void http_keyspace_deinit(struct http_keyspace *keyspace);
/* Parses the body. Returns false with `out_error` filled in if it is invalid. The caller must
 * deinit `out_keyspace` in either case. */
bool http_keyspace_read(struct bytes body,
                        bool is_new,
                        struct http_keyspace *out_keyspace,
                        struct http_fields_error *out_error);

/* Returns whether the body has that member. */
bool http_keyspace_has(const struct http_keyspace *wanted, const char *field);

/* These build the commands for the current map. `out_command` borrows the splits. */
void http_keyspace_create(const struct http_keyspace *wanted,
                          const struct front *front,
                          const struct cluster_map *map,
                          struct cluster_command *out_command);
void http_keyspace_alter(const struct http_keyspace *wanted,
                         const struct cluster_map *map,
                         const struct cluster_keyspace *present,
                         struct cluster_command *out_command);

/* Returns whether the request sets the number of shards, split points or prefix rules. */
bool http_keyspace_is_reshard(const struct http_keyspace *wanted);
void http_keyspace_reshard(const struct http_keyspace *wanted,
                           const struct front *front,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *present,
                           struct cluster_command *out_command);

#endif
