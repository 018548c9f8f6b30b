#include "sim/workload/admin/backup_moment.h"

#include "base/err.h"
#include "sim/workload/admin/archiver_base.h"
#include "sim/world/world.h"

#define WRITES   30
#define BACKUPS  30
#define PAUSE_MS 1000
/* The longest delay between two steps of a backup, and between two writes meanwhile. */
#define STEP_US  (100 * MILLISECOND)
#define WRITE_US (5 * MILLISECOND)
/* A write is appended as this many digits. The first is always 1. */
#define DIGITS      4
#define NUMBER_BASE 1000

static bool has_databases(const struct actor *actor)
{
    return actor->world->swapper.marked_count == 2;
}

/* ---- writing ---- */

static void act_as_writer(struct actor *actor)
{
    struct backup_moment *moment = &actor->world->moment;
    if (!has_databases(actor) || moment->sent_count == MOMENT_WRITES_MAX) {
        return;
    }
    if (actor->is_greeted) {
        actor_send(actor, "APPEND moment %u", NUMBER_BASE + moment->sent_count++);
    } else {
        actor_send(actor, "SELECT %u", SWAP_DB_DATABASE + moment->sent_count % 2);
    }
}

static void writer_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct backup_moment *moment = &actor->world->moment;
    if (reply->kind == RESP_INTEGER) {
        moment->is_acknowledged[moment->sent_count - 1] = true;
    }
    actor->is_greeted = reply->kind == RESP_STATUS;
    if (moment->backup.step == MOMENT_CUT) {
        actor_wake_after(actor, prng_below(&actor->prng, WRITE_US));
    }
}

/* ---- the check ---- */

static void check_backup(struct world *world)
{
    const struct backup_moment *moment = &world->moment;
    const struct moment_backup *backup = &moment->backup;
    uint32_t end = backup->begun_after;
    for (uint32_t i = end; i < MOMENT_WRITES_MAX; i++) {
        end = backup->holds[i] ? i : end;
    }
    world_trace(world, "moment: a backup of the writes before %u is complete", end);
    for (uint32_t i = 0; i < end; i++) {
        if (moment->is_acknowledged[i] && !backup->holds[i]) {
            violation_report(&world->violation, "cut",
                             "a backup lacks write %u, which was acknowledged before %s", i,
                             i < backup->begun_after ? "the backup began"
                                                     : "a write in the backup was sent");
        }
    }
}

static void note_writes(struct moment_backup *backup, struct bytes value)
{
    for (size_t at = 0; at + DIGITS <= value.size; at += DIGITS) {
        int64_t number = 0;
        if (bytes_to_int64(bytes_of(value.data + at, DIGITS), &number) && number >= NUMBER_BASE &&
            number < NUMBER_BASE + MOMENT_WRITES_MAX) {
            backup->holds[number - NUMBER_BASE] = true;
        }
    }
}

/* Parses the received records. Returns true after the last one. */
static bool take_records(struct backup_moment *moment)
{
    struct record record = {0};
    size_t size = 0;
    while (record.kind != RECORD_END &&
           record_read(&moment->backup.reader, buf_bytes(&moment->bytes), &record, &size) == Q_OK) {
        if (record.kind == RECORD_STRING && bytes_equal(record.key, bytes_of_text("moment"))) {
            note_writes(&moment->backup, record.value);
        }
        buf_trim(&moment->bytes, size);
    }
    return record.kind == RECORD_END;
}

/* ---- answers ---- */

/* Returns 0 while one of the keyspaces is missing or being resharded. */
static uint64_t layout_of(const struct cluster_map *map)
{
    uint64_t layout = 0;
    for (uint16_t i = 0; i < 2; i++) {
        const struct cluster_keyspace *keyspace =
            cluster_map_keyspace_by_number(map, SWAP_DB_DATABASE + i);
        if (keyspace == NULL || keyspace->next_count > 0) {
            return 0;
        }
        layout += keyspace->changed;
    }
    return layout;
}

static void go_to(struct world *world, enum moment_step step)
{
    struct backup_moment *moment = &world->moment;
    moment->backup.host = NULL;
    moment->backup.place = step == moment->backup.step ? moment->backup.place : 0;
    moment->backup.step = step;
    if (step != MOMENT_IDLE) {
        actor_wake_after(moment->copier, prng_below(&moment->copier->prng, STEP_US));
    }
}

static void on_pause(struct write_pause *pause)
{
    struct world *world = pause->owner;
    const struct moment_backup *backup = &world->moment.backup;
    if (pause->is_held && backup->step == MOMENT_PAUSE) {
        go_to(world, MOMENT_CUT);
        actor_wake_after(world->moment.writer, 1);
    } else {
        const bool is_one_moment =
            pause->is_held && !backup->has_lost_cut && layout_of(world->maps.map) == backup->layout;
        go_to(world, is_one_moment ? MOMENT_READ : MOMENT_IDLE);
    }
}

