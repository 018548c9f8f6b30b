#include "db/eviction/accesses.h"

#include "base/inline.h"
#include "base/os/heap.h"
#include "db/machine/machine_private.h"

#define LISTINGS_MAX 3 /* Also the mask of the two bits that hold a listing's number. */
/* The least limit, which lets a shard with a few dozen keys list them. */
#define SIZE_MIN ((uint64_t)8 * 1024)
/* A queue is given up when it has more than twice as many keys as the shard, plus this many. */
#define STALE_KEYS_MIN 256
#define PREFETCH_AHEAD 16

static bool is_leader(const struct accesses *accesses)
{
    return accesses->options.reporters == NULL;
}

static bool covers(const struct accesses *accesses, uint64_t own_expires_ms)
{
    const enum eviction_policy policy = accesses->options.policy;
    return policy != EVICTION_NONE && eviction_policy_covers(policy, own_expires_ms);
}

static bool is_oversized(const struct accesses *accesses, uint64_t size)
{
    return accesses->quota != 0 && size > accesses->quota;
}

/* ---- life cycle and memory ---- */

struct accesses *accesses_new(struct accesses_options options)
{
    struct accesses *accesses = heap_alloc(sizeof *accesses);
    accesses->options = options;
    if (is_leader(accesses)) {
        heat_table_init(&accesses->table);
    }
    prng_init(&accesses->prng, options.seed);
    list_init(&accesses->report_link);
    accesses->began_at_ms = accesses_clock(accesses).now_ms;
    accesses->reference_count = 1;
    return accesses;
}

struct accesses *accesses_share(struct accesses *accesses)
{
    if (accesses != NULL) {
        accesses->reference_count++;
    }
    return accesses;
}

void accesses_release(struct accesses *accesses)
{
    if (accesses == NULL || --accesses->reference_count > 0) {
        return;
    }
    list_remove(&accesses->report_link);
    buf_deinit(&accesses->report);
    key_heap_deinit(&accesses->queue);
    heat_table_deinit(&accesses->table);
    heap_free(accesses);
}

void accesses_clear(struct accesses *accesses)
{
    if (is_leader(accesses)) {
        heat_table_clear(&accesses->table);
    }
    key_heap_clear(&accesses->queue);
    list_remove(&accesses->report_link);
    buf_deinit(&accesses->report);
}

void accesses_close(struct accesses *accesses)
{
    accesses_clear(accesses);
    accesses->listing = 0;
    accesses->options.policy = EVICTION_NONE;
}

uint64_t accesses_size(const struct accesses *accesses)
{
    return sizeof *accesses + heat_table_size(&accesses->table) + accesses->queue.size +
           accesses->report.capacity;
}

void accesses_set_limit(struct accesses *accesses, uint64_t size_max)
{
    accesses->size_max = max_u64(size_max, SIZE_MIN);
    accesses->table.size_max = accesses->size_max / 4 * 3;
}

/* The queue has the memory that the table leaves. */
static uint64_t queue_size_max(const struct accesses *accesses)
{
    return minus_u64(accesses->size_max, heat_table_size(&accesses->table));
}

bool accesses_shrink(struct accesses *accesses)
{
    struct key_heap *queue = &accesses->queue;
    if (!is_leader(accesses)) {
        return false;
    }
    if (key_heap_shrink(queue) || heat_table_shrink(&accesses->table, accesses_clock(accesses))) {
        return true;
    }
    const uint64_t size = queue->size;
    while (queue->count > 1 && size - queue->size < SIZE_MIN / 4 &&
           (queue->size > queue_size_max(accesses) || queue->count > accesses->listed_max)) {
        accesses_drop(accesses, key_heap_take_leaf(queue, prng_next(&accesses->prng)));
    }
    return queue->size < size;
}

/* ---- the shard ---- */

uint64_t accesses_covered_keys(const struct machine *machine)
{
    return eviction_policy_is_volatile(machine_eviction_policy(machine))
               ? machine_expiring_keys(machine)
               : machine->meta.layout.key_count;
}

uint64_t accesses_shard_ms(const struct machine *machine)
{
    const struct accesses *accesses = machine->accesses;
    return max_u64(machine_ms(machine), *accesses->options.now_ms + accesses->wall_offset_ms);
}

/* Returns the time on the heat_clock at which the machine wrote this version, or is presumed to
 * have used it. */
