#include "sim/fault/stranded_writes.h"

#include "base/err.h"
#include "db/machine/versions.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/links/peer_message.h"
#include "node/links/pieces.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

/* Roles, as positions in the shard's list of replicas: ORIGIN accepts the write, HOLDER gets it by
 * read repair, and OTHER lacks it. HOLDER is first because change feeds read from the first
 * replica. */
enum { HOLDER, ORIGIN, OTHER };

struct search {
    const struct world *world;
    const struct cluster_shard *shard;
    bool has_found;
};

/* Returns the first leaderless shard. Returns NULL until `thirds` thirds of the fault phase have
 * passed, and after that phase. */
static const struct cluster_shard *find_shard(const struct world *world, uint64_t thirds)
{
    if (!world->options.strands || world->phase != PHASE_FIRE ||
        world->now_us < world->options.duration_us / 3 * thirds) {
        return NULL;
    }
    const struct cluster_map *map = world->maps.map;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (world_is_leaderless(world, map->shards[i].group) && map->shards[i].replicas.count > 2) {
            return &map->shards[i];
        }
    }
    return NULL;
}

/* Whether a PEER_LEADERLESS message may carry streamed writes or a page of a state transfer. */
static bool may_advance_vector(struct reader *r)
{
    (void)read_u64(r); /* The sender's time. */
    while (reader_left(r) > 0 && !r->failed) {
        const size_t size = read_u32(r);
        const group_id group = read_u32(r);
        struct leaderless_message message;
        if (group == PIECES_GROUP ||
            leaderless_message_decode(read_bytes(r, size), &message, NULL, 0) != Q_OK ||
            message.kind == LEADERLESS_MSG_STATE) {
            return true;
        }
    }
    return false;
}

bool stranded_writes_drops(const struct world *world, node_id from, node_id to, struct bytes body)
{
    const struct cluster_shard *shard = find_shard(world, 1);
    if (shard == NULL) {
        return false;
    }
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    const bool gets_repairs = to == shard->replicas.nodes[HOLDER];
    if (header.type == PEER_HINTS) {
        return !gets_repairs;
    }
    if (header.type == PEER_LEADERLESS && to == shard->replicas.nodes[OTHER] &&
        find_shard(world, 2) == NULL) {
        return true;
    }
    return header.type == PEER_LEADERLESS && from == shard->replicas.nodes[ORIGIN] &&
           (!gets_repairs || may_advance_vector(&r));
}

void stranded_writes_step(struct world *world)
{
    const struct cluster_shard *shard = find_shard(world, 1);
    for (node_id id = 1; shard != NULL && id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        if (!cluster_members_have(&shard->replicas, id) && host_has_booted(host) &&
            !host_is_paused(host) && prng_chance(&world->prng, 1, 30)) {
            host_crash(host, false, 10 * MILLISECOND);
        }
    }
    if (stranded_writes_victim(world) != NODE_NONE) {
        world->phase_until_us = world->now_us;
    }
}

/* Returns the shard's replica at that position, or NULL if its node is down. */
static struct leaderless_replica *replica_at(const struct search *search, size_t index)
{
    const struct host *host = &search->world->hosts[search->shard->replicas.nodes[index]];
    return host_has_booted(host) ? groups_leaderless(host->node->groups, search->shard->group)
                                 : NULL;
}

static bool lacks(struct leaderless_replica *replica, const struct leaderless_record *record)
{
    struct stored_version stored;
    if (stored_read(&replica->machine, record->key, &stored) != Q_OK) {
        return false;
    }
    const bool is_older = dot_compare(stored.record.version.dot, record->version.dot) < 0;
    stored_release(&replica->machine, &stored);
    return is_older;
}

static bool visit_uncovered(void *context, const struct leaderless_record *record)
{
    struct search *search = context;
    struct leaderless_replica *other = replica_at(search, OTHER);
    search->has_found |=
        record->version.dot.origin == search->shard->replicas.nodes[ORIGIN] &&
        !leaderless_record_is_covered(record, &replica_at(search, HOLDER)->core.applied) &&
        other != NULL && lacks(other, record);
    return !search->has_found;
}

node_id stranded_writes_victim(const struct world *world)
{
    struct search search = {.world = world, .shard = find_shard(world, 2)};
    struct leaderless_replica *holder = search.shard != NULL ? replica_at(&search, HOLDER) : NULL;
    if (holder == NULL) {
        return NODE_NONE;
    }
    const node_id origin = search.shard->replicas.nodes[ORIGIN];
    uint64_t place = 0;
    const int err = stored_walk(holder->machine.engine, holder->group, &place, SIZE_MAX,
                                visit_uncovered, &search);
    return err == Q_OK && search.has_found && budget_may_stay_broken(world, &world->hosts[origin])
               ? origin
               : NODE_NONE;
}
