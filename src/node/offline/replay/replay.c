#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap_array.h"
#include "base/os/pages.h"
#include "db/archive/entry_summary.h"
#include "db/cross_shard/lock_table.h"
#include "db/machine/caches.h"
#include "db/machine/memory/long_entry.h"
#include "node/offline/replay/private.h"

#include <inttypes.h>
#include <stdio.h>

/* The queues are applied whenever queue_size_max / WORK_SHARE bytes have been added. */
#define WORK_SHARE     8
#define BATCH_SIZE_MAX ((size_t)256 * 1024)
#define ARGS_SIZE      (REQUEST_ARGS_MAX * sizeof(struct bytes))

static int fail_at(struct replay *replay,
                   int err,
                   const struct replay_shard *shard,
                   raft_index index,
                   const char *problem)
{
    (void)snprintf(replay->error, sizeof replay->error, "log entry %" PRIu64 " of shard %u %s",
                   index, shard->machine.group, problem);
    return err;
}

/* ---- shards ---- */

static int find_or_load(struct replay *replay, group_id group, struct replay_shard **out_shard)
{
    *out_shard = replay_find(replay, group);
    if (*out_shard != NULL) {
        return Q_OK;
    }
    struct engine *engine = replay->options.engine;
    struct replay_shard *shard = heap_alloc(sizeof *shard);
    const int err = machine_recover(&shard->machine, engine, group, &replay->shared);
    if (err != Q_OK) {
        heap_free(shard);
        return err;
    }
    shard->machine.purge_max = replay->options.purge_max;
    shard->machine.work_max = replay->options.work_max;
    shard->queue = replay_queue_of(engine, group, shard->machine.meta.applied_index + 1);
    shard->last_stamp = shard->machine.meta.shard_time;
    shard->base_time = shard->machine.meta.shard_time;
    list_init(&shard->waiting_link);
    hash_table_add(&replay->by_group, &shard->link, group);
    ARRAY_APPEND(replay->shards, replay->shard_count, shard);
    *out_shard = shard;
    return Q_OK;
}

/* Sets a shard's initial members. They are in no log entry, but are part of the state that
 * checksums cover. */
static void set_founders(struct machine *machine, const struct cluster_members *founders)
{
    struct raft_configuration members = {.voter_count = founders->count};
    for (size_t i = 0; i < founders->count; i++) {
        size_t rank = 0;
        for (size_t other = 0; other < founders->count; other++) {
            rank += founders->nodes[other] < founders->nodes[i];
        }
        members.voters[rank] = founders->nodes[i];
    }
    machine_set_members(machine, &members);
}

/* Notes the shards that the map has gained, and the keyspaces that it has lost. */
static int follow_map(struct replay *replay)
{
    const struct cluster_map *map = replay->root->machine.map;
    const keyspace_id wanted = replay->options.keyspace;
    if (map->version == replay->map_version) {
        return Q_OK;
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        struct replay_shard *shard = NULL;
        const int err = find_or_load(replay, map->shards[i].group, &shard);
        if (err != Q_OK) {
            return err;
        }
        shard->last_version = map->version;
        if (shard->keyspace == KEYSPACE_NONE) {
            shard->keyspace = map->shards[i].keyspace;
            set_founders(&shard->machine, &map->shards[i].first);
            shard->index = map->shards[i].index;
            shard->since_version = replay->map_version == 0 ? 0 : map->version;
            shard->is_ignored = cluster_shard_is_leaderless(map, &map->shards[i]) ||
                                (wanted != KEYSPACE_NONE && shard->keyspace != wanted);
        }
    }
    for (size_t i = 0; i < replay->shard_count; i++) {
        struct replay_shard *shard = replay->shards[i];
        shard->is_ignored |=
            shard->keyspace != KEYSPACE_NONE && cluster_map_keyspace(map, shard->keyspace) == NULL;
    }
    replay->map_version = map->version;
    return Q_OK;
}

static int load_root(struct replay *replay)
{
    if (replay->root != NULL) {
        return Q_OK;
    }
    const int err = find_or_load(replay, CLUSTER_GROUP_ROOT, &replay->root);
    return err == Q_OK ? follow_map(replay) : err;
}

/* Whether to skip the shard's entries. The log may begin before the base backup, with entries of
 * shards that were removed by then. */
static bool is_ignored(const struct replay *replay, const struct replay_shard *shard)
{
    return shard->is_ignored || (shard->keyspace == KEYSPACE_NONE && shard != replay->root &&
                                 shard->machine.group < replay->root->machine.map->next_group);
}