static uint64_t written_at_ms_of(const struct machine *machine, hlc_time version)
{
    if (version <= machine->accesses->presumed_hot_to) {
        return machine->accesses->began_at_ms;
    }
    const uint64_t age_ms =
        minus_u64(accesses_shard_ms(machine), shard_time_at(&machine->time, version));
    return accesses_clock(machine->accesses).now_ms - min_u64(age_ms, HEAT_EPOCH_MS / 2);
}

/* Returns the score of the last known access to the key with this hash and version. */
static uint64_t score_of_use(const struct machine *machine, uint32_t hash, hlc_time version)
{
    const struct heat_clock clock = accesses_clock(machine->accesses);
    const struct heat_entry *entry = heat_table_find(&machine->accesses->table, hash);
    return entry != NULL && entry->heat != 0
               ? heat_score(clock, entry->heat)
               : score_of(clock, written_at_ms_of(machine, version), FREQUENCY_INITIAL);
}

/* ---- listing ---- */

void accesses_begin_listing(struct accesses *accesses)
{
    key_heap_clear(&accesses->queue);
    accesses->last_listing = accesses->last_listing % LISTINGS_MAX + 1;
    accesses->listing = accesses->last_listing;
}

void accesses_end_listing(struct accesses *accesses)
{
    key_heap_clear(&accesses->queue);
    accesses->listing = 0;
}

/* Returns the key's entry, which may be NULL. The key gets the heat of a new one unless it has
 * another. */
static struct heat_entry *adopt(struct accesses *accesses, uint32_t hash, uint64_t written_at_ms)
{
    const struct heat_clock clock = accesses_clock(accesses);
    const uint32_t heat = heat_of(clock, written_at_ms, FREQUENCY_INITIAL);
    struct heat_entry *entry = heat_table_find(&accesses->table, hash);
    if (entry == NULL) {
        return heat_table_add(&accesses->table, clock,
                              (struct heat_entry){hash, heat & HEAT_MASK, 0}, true);
    }
    if (entry->heat == 0) {
        heat_table_set(&accesses->table, entry, heat);
    }
    return entry;
}

static bool is_listed(const struct accesses *accesses, const struct heat_entry *entry)
{
    return entry != NULL && accesses->listing != 0 && entry->listing == accesses->listing;
}

/* Returns the score of a key that has not been accessed since it was written. A random score
 * follows the first in the queue, so that old keys do not outlast all new ones. */
static uint64_t first_score(struct accesses *accesses, uint64_t written_at_ms, uint64_t expires_ms)
{
    if (accesses_decide(accesses)) {
        return score_of(accesses_clock(accesses), written_at_ms, FREQUENCY_INITIAL);
    }
    return accesses->options.policy == EVICTION_VOLATILE_TTL
               ? expires_ms
               : accesses->queue.first_score + (prng_next(&accesses->prng) >> 40);
}

void accesses_drop(struct accesses *accesses, struct queued_key key)
{
    struct heat_entry *entry = heat_table_find(&accesses->table, key.name->hash);
    if (entry != NULL && entry->heat == 0) {
        heat_table_remove(&accesses->table, entry);
    } else {
        accesses->dropped_count++;
    }
    if (entry != NULL) {
        entry->listing = 0;
    }
    heap_free(key.name);
}

/* Adds the key to the queue. A full queue compares it with a random leaf, and drops the one with
 * the higher score. The queue counts as full a little below its memory limit, so that not every
 * change of that limit needs accesses_shrink. */
static void list_key(struct accesses *accesses,
                     struct bytes key,
                     uint32_t hash,
                     uint64_t score,
                     struct heat_entry *entry)
{
    struct key_heap *queue = &accesses->queue;
    const bool lacks_memory =
        queue->cleared_count == 0 && queue->size + queue->size / 8 >= queue_size_max(accesses);
    if (queue->count > 0 && (lacks_memory || queue->count >= accesses->listed_max)) {
        const uint64_t random = prng_next(&accesses->prng);
        if (score >= key_heap_leaf_score(queue, random)) {
            accesses->dropped_count++;
            return;
        }
        accesses_drop(accesses, key_heap_take_leaf(queue, random));
    }
    key_heap_add(queue, queued_key_new(key, hash, score));
    if (entry != NULL) {
        entry->listing = accesses->listing & LISTINGS_MAX;
    }
}

