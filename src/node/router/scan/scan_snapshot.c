#include "node/router/scan/scan_snapshot.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "core/cluster/restore_mark.h"
#include "core/hlc/hlc.h"
#include "db/cross_shard/locks.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/router/cross_shard/pause.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"
#include "node/router/scan/scan.h"
#include "node/router/scan/scan_cursor.h"
#include "node/router/scan/scan_page.h"

/* The interval between checks whether the replicas have caught up. */
#define WAIT_MS 5
/* An index that no replica reaches. */
#define INDEX_UNKNOWN UINT64_MAX

enum stage {
    STAGE_CATCHING_UP, /* Before any pause, so that a replica that lags holds up no writer. */
    STAGE_PAUSING,
    STAGE_PAUSED,
    STAGE_RESUMING,
    STAGE_READY
};

struct part {
    group_id group;
    struct node_request barrier;
    raft_index index; /* The result of the barrier read. */
    hlc_time time;    /* The shard's time in the snapshot. */
    uint64_t job;     /* The shard's last reshard in the snapshot. */
};

/* The snapshots that are held, or about to be taken. */
struct scan_snapshots {
    struct list all;
    size_t count;
};

struct scan_snapshot {
    struct router *router; /* Borrowed; NULL = released. */
    struct list link;      /* In router->scan_snapshots->all until released. */
    keyspace_id keyspace;
    uint64_t changed;   /* The keyspace's version at the start. */
    struct part *parts; /* Owned: one for each shard. */
    size_t part_count;
    enum stage stage;
    struct write_pause pause;
    struct engine_snapshot *state; /* Owned; NULL = not taken yet, or released. */
    uint64_t until_ms;         /* The deadline for taking the snapshot, then for releasing it. */
    struct buf error;          /* Owned: the reply to all reads, once there is one. */
    struct node_request *page; /* Borrowed: waits for its reply; NULL = none. */
    struct buf pattern;        /* Owned: the pattern of `page`. */
};

static bool has_failed(const struct scan_snapshot *snapshot)
{
    return buf_size(&snapshot->error) > 0;
}

/* Only the first failure is recorded. */
static void fail_scan(struct scan_snapshot *snapshot, const char *why)
{
    if (!has_failed(snapshot)) {
        reply_error(&snapshot->error, "NOSNAPSHOT", "%s", why);
    }
}

static void release_snapshot(struct scan_snapshot *snapshot)
{
    struct router *router = snapshot->router;
    if (router == NULL) {
        return;
    }
    for (size_t i = 0; i < snapshot->part_count; i++) {
        router_cancel(router, &snapshot->parts[i].barrier);
    }
    node_pause_cancel(router, &snapshot->pause);
    if (snapshot->state != NULL) {
        router->ctx->engine->ops->snapshot_free(router->ctx->engine, snapshot->state);
    }
    list_remove(&snapshot->link);
    router->scan_snapshots->count--;
    snapshot->state = NULL;
    snapshot->router = NULL;
}

/* Whether all shards have a usable local replica, with the keys that they had at the start. If not,
 * fails the snapshot. */
static bool check_shards(struct scan_snapshot *snapshot)
{
    static const char resharded[] =
        "the keyspace is being resharded, or has changed; start again when the reshard is over";
    const struct router *router = snapshot->router;
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, snapshot->keyspace);
    if (keyspace == NULL || keyspace->changed != snapshot->changed ||
        view_is_resharded(&router->ctx->view, keyspace->id)) {
        fail_scan(snapshot, resharded);
    }
    for (size_t i = 0; i < snapshot->part_count && !has_failed(snapshot); i++) {
        const struct part *part = &snapshot->parts[i];
        const struct replica *replica = groups_replica(router->groups, part->group);
        const uint64_t job = replica != NULL ? migration_job(&replica->machine.ownership) : 0;
        if (replica == NULL) {
            fail_scan(snapshot,
                      "this node has no replica of some shard of the keyspace; ask one that "
                      "has them all, or scan without a snapshot");
        } else if (!replica_is_usable(replica)) {
            fail_scan(snapshot, "a replica on this node is being rebuilt; ask another node");
        } else if (job > router->ctx->view.map->version ||
                   (snapshot->state != NULL && job != part->job)) {
            fail_scan(snapshot, resharded);
        }
    }
    return !has_failed(snapshot);
}

