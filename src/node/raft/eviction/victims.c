#include "node/raft/eviction/victims.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/eviction/usage.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

/* The records of all shards may take this part of the memory budget, or else a fixed size, and at
 * most this part of maxmemory. */
#define MEMORY_PART      8
#define UNBUDGETED_BYTES ((uint64_t)256 * 1024 * 1024)

/* The limits of one call of victims_choose. */
#define CHOICE_VISITS_MAX 8192
#define CHOICE_MS_MAX     2

#define REVIEW_MS    1000 /* How often idle shards get their share of the memory. */
#define SHRINK_STEPS 256  /* Calls of accesses_shrink in one turn. */
#define REPORT_MS    20   /* How often followers report their reads. */
/* For this long, a new leader has seen too few reads to know the hot keys. */
#define LEARNING_MS 10000

/* What the node keeps for one shard with a policy, while its replica has one role. */
struct shard_victims {
    struct groups *groups;
    group_id group;
    struct list link;          /* In `shards` or `shrinking`. */
    struct accesses *accesses; /* One reference; the replica's machine has another. */
    uint64_t noted_size;       /* This shard's parts of the node's sums. */
    uint64_t noted_keys;
    /* Only for the leader: */
    struct picker *picker;  /* Owned; NULL until it is needed. */
    struct bulk_scan *scan; /* Owned; comes with `picker`. */
    raft_index chosen_for;  /* The log entry for which victims were last chosen. */
    hlc_time inherited_to;  /* Shard time when it took over from another leader; else 0. */
};

struct victims {
    struct list shards;
    struct list shrinking; /* Shards that may have memory to free. */
    struct list reporters; /* Records of followers that have reads to report. */
    uint64_t size;
    uint64_t key_count; /* Covered keys of the shards that are led here. */
    uint64_t review_at_ms;
    uint64_t report_at_ms;
};

static struct shard_victims *shard_at(struct list *link)
{
    return LIST_ITEM(link, struct shard_victims, link);
}

/* Returns NULL once the replica has left the shard's record, or is gone. */
static struct replica *replica_of(const struct shard_victims *shard)
{
    struct replica *replica = groups_replica(shard->groups, shard->group);
    return replica != NULL && replica->machine.accesses == shard->accesses ? replica : NULL;
}

/* ---- memory ---- */

/* Updates the node's sums, and gives the shard a share of the memory in proportion to its keys. */
static void note_use(struct shard_victims *shard, uint64_t key_count)
{
    struct victims *victims = shard->groups->victims;
    victims->key_count = victims->key_count - shard->noted_keys + key_count;
    shard->noted_keys = key_count;
    const struct node_context *ctx = shard->groups->ctx;
    const uint64_t by_budget =
        ctx->ledger->capacity != 0 ? ctx->ledger->capacity / MEMORY_PART : UNBUDGETED_BYTES;
    const uint64_t limit = min_nonzero(by_budget, ctx->maxmemory / MEMORY_PART);
    /* Until the next call, a shard with no keys may gain a batch of them. */
    const double part = (double)(key_count + 1) / (double)(victims->key_count + 1);
    accesses_set_limit(shard->accesses, (uint64_t)((double)limit * part));
    const uint64_t size =
        sizeof *shard + accesses_size(shard->accesses) +
        (shard->picker != NULL ? sizeof *shard->picker + picker_size(shard->picker) : 0);
    victims->size = victims->size - shard->noted_size + size;
    shard->noted_size = size;
}

static void note_replica(struct shard_victims *shard, const struct replica *replica)
{
    note_use(shard, shard->accesses->options.reporters == NULL
                        ? accesses_covered_keys(&replica->machine)
                        : 0);
}

static void free_shard(struct shard_victims *shard)
{
    struct victims *victims = shard->groups->victims;
    bulk_scan_free(shard->scan);
    if (shard->picker != NULL) {
        picker_deinit(shard->picker);
        heap_free(shard->picker);
    }
    accesses_close(shard->accesses);
    accesses_release(shard->accesses);
    victims->size -= shard->noted_size;
    victims->key_count -= shard->noted_keys;
    list_remove(&shard->link);
    heap_free(shard);
}

/* Frees the unused memory of the first shards in `shrinking`, and those that no replica uses. */
static void shrink_shards(struct victims *victims)
{
    for (size_t step = 0; step < SHRINK_STEPS && !list_is_empty(&victims->shrinking); step++) {
        struct shard_victims *shard = shard_at(victims->shrinking.next);
        const struct replica *replica = replica_of(shard);
        if (replica != NULL) {
            note_replica(shard, replica);
        } else {
            accesses_close(shard->accesses);
            note_use(shard, 0);
        }
        if (accesses_shrink(shard->accesses)) {
            continue;
        }
        /* Cancelling a slice would wait for its thread. The next review comes back. */
        if (replica == NULL && (shard->scan == NULL || !bulk_scan_is_running(shard->scan))) {
            free_shard(shard);
        } else {
            list_remove(&shard->link);
            list_append(&victims->shards, &shard->link);
        }
    }
}

