#include "sim/workload/admin/archiver_base.h"

#include "base/check.h"
#include "base/err.h"
#include "db/archive/row_page.h"
#include "db/machine/keys.h"
#include "node/context/facts.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#define PAUSE_MS 1000

bool archiver_can_read_log(const struct host *host)
{
    return host_has_booted(host) && !host_is_paused(host);
}

bool archiver_can_reach(const struct host *host)
{
    return archiver_can_read_log(host) && !host->is_damaged;
}

struct host *archiver_pick_host(struct world *world, struct prng *prng)
{
    struct host *host = &world->hosts[prng_between(prng, 1, world->options.node_count)];
    return archiver_can_reach(host) ? host : NULL;
}

struct host *archiver_find_leader(struct world *world, group_id group)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return &world->hosts[id];
        }
    }
    return NULL;
}

/* ---- answers ---- */

static void on_pause(struct write_pause *pause)
{
    struct archiver_base *base = pause->owner;
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(base->world->maps.map, base->taken.keyspace);
    base->host = NULL;
    base->has_failed =
        !pause->is_held || keyspace == NULL || keyspace->changed != base->keyspace_changed;
    base->step = base->step == BASE_PAUSE ? BASE_CUT : BASE_READ;
    base->place = 0;
}

static void on_snapshot(struct backup_opening *opening)
{
    struct archiver_base *base = opening->owner;
    base->has_failed = opening->result != Q_OK;
    base->cuts[base->place].host = base->host;
    base->cuts[base->place++].id = opening->cut.id;
    base->host = NULL;
    base->step = base->place < base->cut_count ? BASE_CUT : BASE_RESUME;
    if (opening->cut.time_ms > base->taken.time_ms) {
        base->taken.time_ms = opening->cut.time_ms;
    }
}

static int store_row(void *context, struct bytes key, struct bytes value)
{
    const struct archiver_base *base = context;
    struct storage_key whole;
    storage_key_space(&whole, base->cuts[base->place].group, SPACE_META);
    memcpy(whole.data + sizeof(group_id), key.data, key.size);
    whole.size = sizeof(group_id) + key.size;
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&whole), .value = value};
    return base->taken.rows->ops->write(base->taken.rows, &put, 1);
}

static void on_page(struct backup_page *page)
{
    struct archiver_base *base = page->owner;
    struct host *host = base->host;
    base->host = NULL;
    base->has_failed = page->result != Q_OK;
    if (base->has_failed) {
        return;
    }
    const int err = row_page_read(page->bytes, store_row, base);
    Q_CHECK(err == Q_OK);
    page->number++;
    if (row_page_is_last(page->bytes)) {
        (void)node_backup_close(host->node->control, page->cut); /* It is open: it was just read. */
        page->number = 0;
        base->step = ++base->place < base->cut_count ? BASE_READ : BASE_DONE;
    }
}

/* ---- requests ---- */

static void begin_base(struct archiver_base *base)
{
    const struct cluster_map *map = base->world->maps.map;
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(map, 0);
    base->pauser = archiver_pick_host(base->world, base->prng);
    if (base->pauser == NULL || node_map(base->pauser->node->ctx)->version != map->version) {
        return;
    }
    base->taken = (struct archive_base){.keyspace = keyspace->id, .rows = memory_engine_new()};
    base->keyspace_changed = keyspace->changed;
    base->cut_count = 1; /* Group 0. */
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id) {
            base->cuts[base->cut_count++].group = map->shards[i].group;
        }
    }
    base->pause = (struct write_pause){.done = on_pause, .owner = base};
    base->step = BASE_PAUSE;
}

static struct host *next_host(const struct archiver_base *base)
{
    if (base->step != BASE_CUT) {
        return base->step == BASE_READ ? base->cuts[base->place].host : base->pauser;
    }
    return archiver_find_leader(base->world, base->cuts[base->place].group);
}

static void send_next_request(struct archiver_base *base, struct host *host)
{
    base->host = host;
    base->incarnation = host->incarnation;
    if (base->step == BASE_PAUSE) {
        node_pause_begin(host->node->router, &base->pause, base->taken.keyspace, PAUSE_MS);
    } else if (base->step == BASE_CUT) {
        base->opening = (struct backup_opening){.group = base->cuts[base->place].group,
                                                .done = on_snapshot,
                                                .owner = base,
                                                .is_of_rows = true};
        node_backup_open(host->node->control, &base->opening);
    } else if (base->step == BASE_RESUME) {
        node_pause_end(host->node->router, &base->pause);
    } else {
        base->page = (struct backup_page){.cut = base->cuts[base->place].id,
                                          .content = BACKUP_ROWS,
                                          .slot_to = BACKUP_SLOT_END,
                                          .number = base->page.number,
                                          .done = on_page,
                                          .owner = base};
        node_backup_read(host->node->control, &base->page);
    }
    host_touch(host);
}

static bool is_waiting(const struct archiver_base *base)
{
    return base->host != NULL && base->host->node != NULL &&
           base->host->incarnation == base->incarnation;
}

bool archiver_base_step(struct archiver_base *base)
{
    const struct world *world = base->world;
    if (base->begin_at_us == 0) {
        base->begin_at_us =
            world->now_us + draw_exponential(base->prng, world->options.duration_us / 10);
    }
    /* The other checkers allow for pauses only where there are transactions across shards. */
    if (base->step == BASE_NONE && world->phase == PHASE_FIRE && world->options.crosser_count > 0 &&
        world->now_us >= base->begin_at_us) {
        begin_base(base);
    }
    if (base->step == BASE_NONE || base->step == BASE_DONE || is_waiting(base)) {
        return is_waiting(base);
    }
    struct host *host = base->has_failed || base->host != NULL ? NULL : next_host(base);
    if (host != NULL && archiver_can_reach(host)) {
        send_next_request(base, host);
    } else {
        archiver_base_discard(base);
    }
    return true;
}

void archiver_base_discard(struct archiver_base *base)
{
    if (is_waiting(base) && base->step == BASE_CUT) {
        node_backup_open_cancel(&base->opening);
    } else if (is_waiting(base) && base->step == BASE_READ) {
        node_backup_read_cancel(&base->page);
    } else if (is_waiting(base)) {
        node_pause_cancel(base->host->node->router, &base->pause);
    }
    if (base->taken.rows != NULL) {
        base->taken.rows->ops->close(base->taken.rows);
    }
    *base = (struct archiver_base){.world = base->world, .prng = base->prng};
}
