/* Migrates slots from the shards that this node leads to their new shards (resharding.h). A "piece"
 * is one batch of slots, a "part" one entry of its rows, and a "taker" a target shard. Slots below
 * `passed` have moved; those from there to `frozen` are moving and accept no writes. */
#include "node/control/rebalance/resharding.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/locks.h"
#include "db/machine/migration/copy_format.h"
#include "db/pubsub/logged_messages.h"
#include "db/reply.h"
#include "node/background/pacer.h"
#include "node/context/context.h"
#include "node/control/rebalance/cleaners.h"
#include "node/control/rebalance/copy_sender.h"
#include "node/control/rebalance/lock_drain.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/map/map_change.h"
#include "node/router/request/requests.h"

/* A copy with this many bytes of changed rows does not wait for compactions. */
#define DIRTY_SIZE_MAX ((size_t)256 * 1024)
/* Timeout of an entry in this or another shard's log. */
#define ENTRY_MS 2000
/* Pause after a failure. */
#define PAUSE_MS 50
/* A migration begins only if each taker has answered within this time, plus the time that asking
 * the other takers takes. */
#define HEARD_MS 1000
/* Interval at which a leader that may not act yet is checked again. */
#define SOON_MS 10
/* Slots between two reports to group 0. */
#define REPORT_SLOTS (SLOT_COUNT / 8)
/* The flags of every OP_HAND_OVER. Frozen keys wait for these entries, so they delete as few keys
 * as possible. */
#define HAND_OVER_FLAGS                                                                            \
    (MIGRATION_BOUNDED | MIGRATION_KEEPS_FROZEN |                                                  \
     (int64_t)RESHARD_STEP_HALVINGS_MAX << CLEAN_HALVINGS_SHIFT)

struct resharding_job {
    struct control *control;
    struct replica *replica;      /* Borrowed. */
    struct list link;             /* In struct reshardings. */
    bool is_busy;                 /* `question` is in flight. */
    struct node_request question; /* An entry for this shard's log or a taker's. */
    bool is_reporting;
    struct map_change report;
    bool has_begun; /* Group 0 knows that the migration has begun. */
    uint16_t reported;
    struct buf plan;  /* Owned. */
    uint64_t reshard; /* The reshard that `plan` is for; 0 without a plan. */
    /* Probing the takers before the migration begins. */
    bool *takes;        /* Owned, by shard index: the shard takes keys from this one. */
    uint64_t *heard_ms; /* Owned, by shard index: when the shard last answered. */
    uint64_t asked_ms;  /* When the newest probe was sent. */
    uint64_t answer_ms; /* The longest recent response time of a taker. */
    uint16_t taker;     /* The taker that got the newest probe. */
    uint64_t began_ms;  /* When the current piece was frozen; 0 = none is. */
    uint64_t wait_until_ms;
    struct lock_drain drain;
    struct copy_sender *sender; /* Owned; NULL until the first copy. */
    struct cleaners cleaners;
};

static const uint32_t pauses_ms[RESHARDING_PAUSES] = {1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 0};

uint32_t resharding_pause_ms(size_t place)
{
    Q_CHECK(place < RESHARDING_PAUSES);
    return pauses_ms[place];
}

const struct resharding_stats *node_resharding_stats(const struct control *control)
{
    return &control->rebalance->resharding.stats;
}

static void note_pause(struct resharding_stats *stats, uint64_t ms)
{
    size_t place = 0;
    while (place + 1 < RESHARDING_PAUSES && ms > pauses_ms[place]) {
        place++;
    }
    stats->pauses[place]++;
    stats->pause_max_ms = ms > stats->pause_max_ms ? ms : stats->pause_max_ms;
}

/* ---- starting and ending jobs ---- */

/* Returns the shard's keyspace if the shard has slots to migrate, else NULL. */
static const struct cluster_keyspace *keyspace_of(const struct replica *replica)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    const bool gives = keyspace != NULL && keyspace->next_count > 0 &&
                       shard->index < keyspace->shard_count && shard->passed < SLOT_COUNT;
    return gives ? keyspace : NULL;
}

