#include "compat/common/node/own_keyspace.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "compat/common/node/manual_placement.h"
#include "compat/common/node/private.h"
#include "core/cluster/replication.h"
#include "node/context/context.h"
#include "node/control/state.h"
#include "node/router/map/map_change.h"

/* Delay after a failed attempt: about the duration of an election. */
#define AGAIN_MS 500

struct own_asking {
    struct map_change change;
    bool is_under_way;
    uint64_t ask_at_ms;
};

static bool is_wanted(const struct node_context *ctx)
{
    const struct cluster_keyspace *own = &ctx->options.own.keyspace;
    return own->shard_count > 0 && ctx->booted &&
           cluster_map_keyspace_by_name(ctx->view.map, cluster_name_bytes(&own->name)) == NULL;
}

/* Translates a shard's configured replicas to node ids. Returns false if one of these founding
 * nodes has left the cluster: no substitute is chosen here. */
static bool find_seats(const struct node_context *ctx,
                       size_t shard,
                       struct cluster_members *out_seats)
{
    const struct own_shard *own = &ctx->options.own.shards[shard];
    *out_seats = (struct cluster_members){.count = own->count};
    for (size_t i = 0; i < own->count; i++) {
        const size_t place = own->places[i];
        const struct cluster_node *found =
            place < ctx->options.address_count
                ? cluster_map_node_by_peer(ctx->view.map,
                                           bytes_of_text(ctx->options.addresses[place]))
                : NULL;
        if (found == NULL) {
            return false;
        }
        out_seats->nodes[i] = found->id;
    }
    return true;
}

static void on_change_done(struct map_change *change)
{
    struct own_asking *asking = change->owner;
    asking->is_under_way = false;
    /* After Q_OK the next step, if any, may follow at once. */
    asking->ask_at_ms = change->result == Q_OK ? 0 : asking->ask_at_ms;
    if (change->result == Q_EINVAL) {
        log_event(LOG_WARN, "own_keyspace_refused", "reason=\"%s\"", change->text);
    }
}

static void change_map(struct router *router,
                       struct own_asking *asking,
                       const struct cluster_command *command)
{
    asking->is_under_way = true;
    asking->change = (struct map_change){.done = on_change_done, .owner = asking};
    router_change_map(router, &asking->change, command, 0);
}

/* With `has_guests`, first proposes to replicate keyspace 0 on all nodes. Returns true if it
 * proposed that change. */
static bool spread_first(struct control *control, struct own_asking *asking)
{
    const struct cluster_keyspace *first =
        cluster_map_keyspace_by_number(control->ctx->view.map, 0);
    if (!control->ctx->options.own.has_guests || first == NULL ||
        first->replication == CLUSTER_RF_ALL) {
        return false;
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = first->changed, .keyspace = *first};
    replication_ask(control->ctx->view.map, &command.keyspace, CLUSTER_RF_ALL);
    change_map(control->router, asking, &command);
    return true;
}

static void propose_keyspace(struct control *control, struct own_asking *asking)
{
    if (spread_first(control, asking)) {
        return;
    }
    const struct own_keyspace *own = &control->ctx->options.own;
    uint8_t splits[CLUSTER_COMMAND_SPLIT_MAX * CLUSTER_NODES_MAX];
    uint8_t seats[CLUSTER_COMMAND_SEATS_SIZE * CLUSTER_NODES_MAX];
    struct writer split_writer = writer_of(splits, sizeof splits);
    struct writer seat_writer = writer_of(seats, sizeof seats);
    for (size_t i = 0; i < own->keyspace.shard_count; i++) {
        const struct cluster_split *first = &own->shards[i].first_key;
        struct cluster_members members;
        if (!find_seats(control->ctx, i, &members)) {
            return;
        }
        cluster_command_add_seats(&seat_writer, &members);
        if (first->size > 0) {
            (void)cluster_command_add_split(&split_writer, bytes_of(first->bytes, first->size));
        }
    }
    Q_CHECK(!split_writer.failed && !seat_writer.failed);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = control->ctx->view.map->version,
        .keyspace = own->keyspace,
        .splits = bytes_of(splits, writer_size(&split_writer)),
        .seats = bytes_of(seats, writer_size(&seat_writer)),
    };
    command.keyspace.replication = CLUSTER_RF_GIVEN;
    change_map(control->router, asking, &command);
}

/* Warns if the stored keyspace differs from the configured layout. The first shard has the most
 * replicas, so comparing that one shows a different replica count. */
static void warn_of_other_layout(const struct node_context *ctx)
{
    const struct own_keyspace *own = &ctx->options.own;
    const struct bytes name = cluster_name_bytes(&own->keyspace.name);
    struct cluster_members first;
    if (ctx->identity.map.version == 0 || own->keyspace.shard_count == 0 ||
        !node_placement_of(ctx, name, 0, &first)) {
        return;
    }
    const unsigned shards = cluster_map_keyspace_by_name(ctx->view.map, name)->shard_count;
    if (shards != own->keyspace.shard_count || first.count != own->shards[0].count) {
        log_event(LOG_WARN, "layout_kept",
                  "requested_shards=%u requested_replicas=%u shards=%u replicas=%u reason=\"%s\"",
                  (unsigned)own->keyspace.shard_count, (unsigned)own->shards[0].count, shards,
                  (unsigned)first.count,
                  "the data directory holds a cluster, which VIEW, SHARD_COUNT and K do not "
                  "rearrange; for a new one, start all nodes on empty data directories");
    }
}

void own_keyspace_turn(struct control *control)
{
    if (!control->policy->has_compared_layout) {
        control->policy->has_compared_layout = true;
        warn_of_other_layout(control->ctx);
    }
    if (!is_wanted(control->ctx)) {
        return;
    }
    if (control->policy->own_asking == NULL) {
        control->policy->own_asking = heap_alloc(sizeof *control->policy->own_asking);
    }
    struct own_asking *asking = control->policy->own_asking;
    if (!asking->is_under_way && control->ctx->now_ms >= asking->ask_at_ms) {
        asking->ask_at_ms = control->ctx->now_ms + AGAIN_MS;
        propose_keyspace(control, asking);
    }
}

uint64_t own_keyspace_deadline(const struct control *control)
{
    const struct own_asking *asking = control->policy->own_asking;
    return asking == NULL || asking->is_under_way || !is_wanted(control->ctx) ? UINT64_MAX
                                                                              : asking->ask_at_ms;
}

void own_keyspace_stop(struct control *control)
{
    heap_free(control->policy->own_asking);
    control->policy->own_asking = NULL;
}