bool accesses_offer(struct machine *machine, const struct scanned_key *scanned)
{
    struct accesses *accesses = machine->accesses;
    const struct heat_clock clock = accesses_clock(accesses);
    const uint64_t written_at_ms = written_at_ms_of(machine, scanned->candidate.version);
    struct heat_entry *entry = adopt(accesses, scanned->hash, written_at_ms);
    if (accesses->listing == 0 || is_listed(accesses, entry)) {
        return true;
    }
    const uint64_t heat = max_u64(score_of(clock, written_at_ms, FREQUENCY_INITIAL),
                                  entry != NULL ? heat_score(clock, entry->heat) : 0);
    const uint64_t score = accesses_decide(accesses) ? heat
                                                     : first_score(accesses, written_at_ms,
                                                                   scanned->candidate.expires_ms);
    list_key(accesses, scanned->key, scanned->hash,
             is_oversized(accesses, scanned->candidate.size) ? SCORE_OVERSIZED : score, entry);
    return heat_table_is_coldest(&accesses->table, clock, scanned->hash, heat);
}

uint64_t accesses_score(const struct machine *machine,
                        struct queued_key key,
                        const struct eviction_candidate *candidate)
{
    const struct accesses *accesses = machine->accesses;
    if (is_oversized(accesses, candidate->size)) {
        return SCORE_OVERSIZED;
    }
    if (!accesses_decide(accesses)) {
        return accesses->options.policy == EVICTION_VOLATILE_TTL ? candidate->expires_ms
                                                                 : key.score;
    }
    return max_u64(key.score, score_of_use(machine, key.name->hash, candidate->version));
}

/* ---- accesses ---- */

static unsigned raise_frequency(struct accesses *accesses, unsigned frequency)
{
    const uint64_t odds = minus_u64(frequency, FREQUENCY_INITIAL) * FREQUENCY_LOG_FACTOR + 1;
    const bool rises = (prng_next(&accesses->prng) >> 32) * odds >> 32 == 0;
    return frequency + (rises && frequency < FREQUENCY_MAX);
}

/* Records an access, and returns the key's entry. A write that creates a key does not raise its
 * frequency, and a key without an entry is taken for new. */
static struct heat_entry *touch(struct accesses *accesses, uint32_t hash, bool is_read)
{
    const struct heat_clock clock = accesses_clock(accesses);
    struct heat_entry *entry = heat_table_find(&accesses->table, hash);
    unsigned frequency = FREQUENCY_INITIAL;
    if (clock.has_frequency) {
        const bool is_known = entry != NULL && entry->heat != 0;
        frequency = is_known ? score_frequency(clock, heat_score(clock, entry->heat)) : frequency;
        if (is_read || (is_known && hash != accesses->last_read)) {
            frequency = raise_frequency(accesses, frequency);
        }
        accesses->last_read = is_read ? hash : 0;
    }
    const uint32_t heat = heat_of(clock, clock.now_ms, frequency);
    if (entry == NULL) {
        return heat_table_add(&accesses->table, clock,
                              (struct heat_entry){hash, heat & HEAT_MASK, 0}, false);
    }
    heat_table_set(&accesses->table, entry, heat);
    return entry;
}

void accesses_merge_report(struct accesses *accesses, struct bytes report)
{
    if (!is_leader(accesses) || accesses->options.policy == EVICTION_NONE) {
        return;
    }
    struct reader r = reader_of(report);
    struct reader ahead = r;
    (void)read_bytes(&ahead, PREFETCH_AHEAD * sizeof(uint32_t));
    while (reader_left(&r) >= sizeof(uint32_t)) {
        __builtin_prefetch(heat_table_bucket(&accesses->table, read_u32(&ahead)));
        (void)touch(accesses, heat_hash(read_u32(&r)), true);
    }
    accesses->last_read = 0;
}

/* Whether the operation reads keys without using them. As in Redis, asking for a key's existence,
 * type or lifetime is no access. OP_EXEC itself reads only the watched keys. */
static bool only_inspects(uint16_t op)
{
    return op == OP_EXISTS || op == OP_TYPE || op == OP_TTL || op == OP_MEMORY ||
           op == OP_INSPECT || op == OP_VERSIONS || op == OP_EXEC || op == OP_PEEK ||
           op == OP_SCAN || op == OP_SLOT_KEYS || op == OP_TICK || op_only_moves_keys(op);
}

Q_NOINLINE void accesses_note_read(struct machine *machine, const struct value *value)
{
    if (!only_inspects(machine->overlay.tag)) {
        accesses_note_use(machine, value);
    }
}

