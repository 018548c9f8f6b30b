#include "db/eviction/picker.h"

#include "base/check.h"
#include "base/err.h"
#include "db/cross_shard/locks.h"
#include "db/machine/prefetch.h"

#define STEP_KEYS 32
/* A random policy takes one of this many keys that it visits. */
#define RANDOM_ODDS 3

#define SLICE_KEYS_MAX 4096
#define SLICE_SIZE_MIN ((uint64_t)2 * 1024)
#define SLICE_SIZE_MAX ((uint64_t)128 * 1024)
/* A slice takes at most this part of the shard's memory for eviction. */
#define SLICE_MEMORY_PART 8
/* The expiry index is scanned if less than this part of the keys have a TTL. Each of its rows costs
 * a point read. */
#define SPARSE_PART 8
/* The queue is given up once it lacks this part of the keys. */
#define UNLISTED_PART 16
/* The time after which a scan that has found no key is repeated. */
#define EMPTY_MS 1000
/* Going back in the expiry index crosses the rows of earlier victims. It is next done after this
 * multiple of the time that it took. */
#define REWIND_FACTOR 8

/* A key that the picker has come to, and what is known of it. */
struct visit {
    struct queued_key key;
    struct eviction_candidate candidate;
    struct heat_entry *entry; /* NULL = it has none. */
};

static enum eviction_policy policy_of(const struct machine *machine)
{
    return machine->accesses->options.policy;
}

static bool is_random(const struct machine *machine)
{
    return policy_of(machine) == EVICTION_ALLKEYS_RANDOM ||
           policy_of(machine) == EVICTION_VOLATILE_RANDOM;
}

static bool has_cutoff(const struct machine *machine)
{
    return !is_random(machine) && policy_of(machine) != EVICTION_VOLATILE_TTL;
}

static uint64_t now_ms(const struct machine *machine)
{
    return accesses_clock(machine->accesses).now_ms;
}

static bool is_full(const struct pick *pick)
{
    return pick->live_bytes >= pick->live_bytes_wanted || pick->count >= pick->count_max ||
           buf_size(pick->list) >= pick->list_size_max;
}

/* Victims that are still stored. A scan that began now would find them again. */
static uint64_t doomed_count(const struct pick *pick)
{
    return pick->pending_count + pick->count;
}

/* ---- one key ---- */

/* Whether the key is spared whatever its row says. */
static bool is_spared(const struct picker *picker,
                      const struct machine *machine,
                      const struct heat_entry *entry)
{
    struct accesses *accesses = machine->accesses;
    if (!has_cutoff(machine)) {
        return is_random(machine) && prng_below(&accesses->prng, RANDOM_ODDS) != 0;
    }
    return entry != NULL &&
           heat_score(accesses_clock(accesses), entry->heat) > picker->cutoff.score;
}

/* Takes a key that is_spared has not spared, or lists it again. */
static void decide(struct picker *picker,
                   struct machine *machine,
                   struct pick *pick,
                   const struct visit *visit)
{
    struct accesses *accesses = machine->accesses;
    const bool is_known = visit->entry != NULL && visit->entry->heat != 0;
    const bool is_hit = is_known || !has_cutoff(machine) ||
                        score_of(accesses_clock(accesses),
                                 accesses_written_at_ms(machine, visit->candidate.version),
                                 FREQUENCY_INITIAL) <= picker->cutoff.score;
    const bool is_taken = is_hit && eviction_may_take(machine, visit->key.key, &visit->candidate);
    cutoff_count(&picker->cutoff, is_taken);
    picker->busy_count = is_taken ? 0 : picker->busy_count + is_hit;
    if (!is_taken) {
        accesses_list(accesses, visit->key,
                      accesses_written_at_ms(machine, visit->candidate.version));
        return;
    }
    if (visit->entry != NULL) {
        heat_table_remove(&accesses->table, visit->entry);
    }
    eviction_victim_append(pick->list,
                           (struct eviction_victim){visit->key.key, visit->candidate.version});
    pick->count++;
    pick->live_bytes += visit->candidate.size;
}

