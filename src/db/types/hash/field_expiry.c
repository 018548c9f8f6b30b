#include "db/types/hash/field_expiry.h"

#include "base/array.h"

#define FIELDS 0
/* The tree ordered by time. Key: the time, big endian, then the key of the field. */
#define BY_TIME 3

#define TIME_SIZE 8

uint64_t field_expiry_count(const struct collection *hash)
{
    return tree_count(&hash->trees[BY_TIME]);
}

uint64_t field_expiry_count_until(struct collection *hash, uint64_t ms)
{
    const uint64_t next = __builtin_bswap64(ms + 1);
    uint64_t rank = 0;
    (void)tree_find(&hash->trees[BY_TIME], bytes_of(&next, TIME_SIZE), &rank, NULL);
    return rank;
}

uint64_t field_expiry_get(struct collection *hash, struct bytes field)
{
    struct tree_entry entry = {0};
    if (hash->trees[TIME_OF_FIELD].root == NULL ||
        !tree_find(&hash->trees[TIME_OF_FIELD], field, NULL, &entry)) {
        return 0;
    }
    struct reader r = reader_of(entry.value);
    return read_u64(&r);
}

static struct bytes time_key(struct buf *room, uint64_t ms, struct bytes field)
{
    buf_clear(room);
    buf_append_uint(room, __builtin_bswap64(ms), TIME_SIZE);
    buf_append(room, field);
    return buf_bytes(room);
}

void field_expiry_set(struct collection *hash, struct bytes field, uint64_t ms)
{
    const uint64_t old_ms = field_expiry_get(hash, field);
    if (old_ms == ms) {
        return;
    }
    struct buf room = {0};
    if (old_ms != 0) {
        (void)tree_remove(&hash->trees[BY_TIME], time_key(&room, old_ms, field));
    }
    if (ms != 0) {
        (void)tree_put(&hash->trees[BY_TIME], time_key(&room, ms, field), bytes_of(NULL, 0));
        (void)tree_put(&hash->trees[TIME_OF_FIELD], field, bytes_of(&ms, TIME_SIZE));
    } else {
        (void)tree_remove(&hash->trees[TIME_OF_FIELD], field);
    }
    buf_deinit(&room);
}

uint64_t field_expiry_at(struct collection *hash, uint64_t rank, struct bytes *out_field)
{
    struct tree_entry entry = {0};
    (void)tree_at(&hash->trees[BY_TIME], rank, &entry); /* On failure the time reads as 0. */
    struct reader r = reader_of(entry.key);
    const uint64_t ms = __builtin_bswap64(read_u64(&r));
    *out_field = read_bytes(&r, reader_left(&r));
    return ms;
}

/* Counts the fields without an expiry time among the first `rank` + 1. */
static uint64_t count_persistent(struct collection *hash, uint64_t rank)
{
    struct tree_entry entry = {0};
    uint64_t expiring = 0;
    (void)tree_at(&hash->trees[FIELDS], rank, &entry); /* An error is sticky. */
    const bool expires = tree_find(&hash->trees[TIME_OF_FIELD], entry.key, &expiring, NULL);
    return rank + 1 - expiring - expires;
}

/* The fields without an expiry time come first, and then the others in the order of times. */
uint64_t field_expiry_live_rank(struct collection *hash, uint64_t ms, uint64_t index)
{
    const uint64_t persistent = tree_count(&hash->trees[FIELDS]) - field_expiry_count(hash);
    uint64_t rank = index;
    if (index >= persistent) {
        struct bytes field;
        (void)field_expiry_at(hash, field_expiry_count_until(hash, ms) + index - persistent,
                              &field);
        return tree_find(&hash->trees[FIELDS], field, &rank, NULL) ? rank : UINT64_MAX;
    }
    return index +
           LOWER_BOUND(i, field_expiry_count(hash), count_persistent(hash, index + i) <= index);
}

void field_expiry_summarize(struct collection *hash)
{
    const uint64_t count = field_expiry_count(hash);
    const bool all_expire = count > 0 && count == tree_count(&hash->trees[FIELDS]);
    struct bytes field;
    hash->field_times.due_ms = count > 0 ? field_expiry_at(hash, 0, &field) : 0;
    hash->field_times.last_ms = all_expire ? field_expiry_at(hash, count - 1, &field) : 0;
}