/* ---- scans ---- */

/* Writers wait for victims, so a slice that those need does not wait for the pacer. */
static void end_picking(struct shard_victims *shard, const struct replica *replica)
{
    if (shard->picker->slice == SLICE_WANTED) {
        bulk_scan_request(shard->scan, shard->picker->is_awaited ? 0 : BULK_SCAN_PATIENT);
    }
    note_replica(shard, replica);
}

/* Stops counting victims as pending once their entry is applied. If that entry was never proposed,
 * the last entry of the log takes its place. */
static void end_pending(struct shard_victims *shard, const struct replica *replica)
{
    if (replica->raft.applied_index >= min_u64(shard->chosen_for, replica->raft.log.last_index)) {
        shard->picker->pending_count = 0;
    }
}

static bool begin_slice(void *owner)
{
    struct shard_victims *shard = owner;
    const struct replica *replica = replica_of(shard);
    if (replica != NULL) {
        picker_begin_slice(shard->picker, &replica->machine);
    }
    return replica != NULL;
}

static int read_slice(void *owner, struct engine *view)
{
    struct shard_victims *shard = owner;
    return candidate_scan_read(&shard->picker->scan, view);
}

static void end_slice(void *owner, int err)
{
    struct shard_victims *shard = owner;
    struct replica *replica = replica_of(shard);
    if (replica != NULL) {
        end_pending(shard, replica);
        picker_end_slice(shard->picker, &replica->machine, err == Q_OK);
        end_picking(shard, replica);
    }
}

/* Returns the state of a leader whose shard has a policy, ready for its picker; else NULL. */
static struct shard_victims *begin_picking(struct replica *replica)
{
    static const struct bulk_scan_ops OPS = {begin_slice, read_slice, end_slice};
    struct accesses *accesses = replica->machine.accesses;
    if (accesses == NULL || accesses->options.reporters != NULL) {
        return NULL;
    }
    struct shard_victims *shard = accesses->owner;
    if (shard->picker == NULL) {
        /* A key that is older than an evicted one has been used since. Without such a victim, as
         * after a restart, any key may be hot, and the oldest ones are likely to be. */
        const bool is_learning =
            accesses_clock(accesses).now_ms < accesses->began_at_ms + LEARNING_MS;
        if (accesses->presumed_hot_to == 0 && is_learning) {
            accesses->presumed_hot_to = shard->inherited_to;
        }
        shard->picker = heap_alloc(sizeof *shard->picker);
        shard->scan = bulk_scan_new(replica->ctx, JOB_EVICTION, &OPS, shard);
        picker_start(shard->picker, &replica->machine);
        end_picking(shard, replica);
    }
    end_pending(shard, replica);
    return shard;
}

/* ---- choosing ---- */

/* Steps until the pick is done, or the call has had its share of the turn. */
static enum pick_status run_picker(struct picker *picker,
                                   struct replica *replica,
                                   struct pick *pick)
{
    const struct env *env = replica->ctx->env;
    const uint64_t until_ms = env->monotonic_ms(env->context) + CHOICE_MS_MAX;
    const bool is_try = env->fetcher != NULL && picker_avoids_disk(picker, &replica->machine);
    if (is_try) {
        env->fetcher->begin_try(env->fetcher->context);
    }
    enum pick_status status = PICK_MORE;
    int err = Q_OK;
    while (err == Q_OK && status == PICK_MORE && pick->visits < CHOICE_VISITS_MAX &&
           env->monotonic_ms(env->context) < until_ms) {
        err = picker_step(picker, &replica->machine, pick, &status);
    }
    struct engine_miss miss;
    if (is_try) {
        (void)env->fetcher->end_try(env->fetcher->context, &miss); /* The picker scans instead. */
    }
    node_check_read(replica->ctx, err);
    return err == Q_OK ? status : PICK_WAITS;
}

enum pick_status victims_choose(struct replica *replica, struct pick *pick)
{
    Q_CHECK(replica->machine.overlay.operation_count == 0 &&
            pick->count_max <= EVICTION_VICTIMS_MAX);
    victims_follow(replica);
    struct shard_victims *shard = begin_picking(replica);
    if (shard == NULL) {
        return PICK_NONE;
    }
    const enum pick_status status = run_picker(shard->picker, replica, pick);
    shard->chosen_for = pick->count > 0 ? replica->raft.log.last_index + 1 : shard->chosen_for;
    end_picking(shard, replica);
    return status;
}

uint64_t victims_rank(struct replica *replica)
{
    const struct shard_victims *shard = begin_picking(replica);
    return shard != NULL ? picker_rank(shard->picker, &replica->machine) : 0;
}

/* ---- life cycle ---- */

void victims_init(struct groups *groups)
{
    groups->victims = heap_alloc(sizeof *groups->victims);
    list_init(&groups->victims->shards);
    list_init(&groups->victims->shrinking);
    list_init(&groups->victims->reporters);
}