static void on_snapshot(struct backup_opening *opening)
{
    struct world *world = opening->owner;
    struct moment_backup *backup = &world->moment.backup;
    backup->has_lost_cut |= opening->result != Q_OK;
    backup->cuts[backup->place].host = backup->host;
    backup->cuts[backup->place++].id = opening->cut.id;
    go_to(world, backup->place < backup->cut_count ? MOMENT_CUT : MOMENT_RESUME);
}

static void on_page(struct backup_page *page)
{
    struct world *world = page->owner;
    struct backup_moment *moment = &world->moment;
    struct moment_backup *backup = &moment->backup;
    if (page->result != Q_OK) {
        go_to(world, MOMENT_IDLE);
        return;
    }
    buf_append(&moment->bytes, page->bytes);
    page->number++;
    if (take_records(moment)) {
        (void)node_backup_close(backup->host->node->control, page->cut); /* It was just read. */
        backup->reader = (struct record_reader){0};
        page->number = 0;
        backup->place++;
    }
    if (backup->place == backup->cut_count) {
        check_backup(world);
    }
    go_to(world, backup->place < backup->cut_count ? MOMENT_READ : MOMENT_IDLE);
}

/* ---- requests ---- */

static void begin_backup(struct actor *actor)
{
    struct world *world = actor->world;
    struct backup_moment *moment = &world->moment;
    const struct cluster_map *map = world->maps.map;
    struct host *host = &world->hosts[actor->connection.host];
    if (!has_databases(actor) || layout_of(map) == 0 ||
        layout_of(node_map(host->node->ctx)) != layout_of(map)) {
        return;
    }
    struct moment_backup *backup = &moment->backup;
    *backup = (struct moment_backup){
        .step = MOMENT_PAUSE,
        .layout = layout_of(map),
        .begun_after =
            moment->sent_count - (moment->writer->replies_due > 0 && moment->writer->is_greeted),
        .pauser = host,
        .pause = {.done = on_pause, .owner = world}};
    buf_clear(&moment->bytes);
    for (size_t i = 0; i < map->shard_count; i++) {
        const uint16_t number = cluster_map_keyspace(map, map->shards[i].keyspace)->number;
        if (number == SWAP_DB_DATABASE || number == SWAP_DB_DATABASE + 1) {
            backup->cuts[backup->cut_count++].group = map->shards[i].group;
        }
    }
}

static struct host *next_host(struct world *world)
{
    const struct moment_backup *backup = &world->moment.backup;
    const struct moment_cut *cut = &backup->cuts[backup->place];
    if (backup->step == MOMENT_CUT) {
        return archiver_find_leader(world, cut->group);
    }
    return backup->step == MOMENT_READ ? cut->host : backup->pauser;
}

static void send_request(struct world *world, struct host *host)
{
    struct moment_backup *backup = &world->moment.backup;
    const struct moment_cut *cut = &backup->cuts[backup->place];
    backup->host = host;
    backup->incarnation = host->incarnation;
    if (backup->step == MOMENT_PAUSE) {
        node_pause_begin(host->node->router, &backup->pause, KEYSPACE_NONE, PAUSE_MS);
    } else if (backup->step == MOMENT_CUT) {
        backup->opening =
            (struct backup_opening){.group = cut->group, .done = on_snapshot, .owner = world};
        node_backup_open(host->node->control, &backup->opening);
    } else if (backup->step == MOMENT_RESUME) {
        node_pause_end(host->node->router, &backup->pause);
    } else {
        backup->page = (struct backup_page){.cut = cut->id,
                                            .slot_to = BACKUP_SLOT_END,
                                            .number = backup->page.number,
                                            .done = on_page,
                                            .owner = world};
        node_backup_read(host->node->control, &backup->page);
    }
    host_touch(host);
}

/* A backup that cannot reach a host is dropped, as if its tool had died. Its pause and its
 * snapshots then expire. */
static void act_as_copier(struct actor *actor)
{
    struct world *world = actor->world;
    struct moment_backup *backup = &world->moment.backup;
    if (backup->host != NULL) {
        if (backup->host->node == NULL || backup->host->incarnation != backup->incarnation) {
            go_to(world, MOMENT_IDLE);
        }
        return;
    }
    if (backup->step == MOMENT_IDLE) {
        begin_backup(actor);
    }
    struct host *host = backup->step != MOMENT_IDLE ? next_host(world) : NULL;
    if (host != NULL && archiver_can_reach(host)) {
        send_request(world, host);
    } else {
        go_to(world, MOMENT_IDLE);
    }
}

void backup_moment_init(struct world *world)
{
    static const struct actor_role WRITER = {
        .name = "moment writer", .fill_batch = act_as_writer, .on_reply = writer_on_reply};
    static const struct actor_role COPIER = {.name = "moment copier", .fill_batch = act_as_copier};
    /* The other checkers allow for pauses only where there are transactions across shards. */
    if (world->swapper.readers == NULL || world->options.crosser_count == 0) {
        return;
    }
    world->moment.writer = &world->actors.all[world->actors.count];
    actors_add(world, &WRITER, 0, WRITES);
    world->moment.copier = &world->actors.all[world->actors.count];
    actors_add(world, &COPIER, 0, BACKUPS);
}

void backup_moment_deinit(struct world *world)
{
    buf_deinit(&world->moment.bytes);
}