/* ---- rounds through the queue ---- */

/* Handles a listed key that is_spared has not spared. */
static int visit_listed(struct picker *picker,
                        struct machine *machine,
                        struct pick *pick,
                        struct queued_key key)
{
    struct heat_table *table = &machine->accesses->table;
    struct visit visit = {.key = key, .entry = heat_table_find(table, key.hash)};
    const int err = eviction_candidate_read(machine, key.key, &visit.candidate);
    if (err != Q_OK && err != Q_ENOTFOUND) {
        return err;
    }
    if (err == Q_OK && eviction_policy_covers(policy_of(machine), visit.candidate.expires_ms)) {
        if (visit.entry == NULL) {
            cutoff_offer(&picker->cutoff, machine->accesses,
                         accesses_written_at_ms(machine, visit.candidate.version), 0);
        }
        decide(picker, machine, pick, &visit);
    } else if (visit.entry != NULL) {
        heat_table_remove(table, visit.entry);
    }
    return Q_OK;
}

/* Works on several keys at each stage, so that their cache misses overlap. */
static int step_queue(struct picker *picker, struct machine *machine, struct pick *pick)
{
    struct accesses *accesses = machine->accesses;
    struct queued_key keys[STEP_KEYS];
    const size_t peeked = key_fifo_peek(&accesses->queue, STEP_KEYS, keys);
    for (size_t i = 0; i < peeked; i++) {
        __builtin_prefetch(heat_table_bucket(&accesses->table, keys[i].hash));
    }
    bool spares[STEP_KEYS];
    struct placed_key rows[PREFETCH_REQUESTS_MAX];
    size_t row_count = 0;
    size_t count = 0;
    for (; count < peeked && row_count < PREFETCH_REQUESTS_MAX; count++) {
        spares[count] =
            is_spared(picker, machine, heat_table_find(&accesses->table, keys[count].hash));
        if (!spares[count]) {
            rows[row_count++] = (struct placed_key){.key = keys[count].key};
        }
    }
    machine_prefetch(machine, rows, row_count);
    int err = Q_OK;
    size_t done = 0;
    for (size_t row = 0; done < count && err == Q_OK && !is_full(pick); done++) {
        if (spares[done]) {
            cutoff_count(&picker->cutoff, false);
            key_fifo_append(&accesses->queue, keys[done]);
        } else {
            machine->placed = rows[row++];
            err = visit_listed(picker, machine, pick, keys[done]);
        }
    }
    machine->placed = (struct placed_key){0};
    key_fifo_trim(&accesses->queue, keys, done);
    pick->visits += done;
    if (err != Q_OK) { /* Q_EAGAIN: the row is only on disk, so a scan replaces the queue. */
        picker->has_missed_row = true;
        accesses_end_listing(accesses);
    }
    return err == Q_EAGAIN ? Q_OK : err;
}

static uint64_t unlisted_count(const struct machine *machine, const struct pick *pick)
{
    return minus_u64(accesses_covered_keys(machine),
                     machine->accesses->queue.count + doomed_count(pick));
}

static bool has_queue(const struct picker *picker,
                      const struct machine *machine,
                      const struct pick *pick)
{
    return machine->accesses->queue.count > 0 &&
           unlisted_count(machine, pick) <=
               picker->unlisted_count + accesses_covered_keys(machine) / UNLISTED_PART;
}

/* ---- scans ---- */

static bool may_list(const struct picker *picker, const struct machine *machine)
{
    const uint64_t key_size =
        sizeof(struct heat_bucket) / HEAT_BUCKET_LOAD + KEY_FIFO_OVERHEAD + picker->key_size;
    const uint64_t size = accesses_covered_keys(machine) * key_size;
    return policy_of(machine) != EVICTION_VOLATILE_TTL && !picker->has_missed_row &&
           size + size / 8 <= machine->accesses->size_max;
}

