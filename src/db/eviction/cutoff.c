#include "db/eviction/cutoff.h"

#include "base/check.h"

#define SAMPLE_COUNT 128
/* The usual quantile, in keys of the sample. The picker meets keys when they have aged for a whole
 * round, so it takes about twice this share of those that it visits. */
#define USUAL_RANK    16
#define DOUBLINGS_MAX 3
/* The score is computed again after this many visits, or an eighth of the keys if that is less. */
#define VISITS_MAX 512
/* It is also computed again at each multiple of 2^6 ms, and so whenever frequencies fall. */
#define REFRESH_SHIFT 6
/* A period has visits to a quarter of the keys, and at least this many. */
#define PERIOD_VISITS_MIN 64
/* The quantile is doubled if less than 1/FEW_PART of a period's visits were hits, and halved again
 * if more than 1/MANY_PART were. */
#define FEW_PART  16
#define MANY_PART 4

_Static_assert(USUAL_RANK << DOUBLINGS_MAX == SAMPLE_COUNT, "the last doubling takes every key");

/* Returns the value that sorting would put at `rank`, by Hoare's selection. Reorders the values. */
static uint64_t select_rank(uint64_t values[SAMPLE_COUNT], int rank)
{
    int low = 0;
    int high = SAMPLE_COUNT - 1;
    while (low < high) {
        const uint64_t pivot = values[rank];
        int left = low;
        int right = high;
        while (left <= right) {
            while (values[left] < pivot) {
                left++;
            }
            while (values[right] > pivot) {
                right--;
            }
            if (left <= right) {
                const uint64_t value = values[left];
                values[left++] = values[right];
                values[right--] = value;
            }
        }
        low = right < rank ? left : low;
        high = rank < left ? right : high;
    }
    return values[rank];
}

static void end_period(struct cutoff *cutoff)
{
    if (cutoff->period_hits < cutoff->period_visits / FEW_PART) {
        cutoff->doublings += cutoff->doublings < DOUBLINGS_MAX;
    } else if (cutoff->period_hits > cutoff->period_visits / MANY_PART) {
        cutoff->doublings -= cutoff->doublings > 0;
    }
    cutoff->period_visits = 0;
    cutoff->period_hits = 0;
}

static void take_sample(const struct cutoff *cutoff,
                        struct accesses *accesses,
                        uint64_t key_count,
                        uint64_t out_scores[SAMPLE_COUNT])
{
    const struct heat_clock clock = accesses_clock(accesses);
    const uint64_t known_count = min_u64(accesses->table.key_count, key_count);
    const uint64_t random = prng_next(&accesses->prng);
    const size_t wanted = SAMPLE_COUNT * known_count / max_u64(key_count, 1);
    const size_t kept = min_u64(cutoff->unknown_count, CUTOFF_UNKNOWN_KEYS_MAX);
    for (size_t i = heat_table_sample(&accesses->table, clock, random, wanted, out_scores);
         i < SAMPLE_COUNT; i++) {
        /* Until the table is full, a key that it lacks was last used before the record began. */
        const uint64_t at_ms = kept > 0 ? cutoff->unknown_at_ms[(random % kept + i) % kept]
                                        : accesses->began_at_ms - 1;
        out_scores[i] = score_of(clock, at_ms, FREQUENCY_INITIAL);
    }
}

void cutoff_update(struct cutoff *cutoff, struct accesses *accesses, uint64_t key_count)
{
    const uint64_t now_ms = accesses_clock(accesses).now_ms;
    if (cutoff->visits_left > 0 &&
        cutoff->computed_at_ms >> REFRESH_SHIFT == now_ms >> REFRESH_SHIFT) {
        return;
    }
    if (cutoff->period_visits >= max_u64(key_count / 4, PERIOD_VISITS_MIN)) {
        end_period(cutoff);
    }
    uint64_t scores[SAMPLE_COUNT];
    take_sample(cutoff, accesses, key_count, scores);
    cutoff->usual_score = select_rank(scores, USUAL_RANK);
    cutoff->score = cutoff->doublings == 0 ? cutoff->usual_score
                    : cutoff->doublings < DOUBLINGS_MAX
                        ? select_rank(scores, USUAL_RANK << cutoff->doublings)
                        : UINT64_MAX;
    cutoff->computed_at_ms = now_ms;
    cutoff->visits_left = min_u64(key_count / 8 + 1, VISITS_MAX);
}

void cutoff_offer(struct cutoff *cutoff,
                  struct accesses *accesses,
                  uint64_t written_at_ms,
                  uint64_t window)
{
    uint64_t index = cutoff->unknown_count++;
    if (index < CUTOFF_UNKNOWN_KEYS_MAX) {
        cutoff->visits_left = 0;
    } else {
        const uint64_t bound = max_u64(min_u64(index + 1, window), CUTOFF_UNKNOWN_KEYS_MAX);
        index = (prng_next(&accesses->prng) >> 32) * bound >> 32;
    }
    if (index < CUTOFF_UNKNOWN_KEYS_MAX) {
        cutoff->unknown_at_ms[index] = written_at_ms;
    }
}
