#include "db/eviction/picker.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/cross_shard/locks.h"
#include "db/machine/prefetch.h"

#define SLICE_KEYS_MAX 4096
#define SLICE_SIZE_MAX ((uint64_t)128 * 1024)
/* A slice takes at most this part of the shard's memory for eviction. */
#define SLICE_MEMORY_PART 8
/* The expiry index is scanned if less than this part of the keys have a TTL. Each of its rows costs
 * a point read. */
#define SPARSE_PART 8
/* The queue is filled again only if it lacks more than 1/UNLISTED_PART of the covered keys. */
#define UNLISTED_PART 16
/* The first pass has this long to find the coldest keys. A small shard needs no more. */
#define HEAD_START_MS 50
#define RECOUNT_MS    1000
/* Rows below this size share a block of the disk. If a victim's row is only on a slow disk, the
 * queue is kept short for NEARBY_MS, so that victims come from the blocks that the scan has just
 * read. Replicas then read a block for several victims too. */
#define SHARED_ROW_SIZE 4096
#define NEARBY_MS       10000

static enum eviction_policy policy_of(const struct machine *machine)
{
    return machine->accesses->options.policy;
}

static bool is_random(const struct machine *machine)
{
    return policy_of(machine) == EVICTION_ALLKEYS_RANDOM ||
           policy_of(machine) == EVICTION_VOLATILE_RANDOM;
}

static uint64_t now_ms(const struct machine *machine)
{
    return accesses_clock(machine->accesses).now_ms;
}

static uint64_t mean_key_size(const struct machine *machine)
{
    return machine_live_bytes(machine) / max_u64(machine->meta.layout.key_count, 1) + 1;
}

/* ---- ranks ---- */

/* Returns about how many accesses bring a key to this frequency. */
static uint64_t accesses_for(unsigned frequency)
{
    const uint64_t steps = minus_u64(frequency, FREQUENCY_INITIAL);
    return 1 + steps + FREQUENCY_LOG_FACTOR * steps * minus_u64(steps, 1) / 2;
}

static uint64_t rank_of(const struct machine *machine, uint64_t score)
{
    if (score == SCORE_OVERSIZED) {
        return RANK_UNKNOWN;
    }
    if (policy_of(machine) == EVICTION_VOLATILE_TTL) {
        return 1 + (UINT64_C(1) << 40) / (1 + minus_u64(score, accesses_shard_ms(machine)));
    }
    if (is_random(machine)) {
        return 1;
    }
    const struct heat_clock clock = accesses_clock(machine->accesses);
    const uint64_t idle_ms = 1 + minus_u64(clock.now_ms, score_time_ms(score));
    return clock.has_frequency ? 1 + 1024 * idle_ms / accesses_for(score_frequency(clock, score))
                               : idle_ms;
}

/* ---- scans ---- */

static uint64_t unlisted_count(const struct picker *picker, const struct machine *machine)
{
    return minus_u64(accesses_covered_keys(machine),
                     machine->accesses->queue.count + picker->pending_count);
}

/* Whether a scan has yet to fill the queue. Neither count of missing keys is enough alone: deleted
 * keys in the queue can hide dropped ones, and a victim that its log entry spares leaves the queue
 * without being counted as dropped. */
static bool lacks_keys(const struct picker *picker, const struct machine *machine)
{
    const struct accesses *accesses = machine->accesses;
    const uint64_t lacking =
        max_u64(minus_u64(unlisted_count(picker, machine), picker->unlistable_count),
                accesses->dropped_count);
    return picker->is_scanning || accesses->listing == 0 ||
           lacking >
               (accesses->queue.count > 0 ? accesses_covered_keys(machine) / UNLISTED_PART : 0);
}