/* Whether the shard's reshard has finished in the map, and its state machine has yet to be told. A
 * cancelled reshard needs nothing, because no key has moved. */
static bool needs_settling(const struct replica *replica)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    const struct slot_ownership *ownership = &replica->machine.ownership;
    return keyspace != NULL && keyspace->next_count == 0 && !replica_is_installing(replica) &&
           ownership->tables != NULL && migration_job(ownership) <= map->version &&
           migration_tables_lead_to(ownership->tables, keyspace) &&
           !migration_is_settled(ownership);
}

void resharding_leave(struct control *control, struct replica *replica)
{
    struct resharding_job *job = replica->resharding;
    if (job == NULL) {
        return;
    }
    list_remove(&job->link);
    /* Requests in flight may still be applied, which is correct under any leader. */
    router_change_map_cancel(control->router, &job->report);
    if (job->is_busy) {
        router_cancel(control->router, &job->question);
    }
    cleaners_cancel(&job->cleaners);
    lock_drain_reset(&job->drain);
    copy_sender_free(job->sender);
    buf_deinit(&job->plan);
    heap_free(job->takes);
    heap_free(job->heard_ms);
    heap_free(job);
    replica->resharding = NULL;
}

void resharding_wake_at(struct control *control, uint64_t at_ms)
{
    if (at_ms < control->rebalance->resharding.at_ms) {
        control->rebalance->resharding.at_ms = at_ms;
    }
}

/* `keyspace` is NULL if the job only tells the shard that the reshard is over. */
static void begin_job(struct control *control,
                      struct replica *replica,
                      const struct cluster_keyspace *keyspace)
{
    struct resharding_job *job = heap_alloc(sizeof *job);
    job->control = control;
    job->replica = replica;
    job->drain.replica = replica;
    job->cleaners.control = control;
    if (keyspace != NULL) {
        job->reshard = keyspace->reshard;
        migration_plan(&job->plan, control->ctx->view.map, keyspace);
        job->takes = heap_alloc(keyspace->next_count * sizeof *job->takes);
        job->heard_ms = heap_alloc(keyspace->next_count * sizeof *job->heard_ms);
    }
    replica->resharding = job;
    list_init(&job->link);
    list_append(&control->rebalance->resharding.jobs, &job->link);
    resharding_wake_at(control, control->ctx->now_ms);
}

void resharding_schedule(struct control *control, struct replica *replica)
{
    const struct cluster_keyspace *keyspace = keyspace_of(replica);
    const struct resharding_job *job = replica->resharding;
    const bool has_work = keyspace != NULL || needs_settling(replica);
    /* A job is for one reshard, or only for settling one. This node may also have missed the map
     * versions between a cancelled reshard and the next one. */
    const bool is_other = job != NULL && job->reshard != (keyspace != NULL ? keyspace->reshard : 0);
    if (!has_work || is_other || replica->raft.role != RAFT_LEADER) {
        resharding_leave(control, replica);
    }
    if (has_work && replica->raft.role == RAFT_LEADER && replica->resharding == NULL) {
        begin_job(control, replica, keyspace);
    }
}

void resharding_follow_map(struct control *control)
{
    for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
        resharding_schedule(control, groups_replica_at(control->groups, i));
    }
}

/* ---- answers ---- */

static bool is_ok(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    return reply_read(&r, &item) && item.kind == REPLY_STATUS;
}

static void on_reply(struct resharding_job *job, bool is_good)
{
    struct control *control = job->control;
    job->is_busy = false;
    if (!is_good) {
        Q_MARK(RESHARDING_AGAIN);
        job->wait_until_ms = control->ctx->now_ms + PAUSE_MS;
    }
    resharding_wake_at(control, is_good ? control->ctx->now_ms : job->wait_until_ms);
}

static void submit_request(struct resharding_job *job,
                           group_id group,
                           const struct request *request,
                           void (*done)(struct node_request *request, struct bytes reply))
{
    job->is_busy = true;
    job->question = (struct node_request){
        .request = *request,
        .timeout_ms = ENTRY_MS,
        .done = done,
        .owner = job,
        .is_part = true,
    };
    request_submit(job->control->router, &job->question, group);
}

