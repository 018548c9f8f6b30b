#include "node/control/membership/boot/auto_join.h"

#include "base/check.h"
#include "base/err.h"
#include "node/context/context.h"
#include "node/control/membership/boot/founding_file.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/links/nonmembers.h"

/* Interval of checks while every listed address belongs to a member. Otherwise notices are as
 * frequent as hellos, because a new node must get one before it starts founding. */
#define CHECK_EVERY_MS 500
/* Leaves links for other nonmembers. The receivers pass the notice on to the rest of the list. */
#define ANNOUNCED_MAX (NONMEMBERS_MAX / 2)

/* Reads the address list that the founders share. A node outside that list has the addresses as its
 * contacts. */
static int read_shared_list(const struct node_options *options, struct cluster_list *out_list)
{
    const bool is_listed = options->contact_count == 0;
    *out_list = (struct cluster_list){.shard_count = (uint16_t)options->shard_count,
                                      .replication = (uint8_t)options->replication};
    for (size_t i = 0; i < (is_listed ? options->address_count : options->contact_count); i++) {
        const char *text = is_listed ? options->addresses[i] : options->contacts[i];
        if (cluster_address_set(&out_list->addresses[out_list->count++], bytes_of_text(text)) !=
            Q_OK) {
            return Q_EINVAL;
        }
    }
    return cluster_list_sort(out_list);
}

/* Announces the cluster to listed addresses that are not members, and returns the number of
 * notices. A notice carries the hash of the list, so a node that was started with another list
 * ignores it: the address of a removed founder can be reused for a different cluster. */
static size_t announce_cluster(struct control *control, const struct cluster_list *list)
{
    const struct node_context *ctx = control->ctx;
    struct cluster_notice notice = {.standing = NOTICE_RELAYED,
                                    .list_hash = cluster_list_shared_hash(list),
                                    .cluster = {.cluster_id = node_cluster_id(ctx)}};
    notice.sender = membership_own_address(ctx);
    notice.cluster.member = notice.sender;
    uint8_t body[CLUSTER_NOTICE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    cluster_notice_write(&w, &notice);
    Q_CHECK(!w.failed);
    size_t count = 0;
    for (size_t i = 0; i < list->count && count < ANNOUNCED_MAX; i++) {
        const struct cluster_address *address = &list->addresses[i];
        if (cluster_map_node_by_peer(ctx->view.map, cluster_address_bytes(address)) == NULL &&
            cluster_address_compare(address, &notice.sender) != 0) {
            boot_driver_send(control, address, bytes_of(body, writer_size(&w)));
            count++;
        }
    }
    return count;
}

void auto_join_tick(struct control *control)
{
    if (control->ctx->now_ms < auto_join_deadline(control)) {
        return;
    }
    struct cluster_list list;
    const bool has_announced = read_shared_list(&control->ctx->options, &list) == Q_OK &&
                               announce_cluster(control, &list) > 0;
    control->membership->announce_at_ms =
        control->ctx->now_ms + (has_announced ? BOOT_HELLO_EVERY_MS : CHECK_EVERY_MS);
}

uint64_t auto_join_deadline(const struct control *control)
{
    /* Dialect profiles with founds_anew also join by their lists, but do not share one list, so
     * they announce nothing. */
    const struct node_options *options = &control->ctx->options;
    const bool announces = control->ctx->booted && options->joins_formed && !options->founds_anew &&
                           options->first_cell == 0;
    return announces ? control->membership->announce_at_ms : UINT64_MAX;
}

/* The newest other member in the directory's map, or its own address if there is none. */
static struct cluster_address find_member(struct files *files, const struct identity *identity)
{
    struct cluster_address member = identity->address;
    struct view view;
    view_init(&view);
    if (identity->map.version > 0) {
        view_start(&view, &identity->map);
    }
    const bool has_map = view_load(&view, files) == Q_OK;
    for (size_t i = 0; has_map && i < view.map->node_count; i++) {
        const struct cluster_node *node = &view.map->nodes[i];
        if (node->id != identity->self && node->state == CLUSTER_NODE_NORMAL) {
            member = node->peer;
        }
    }
    view_deinit(&view);
    return member;
}

int auto_join_remember_cluster(const struct node_options *options,
                               struct files *removed,
                               struct files *empty)
{
    struct identity identity;
    int err = identity_load(removed, &identity);
    if (err != Q_OK || identity.cluster_id == 0) {
        return err;
    }
    const struct known_cluster cluster = {identity.cluster_id, find_member(removed, &identity)};
    struct cluster_list list;
    err = read_shared_list(options, &list);
    return err == Q_OK ? founding_file_store_known(empty, &list, &cluster) : err;
}