static void begin_pass(struct picker *picker, struct machine *machine)
{
    struct accesses *accesses = machine->accesses;
    if (may_list(picker, machine)) {
        accesses_begin_listing(accesses);
    } else {
        accesses_end_listing(accesses);
    }
    picker->scan.group = machine->group;
    picker->scan.needs_expiry = eviction_policy_is_volatile(policy_of(machine));
    if (policy_of(machine) == EVICTION_VOLATILE_TTL ||
        accesses_covered_keys(machine) < machine->meta.layout.key_count / SPARSE_PART) {
        candidate_scan_begin_by_expiry(&picker->scan, machine->meta.expiring_from_ms);
    } else {
        candidate_scan_begin_by_place(&picker->scan);
    }
    accesses->least_expiry_ms = UINT64_MAX;
    picker->is_scanning = true;
    picker->has_missed_row = false;
    picker->pass_key_count = 0;
    picker->pass_write_count = accesses->write_count;
    picker->slice = SLICE_WANTED;
}

static void end_pass(struct picker *picker, const struct machine *machine, const struct pick *pick)
{
    picker->is_scanning = false;
    picker->unlisted_count = unlisted_count(machine, pick);
    picker->empty_until_ms = picker->pass_key_count == 0 ? now_ms(machine) + EMPTY_MS : 0;
    buf_deinit(&picker->found);
    candidate_scan_deinit(&picker->scan);
}

/* Whether the last scan has found no key, and none has been written since it began. That happens
 * with hashes that expire only by their fields. */
static bool has_found_none(const struct picker *picker, const struct machine *machine)
{
    return picker->empty_until_ms != 0 &&
           picker->pass_write_count == machine->accesses->write_count;
}

static void visit_scanned(struct picker *picker,
                          struct machine *machine,
                          struct pick *pick,
                          const struct scanned_key *scanned)
{
    struct accesses *accesses = machine->accesses;
    const struct visit visit = {{scanned->key, scanned->hash},
                                scanned->candidate,
                                heat_table_find(&accesses->table, scanned->hash)};
    if (accesses->listing != 0 && visit.entry != NULL &&
        visit.entry->listing == accesses->listing) {
        return; /* It was written during the scan, and is in the queue. */
    }
    if (is_spared(picker, machine, visit.entry)) {
        cutoff_count(&picker->cutoff, false);
        accesses_list(accesses, visit.key,
                      accesses_written_at_ms(machine, visit.candidate.version));
    } else {
        decide(picker, machine, pick, &visit);
    }
}

static void step_scan(struct picker *picker, struct machine *machine, struct pick *pick)
{
    struct reader r = reader_of(buf_bytes(&picker->found));
    struct reader ahead = r;
    struct scanned_key scanned;
    for (size_t i = 0; i < STEP_KEYS && scanned_key_next(&ahead, &scanned); i++) {
        __builtin_prefetch(heat_table_bucket(&machine->accesses->table, scanned.hash));
    }
    for (size_t i = 0; i < STEP_KEYS && !is_full(pick) && scanned_key_next(&r, &scanned); i++) {
        picker->next_expiry_ms = scanned.candidate.expires_ms;
        visit_scanned(picker, machine, pick, &scanned);
        pick->visits++;
    }
    buf_trim(&picker->found, buf_size(&picker->found) - reader_left(&r));
}

/* Whether volatile-ttl has read past the expiry time of a key that was written since. */
static bool must_rewind(const struct picker *picker, const struct machine *machine)
{
    return policy_of(machine) == EVICTION_VOLATILE_TTL && picker->slice == SLICE_UNWANTED &&
           now_ms(machine) >= picker->rewind_at_ms &&
           machine->accesses->least_expiry_ms < candidate_scan_expiry_ms(&picker->scan);
}