/* ---- the source's log ---- */

static void entry_applied(struct node_request *request, struct bytes reply)
{
    struct resharding_job *job = request->owner;
    if (is_ok(reply) && job->replica->machine.ownership.frozen == 0) {
        job->began_ms =
            0; /* The entry has only unpacked request ids (db/machine/request_ids/id_store.h). */
    }
    lock_drain_reset(&job->drain);
    on_reply(job, is_ok(reply));
}

/* Proposes an entry that says: slots below `passed` have moved, and those below `frozen` are
 * moving. */
static void write_entry(struct resharding_job *job, uint16_t passed, uint16_t frozen)
{
    const struct replica *replica = job->replica;
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    const struct bytes args[] = {buf_bytes(&job->plan)};
    const struct request request = {
        .op = OP_HAND_OVER,
        .keyspace = shard->keyspace,
        .a = shard->index,
        .b = passed | (int64_t)frozen << 16 | HAND_OVER_FLAGS,
        .args = args,
        .arg_count = 1,
    };
    submit_request(job, replica->group, &request, entry_applied);
}

/* Call once all takers have the piece. Gives up its slots. */
static void pass_ownership(struct resharding_job *job)
{
    struct control *control = job->control;
    const uint64_t took_ms = control->ctx->now_ms - job->began_ms;
    const uint16_t end = copy_sender_status(job->sender)->end;
    const uint64_t size = copy_sender_status(job->sender)->produced;
    copy_sender_reset(job->sender);
    if (size > 0) {
        note_pause(&control->rebalance->resharding.stats, took_ms);
    }
    control->rebalance->resharding.stats.pieces++;
    control->rebalance->resharding.stats.bytes += size;
    job->began_ms = 0;
    pacer_note_freeze(control->ctx->pacer, took_ms);
    write_entry(job, end, end);
}

/* ---- the takers' logs ---- */

static group_id group_at(const struct cluster_map *map, keyspace_id keyspace, uint16_t index)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace && map->shards[i].index == index) {
            return map->shards[i].group;
        }
    }
    Q_CHECK(false); /* A valid map has both the old and the new shards. */
    return CLUSTER_GROUP_ROOT;
}

void resharding_submit_part(struct control *control,
                            const struct replica *replica,
                            struct node_request *request,
                            struct migration_head head,
                            struct bytes copy_head,
                            struct bytes rows)
{
    const struct cluster_map *map = control->ctx->view.map;
    const keyspace_id keyspace = cluster_map_shard(map, replica->group)->keyspace;
    const struct machine *machine = &replica->machine;
    const bool is_staged = copy_head.size > 0;
    head.giver = machine->ownership.index;
    head.id_evicted_ms = machine->meta.id_evicted_ms;
    head.evicted = machine->time.evicted;
    uint8_t encoded[MIGRATION_HEAD_SIZE_MAX];
    struct writer w = writer_of(encoded, sizeof encoded);
    migration_head_write(&w, &head);
    Q_CHECK(!w.failed);
    struct buf position = {0}; /* Orders the source's pub/sub messages before the taker's. */
    const hlc_time last_message = message_stamp_bound(machine);
    log_position_write(&position, (struct log_position){machine->group, last_message});
    const struct bytes args[] = {buf_bytes(&machine->ownership.tables->plan),
                                 bytes_of(encoded, writer_size(&w)), copy_head, rows,
                                 buf_bytes(&position)};
    uint8_t dependencies[TOKEN_SIZE_MAX];
    struct writer p = writer_of(dependencies, sizeof dependencies);
    if (machine->dependencies != NULL) {
        token_encode(machine->dependencies, &p); /* The keys' causal dependencies move with them. */
    }
    const hlc_time now = shard_time_stamp(&machine->time, machine_ms(machine));
    request->request = (struct request){
        .op = is_staged ? OP_STAGE : OP_TAKE,
        .keyspace = keyspace,
        .token = bytes_of(dependencies, writer_size(&p)),
        .a = (int64_t)(now > machine->meta.shard_time ? now : machine->meta.shard_time),
        .b = (int64_t)machine->time.offset_ms,
        .args = args,
        .arg_count = is_staged ? 4 + (size_t)(head.is_last && last_message != 0) : 3,
    };
    request->is_part = true;
    request_submit(control->router, request, group_at(map, keyspace, head.index));
    buf_deinit(&position);
}

