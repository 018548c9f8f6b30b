/* The fake node's keyspaces: part of fake_node.h, which includes it. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_KEYSPACES_H
#define Q_TESTS_UNIT_FRONT_FAKE_KEYSPACES_H

#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */

#include <stdio.h>

/* A keyspace as it is made where nothing else is said. Its id is its place, from 1. */
static inline struct cluster_keyspace *fake_keyspace(struct fake_node *node,
                                                     uint16_t number,
                                                     const char *name)
{
    REQUIRE(node->keyspace_count < sizeof node->keyspaces / sizeof node->keyspaces[0]);
    struct cluster_keyspace *keyspace = &node->keyspaces[node->keyspace_count++];
    *keyspace = (struct cluster_keyspace){.id = (keyspace_id)node->keyspace_count,
                                          .number = number,
                                          .engine = CLUSTER_ENGINE_RAFT,
                                          .placement = CLUSTER_PLACEMENT_SLOTS,
                                          .level = CLUSTER_LEVEL_LINEARIZABLE,
                                          .floor = CLUSTER_LEVEL_LOCAL,
                                          .replication = 3,
                                          .shard_count = 16,
                                          .first_count = 16,
                                          .value_size_max = VALUE_SIZE_MAX};
    (void)snprintf(keyspace->name.text, sizeof keyspace->name.text, "%s", name);
    return keyspace;
}

const struct cluster_keyspace *node_keyspace(const struct node_context *ctx, keyspace_id id)
{
    const struct fake_node *node = fake_of(ctx);
    if (id == KEYSPACE_NONE) {
        return node_keyspace_by_number(node->parts.ctx, 0);
    }
    for (size_t i = 0; i < node->keyspace_count; i++) {
        if (node->keyspaces[i].id == id) {
            return &node->keyspaces[i];
        }
    }
    return NULL;
}

const struct cluster_keyspace *node_keyspace_by_number(const struct node_context *ctx,
                                                       uint16_t number)
{
    const struct fake_node *node = fake_of(ctx);
    for (size_t i = 0; i < node->keyspace_count; i++) {
        if (node->keyspaces[i].number == number) {
            return &node->keyspaces[i];
        }
    }
    return NULL;
}

const struct cluster_keyspace *node_keyspace_by_name(const struct node_context *ctx,
                                                     struct bytes name)
{
    const struct fake_node *node = fake_of(ctx);
    for (size_t i = 0; i < node->keyspace_count; i++) {
        if (bytes_equal(name, bytes_of_text(node->keyspaces[i].name.text))) {
            return &node->keyspaces[i];
        }
    }
    return NULL;
}

size_t node_keyspace_count(const struct node_context *ctx)
{
    const struct fake_node *node = fake_of(ctx);
    return node->keyspace_count;
}

const struct cluster_keyspace *node_keyspace_at(const struct node_context *ctx, size_t place)
{
    const struct fake_node *node = fake_of(ctx);
    REQUIRE(place < node->keyspace_count);
    return &node->keyspaces[place];
}

const char *node_keyspace_missing(const struct node_context *ctx,
                                  keyspace_id id,
                                  enum error_code *out_error)
{
    (void)ctx;
    *out_error = ERROR_ERR;
    return id == KEYSPACE_NONE ? "no keyspace 0" : "the keyspace was dropped";
}

/* In slots as it should be; elsewhere the first letter says where a key is. */
uint64_t node_point_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key)
{
    const struct fake_node *node = fake_of(ctx);
    const struct cluster_keyspace *found = node_keyspace(node->parts.ctx, keyspace);
    REQUIRE(found != NULL);
    return found->placement == CLUSTER_PLACEMENT_SLOTS ? slot_of_key(key) : key.data[0];
}

/* As many as fake_groups.h has leaders for. */
group_id node_group_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key)
{
    const struct fake_node *node = fake_of(ctx);
    return (group_id)(1 + node_point_of_key(node->parts.ctx, keyspace, key) % 15);
}

#endif