static void rewind_scan(struct picker *picker, struct machine *machine)
{
    struct reader r = reader_of(buf_bytes(&picker->found));
    struct scanned_key next;
    const uint64_t next_ms = scanned_key_next(&r, &next) ? next.candidate.expires_ms : UINT64_MAX;
    candidate_scan_begin_by_expiry(&picker->scan,
                                   min_u64(next_ms, machine->accesses->least_expiry_ms));
    machine->accesses->least_expiry_ms = UINT64_MAX;
    buf_clear(&picker->found);
    picker->has_rewound = true;
}

/* Returns PICK_MORE or PICK_WAITS. */
static enum pick_status advance_scan(struct picker *picker,
                                     struct machine *machine,
                                     struct pick *pick)
{
    if (must_rewind(picker, machine)) {
        if (doomed_count(pick) > 0) {
            return PICK_WAITS;
        }
        rewind_scan(picker, machine);
    }
    step_scan(picker, machine, pick);
    if (picker->slice == SLICE_UNWANTED && buf_size(&picker->scan.next) == 0) {
        if (buf_size(&picker->found) == 0) {
            end_pass(picker, machine, pick);
        }
        return PICK_MORE;
    }
    /* The next slice is read while the rest of this one is visited. */
    if (picker->slice == SLICE_UNWANTED && buf_size(&picker->found) <= picker->scan.size_max / 2) {
        picker->slice = SLICE_WANTED;
    }
    return buf_size(&picker->found) > 0 ? PICK_MORE : PICK_WAITS;
}

/* ---- public functions ---- */

void picker_deinit(struct picker *picker)
{
    buf_deinit(&picker->found);
    candidate_scan_deinit(&picker->scan);
}

/* The scan's own buffer may be in use by another thread, so its limit stands for it. */
uint64_t picker_size(const struct picker *picker)
{
    return picker->found.capacity + (picker->slice == SLICE_UNDER_WAY ? picker->scan.size_max : 0);
}

int picker_step(struct picker *picker,
                struct machine *machine,
                struct pick *pick,
                enum pick_status *out_status)
{
    const uint64_t key_count = accesses_covered_keys(machine);
    if (!machine_may_evict(machine) || key_count == 0) {
        *out_status = PICK_NONE;
        return Q_OK;
    }
    /* Visits that can take no key would raise the cutoff until it covers the hottest keys. */
    if (locks_stop_all_writes(machine)) {
        *out_status = PICK_WAITS;
        return Q_OK;
    }
    if (has_cutoff(machine)) {
        cutoff_update(&picker->cutoff, machine->accesses, key_count);
    }
    enum pick_status status = PICK_MORE;
    int err = Q_OK;
    if (picker->is_scanning) {
        status = advance_scan(picker, machine, pick);
    } else if (has_queue(picker, machine, pick)) {
        err = step_queue(picker, machine, pick);
    } else if (doomed_count(pick) > 0) {
        status = PICK_WAITS;
    } else if (has_found_none(picker, machine) && now_ms(machine) < picker->empty_until_ms) {
        status = PICK_NONE;
    } else {
        picker->empty_until_ms = has_found_none(picker, machine) ? picker->empty_until_ms : 0;
        begin_pass(picker, machine);
        status = PICK_WAITS;
    }
    if (status == PICK_MORE && picker->busy_count >= min_u64(key_count, SLICE_KEYS_MAX)) {
        picker->busy_count = 0;
        status = PICK_WAITS; /* For keys to be unlocked, instead of going round again. */
    }
    if (status == PICK_WAITS && has_found_none(picker, machine) && picker->pass_key_count == 0) {
        status = PICK_NONE; /* The answer stands while the scan is repeated. */
    }
    *out_status = is_full(pick) ? PICK_ENOUGH : status;
    return err;
}