static void on_probe_reply(struct node_request *request, struct bytes reply)
{
    struct resharding_job *job = request->owner;
    const bool is_good = is_ok(reply);
    if (is_good) {
        const uint64_t now_ms = job->control->ctx->now_ms;
        const uint64_t took_ms = now_ms - job->asked_ms;
        job->heard_ms[job->taker] = now_ms;
        job->answer_ms = took_ms > job->answer_ms / 2 ? took_ms : job->answer_ms / 2;
    }
    on_reply(job, is_good);
}

static void send_probe(struct resharding_job *job, uint16_t taker)
{
    const struct bytes none = bytes_of(NULL, 0);
    job->is_busy = true;
    job->taker = taker;
    job->asked_ms = job->control->ctx->now_ms;
    job->question =
        (struct node_request){.timeout_ms = ENTRY_MS, .done = on_probe_reply, .owner = job};
    resharding_submit_part(job->control, job->replica, &job->question,
                           (struct migration_head){.index = taker}, none, none);
}

/* Whether all takers have answered recently. If not, probes one of them: a new shard may have no
 * leader yet, and until it has one the reshard can be cancelled. Takers are probed one at a time,
 * so over slow links the first answer may be old when the last one arrives. */
static bool takers_are_there(struct resharding_job *job, const struct cluster_keyspace *keyspace)
{
    const struct slot_ownership *ownership = &job->replica->machine.ownership;
    const uint64_t now_ms = job->control->ctx->now_ms;
    migration_takers(ownership, ownership->passed, SLOT_COUNT, job->takes);
    uint64_t lately_ms = HEARD_MS;
    for (uint16_t i = 0; i < keyspace->next_count; i++) {
        lately_ms += job->takes[i] ? 2 * job->answer_ms : 0; /* Allow for varying response times. */
    }
    for (uint16_t i = 0; i < keyspace->next_count; i++) {
        if (job->takes[i] && (job->heard_ms[i] == 0 || now_ms > job->heard_ms[i] + lately_ms)) {
            send_probe(job, i);
            return false;
        }
    }
    return true;
}

/* Tells the shard that the reshard is over. It uses the shard's own plan, because the map no longer
 * has it. */
static void settle_migration(struct resharding_job *job)
{
    struct replica *replica = job->replica;
    const struct slot_ownership *ownership = &replica->machine.ownership;
    const struct bytes args[] = {buf_bytes(&ownership->tables->plan)};
    const struct request request = {
        .op = OP_HAND_OVER,
        .keyspace = cluster_map_shard(replica->ctx->view.map, replica->group)->keyspace,
        .a = ownership->index,
        .b = SLOT_COUNT | (int64_t)SLOT_COUNT << 16 | MIGRATION_SETTLE | HAND_OVER_FLAGS,
        .args = args,
        .arg_count = 1,
    };
    submit_request(job, replica->group, &request, entry_applied);
}

/* Whether any shard here is migrating a piece. Only one does at a time, because pieces would slow
 * each other while their keys are frozen. A piece that makes no progress does not block others. */
static bool is_giving(const struct control *control)
{
    for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
        const struct resharding_job *job = groups_replica_at(control->groups, i)->resharding;
        if (job == NULL || job->drain.phase == DRAIN_BLOCKED) {
            continue;
        }
        const uint64_t active_ms = copy_sender_status(job->sender) != NULL
                                       ? copy_sender_progress_ms(job->sender)
                                       : job->began_ms;
        if (active_ms > 0 && control->ctx->now_ms < active_ms + HEARD_MS) {
            return true;
        }
    }
    return false;
}

/* ---- copying before the freeze ---- */

/* Whether work should wait for the engine's compactions: the running `copy` or, if that is NULL,
 * new copies and deletions. */