static void begin_pass(struct picker *picker, struct machine *machine)
{
    picker->scan.group = machine->group;
    picker->scan.needs_expiry = eviction_policy_is_volatile(policy_of(machine));
    if (policy_of(machine) == EVICTION_VOLATILE_TTL ||
        accesses_covered_keys(machine) < machine->meta.layout.key_count / SPARSE_PART) {
        candidate_scan_begin_by_expiry(&picker->scan, machine->meta.expiring_from_ms);
    } else {
        candidate_scan_begin_by_place(&picker->scan);
    }
    if (machine->accesses->listing == 0) {
        accesses_begin_listing(machine->accesses);
    }
    machine->accesses->dropped_count = 0;
    picker->is_scanning = true;
    picker->pass_key_count = 0;
}

static void end_pass(struct picker *picker, const struct machine *machine)
{
    const struct accesses *accesses = machine->accesses;
    const bool has_all = accesses->listing != 0 && accesses->dropped_count == 0;
    picker->is_scanning = false;
    picker->waits_until_ms = 0;
    picker->credit = max_u64(picker->credit, accesses->queue.count / 4 + 1);
    picker->unlistable_count = has_all ? unlisted_count(picker, machine) : 0;
    picker->recount_at_ms = now_ms(machine) + RECOUNT_MS;
    candidate_scan_deinit(&picker->scan);
}

/* A pass goes on while the queue has room. Otherwise the next slice is read before the
 * credit is used up. Half of the queue never has credit: it may hold hot keys. */
static void plan_slice(struct picker *picker, struct machine *machine)
{
    struct accesses *accesses = machine->accesses;
    accesses->listed_max = now_ms(machine) < picker->nearby_until_ms ? SLICE_KEYS_MAX : SIZE_MAX;
    picker->credit = min_u64(picker->credit, (accesses->queue.count + 1) / 2);
    const bool needs_credit = picker->credit <= accesses->queue.count / 8;
    picker->is_awaited = needs_credit || now_ms(machine) < picker->waits_until_ms;
    if (picker->slice != SLICE_UNWANTED) {
        return;
    }
    if (accesses->listing == 0 ||
        (needs_credit && !picker->is_scanning && lacks_keys(picker, machine))) {
        begin_pass(picker, machine);
    }
    if (picker->is_scanning && (picker->is_awaited || accesses->dropped_count == 0)) {
        picker->slice = SLICE_WANTED;
    }
}

/* ---- victims ---- */

static bool is_full(const struct pick *pick)
{
    return pick->live_bytes >= pick->live_bytes_wanted || pick->count >= pick->count_max ||
           buf_size(pick->list) >= pick->list_size_max;
}

static bool is_due(const struct machine *machine, const struct pick *pick, uint64_t score)
{
    const struct key_heap *queue = &machine->accesses->queue;
    return !is_full(pick) && (queue->count == 0 || score <= queue->first_score) &&
           rank_of(machine, score) >= pick->rank_min;
}

/* Returns whether the key's row must be read. Otherwise the heat table shows that the key was
 * deleted or accessed, and it has been freed or put back. */
static bool screen_key(struct accesses *accesses, struct queued_key key)
{
    const struct heat_entry *entry = heat_table_find(&accesses->table, key.name->hash);
    if (entry != NULL && entry->heat == 0) {
        accesses_drop(accesses, key);
        return false;
    }
    const uint64_t score =
        entry != NULL && accesses_decide(accesses) && key.score != SCORE_OVERSIZED
            ? heat_score(accesses_clock(accesses), entry->heat)
            : 0;
    if (score > key.score) {
        key_heap_add(&accesses->queue, (struct queued_key){score, key.name});
    }
    return score <= key.score;
}

/* Makes the key a victim, puts it back, or frees it. A locked or moving key is dropped, so that it
 * does not block the queue. */