/* ---- taking the snapshot ---- */

static void on_barrier(struct node_request *barrier, struct bytes reply)
{
    struct scan_snapshot *snapshot = barrier->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    if (reply_read(&r, &item) && item.kind == REPLY_INTEGER) {
        LIST_ITEM(barrier, struct part, barrier)->index = (raft_index)item.integer;
    } else if (item.kind == REPLY_ERROR && !has_failed(snapshot)) {
        buf_append(&snapshot->error, reply);
    } else {
        fail_scan(snapshot, "the leader of a shard did not name its log position");
    }
}

static void ask_shards(struct scan_snapshot *snapshot, const struct node_request *like)
{
    /* After a reshard the barrier is linearizable: if replicas on both sides of the reshard lagged,
     * a key could appear twice, or not at all. */
    const bool has_changed =
        snapshot->changed != node_keyspace(snapshot->router->ctx, snapshot->keyspace)->created;
    const struct request barrier = {
        .op = OP_NOTHING,
        .a = MACHINE_SAY_INDEX,
        .keyspace = snapshot->keyspace,
        .level = has_changed ? LEVEL_LINEARIZABLE : like->request.level,
        .max_stale_ms = has_changed ? 0 : like->request.max_stale_ms,
    };
    for (size_t i = 0; i < snapshot->part_count && !has_failed(snapshot); i++) {
        struct part *part = &snapshot->parts[i];
        part->index = INDEX_UNKNOWN;
        part->barrier = (struct node_request){.request = barrier,
                                              .timeout_ms = like->timeout_ms,
                                              .token = like->token,
                                              .pipeline = like->pipeline,
                                              .is_guarded = true,
                                              .done = on_barrier,
                                              .owner = snapshot};
        request_submit_queued(snapshot->router, &part->barrier, part->group);
    }
}

static void find_shards(struct scan_snapshot *snapshot, const struct cluster_keyspace *keyspace)
{
    const struct cluster_map *map = snapshot->router->ctx->view.map;
    snapshot->keyspace = keyspace->id;
    snapshot->changed = keyspace->changed;
    snapshot->parts = heap_alloc(map->shard_count * sizeof *snapshot->parts);
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id) {
            snapshot->parts[snapshot->part_count++] =
                (struct part){.group = map->shards[i].group, .index = INDEX_UNKNOWN};
        }
    }
}

struct scan_snapshot *scan_snapshot_new(struct router *router, const struct node_request *like)
{
    struct scan_snapshot *snapshot = heap_alloc(sizeof *snapshot);
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, like->request.keyspace);
    if (!router->ctx->booted || keyspace == NULL) {
        fail_scan(snapshot, "this node does not know the keyspace yet; see /status");
        return snapshot;
    }
    char unfinished[RESTORE_MARK_TEXT_SIZE];
    if (restore_mark_explain(router->ctx->view.map, keyspace, unfinished)) {
        reply_error(&snapshot->error, "LOADING", "%s", unfinished);
        return snapshot;
    }
    if (router->scan_snapshots->count >= SCAN_SNAPSHOTS_MAX) {
        reply_error(&snapshot->error, "BUSY",
                    "this node holds %d snapshots for scans; wait for one to end, or ask another",
                    SCAN_SNAPSHOTS_MAX);
        return snapshot;
    }
    snapshot->router = router;
    list_init(&snapshot->link);
    list_append(&router->scan_snapshots->all, &snapshot->link);
    router->scan_snapshots->count++;
    find_shards(snapshot, keyspace);
    if (check_shards(snapshot)) {
        ask_shards(snapshot, like);
    }
    snapshot->until_ms =
        router->ctx->now_ms +
        (like->timeout_ms > 0 ? like->timeout_ms : router->ctx->options.request_timeout_ms);
    return snapshot;
}

