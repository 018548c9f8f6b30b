#include "store/rocks/rocks_skip.h"

#include "base/min_max.h"

/* The limit of one move, in tombstones and old versions. A move that reaches it is wasted. */
#define MOVE_SKIPS_MAX 1024
/* A window with fewer tombstones is followed by a wider one. */
#define FEW_SKIPS (MOVE_SKIPS_MAX / 8)
/* Opening an iterator costs as much as stepping over this many rows. */
#define WINDOW_COST 32
/* The first window ends within this many bytes of the key. */
#define FIRST_BYTES_MAX 24
/* No window splits the versions of one row. So after this many wasted moves, the limit is lifted.
 */
#define WASTED_MOVES_MAX 256

struct window {
    size_t bits;     /* The length of the prefix that its keys share. */
    struct buf end;  /* Owned; empty = the scan has no end, and neither has the window. */
    bool is_last;    /* It ends where the scan does. */
    struct buf busy; /* Owned: the end of the last window that had too many rows. */
};

/* Ends the window after the keys that share its bits with `from`. */
static void place_window(struct window *window, struct bytes from, struct bytes to)
{
    size_t size = (window->bits + 7) / 8;
    buf_clear(&window->end);
    uint8_t *end = buf_reserve(&window->end, size + 1);
    for (size_t i = 0; i < size; i++) {
        end[i] = i < from.size ? from.data[i] : 0;
    }
    if (size > 0) {
        end[size - 1] |= (uint8_t)((1U << (8 * size - window->bits)) - 1);
    }
    while (size > 0 && ++end[size - 1] == 0) {
        size--;
    }
    window->is_last = size == 0 || (to.size > 0 && bytes_compare(bytes_of(end, size), to) >= 0);
    if (window->is_last) {
        buf_append(&window->end, to);
    } else {
        buf_added(&window->end, size);
    }
}

static void set_key(struct buf *buf, struct bytes key)
{
    buf_clear(buf);
    buf_append(buf, key);
}

/* Widens the window after one with `skipped` tombstones, unless that was a part of a busy one. */
static void widen_window(struct window *window, uint64_t skipped)
{
    if (skipped < FEW_SKIPS &&
        bytes_compare(buf_bytes(&window->end), buf_bytes(&window->busy)) >= 0) {
        window->bits -= min_u64(window->bits, skipped == 0 ? 3 : 1);
    }
}

static uint64_t skipped_so_far(const struct rocks_skip *skip)
{
    return rocksdb_perfcontext_metric(skip->counters, rocksdb_internal_delete_skipped_count);
}

/* Replaces the cursor by one that has looked for the first row of the window. */
static void probe_window(struct rocks_cursor *cursor,
                         const struct rocks_skip *skip,
                         struct bytes from,
                         struct bytes end)
{
    rocks_cursor_close(cursor);
    rocksdb_readoptions_set_iterate_upper_bound(
        skip->read, end.size > 0 ? (const char *)end.data : NULL, end.size);
    rocks_cursor_open(cursor, skip->db, skip->read);
    rocks_cursor_seek(cursor, from);
}

void rocks_skip_limit_moves(rocksdb_readoptions_t *read)
{
    rocksdb_readoptions_set_max_skippable_internal_keys(read, MOVE_SKIPS_MAX);
}

void rocks_skip_deleted(struct rocks_cursor *cursor, const struct rocks_skip *skip)
{
    struct buf from = {0};
    buf_append(&from, buf_bytes(&cursor->position));
    struct window window = {.bits = 8 * min_u64(buf_size(&from), FIRST_BYTES_MAX)};
    bool has_more = true;
    for (uint64_t cost = 0, wasted = 0; has_more && cost < skip->skips_max;) {
        const uint64_t before = skipped_so_far(skip);
        place_window(&window, buf_bytes(&from), skip->to);
        probe_window(cursor, skip, buf_bytes(&from), buf_bytes(&window.end));
        if (cursor->has_met_deleted_run) {
            set_key(&window.busy, buf_bytes(&window.end));
            window.bits++;
            if (++wasted == WASTED_MOVES_MAX) {
                rocksdb_readoptions_set_max_skippable_internal_keys(skip->read, 0);
            }
            continue;
        }
        has_more = cursor->error == NULL && (cursor->is_valid || !window.is_last);
        set_key(&from, cursor->is_valid ? rocks_cursor_key(cursor) : buf_bytes(&window.end));
        if (cursor->is_valid) {
            break;
        }
        const uint64_t skipped = skipped_so_far(skip) - before;
        widen_window(&window, skipped);
        cost += WINDOW_COST + skipped;
    }
    if (has_more) {
        set_key(&cursor->position, buf_bytes(&from));
    }
    cursor->is_valid = false;
    cursor->has_met_deleted_run = has_more;
    buf_deinit(&from);
    buf_deinit(&window.end);
    buf_deinit(&window.busy);
}