static bool awaits_compactions(const struct control *control, const struct slot_copy_status *copy)
{
    /* A copy with many changed rows must not wait, or it would have ever more to send. */
    const bool can_wait = copy == NULL || (!copy->is_scanned && copy->dirty_size < DIRTY_SIZE_MAX);
    const bool are_behind = can_wait && disk_compactions_are_behind(control->groups);
    return pacer_awaits_compactions(control->ctx->pacer, are_behind);
}

/* Deletes the keys that have moved, in parallel with the copy of the next ones. */
static void delete_migrated(struct resharding_job *job,
                            const struct cluster_keyspace *keyspace,
                            struct reshard_step *paced)
{
    const struct slot_ownership *ownership = &job->replica->machine.ownership;
    if (ownership->cleaned >= (uint64_t)ownership->passed << KEY_PLACE_HASH_BITS ||
        ownership->frozen > ownership->passed || paced->rests ||
        awaits_compactions(job->control, NULL)) {
        return;
    }
    paced->is_taken = cleaners_submit(&job->cleaners, job->replica, keyspace->id, paced->halvings);
}

static void copy_slots(struct resharding_job *job, struct reshard_step *paced)
{
    struct control *control = job->control;
    const struct slot_ownership *ownership = &job->replica->machine.ownership;
    const bool is_frozen = ownership->frozen > ownership->passed;
    if (!is_frozen) {
        job->began_ms = 0;
    } else if (job->began_ms == 0) {
        job->began_ms = control->ctx->now_ms;
    }
    if (!is_frozen && copy_sender_status(job->sender) == NULL && is_giving(control)) {
        lock_drain_reset(&job->drain);
        return;
    }
    if (job->sender == NULL) {
        job->sender = copy_sender_new(control, job->replica, &job->drain);
    }
    paced->rests |= awaits_compactions(control, copy_sender_status(job->sender));
    const enum copy_state state = copy_sender_step(job->sender, paced);
    const struct slot_copy_status *status = copy_sender_status(job->sender);
    if (is_frozen || status == NULL) {
        lock_drain_reset(&job->drain);
    } else if (lock_drain_step(&job->drain, status->end, state == COPY_CAUGHT_UP)) {
        job->began_ms = control->ctx->now_ms;
        write_entry(job, ownership->passed, status->end);
    }
    if (state == COPY_WORKING) {
        resharding_wake_at(control, control->ctx->now_ms);
    } else if (state == COPY_DELIVERED) {
        pass_ownership(job);
    }
}

static void move_keys(struct resharding_job *job, const struct cluster_keyspace *keyspace)
{
    struct control *control = job->control;
    struct pacer *pacer = control->ctx->pacer;
    pacer_note_served(pacer, requests_load(control->router).served_total);
    struct reshard_step paced = {.rests = pacer_reshard_rests(pacer)};
    paced.halvings = pacer_reshard_halvings(pacer);
    if (paced.rests) {
        resharding_wake_at(control, pacer_reshard_due_ms(pacer));
    }
    delete_migrated(job, keyspace, &paced);
    if (job->replica->machine.ownership.passed < SLOT_COUNT) {
        copy_slots(job, &paced);
    }
    if (paced.is_taken) {
        pacer_note_reshard_step(pacer);
    }
}

/* ---- group 0 ---- */

static void reported(struct map_change *change)
{
    struct resharding_job *job = change->owner;
    job->is_reporting = false;
    job->has_begun = job->has_begun || change->result == Q_OK;
    if (change->result != Q_OK) {
        job->reported = 0;
        job->wait_until_ms = job->control->ctx->now_ms + PAUSE_MS;
    }
    resharding_wake_at(job->control, job->control->ctx->now_ms + SOON_MS);
}

static void report(struct resharding_job *job,
                   const struct cluster_keyspace *keyspace,
                   uint16_t passed)
{
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_PASSED,
        .group = job->replica->group,
        .epoch = keyspace->reshard,
        .passed = passed,
    };
    job->is_reporting = true;
    job->reported = passed;
    job->report.done = reported;
    job->report.owner = job;
    router_change_map(job->control->router, &job->report, &command, 0);
}

/* ---- steps ---- */

static bool may_act(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return raft->commit_index >= raft->term_start_index &&
           raft->applied_index >= raft->term_start_index && raft->transfer_target == NODE_NONE &&
           replica_is_usable(replica);
}