static void on_pause(struct write_pause *pause)
{
    struct scan_snapshot *snapshot = pause->owner;
    if (!pause->is_held) {
        fail_scan(snapshot, "the writes could not be paused for long enough; start again");
    } else if (snapshot->stage == STAGE_PAUSING) {
        snapshot->stage = STAGE_PAUSED;
        ask_shards(snapshot, &(struct node_request){0});
    } else {
        snapshot->stage = STAGE_READY;
    }
}

static void take_if_caught_up(struct scan_snapshot *snapshot)
{
    struct router *router = snapshot->router;
    bool needs_pause = snapshot->part_count > 1;
    for (size_t i = 0; i < snapshot->part_count; i++) {
        struct part *part = &snapshot->parts[i];
        const struct machine *machine = &groups_replica(router->groups, part->group)->machine;
        if (machine->meta.applied_index < part->index) {
            return;
        }
        part->time = hlc_from_ms(machine_expiry_ms(machine));
        part->job = migration_job(&machine->ownership);
        needs_pause |= locks_may_hide_writes(machine);
    }
    if (needs_pause && snapshot->stage == STAGE_CATCHING_UP) {
        snapshot->stage = STAGE_PAUSING;
        snapshot->pause = (struct write_pause){.done = on_pause, .owner = snapshot};
        node_pause_begin(router, &snapshot->pause, snapshot->keyspace,
                         node_brief_pause_ms(router, snapshot->keyspace));
        return;
    }
    snapshot->state = router->ctx->engine->ops->snapshot_new(router->ctx->engine);
    snapshot->until_ms = router->ctx->now_ms + SCAN_SNAPSHOT_MS;
    snapshot->stage = snapshot->stage == STAGE_PAUSED ? STAGE_RESUMING : STAGE_READY;
    if (snapshot->stage == STAGE_RESUMING) {
        node_pause_end(router, &snapshot->pause);
    }
}

/* ---- reading the snapshot ---- */

/* Returns the shard that a cursor is in; NULL if the cursor is invalid. */
static const struct part *part_at(const struct scan_snapshot *snapshot,
                                  uint64_t cursor,
                                  struct scan_stop *out_stop)
{
    const bool is_cursor =
        scan_stop_at(snapshot->router->ctx, snapshot->keyspace, cursor, out_stop);
    for (size_t i = 0; is_cursor && i < snapshot->part_count; i++) {
        if (snapshot->parts[i].group == out_stop->group) {
            return &snapshot->parts[i];
        }
    }
    return NULL;
}

/* Appends one shard's keys from position `place` on, or the engine's error. */
static void read_part(const struct scan_snapshot *snapshot,
                      const struct part *part,
                      uint64_t place,
                      int64_t count,
                      struct buf *out)
{
    const struct bytes pattern = buf_bytes(&snapshot->pattern);
    struct request request = snapshot->page->request;
    request.a = (int64_t)place;
    request.b = count;
    request.args = &pattern;
    const int err =
        machine_scan_snapshot(&groups_replica(snapshot->router->groups, part->group)->machine,
                              snapshot->state, part->time, &request, out);
    if (err != Q_OK) {
        buf_clear(out);
        reply_error(out, "ERR", "storage: %s", err_text(err));
    }
    node_check_read(snapshot->router->ctx, err);
}

static void read_merged(const struct scan_snapshot *snapshot,
                        enum scan_order order,
                        uint64_t place,
                        struct buf *reply)
{
    const struct request *request = &snapshot->page->request;
    const int64_t share = scan_merged_share(request->b, snapshot->part_count);
    struct scan_page page;
    scan_page_init(&page, request);
    bool is_sound = true;
    for (size_t i = 0; i < snapshot->part_count && is_sound; i++) {
        buf_clear(reply);
        read_part(snapshot, &snapshot->parts[i], place, share, reply);
        is_sound = scan_page_add(&page, buf_bytes(reply));
    }
    if (is_sound) {
        buf_clear(reply);
        scan_merged_reply(&page, order, request->b, snapshot->part_count, reply);
    }
    scan_page_deinit(&page);
}

