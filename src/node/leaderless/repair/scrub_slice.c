/* Reads a slice (a range of a replica's keys) for anti-entropy: its hash, and its versions as
 * records. */
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "db/machine/versions.h"
#include "node/leaderless/repair/scrub_private.h"

uint64_t version_hash(const struct leaderless_record *record, hlc_time now)
{
    const struct version *version = &record->version;
    if (version_is_gone(version, now)) {
        return 0;
    }
    return stored_hash_one(record, now, 1);
}

struct reading {
    struct scrub_slice *slice;
    size_t bytes_max;
};

static bool add_version(void *context, const struct leaderless_record *record)
{
    const struct reading *reading = context;
    struct scrub_slice *slice = reading->slice;
    if (slice->end != 0 && key_place(record->key) >= slice->end) {
        return false;
    }
    slice->newest = max_u64(slice->newest, record->version.dot.hlc);
    const uint64_t hash = version_hash(record, slice->now);
    if (hash != 0) {
        slice->hash = hash_bytes_seeded(bytes_of(&hash, sizeof hash), slice->hash);
    }
    (void)state_page_add(&slice->page, record); /* The page's limit applies only to transfers. */
    return buf_size(&slice->page.records) < reading->bytes_max;
}

int slice_read(struct engine *engine, struct scrub_slice *slice, size_t keys_max, size_t bytes_max)
{
    struct reading reading = {.slice = slice, .bytes_max = bytes_max};
    uint64_t next = slice->place;
    slice->hash = 0;
    slice->newest = 0;
    slice->page.count = 0;
    buf_clear(&slice->page.records);
    const int err = stored_walk(engine, slice->group, &next, keys_max, add_version, &reading);
    slice->next = next == 0 || (slice->end != 0 && next > slice->end) ? slice->end : next;
    return err;
}