static void run_migration_step(struct resharding_job *job, const struct cluster_keyspace *keyspace)
{
    const struct slot_ownership *ownership = &job->replica->machine.ownership;
    if (keyspace == NULL) {
        settle_migration(job);
    } else if (locks_hold_shard(&job->replica->machine)) {
        /* The holder could not renew its lock once the shard takes part in the reshard. */
        job->wait_until_ms = job->control->ctx->now_ms + SOON_MS;
    } else if (migration_job(ownership) < keyspace->reshard) {
        write_entry(job, 0, 0);
    } else if (migration_job(ownership) > keyspace->reshard) {
        job->wait_until_ms = job->control->ctx->now_ms + PAUSE_MS; /* This node's map is behind. */
    } else if (ownership->passed == ownership->frozen && shard_clock_is_ahead(job->replica)) {
        /* The shard's clock must be rewound first, or its time would spread to the takers. */
        lock_drain_reset(&job->drain);
        job->wait_until_ms = job->control->ctx->now_ms + PAUSE_MS;
    } else if (!job->has_begun && ownership->frozen > 0) {
        job->has_begun = true; /* An earlier leader has reported it, or nothing would be frozen. */
    } else if (!job->has_begun) {
        /* After this report, the reshard cannot be cancelled. */
        if (takers_are_there(job, keyspace)) {
            report(job, keyspace, ownership->passed);
        }
    } else if (!migration_is_done(ownership)) {
        move_keys(job, keyspace);
    } else if (ownership->index >= keyspace->next_count &&
               job->replica->machine.meta.layout.lock_rows > 0) {
        /* A shard is removed only after its transactions have ended. It takes no new lock. */
        job->wait_until_ms = job->control->ctx->now_ms + 1;
    } else {
        report(job, keyspace, SLOT_COUNT);
    }
}

static void advance_reshard(struct control *control, struct replica *replica)
{
    struct resharding_job *job = replica->resharding;
    const struct cluster_keyspace *keyspace = keyspace_of(replica);
    const bool gives = buf_size(&job->plan) > 0;
    if (gives != (keyspace != NULL) || (!gives && !needs_settling(replica)) ||
        replica->raft.role != RAFT_LEADER) {
        resharding_schedule(control, replica);
        return;
    }
    if (job->is_busy) {
        return;
    }
    const uint16_t passed = replica->machine.ownership.passed;
    const bool is_final = !gives || passed == SLOT_COUNT || !job->has_begun;
    if (job->is_reporting && is_final) {
        return; /* The report's answer wakes the job. */
    }
    if (control->ctx->now_ms < job->wait_until_ms || !may_act(replica)) {
        const bool rests = control->ctx->now_ms < job->wait_until_ms;
        resharding_wake_at(control, rests ? job->wait_until_ms : control->ctx->now_ms + SOON_MS);
        return;
    }
    if (!is_final && !job->is_reporting && passed >= job->reported + REPORT_SLOTS &&
        migration_job(&replica->machine.ownership) == keyspace->reshard) {
        report(job, keyspace, passed);
    }
    run_migration_step(job, keyspace);
    resharding_wake_at(control, control->ctx->now_ms + SOON_MS);
}

void resharding_init(struct control *control)
{
    list_init(&control->rebalance->resharding.jobs);
    control->rebalance->resharding.at_ms = UINT64_MAX;
}

void resharding_turn(struct control *control)
{
    struct reshardings *all = &control->rebalance->resharding;
    if (control->ctx->now_ms < all->at_ms) {
        return;
    }
    all->at_ms = UINT64_MAX;
    /* Iterate over a separate list, because a step may end its job. */
    struct list now;
    list_take_all(&now, &all->jobs);
    struct list *link = list_first(&now);
    while (link != NULL) {
        list_remove(link);
        list_append(&all->jobs, link);
        advance_reshard(control, LIST_ITEM(link, struct resharding_job, link)->replica);
        link = list_first(&now);
    }
}

uint64_t resharding_deadline(const struct control *control)
{
    return control->rebalance->resharding.at_ms;
}