/* `reply` is empty. */
static void read_page(const struct scan_snapshot *snapshot, struct buf *reply)
{
    const struct node_context *ctx = snapshot->router->ctx;
    const struct request *request = &snapshot->page->request;
    const uint64_t cursor = (uint64_t)request->a;
    struct scan_stop stop;
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, snapshot->keyspace);
    const enum scan_order order = scan_order_of(keyspace, cursor);
    const bool is_merged = scan_merges(keyspace, order);
    if (is_merged && scan_merged_place(order, cursor, &stop.place)) {
        read_merged(snapshot, order, stop.place, reply);
        return;
    }
    const struct part *part = is_merged ? NULL : part_at(snapshot, cursor, &stop);
    if (part == NULL) {
        reply_error(reply, "ERR", "invalid cursor");
        return;
    }
    struct buf found = {0};
    read_part(snapshot, part, stop.place, request->b, &found);
    scan_reply_at(&stop, request, buf_bytes(&found), reply);
    buf_deinit(&found);
}

/* Answers the waiting page if possible. Its callback may free the snapshot. */
static void serve_page(struct scan_snapshot *snapshot)
{
    struct node_request *page = snapshot->page;
    if (has_failed(snapshot)) {
        release_snapshot(snapshot);
    }
    if (page == NULL || (snapshot->stage != STAGE_READY && !has_failed(snapshot))) {
        return;
    }
    struct buf reply = {0};
    if (snapshot->state != NULL && check_shards(snapshot)) {
        read_page(snapshot, &reply);
    } else {
        buf_append(&reply, buf_bytes(&snapshot->error));
    }
    snapshot->page = NULL;
    request_answer(page, reply_error_code(buf_bytes(&reply)), buf_bytes(&reply));
    buf_deinit(&reply);
}

void scan_snapshot_read(struct scan_snapshot *snapshot, struct node_request *page)
{
    Q_CHECK(snapshot->page == NULL && page->request.arg_count == 1);
    snapshot->page = page;
    buf_clear(&snapshot->pattern);
    buf_append(&snapshot->pattern, page->request.args[0]);
    serve_page(snapshot);
}

void scan_snapshot_free(struct scan_snapshot *snapshot)
{
    release_snapshot(snapshot);
    buf_deinit(&snapshot->error);
    buf_deinit(&snapshot->pattern);
    heap_free(snapshot->parts);
    heap_free(snapshot);
}

/* ---- the turn ---- */

void scan_snapshots_init(struct router *router)
{
    router->scan_snapshots = heap_alloc(sizeof *router->scan_snapshots);
    list_init(&router->scan_snapshots->all);
}

void scan_snapshots_deinit(struct router *router)
{
    heap_free(router->scan_snapshots);
}

void scan_snapshots_turn(struct router *router)
{
    struct list *link = router->scan_snapshots->all.next;
    while (link != &router->scan_snapshots->all) {
        struct scan_snapshot *snapshot = LIST_ITEM(link, struct scan_snapshot, link);
        link = link->next;
        if (snapshot->state == NULL && check_shards(snapshot) && snapshot->stage != STAGE_PAUSING) {
            take_if_caught_up(snapshot);
        }
        if (router->ctx->now_ms >= snapshot->until_ms) {
            fail_scan(snapshot,
                      snapshot->state != NULL
                          ? "the snapshot has expired; start again, and read faster or less"
                          : "the replicas here have not caught up in time; ask another node");
        }
        serve_page(snapshot);
    }
}

uint64_t scan_snapshots_deadline(const struct router *router)
{
    uint64_t at = UINT64_MAX;
    const struct list *all = &router->scan_snapshots->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct scan_snapshot *snapshot = LIST_ITEM(link, struct scan_snapshot, link);
        const uint64_t due = snapshot->stage == STAGE_READY && snapshot->page == NULL
                                 ? snapshot->until_ms
                                 : router->ctx->now_ms + WAIT_MS;
        at = due < at ? due : at;
    }
    return at;
}

void scan_snapshots_stop(struct router *router)
{
    while (router->scan_snapshots->count > 0) {
        struct scan_snapshot *snapshot =
            LIST_ITEM(router->scan_snapshots->all.next, struct scan_snapshot, link);
        fail_scan(snapshot, "this node is stopping; start again at another node");
        serve_page(snapshot);
    }
}