/* Returns about how many accesses bring a key to this frequency. */
static uint64_t accesses_for(unsigned frequency)
{
    const uint64_t steps = minus_u64(frequency, FREQUENCY_INITIAL);
    return 1 + steps + FREQUENCY_LOG_FACTOR * steps * minus_u64(steps, 1) / 2;
}

uint64_t picker_rank(struct picker *picker, struct machine *machine)
{
    const uint64_t key_count = accesses_covered_keys(machine);
    if (!machine_may_evict(machine) || key_count == 0 ||
        (has_found_none(picker, machine) && now_ms(machine) < picker->empty_until_ms)) {
        return 0;
    }
    if (is_random(machine)) {
        return 1;
    }
    const bool has_begun_a_pass = picker->scan.group != 0;
    if (!has_begun_a_pass) {
        begin_pass(picker, machine); /* Only a scan tells of the keys that are not in the table. */
    }
    if (!has_cutoff(machine)) {
        const uint64_t next_ms =
            min_u64(picker->next_expiry_ms, machine->accesses->least_expiry_ms);
        return 1 + (UINT64_C(1) << 40) / (1 + minus_u64(next_ms, accesses_shard_ms(machine)));
    }
    cutoff_update(&picker->cutoff, machine->accesses, key_count);
    const uint64_t score = picker->cutoff.usual_score;
    const uint64_t idle_ms = 1 + now_ms(machine) - score_time_ms(score);
    return accesses_clock(machine->accesses).has_frequency
               ? 1 + 1024 * idle_ms / accesses_for(score_frequency(score))
               : idle_ms;
}

void picker_begin_slice(struct picker *picker, const struct machine *machine)
{
    Q_CHECK(picker->slice == SLICE_WANTED);
    picker->slice = SLICE_UNDER_WAY;
    picker->slice_began_ms = now_ms(machine);
    picker->scan.count_max = machine->purge_max > 0 ? machine->purge_max : SLICE_KEYS_MAX;
    picker->scan.size_max = min_u64(
        max_u64(machine->accesses->size_max / SLICE_MEMORY_PART, SLICE_SIZE_MIN), SLICE_SIZE_MAX);
}

/* Offers the slice's keys that are not in the table for the cutoff's sample. In the expiry index,
 * keys come about in the order of their writes, so older slices say little of the next one. */
static void survey_slice(struct picker *picker, struct machine *machine)
{
    struct accesses *accesses = machine->accesses;
    const uint64_t window = picker->scan.is_by_expiry ? 0 : accesses_covered_keys(machine) / 4;
    struct reader r = reader_of(buf_bytes(&picker->scan.found));
    struct scanned_key scanned;
    size_t count = 0;
    size_t key_bytes = 0;
    for (; scanned_key_next(&r, &scanned); count++) {
        key_bytes += scanned.key.size;
        if (count == 0 && buf_size(&picker->found) == 0) {
            picker->next_expiry_ms = scanned.candidate.expires_ms;
        }
        if (has_cutoff(machine) && heat_table_find(&accesses->table, scanned.hash) == NULL) {
            cutoff_offer(&picker->cutoff, accesses,
                         accesses_written_at_ms(machine, scanned.candidate.version), window);
        }
    }
    picker->pass_key_count += count;
    picker->key_size = count > 0 ? key_bytes / count : picker->key_size;
}

void picker_end_slice(struct picker *picker, struct machine *machine, bool is_read)
{
    Q_CHECK(picker->slice == SLICE_UNDER_WAY);
    picker->slice = SLICE_UNWANTED;
    if (is_read) {
        survey_slice(picker, machine);
        buf_append(&picker->found, buf_bytes(&picker->scan.found));
    }
    buf_deinit(&picker->scan.found);
    if (picker->has_rewound) {
        const uint64_t took_ms = now_ms(machine) - picker->slice_began_ms;
        picker->rewind_at_ms = now_ms(machine) + REWIND_FACTOR * (took_ms + 1);
        picker->has_rewound = false;
    }
}