static void review_shards(struct victims *victims)
{
    while (!list_is_empty(&victims->shards)) {
        struct list *link = victims->shards.next;
        list_remove(link);
        list_append(&victims->shrinking, link);
    }
}

void victims_deinit(struct groups *groups)
{
    review_shards(groups->victims);
    while (!list_is_empty(&groups->victims->shrinking)) {
        free_shard(shard_at(groups->victims->shrinking.next));
    }
    heap_free(groups->victims);
}

static void attach(struct replica *replica, struct accesses_options options, bool takes_over)
{
    struct shard_victims *shard = heap_alloc(sizeof *shard);
    shard->groups = replica->groups;
    shard->group = replica->group;
    list_append(&replica->groups->victims->shards, &shard->link);
    options.now_ms = &replica->ctx->now_ms;
    options.seed = prng_next(&replica->ctx->prng);
    shard->accesses = accesses_new(options);
    shard->accesses->owner = shard;
    shard->accesses->presumed_hot_to = replica->machine.newest_victim;
    shard->inherited_to = takes_over ? replica->machine.meta.shard_time : 0;
    replica->machine.accesses = accesses_share(shard->accesses);
}

static void detach(struct replica *replica)
{
    struct shard_victims *shard = replica->machine.accesses->owner;
    accesses_release(replica->machine.accesses);
    replica->machine.accesses = NULL;
    list_remove(&shard->link);
    list_append(&replica->groups->victims->shrinking, &shard->link);
}

void victims_follow(struct replica *replica)
{
    struct machine *machine = &replica->machine;
    const enum eviction_policy policy = machine_eviction_policy(machine);
    if (policy == EVICTION_NONE && machine->accesses == NULL) {
        return;
    }
    struct list *reporters =
        replica->raft.role == RAFT_LEADER ? NULL : &replica->groups->victims->reporters;
    const bool has_other_role =
        machine->accesses != NULL && machine->accesses->options.reporters != reporters;
    if (has_other_role ||
        (machine->accesses != NULL && machine->accesses->options.policy != policy)) {
        detach(replica);
    }
    if (policy == EVICTION_NONE) {
        return;
    }
    if (machine->accesses == NULL) {
        attach(replica, (struct accesses_options){.policy = policy, .reporters = reporters},
               has_other_role);
    }
    if (reporters == NULL) {
        const struct env *env = replica->ctx->env;
        machine->accesses->wall_offset_ms = env->wall_ms(env->context) - replica->ctx->now_ms;
        const struct shard_usage *usage = usage_of_shard(replica->groups->eviction, replica->group);
        machine->accesses->quota = usage != NULL ? usage->keyspace->quota : 0;
        note_replica(machine->accesses->owner, replica);
    }
}

/* ---- the reads of followers ---- */

/* A report that cannot be sent is lost, which only makes the leader's record less exact. */
static void send_report(struct groups *groups, struct accesses *accesses)
{
    const struct replica *replica = replica_of(accesses->owner);
    const node_id to = replica != NULL ? replica->raft.leader : NODE_NONE;
    struct buf *out = to != NODE_NONE && to != groups->ctx->self
                          ? links_send_begin(groups->links, to, PEER_ACCESSES)
                          : NULL;
    if (out != NULL) {
        buf_append_uint(out, replica->group, sizeof(group_id));
        buf_append(out, buf_bytes(&accesses->report));
        links_send_end(groups->links, to);
    }
    accesses_clear(accesses);
}

void victims_receive(struct groups *groups, struct reader *r)
{
    const struct replica *replica = groups_replica(groups, read_u32(r));
    const struct bytes report = read_bytes(r, reader_left(r));
    if (!r->failed && replica != NULL && replica->machine.accesses != NULL &&
        report.size <= ACCESS_REPORT_KEYS_MAX * sizeof(uint32_t)) {
        accesses_merge_report(replica->machine.accesses, report);
    }
}

/* ---- turns ---- */

void victims_turn(struct groups *groups)
{
    struct victims *victims = groups->victims;
    const uint64_t now_ms = groups->ctx->now_ms;
    if (!list_is_empty(&victims->reporters) && now_ms >= victims->report_at_ms) {
        victims->report_at_ms = now_ms + REPORT_MS;
        while (!list_is_empty(&victims->reporters)) {
            send_report(groups, LIST_ITEM(victims->reporters.next, struct accesses, report_link));
        }
    }
    if (now_ms >= victims->review_at_ms) {
        victims->review_at_ms = now_ms + REVIEW_MS;
        review_shards(victims);
    }
    shrink_shards(victims);
}

uint64_t victims_deadline(const struct groups *groups)
{
    const struct victims *victims = groups->victims;
    if (!list_is_empty(&victims->shrinking)) {
        return groups->ctx->now_ms;
    }
    return min_u64(list_is_empty(&victims->shards) ? UINT64_MAX : victims->review_at_ms,
                   list_is_empty(&victims->reporters) ? UINT64_MAX : victims->report_at_ms);
}

uint64_t victims_memory(const struct groups *groups)
{
    return groups->victims->size;
}