/* ---- applying ---- */

static int apply_entry(struct replay *replay,
                       struct replay_shard *shard,
                       const struct raft_entry *entry)
{
    struct machine *machine = &shard->machine;
    const raft_index index = machine->meta.applied_index + 1;
    int err = machine_apply(machine, index, entry, &replay->reply);
    buf_recycle(&replay->reply, BATCH_SIZE_MAX);
    if (err == Q_EPROTO) {
        return fail_at(replay, err, shard, index,
                       "cannot be decoded: use the release that the cluster ran, or a later one");
    }
    if (err == Q_OK && machine->overlay.bytes > BATCH_SIZE_MAX) {
        err = machine_commit(machine);
    }
    return err == Q_OK && shard == replay->root ? follow_map(replay) : err;
}

static int pass_stops(struct replay *replay,
                      struct replay_shard *shard,
                      const struct raft_entry *entry)
{
    int err = Q_OK;
    while (err == Q_OK && shard->stop_count > 0 &&
           shard->stops[shard->stop_count - 1].index == shard->machine.meta.applied_index) {
        const struct replay_stop stop = {.machine = &shard->machine,
                                         .entry = entry,
                                         .command_count = shard->command_count,
                                         .tag = shard->stops[--shard->stop_count].tag};
        err = machine_commit(&shard->machine);
        err = err == Q_OK ? replay->options.on_stop(replay->options.context, &stop) : err;
    }
    return err;
}

/* Applies the first entry of the shard's queue. Returns Q_EAGAIN if it must wait. */
static int apply_first(struct replay *replay, struct replay_shard *shard)
{
    struct raft_entry entry;
    int err = replay_queue_peek(&shard->queue, &replay->entry_room, &entry);
    if (err != Q_OK) {
        return err;
    }
    const uint64_t time_ms = shard_time_at(&shard->machine.time, entry.hlc);
    if (time_ms > replay->options.until_ms && shard->queue.first > shard->rewind_index) {
        return Q_EAGAIN;
    }
    if (!replay_may_apply(replay, shard, &entry)) {
        /* Entries other than commands may carry the time of a clock that is not set yet. */
        if (entry.kind == RAFT_ENTRY_COMMAND && time_ms < replay->held_back_ms) {
            replay->held_back_ms = time_ms;
        }
        return Q_EAGAIN;
    }
    shard->command_count +=
        entry.kind == RAFT_ENTRY_COMMAND && request_peek_op(entry.payload) != OP_CHECKSUM;
    err = apply_entry(replay, shard, &entry);
    err = err == Q_OK ? pass_stops(replay, shard, &entry) : err;
    /* The next write may start a flush, which copies each large row several times. */
    buf_recycle(&replay->entry_room, BATCH_SIZE_MAX);
    buf_recycle(&shard->machine.value, BATCH_SIZE_MAX);
    return err == Q_OK ? replay_queue_trim(&shard->queue) : err;
}

static int apply_queue(struct replay *replay, struct replay_shard *shard)
{
    struct machine *machine = &shard->machine;
    const raft_index before = machine->meta.applied_index;
    int err = Q_OK;
    machine_borrow(machine, &replay->scratch);
    while (err == Q_OK && !replay_queue_is_empty(&shard->queue)) {
        err = shard->is_ignored ? replay_queue_trim(&shard->queue) : apply_first(replay, shard);
    }
    if (err == Q_OK || err == Q_EAGAIN) {
        err = machine->meta.applied_index > before ? machine_commit(machine) : Q_OK;
        machine_give_back(machine, &replay->scratch);
    }
    buf_recycle(&replay->scratch.value, BATCH_SIZE_MAX);
    return err;
}

static struct replay_shard *waiting_shard(struct list *link)
{
    return LIST_ITEM(link, struct replay_shard, waiting_link);
}

static int apply_queues(struct replay *replay)
{
    for (bool has_advanced = true; has_advanced;) {
        has_advanced = false;
        replay->held_back_ms = REPLAY_ALL_TIMES;
        for (struct list *link = replay->waiting.next; link != &replay->waiting;) {
            struct replay_shard *shard = waiting_shard(link);
            const raft_index before = shard->queue.first;
            const int err = apply_queue(replay, shard);
            if (err != Q_OK) {
                return err;
            }
            has_advanced |= shard->queue.first > before;
            link = link->next;
            if (replay_queue_is_empty(&shard->queue)) {
                list_remove(&shard->waiting_link);
            }
        }
    }
    buf_recycle(&replay->entry_room, BATCH_SIZE_MAX);
    replay->added_size = 0;
    return Q_OK;
}

