#include "compat/common/server/console_profiles.h"

#include "base/text/address.h"
#include "compat/common/front/view.h"
#include "compat/common/node/manual_placement.h"
#include "compat/ring/front/ring.h"
#include "front/http/console/profile.h"
#include "node/context/options.h"
#include "server/dev/child.h"

#include <stdio.h>
#include <stdlib.h>

/* This variable is not a setting, so it avoids the settings' prefix QUORATE_. */
#define MANAGED_VARIABLE "_QUORATE_MANAGED_PORT"

/* Returns the number that `quorate dev kill` takes. */
static int number_in_lab(const struct front *front, const struct cluster_node *node)
{
    const struct address *peers = front->console.lab_peers;
    struct address peer;
    if (peers == NULL || !address_parse(node->peer.text, &peer)) {
        return -1;
    }
    for (int i = 0; i < NODES_MAX; i++) {
        if (peers[i].port == peer.port && strcmp(peers[i].host, peer.host) == 0) {
            return i + 1;
        }
    }
    return -1;
}

static int line_in_nodes_file(const struct front *front, const struct cluster_node *node)
{
    const struct node_options *options = front->console.options;
    for (size_t i = 0; i < options->address_count; i++) {
        if (strcmp(options->addresses[i], node->peer.text) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static int number_at_manager(const struct front *front, const struct cluster_node *node)
{
    (void)front;
    const char *text = getenv(MANAGED_VARIABLE);
    int64_t base_port = 0;
    struct address peer;
    if (text == NULL || !bytes_to_int64(bytes_of_text(text), &base_port) || base_port < 0 ||
        !address_parse(node->peer.text, &peer) || peer.port < base_port) {
        return -1;
    }
    return (int)((peer.port - base_port) / DEV_PORTS_PER_NODE);
}

static json_t *label_from_one(const struct cluster_shard *shard)
{
    return json_sprintf("%d", shard->index + 1);
}

static json_t *label_partition(const struct cluster_shard *shard)
{
    return json_sprintf("%d", manual_placement_label(shard));
}

static json_t *label_ring_range(const struct cluster_shard *shard)
{
    const int first = shard->index * RING_STRETCH;
    return json_sprintf("%d-%d", first, first + RING_STRETCH - 1);
}

static const char *encode_ring_key(struct bytes key, struct buf *out)
{
    int64_t number = 0;
    if (!bytes_to_int64(key, &number) || number < INT32_MIN || number > INT32_MAX) {
        return "a key of the ring is a 32-bit integer, such as 137";
    }
    ring_key_write((int32_t)number, buf_reserve(out, RING_KEY_SIZE));
    buf_added(out, RING_KEY_SIZE);
    return NULL;
}

static const struct console_profile profiles[] = {
    {"raft-keys", "default", "lists", "node", "shard", number_in_lab, NULL, label_from_one, NULL},
    {"ring", "ring", "ring", "server", "range", line_in_nodes_file, view_client_address,
     label_ring_range, encode_ring_key},
    {"partitioned", "partitioned", "text", "node", "partition", number_in_lab, view_client_address,
     label_partition, NULL},
    {"sharded", "sharded", "json", "node", "shard", number_in_lab, view_client_address,
     label_from_one, NULL},
    {"replicas", "replicas", "json", "node", "shard", number_at_manager, NULL, label_from_one,
     NULL},
};

void console_profiles_mark_managed(uint16_t base_port)
{
    char text[8];
    (void)snprintf(text, sizeof text, "%u", (unsigned)base_port);
    (void)setenv(MANAGED_VARIABLE, text, 1); /* On failure, the console uses member numbers. */
}

const struct console_profile *console_profiles_find(const char *name)
{
    const char *wanted = name == NULL && getenv(MANAGED_VARIABLE) != NULL ? "replicas" : name;
    for (size_t i = 0; wanted != NULL && i < sizeof profiles / sizeof profiles[0]; i++) {
        if (strcmp(profiles[i].name, wanted) == 0) {
            return &profiles[i];
        }
    }
    return NULL;
}
