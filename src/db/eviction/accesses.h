/* A replica's record of the accesses to a shard's keys, for eviction (docs/internals/eviction.md).
 * It is local and approximate, so nothing that a log entry does may depend on it.
 *
 * The leader keeps the heat of the keys that the policy covers. A key without an entry in the
 * table counts as last used when it was written, unless it is `presumed_hot_to`. A follower keeps
 * only the hashes of the keys that it has read for clients, until the node reports them to the
 * leader.
 *
 * Once the quota is near, the leader also *lists* the covered keys in a priority queue, from which
 * it takes its victims (picker.h). An access does not update the queue, so a key's score there can
 * be too low. The queue can have deleted keys and duplicates. When it is full it *drops* keys.
 */
#ifndef Q_DB_EVICTION_ACCESSES_H
#define Q_DB_EVICTION_ACCESSES_H

#include "base/list.h"
#include "base/prng.h"
#include "core/cluster/eviction_policy.h"
#include "db/eviction/candidate_scan.h"
#include "db/eviction/heat_table.h"
#include "db/eviction/key_heap.h"

/* A follower ignores further reads until it has reported these. */
#define ACCESS_REPORT_KEYS_MAX 16384

/* The score of a key that is larger than the quota. It goes first, because evicting all others
 * would not make room for it. */
#define SCORE_OVERSIZED 0

struct accesses_options {
    enum eviction_policy policy;
    const uint64_t *now_ms; /* Borrowed: a monotonic clock. */
    uint64_t seed;
    /* Borrowed; NULL at the leader. A follower's record joins this list when it has a report. */
    struct list *reporters;
};

struct accesses {
    struct heat_table table; /* Unused at a follower. */
    struct key_heap queue;
    /* The number of the present listing, from 1 to 3; 0 = keys are not listed. A key is in the
     * queue if its entry has that number, so a new listing need not visit the table. */
    unsigned listing;
    unsigned last_listing;
    size_t listed_max;      /* Set by the picker. The queue is full at this many keys. */
    uint64_t dropped_count; /* Since the picker reset this. */
    struct accesses_options options;
    struct prng prng;
    uint64_t began_at_ms; /* On the heat_clock. */
    /* Keys up to this version count as used at `began_at_ms`: an earlier leader spared them. */
    hlc_time presumed_hot_to;
    uint64_t quota;          /* Of the keyspace; 0 = not known. */
    uint64_t wall_offset_ms; /* Shard time less the monotonic clock, modulo 2^64. */
    uint64_t size_max;       /* Bytes for the table and the queue. */
    uint32_t last_read;      /* A write of this hash is part of the same access. */
    struct buf report;       /* Owned: hashes, u32 each. */
    struct list report_link;
    size_t reference_count;
    void *owner; /* For the node. */
};

/* The caller has the one reference to the result. */
struct accesses *accesses_new(struct accesses_options options);
/* Adds a reference. Accepts NULL, and returns its argument. */
struct accesses *accesses_share(struct accesses *accesses);
/* Ends a reference; the last one frees the record. Accepts NULL. */
void accesses_release(struct accesses *accesses);
/* Forgets all keys, in constant time. accesses_shrink frees their memory. */
void accesses_clear(struct accesses *accesses);
/* Like accesses_clear, and records nothing from now on. */
void accesses_close(struct accesses *accesses);

uint64_t accesses_size(const struct accesses *accesses);
/* Sets the most bytes that the record may take. It takes a few KiB in any case. */
void accesses_set_limit(struct accesses *accesses, uint64_t size_max);
/* Frees a few KiB of memory that is unused or above the limit. Returns whether there was any. */
bool accesses_shrink(struct accesses *accesses);

static inline struct heat_clock accesses_clock(const struct accesses *accesses)
{
    const enum eviction_policy policy = accesses->options.policy;
    return (struct heat_clock){HEAT_EPOCH_MS + *accesses->options.now_ms,
                               policy == EVICTION_ALLKEYS_LFU || policy == EVICTION_VOLATILE_LFU};
}

/* Whether the policy orders keys by their accesses. */
static inline bool accesses_decide(const struct accesses *accesses)
{
    const enum eviction_policy policy = accesses->options.policy;
    return policy == EVICTION_ALLKEYS_LRU || policy == EVICTION_VOLATILE_LRU ||
           accesses_clock(accesses).has_frequency;
}

/* Returns the number of the machine's keys that its policy covers. */
uint64_t accesses_covered_keys(const struct machine *machine);
/* Returns the present time on the scale of shard time, which stands still without entries. */
uint64_t accesses_shard_ms(const struct machine *machine);

/* Starts a new listing with an empty queue. Keys are then listed when they are written. */
void accesses_begin_listing(struct accesses *accesses);
void accesses_end_listing(struct accesses *accesses);
/* Lists a key that a scan has found, unless it is listed. Returns whether it was listed before, or
 * is colder than a few random keys. */
bool accesses_offer(struct machine *machine, const struct scanned_key *scanned);
/* Frees a key that was taken from the queue. A write or a scan can list it again. */
void accesses_drop(struct accesses *accesses, struct queued_key key);
/* Returns the score that a listed key has by its row: under `volatile-ttl` its expiry time, and
 * otherwise the higher of its score in the queue and that of its last access. */
uint64_t accesses_score(const struct machine *machine,
                        struct queued_key key,
                        const struct eviction_candidate *candidate);

/* Records the reads in a follower's `report`. */
void accesses_merge_report(struct accesses *accesses, struct bytes report);

/* ---- for the state machine, whose `accesses` must not be NULL ---- */

struct value;

/* The running operation has read `value` last. That counts as an access if the key exists, and the
 * operation does more than inspect it. */
void accesses_note_read(struct machine *machine, const struct value *value);
/* As accesses_note_read, whatever the operation is. */
void accesses_note_use(struct machine *machine, const struct value *value);
/* `old_expires_ms` is the key's own expiry time before the write; 0 = it had none. `size` is
 * its live bytes afterwards. */
void accesses_note_write(struct machine *machine,
                         struct placed_key key,
                         const struct value_header *header,
                         uint64_t old_expires_ms,
                         uint64_t size);
void accesses_note_delete(struct machine *machine, uint64_t place);
void accesses_note_flush(struct machine *machine);
/* Hints that the keys are about to be accessed. */
void accesses_prefetch(const struct accesses *accesses,
                       const struct placed_key *keys,
                       size_t count);
/* Outputs the seconds for which the key that was read last is known to be unused or, with
 * `wants_frequency`, its frequency. Returns false if that is not recorded here. */
bool accesses_describe(const struct machine *machine,
                       const struct value *value,
                       bool wants_frequency,
                       uint64_t *out_number);

#endif