static int spill_if_full(struct replay *replay)
{
    size_t size = 0;
    for (struct list *link = replay->waiting.next; link != &replay->waiting; link = link->next) {
        size += waiting_shard(link)->queue.memory.capacity;
    }
    int err = Q_OK;
    for (struct list *link = replay->waiting.next;
         err == Q_OK && size > replay->options.queue_size_max && link != &replay->waiting;
         link = link->next) {
        err = replay_queue_spill(&waiting_shard(link)->queue);
    }
    return err;
}

static bool rewinds_into_limit(const struct replay *replay, const struct raft_entry *entry)
{
    struct request request;
    return entry->kind == RAFT_ENTRY_COMMAND && request_peek_op(entry->payload) == OP_CLOCK &&
           request_decode(entry->payload, &request, replay->shared.args) == Q_OK && request.a > 0 &&
           (uint64_t)request.a <= replay->options.until_ms;
}

/* ---- completing decided transactions ---- */

/* Applies the COMMIT that the leader of the transaction's deciding (home) shard would send. Does
 * nothing if the COMMIT was already applied. */
static int deliver_commit(struct replay *replay,
                          struct attempt_id id,
                          const struct delivery *delivery)
{
    struct replay_shard *shard = replay_find(replay, delivery->group);
    if (shard == NULL || lock_owner_find(&shard->machine, id) == NULL) {
        return Q_OK;
    }
    struct buf head = {0};
    attempt_id_write(&head, id);
    buf_append_uint(&head, delivery->stamp, 8);
    const struct bytes args[] = {buf_bytes(&head), delivery->writes};
    const struct request commit = {.op = OP_COMMIT, .args = args, .arg_count = 2};
    const size_t size = request_encoded_size(&commit);
    uint8_t *payload = buf_reserve(&replay->entry_room, size);
    struct writer w = writer_of(payload, size);
    request_encode(&commit, &w);
    Q_CHECK(!w.failed);
    buf_deinit(&head);
    const struct raft_entry entry = {.term = shard->machine.meta.applied_term,
                                     .hlc = shard->machine.meta.shard_time + 1,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(payload, size)};
    machine_borrow(&shard->machine, &replay->scratch);
    int err = apply_entry(replay, shard, &entry);
    if (err == Q_OK) {
        err = machine_commit(&shard->machine);
        machine_give_back(&shard->machine, &replay->scratch);
    }
    return err;
}

static int roll_forward(struct replay *replay, const struct machine *home)
{
    int err = Q_OK;
    struct buf deliveries = {0};
    for (size_t row = 0; err == Q_OK && row < home->meta.layout.lock_rows; row++) {
        const struct lock_owner *decision = lock_owner_at(home, row);
        if (decision == NULL || decision->state != LOCK_COMMITTED) {
            continue;
        }
        buf_clear(&deliveries);
        err = lock_owner_read_deliveries(home, decision, &deliveries);
        struct delivery_iterator iterator = delivery_iterator_of(buf_bytes(&deliveries));
        for (struct delivery delivery; err == Q_OK && delivery_next(&iterator, &delivery);) {
            err = deliver_commit(replay, decision->head.id, &delivery);
        }
    }
    buf_deinit(&deliveries);
    return err;
}

/* ---- the interface ---- */

struct replay *replay_new(const struct replay_options *options)
{
    struct replay *replay = heap_alloc(sizeof *replay);
    replay->options = *options;
    replay->shared.args = pages_new(ARGS_SIZE);
    replay->shared.caches = machine_caches_new(0);
    list_init(&replay->shared.tables);
    list_init(&replay->waiting);
    return replay;
}

void replay_free(struct replay *replay)
{
    if (replay == NULL) {
        return;
    }
    for (size_t i = 0; i < replay->shard_count; i++) {
        machine_deinit(&replay->shards[i]->machine);
        replay_queue_deinit(&replay->shards[i]->queue);
        heap_free(replay->shards[i]->stops);
        heap_free(replay->shards[i]);
    }
    heap_free(replay->shards);
    hash_table_deinit(&replay->by_group);
    machine_scratch_deinit(&replay->scratch);
    machine_caches_free(replay->shared.caches);
    pages_free(replay->shared.args, ARGS_SIZE);
    buf_deinit(&replay->entry_room);
    buf_deinit(&replay->reply);
    heap_free(replay);
}

