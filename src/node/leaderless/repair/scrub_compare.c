/* Compares one key across all replicas, and finds the majority's version. */
#include "base/hash.h"
#include "db/machine/keys.h"
#include "node/leaderless/repair/scrub_private.h"

static void read_key(struct scrub_reply *opinion)
{
    opinion->has_key = reader_left(&opinion->rest) > 0;
    if (opinion->has_key) {
        opinion->payload = read_sized(&opinion->rest);
        opinion->record = leaderless_record_of(opinion->payload);
        opinion->place = key_place(opinion->record.key);
    }
}

void scrub_replies_begin(struct scrub_reply *opinions, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct scrub_reply *of = &opinions[opinions[i].is_same ? 0 : i];
        opinions[i].rest = reader_of(buf_bytes(&of->records));
        opinions[i].is_at = false;
        read_key(&opinions[i]);
    }
}

/* The order of keys in a shard: by key_place(), then by their bytes. */
static bool is_before(const struct scrub_reply *a, const struct scrub_reply *b)
{
    return a->place != b->place ? a->place < b->place
                                : bytes_compare(a->record.key, b->record.key) < 0;
}

bool scrub_replies_next(struct scrub_reply *opinions, size_t count, uint64_t end)
{
    const struct scrub_reply *first = NULL;
    for (size_t i = 0; i < count; i++) {
        if (opinions[i].is_at) {
            read_key(&opinions[i]);
        }
        if (opinions[i].has_key && (first == NULL || is_before(&opinions[i], first))) {
            first = &opinions[i];
        }
    }
    if (first == NULL || (end != 0 && first->place >= end)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        opinions[i].is_at =
            opinions[i].has_key && bytes_equal(opinions[i].record.key, first->record.key);
    }
    return true;
}

/* Whether every replica's version vector covers every version that any of them holds. If so, all
 * should hold the newest version, unless it is a tombstone that some have already purged. */
static bool is_settled(const struct scrub_reply *opinions, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < count && opinions[i].is_at; k++) {
            if (!leaderless_record_is_covered(&opinions[i].record, &opinions[k].applied)) {
                return false;
            }
        }
    }
    return true;
}

enum scrub_verdict scrub_replies_compare(struct scrub_reply *opinions, size_t count, hlc_time now)
{
    bool is_equal = true;
    for (size_t i = 0; i < count; i++) {
        opinions[i].hash = opinions[i].is_at ? version_hash(&opinions[i].record, now) : 0;
        is_equal = is_equal && opinions[i].hash == opinions[0].hash;
    }
    if (is_equal) {
        return OPINIONS_AGREE;
    }
    return is_settled(opinions, count) ? OPINIONS_DIFFER : OPINIONS_UNDER_WAY;
}

size_t scrub_replies_majority(const struct scrub_reply *opinions, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t alike = 0;
        for (size_t k = 0; k < count; k++) {
            alike += opinions[k].hash == opinions[i].hash;
        }
        const bool is_most = alike > count / 2;
        if (is_most) {
            return i;
        }
    }
    return count;
}

uint64_t scrub_replies_hash(const struct scrub_reply *opinions, size_t count)
{
    const struct scrub_reply *any = &opinions[0];
    uint64_t hash = 0;
    for (size_t i = 0; i < count; i++) {
        any = opinions[i].is_at ? &opinions[i] : any;
        hash = hash_bytes_seeded(bytes_of(&opinions[i].hash, sizeof hash), hash);
    }
    return hash_bytes_seeded(any->record.key, hash);
}