static int visit_key(struct picker *picker,
                     struct machine *machine,
                     struct pick *pick,
                     struct queued_key key)
{
    struct accesses *accesses = machine->accesses;
    const struct bytes name = queued_key_name(key);
    struct eviction_candidate candidate;
    const int err = eviction_candidate_read(machine, name, &candidate);
    if (err != Q_OK && err != Q_ENOTFOUND) {
        key_heap_add(&accesses->queue, key);
        return err;
    }
    if (err == Q_OK && eviction_policy_covers(policy_of(machine), candidate.expires_ms)) {
        key.score = accesses_score(machine, key, &candidate);
        if (!is_due(machine, pick, key.score)) {
            key_heap_add(&accesses->queue, key);
            return Q_OK;
        }
        if (!eviction_may_take(machine, name, &candidate)) {
            accesses_drop(accesses, key);
            return Q_OK;
        }
        eviction_victim_append(pick->list, (struct eviction_victim){name, candidate.version});
        pick->count++;
        pick->live_bytes += candidate.size;
        pick->rank = pick->count == 1 ? rank_of(machine, key.score) : pick->rank;
        picker->pending_count++;
    }
    /* A duplicate uses credit too, because the scan has earned credit for it. */
    picker->credit -= picker->credit > 0;
    struct heat_entry *entry = heat_table_find(&accesses->table, key.name->hash);
    if (entry != NULL) {
        heat_table_remove(&accesses->table, entry);
    }
    heap_free(key.name);
    return Q_OK;
}

/* Visits up to `count_max` keys. It works on all of them at each stage, so that their cache misses
 * overlap. */
static int visit_keys(struct picker *picker,
                      struct machine *machine,
                      struct pick *pick,
                      size_t count_max)
{
    struct accesses *accesses = machine->accesses;
    struct key_heap *queue = &accesses->queue;
    struct queued_key keys[PREFETCH_REQUESTS_MAX];
    size_t count = 0;
    while (count < min_u64(count_max, PREFETCH_REQUESTS_MAX) && queue->count > 0 &&
           rank_of(machine, queue->first_score) >= pick->rank_min) {
        keys[count] = key_heap_take_first(queue);
        __builtin_prefetch(keys[count++].name);
    }
    pick->visits += count;
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(heat_table_bucket(&accesses->table, keys[i].name->hash));
    }
    struct placed_key rows[PREFETCH_REQUESTS_MAX];
    size_t row_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (screen_key(accesses, keys[i])) {
            keys[row_count] = keys[i];
            rows[row_count++] = (struct placed_key){.key = queued_key_name(keys[i])};
        }
    }
    machine_prefetch(machine, rows, row_count);
    int err = Q_OK;
    for (size_t i = 0; i < row_count; i++) {
        machine->placed = rows[i];
        if (err == Q_OK && !is_full(pick)) {
            err = visit_key(picker, machine, pick, keys[i]);
        } else {
            key_heap_add(queue, keys[i]);
        }
    }
    machine->placed = (struct placed_key){0};
    if (err == Q_EAGAIN) {
        picker->nearby_until_ms = now_ms(machine) + NEARBY_MS;
    }
    return err == Q_EAGAIN ? Q_OK : err;
}

static bool has_first_key(const struct picker *picker, const struct machine *machine)
{
    return machine->accesses->queue.count > 0 && now_ms(machine) >= picker->waits_until_ms;
}

/* ---- public functions ---- */

void picker_deinit(struct picker *picker)
{
    candidate_scan_deinit(&picker->scan);
}

/* The scan's own buffer may be in use by another thread, so its limit stands for it. */
uint64_t picker_size(const struct picker *picker)
{
    return picker->slice == SLICE_UNDER_WAY ? picker->scan.size_max : 0;
}

void picker_start(struct picker *picker, struct machine *machine)
{
    picker->waits_until_ms = now_ms(machine) + HEAD_START_MS;
    plan_slice(picker, machine);
}

