/* What a client wants of a keyspace: the body of a request, and the command that it makes. */
#ifndef Q_FRONT_HTTP_ADMIN_KEYSPACE_H
#define Q_FRONT_HTTP_ADMIN_KEYSPACE_H

#include "base/os/buf.h"
#include "front/http/keys/fields.h"
#include "node/router/map_change.h"

struct front;

/* Only what was said: the rest is a default (create), or stays as it is (alter). */
struct http_keyspace {
    bool has_name;
    bool has_number;
    bool has_replication;
    bool has_engine;
    bool has_conflicts;
    bool has_order;
    bool has_placement;
    bool has_shards;
    bool has_virtual_nodes;
    bool has_level;
    bool has_floor;
    bool has_value_size;
    bool has_quota;
    bool has_leader_zone;
    bool has_script_numbers;
    bool has_cross_shard;
    bool has_prefixes;
    bool is_forced;               /* Of a reshard: although cross-slot operations will fail. */
    struct cluster_keyspace said; /* The fields that are there. */
    size_t split_count;
    struct buf splits; /* Owned: as cluster_command.splits. */
};

void http_keyspace_deinit(struct http_keyspace *keyspace);
/* As http_fields_read; *out_keyspace is zeroed before, and the caller deinits it in any case. */
bool http_keyspace_read(struct bytes body,
                        bool is_new,
                        struct http_keyspace *out_keyspace,
                        struct http_fields_error *out_error);

/* The commands, made for this map. `command` borrows the splits. */
void http_keyspace_create(const struct http_keyspace *wanted,
                          const struct front *front,
                          const struct cluster_map *map,
                          struct cluster_command *out_command);
void http_keyspace_alter(const struct http_keyspace *wanted,
                         const struct cluster_keyspace *present,
                         struct cluster_command *out_command);

/* It asks for another number of shards or other prefix rules, and for nothing else. */
bool http_keyspace_is_reshard(const struct http_keyspace *wanted);
void http_keyspace_reshard(const struct http_keyspace *wanted,
                           const struct front *front,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *present,
                           struct cluster_command *out_command);

#endif