const char *replay_error(const struct replay *replay)
{
    return replay->error;
}

int replay_add_stop(struct replay *replay, group_id group, raft_index index, size_t tag)
{
    struct replay_shard *shard = NULL;
    const int err = find_or_load(replay, group, &shard);
    if (err != Q_OK || index <= shard->machine.meta.applied_index) {
        return err;
    }
    ARRAY_RESIZE(shard->stops, shard->stop_count + 1);
    size_t place = shard->stop_count++;
    for (; place > 0 && shard->stops[place - 1].index < index; place--) {
        shard->stops[place] = shard->stops[place - 1];
    }
    shard->stops[place] = (struct pending_stop){index, tag};
    return Q_OK;
}

int replay_add(struct replay *replay,
               group_id group,
               raft_index index,
               const struct raft_entry *entry)
{
    struct replay_shard *shard = NULL;
    int err = load_root(replay);
    err = err == Q_OK ? find_or_load(replay, group, &shard) : err;
    if (err != Q_OK || is_ignored(replay, shard) || index < shard->queue.end) {
        return err;
    }
    if (index > shard->queue.end) {
        return fail_at(replay, Q_ECORRUPT, shard, shard->queue.end, "is missing");
    }
    if (entry->hlc <= shard->last_stamp) {
        return fail_at(replay, Q_ECORRUPT, shard, index, "is older than the one before it");
    }
    if (replay_queue_is_empty(&shard->queue)) {
        list_append(&replay->waiting, &shard->waiting_link);
    }
    replay_queue_append(&shard->queue, entry);
    shard->last_stamp = entry->hlc;
    shard->rewind_index = rewinds_into_limit(replay, entry) ? index : shard->rewind_index;
    if (shard != replay->root && entry_may_write(entry, replay->shared.args)) {
        shard->write_stamp = entry->hlc;
    }
    replay->added_size += sizeof *entry + entry->payload.size;
    if (replay->added_size < replay->options.queue_size_max / WORK_SHARE) {
        return Q_OK;
    }
    err = apply_queues(replay);
    return err == Q_OK ? spill_if_full(replay) : err;
}

void replay_lift_limit(struct replay *replay)
{
    replay->options.until_ms = REPLAY_ALL_TIMES;
}

int replay_finish(struct replay *replay)
{
    int err = load_root(replay);
    err = err == Q_OK ? apply_queues(replay) : err;
    for (size_t i = 0; err == Q_OK && i < replay->shard_count; i++) {
        struct replay_shard *shard = replay->shards[i];
        replay_queue_deinit(&shard->queue);
        if (is_ignored(replay, shard)) {
            continue;
        }
        err = replay_moves_agree(replay, shard)
                  ? roll_forward(replay, &shard->machine)
                  : fail_at(replay, Q_ESTALE, shard, shard->queue.first - 1,
                            "is further in a reshard than the other shards: choose a later time");
    }
    machine_scratch_deinit(&replay->scratch);
    return err;
}

struct machine *replay_root(struct replay *replay)
{
    return &replay->root->machine;
}

uint64_t replay_held_back_ms(const struct replay *replay)
{
    return replay->held_back_ms;
}

uint64_t replay_left_out_ms(const struct replay *replay)
{
    uint64_t last_ms = 0;
    for (size_t i = 0; i < replay->shard_count; i++) {
        const struct replay_shard *shard = replay->shards[i];
        if (!is_ignored(replay, shard) && shard->write_stamp > shard->machine.meta.shard_time) {
            last_ms = max_u64(last_ms, shard_time_at(&shard->machine.time, shard->write_stamp));
        }
    }
    return last_ms;
}

bool replay_next_shard(const struct replay *replay,
                       keyspace_id keyspace,
                       size_t *at,
                       struct replay_position *out_position)
{
    while (*at < replay->shard_count) {
        const struct replay_shard *shard = replay->shards[(*at)++];
        if (shard->keyspace == keyspace && !shard->is_ignored) {
            *out_position = (struct replay_position){
                .group = shard->machine.group,
                .index = shard->queue.first - 1,
                .time_ms = machine_ms(&shard->machine),
                .command_count = shard->command_count,
                .is_rolled_forward = shard->machine.meta.applied_index >= shard->queue.first};
            return true;
        }
    }
    return false;
}