int picker_step(struct picker *picker,
                struct machine *machine,
                struct pick *pick,
                enum pick_status *out_status)
{
    if (!machine_may_evict(machine) || accesses_covered_keys(machine) == 0) {
        *out_status = PICK_NONE;
        return Q_OK;
    }
    const struct key_heap *queue = &machine->accesses->queue;
    const bool is_drained = queue->count == 0 && picker->pending_count == 0;
    if (is_drained && picker->unlistable_count > 0 && now_ms(machine) >= picker->recount_at_ms) {
        picker->unlistable_count = 0;
        /* Listing numbers repeat, so a key may also have been taken for listed. */
        accesses_end_listing(machine->accesses);
    }
    const size_t allowed = lacks_keys(picker, machine) ? picker->credit : SIZE_MAX;
    enum pick_status status = is_drained && allowed == SIZE_MAX ? PICK_NONE : PICK_WAITS;
    int err = Q_OK;
    /* While all writes are stopped, every key would be dropped as locked. */
    if (has_first_key(picker, machine) && allowed > 0 && !locks_stop_all_writes(machine)) {
        const size_t visits = pick->visits;
        const uint64_t wanted = minus_u64(pick->live_bytes_wanted, pick->live_bytes);
        err = visit_keys(picker, machine, pick,
                         min_u64(min_u64(allowed, pick->count_max - pick->count),
                                 wanted / mean_key_size(machine) + 1));
        status = pick->visits > visits ? PICK_MORE : PICK_ENOUGH;
    }
    plan_slice(picker, machine);
    *out_status = is_full(pick) ? PICK_ENOUGH : status;
    return err;
}

bool picker_avoids_disk(const struct picker *picker, const struct machine *machine)
{
    return now_ms(machine) >= picker->nearby_until_ms && mean_key_size(machine) < SHARED_ROW_SIZE;
}

uint64_t picker_rank(const struct picker *picker, const struct machine *machine)
{
    if (accesses_covered_keys(machine) == 0) {
        return 0;
    }
    if (has_first_key(picker, machine)) {
        return rank_of(machine, machine->accesses->queue.first_score);
    }
    if (is_random(machine)) {
        return 1;
    }
    return lacks_keys(picker, machine) ? RANK_UNKNOWN : 0;
}

void picker_begin_slice(struct picker *picker, const struct machine *machine)
{
    Q_CHECK(picker->slice == SLICE_WANTED);
    picker->slice = SLICE_UNDER_WAY;
    picker->scan.count_max = machine->purge_max > 0 ? machine->purge_max : SLICE_KEYS_MAX;
    picker->scan.size_max =
        min_u64(machine->accesses->size_max / SLICE_MEMORY_PART, SLICE_SIZE_MAX);
}

void picker_end_slice(struct picker *picker, struct machine *machine, bool is_read)
{
    Q_CHECK(picker->slice == SLICE_UNDER_WAY);
    const struct accesses *accesses = machine->accesses;
    picker->slice = SLICE_UNWANTED;
    struct reader r = reader_of(buf_bytes(&picker->scan.found));
    struct scanned_key scanned;
    size_t count = 0;
    size_t cold_count = 0;
    for (; is_read && scanned_key_next(&r, &scanned); count++) {
        cold_count += accesses_offer(machine, &scanned);
    }
    /* Most keys seem cold if the heat table is small. So at most half of the scanned keys earn
     * credit, which leaves the queue a choice of victims. */
    picker->credit += min_u64(cold_count, (picker->pass_key_count % 2 + count) / 2);
    picker->pass_key_count += count;
    buf_deinit(&picker->scan.found);
    /* The rest of the expiry index has only keys that a full queue would drop. */
    const bool has_earliest = policy_of(machine) == EVICTION_VOLATILE_TTL &&
                              accesses->dropped_count > 0 &&
                              picker->pass_key_count >= accesses->queue.count;
    if (is_read && (buf_size(&picker->scan.next) == 0 || has_earliest)) {
        end_pass(picker, machine);
    } else if (is_read) {
        plan_slice(picker, machine);
    }
}
