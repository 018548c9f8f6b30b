/* The hash of a life_model. It takes single fields, because padding and unused array elements would
 * make equal states differ. */
#include "base/check.h"
#include "base/hash.h"
#include "harness/life_model.h"

struct digest {
    size_t count;
    uint32_t words[8192];
};

static void put(struct digest *digest, uint64_t value)
{
    Q_CHECK(digest->count < sizeof digest->words / sizeof *digest->words && value <= UINT32_MAX);
    digest->words[digest->count++] = (uint32_t)value;
}

static void put_vector(struct digest *digest, const struct vector *vector)
{
    put(digest, vector->floor << 8 | vector->count);
    for (size_t i = 0; i < vector->count; i++) {
        put(digest, vector->entries[i].hlc << 8 | vector->entries[i].origin);
    }
}

static void put_nodes(struct digest *digest, const node_id *nodes, size_t count)
{
    uint32_t set = 0;
    for (size_t i = 0; i < count; i++) {
        set |= 1U << nodes[i];
    }
    put(digest, set);
}

static void put_flags(struct digest *digest, bool a, bool b, bool c)
{
    put(digest, (uint64_t)a << 2 | (uint64_t)b << 1 | c);
}

static void put_map(struct digest *digest, const struct model_map *map)
{
    put(digest, map->shard.changed << 8 | map->removed);
    put(digest, life_model_set_of(&map->shard.replicas));
    put(digest, life_model_set_of(&map->shard.target));
    put(digest, life_model_set_of(&map->shard.abandoned));
}

static void put_life(struct digest *digest, const struct replica_life *life)
{
    put(digest, life->phase);
    put_flags(digest, life->needs_resync, life->rollback.is_recovered, life->move != NULL);
    put(digest, life->rollback.accepted << 8 | life->rollback.logged);
    put_nodes(digest, life->resynced, life->resynced_count);
    put(digest, life->departed.version);
    put_nodes(digest, life->departed.nodes, life->departed.count);
    if (life->move == NULL) {
        return;
    }
    put_flags(digest, life->move->has_goal, life->move->is_making_room, false);
    put_vector(digest, &life->move->goal);
    for (node_id id = 1; id <= LIFE_NODES; id++) {
        const struct move_report *report = move_step_report_of(life->move, id);
        put(digest, report != NULL ? report->map_version << 1 | report->is_done : 0);
        put(digest, report != NULL && report->has_drained);
        if (report != NULL) {
            put_vector(digest, &report->applied);
        }
    }
}

static void put_message(struct digest *digest, const struct model_message *message)
{
    put(digest, message->map_version);
    if (message->map_version == 0) {
        return;
    }
    put(digest, message->low << 16 | message->stable << 8 | message->written);
    put_flags(digest, message->is_done, message->is_trimmed, false);
    put_vector(digest, &message->applied);
    for (size_t i = 0; i < LIFE_NODES; i++) {
        put(digest, message->stretches[i].prev << 8 | message->stretches[i].until);
        put(digest, message->times[i]);
    }
}

static void put_replica(struct digest *digest, const struct model_node *node)
{
    put_flags(digest, node->saved.has_state, node->saved.needs_resync, node->saved.is_retired);
    put(digest, node->stored.hlc);
    put_vector(digest, &node->logged);
    put_vector(digest, &node->core.applied);
    for (size_t i = 0; i < node->core.applied.count; i++) {
        const struct leaderless_origin *origin = &node->core.origins[i];
        put(digest, origin->accepted << 24 | origin->logged << 16 | origin->written << 8 |
                        origin->stream.start);
    }
    put_life(digest, &node->life);
    put_flags(digest, node->life.is_fetch_stale, node->life.may_have_missed_loss,
              node->has_old_entries);
    put(digest, node->transfer.stored.hlc << 8 | node->transfer.from << 1 | node->transfer.is_read);
    put_vector(digest, &node->transfer.vector);
    put(digest, node->log_count);
    for (size_t i = 0; i < node->log_count; i++) {
        const struct model_entry *entry = &node->log[i];
        put(digest, entry->dot.hlc << 8 | entry->kind);
        put_flags(digest, entry->saved.has_state, entry->saved.needs_resync,
                  entry->saved.is_retired);
        put_vector(digest, &entry->vector);
    }
}

static void put_node(struct digest *digest, const struct model_node *node)
{
    put_flags(digest, node->is_down, node->is_map_late, node->is_disk_slow);
    put(digest, node->first_stamp << 16 | node->stable.time << 8 | node->unheard);
    put_map(digest, &node->map);
    for (size_t i = 0; i < node->stable.count; i++) {
        put(digest, node->stable.reports[i].map_version << 8 | node->stable.reports[i].low);
    }
    for (size_t i = 0; i < LIFE_NODES; i++) {
        put_message(digest, &node->inbox[i]);
    }
    put(digest, node->has_replica);
    if (node->has_replica) {
        put_replica(digest, node);
    }
}

uint64_t life_model_hash(const struct life_model *model)
{
    static struct digest digest;
    digest.count = 0;
    put_map(&digest, &model->map);
    put(&digest, model->now << 24 | model->purged << 16 | model->given_up << 8 | model->next);
    put(&digest, model->deletions);
    for (size_t i = 0; i < LIFE_NODES; i++) {
        put(&digest, model->writes[i] << 1 | model->nodes[i].is_dead);
        if (!model->nodes[i].is_dead) {
            put_node(&digest, &model->nodes[i]);
        }
    }
    return hash_bytes(bytes_of(digest.words, digest.count * sizeof *digest.words));
}
