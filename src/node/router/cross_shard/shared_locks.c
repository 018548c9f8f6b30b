#include "node/router/cross_shard/shared_locks.h"

#include "base/array.h"
#include "base/hash.h"
#include "base/mark.h"
#include "core/cluster/slot.h"

#include <stdlib.h>

/* A key is locked as shared after this many reads. */
#define READS_TO_SHARE 2
/* After a write, a key needs this many more reads, because a wrong prediction costs a round of
 * locks and a run. */
#define WRITE_PENALTY 6

struct shared_key {
    uint64_t hash;
    group_id group; /* 0 = the key has since been requested as exclusive. */
    uint32_t slot;
};

static uint16_t tag_of(uint64_t hash)
{
    return (uint16_t)(hash >> 48);
}

void shared_locks_begin(struct shared_keys *shared, const struct workspace *workspace)
{
    buf_clear(&shared->keys);
    /* MSET and DEL look at no values, and write all their keys. */
    const bool may_only_read = !workspace->has_all_shards &&
                               workspace->detail != ROWS_WITHOUT_VALUES &&
                               workspace->detail != ROWS_NONE;
    shared->mode = workspace->is_read_only ? SHARES_ALL
                   : may_only_read         ? SHARES_PREDICTED
                                           : SHARES_NOTHING;
}

static bool predict_shared(struct shared_keys *shared,
                           const struct key_uses *uses,
                           group_id group,
                           struct bytes key)
{
    const uint64_t hash = hash_bytes(key);
    const struct key_use *use = &uses->by_hash[hash % KEY_USE_COUNT];
    if (use->tag != tag_of(hash) || use->reads < READS_TO_SHARE) {
        return false;
    }
    const struct shared_key predicted = {hash, group, slot_of_key(key)};
    buf_append(&shared->keys, bytes_of(&predicted, sizeof predicted));
    return true;
}

void shared_locks_choose(struct shared_keys *shared,
                         const struct key_uses *uses,
                         group_id group,
                         struct bytes keys,
                         struct buf *out)
{
    if (shared->mode == SHARES_NOTHING || shared->has_mispredicted) {
        return;
    }
    for (struct reader r = reader_of(keys); reader_left(&r) > 0;) {
        unsigned bits = 0;
        for (unsigned i = 0; i < 8 && reader_left(&r) > 0; i++) {
            const struct bytes key = read_sized(&r);
            bits |= shared->mode == SHARES_ALL || predict_shared(shared, uses, group, key) ? 1U << i
                                                                                           : 0;
        }
        buf_append_uint(out, bits, 1);
    }
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* Lists the hashes of the changed keys and the slots of the request ids, sorted. The row of a
 * request id has no lock of its own, so it counts as a write to the keys of its slot. */
static void list_writes(const struct workspace_shard *shard, struct buf *out)
{
    struct write_set set = {0};
    (void)write_set_read(buf_bytes(&shard->writes), &set); /* The shard checks the format. */
    buf_clear(out);
    for (struct reader r = reader_of(set.changes); reader_left(&r) > 0;) {
        const uint64_t hash = hash_bytes(key_change_read(&r).key);
        buf_append(out, bytes_of(&hash, sizeof hash));
    }
    for (struct reader r = reader_of(set.ids); reader_left(&r) > 0;) {
        const uint64_t slot = read_u16(&r);
        (void)read_sized(&r);
        (void)read_sized(&r);
        buf_append(out, bytes_of(&slot, sizeof slot));
    }
    if (buf_size(out) > 0) {
        qsort(out->data, buf_size(out) / sizeof(uint64_t), sizeof(uint64_t), compare_numbers);
    }
}

static bool has_number(const struct buf *sorted, uint64_t number)
{
    const uint64_t *numbers = (const uint64_t *)(const void *)sorted->data;
    const size_t count = buf_size(sorted) / sizeof number;
    const size_t at = LOWER_BOUND(i, count, numbers[i] < number);
    return at < count && numbers[at] == number;
}

/* A key that is only ever written gets no entry in the table. */
static void learn_key_uses(struct key_uses *uses, struct bytes key, const struct buf *writes)
{
    const uint64_t hash = hash_bytes(key);
    struct key_use *use = &uses->by_hash[hash % KEY_USE_COUNT];
    const bool is_known = use->tag == tag_of(hash);
    if (has_number(writes, hash) || has_number(writes, slot_of_key(key))) {
        use->reads = (int16_t)(is_known ? -WRITE_PENALTY : use->reads);
    } else if (!is_known) {
        *use = (struct key_use){.tag = tag_of(hash), .reads = 1};
    } else if (use->reads < READS_TO_SHARE) {
        use->reads++;
    }
}

/* Returns true if a shared key of the shard is written. All keys of that shard then count as
 * exclusive. */
static bool upgrade_shared(struct shared_keys *shared, group_id group, const struct buf *writes)
{
    struct shared_key *keys = (struct shared_key *)(void *)shared->keys.data;
    const size_t count = buf_size(&shared->keys) / sizeof *keys;
    bool is_needed = false;
    for (size_t i = 0; i < count && !is_needed; i++) {
        is_needed = keys[i].group == group &&
                    (has_number(writes, keys[i].hash) || has_number(writes, keys[i].slot));
    }
    for (size_t i = 0; i < count && is_needed; i++) {
        keys[i].group = keys[i].group == group ? 0 : keys[i].group;
    }
    return is_needed;
}

bool shared_locks_confirm(struct shared_keys *shared,
                          struct key_uses *uses,
                          struct workspace *workspace)
{
    struct buf writes = {0};
    struct buf reads = {0};
    bool is_confirmed = true;
    for (size_t i = 0; shared->mode == SHARES_PREDICTED && i < workspace->shard_count; i++) {
        struct workspace_shard *shard = workspace->shards[i];
        list_writes(shard, &writes);
        buf_clear(&reads);
        (void)workspace_list_reads(shard, &reads);
        for (struct reader r = reader_of(buf_bytes(&reads)); reader_left(&r) > 0;) {
            (void)read_u64(&r);
            learn_key_uses(uses, read_sized(&r), &writes);
        }
        if (upgrade_shared(shared, shard->group, &writes)) {
            Q_MARK(LOCK_UPGRADED);
            workspace_unload(workspace, shard);
            shared->has_mispredicted = true;
            is_confirmed = false;
        }
    }
    buf_deinit(&writes);
    buf_deinit(&reads);
    return is_confirmed;
}