void accesses_note_use(struct machine *machine, const struct value *value)
{
    struct accesses *accesses = machine->accesses;
    const bool is_counted_elsewhere =
        machine->meter.is_in_entry && (machine->is_speculative || !is_leader(accesses));
    if (!value->exists || is_counted_elsewhere ||
        !covers(accesses, key_own_expiry(value->expires_ms, &value->field_times))) {
        return;
    }
    const uint32_t hash = heat_hash(machine->met_key.place);
    if (is_leader(accesses)) {
        (void)touch(accesses, hash, true);
    } else if (buf_size(&accesses->report) < ACCESS_REPORT_KEYS_MAX * sizeof hash) {
        if (list_is_empty(&accesses->report_link)) {
            list_append(accesses->options.reporters, &accesses->report_link);
        }
        buf_append_uint(&accesses->report, hash, sizeof hash);
    }
}

/* A script's writes count when it runs, because its entry may reuse their rows. */
static bool records_writes(const struct machine *machine)
{
    return is_leader(machine->accesses) && !(machine->meter.is_in_entry && machine->is_speculative);
}

Q_NOINLINE void accesses_note_write(struct machine *machine,
                                    struct placed_key key,
                                    const struct value_header *header,
                                    uint64_t old_expires_ms,
                                    uint64_t size)
{
    struct accesses *accesses = machine->accesses;
    const uint64_t expires_ms = key_own_expiry(header->expires_ms, &header->field_times);
    if (!records_writes(machine)) {
        return;
    }
    if (!covers(accesses, expires_ms)) {
        accesses_note_delete(machine, key.place);
        return;
    }
    const uint32_t hash = heat_hash(key.place);
    const uint16_t op = machine->overlay.tag;
    const bool is_access = !op_only_moves_keys(op) && op != OP_EXPIRE_FIELDS;
    const uint64_t at_ms =
        is_access ? accesses_clock(accesses).now_ms : written_at_ms_of(machine, header->hlc);
    struct heat_entry *entry =
        is_access ? touch(accesses, hash, false) : adopt(accesses, hash, at_ms);
    /* The picker corrects only scores that have risen. A key that may now be due earlier, which
     * includes one that was deleted, is listed a second time. */
    const bool is_due_earlier =
        is_oversized(accesses, size) || (accesses->options.policy == EVICTION_VOLATILE_TTL &&
                                         (old_expires_ms == 0 || expires_ms < old_expires_ms));
    if (accesses->listing == 0 || (is_listed(accesses, entry) && !is_due_earlier)) {
        return;
    }
    list_key(accesses, key.key, hash,
             is_oversized(accesses, size) ? SCORE_OVERSIZED
                                          : first_score(accesses, at_ms, expires_ms),
             entry);
    if (accesses->queue.count > 2 * accesses_covered_keys(machine) + STALE_KEYS_MIN) {
        accesses_end_listing(accesses);
    }
}

void accesses_note_flush(struct machine *machine)
{
    /* A script's flush may yet be undone, so only that of its entry counts. */
    if (is_leader(machine->accesses) && !machine->is_speculative) {
        accesses_clear(machine->accesses);
    }
}

/* A listed key keeps its entry, so that it is not listed twice if it is written again. */
Q_NOINLINE void accesses_note_delete(struct machine *machine, uint64_t place)
{
    struct accesses *accesses = machine->accesses;
    if (!records_writes(machine)) {
        return;
    }
    struct heat_entry *entry = heat_table_find(&accesses->table, heat_hash(place));
    if (is_listed(accesses, entry)) {
        heat_table_set(&accesses->table, entry, 0);
    } else if (entry != NULL) {
        heat_table_remove(&accesses->table, entry);
    }
}

Q_NOINLINE void accesses_prefetch(const struct accesses *accesses,
                                  const struct placed_key *keys,
                                  size_t count)
{
    for (size_t i = 0; i < count && is_leader(accesses); i++) {
        __builtin_prefetch(heat_table_bucket(&accesses->table, heat_hash(keys[i].place)));
    }
}

bool accesses_describe(const struct machine *machine,
                       const struct value *value,
                       bool wants_frequency,
                       uint64_t *out_number)
{
    const struct accesses *accesses = machine->accesses;
    const struct heat_clock clock = accesses_clock(accesses);
    if (machine->meter.is_in_entry || !is_leader(accesses) ||
        (wants_frequency && !clock.has_frequency) ||
        !covers(accesses, key_own_expiry(value->expires_ms, &value->field_times))) {
        return false;
    }
    const uint64_t score = score_of_use(machine, heat_hash(machine->met_key.place), value->hlc);
    /* An earlier leader may have served reads of which this one knows nothing. */
    const uint64_t used_at_ms = max_u64(score_time_ms(score), accesses->began_at_ms);
    *out_number =
        wants_frequency ? score_frequency(clock, score) : (clock.now_ms - used_at_ms) / 1000;
    return true;
}
