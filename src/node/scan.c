/* SCAN over the groups of a keyspace, one after the other.
 *
 * In hash slots a cursor is a place (db/machine/keys), so it says by itself which group is next.
 * In the other placements every group may have keys at every place: there a cursor is the number of
 * the shard and, in what is left of 63 bits, the place. A group that has nothing more passes on to
 * the next; those without a key that fits are walked through in one call, up to a limit.
 *
 * A key that is there from the first call to the last is returned at least once: each group is
 * asked for all its places, and within one the order of keys does not change. (Once, unless a shard
 * of slots has several stretches: what the walk meets beyond the one it is in comes again.)
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/node_private.h"
#include "node/scan_cursor.h"

/* Groups without a key that fits that one call walks through, ... */
#define GROUPS_MAX 64
/* ... and the keys it may look at in them: all may be here, and answer within one turn. A keyspace
 * of as many shards as the first one can be gone through in one call, as people at a prompt do. */
#define KEYS_MAX 160000

struct scan {
    struct node *node;          /* Borrowed. */
    struct node_request *whole; /* Borrowed. */
    struct node_request base;   /* The request to one group. */
    struct buf pattern;         /* Owned copy. */
    bool has_pattern;
    struct request request; /* As the client's, but for the pattern. */
    uint64_t cursor;        /* Where to go on, ... */
    struct scan_stop stop;  /* ... and what that means. */
    size_t group_count;     /* Asked so far. */
    uint64_t deadline_ms;
    bool is_submitting; /* An answer that comes meanwhile is looked at afterwards. */
    bool is_answered;
    struct buf reply; /* Of the group. */
};

static void scan_free(struct scan *scan)
{
    buf_deinit(&scan->pattern);
    buf_deinit(&scan->reply);
    heap_free(scan);
}

static void scan_end(struct scan *scan, struct bytes reply)
{
    struct node_request *whole = scan->whole;
    whole->scan = NULL;
    whole->state = REQUEST_DONE;
    whole->done(whole, reply);
    scan_free(scan);
}

/* Takes the reply [cursor, keys] apart. False when it is something else: an error. */
static bool read_reply(struct bytes reply,
                       uint64_t *out_cursor,
                       size_t *out_count,
                       struct bytes *out_keys)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    int64_t cursor = 0;
    if (!reply_read(&r, &item) || item.kind != REPLY_ARRAY || item.integer != 2 ||
        !reply_read(&r, &item) || item.kind != REPLY_BULK || !bytes_to_int64(item.bytes, &cursor) ||
        cursor < 0 || !reply_read(&r, &item) || item.kind != REPLY_ARRAY) {
        return false;
    }
    *out_cursor = (uint64_t)cursor;
    *out_count = (size_t)item.integer;
    *out_keys = bytes_of(r.at, reader_left(&r));
    return true;
}

/* ---- cursors ---- */

static void stop_in_slots(const struct placement *placement,
                          uint64_t cursor,
                          struct scan_stop *out_stop)
{
    const uint64_t slot = cursor >> KEY_PLACE_HASH_BITS;
    const struct placement_range range =
        placement_range(placement, placement_place_of(placement, slot));
    const uint64_t end = (range.last + 1) << KEY_PLACE_HASH_BITS;
    *out_stop = (struct scan_stop){.group = range.group,
                                   .place = cursor,
                                   .place_end = end,
                                   .next = end < KEY_PLACE_END ? end : 0};
}

bool scan_stop_at(const struct node *node,
                  keyspace_id keyspace,
                  uint64_t cursor,
                  struct scan_stop *out_stop)
{
    const struct placement *placement = view_placement(&node->view, keyspace);
    if (placement->kind == CLUSTER_PLACEMENT_SLOTS) {
        if (cursor >= KEY_PLACE_END) {
            return false;
        }
        stop_in_slots(placement, cursor, out_stop);
        return true;
    }
    const uint64_t index = cursor >> SCAN_PLACE_BITS;
    const uint64_t base = index << SCAN_PLACE_BITS;
    const uint64_t next = index + 1 < placement->shard_count ? (index + 1) << SCAN_PLACE_BITS : 0;
    const keyspace_id id = node_keyspace(node, keyspace)->id;
    const struct cluster_map *map = node->view.map;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == id && map->shards[i].index == index) {
            *out_stop = (struct scan_stop){.group = map->shards[i].group,
                                           .place = (cursor - base) << KEY_PLACE_COARSE_BITS,
                                           .place_end = KEY_PLACE_END,
                                           .next = next,
                                           .base = base,
                                           .shift = KEY_PLACE_COARSE_BITS};
            return true;
        }
    }
    return false;
}

int64_t node_random_cursor(const struct node *node, keyspace_id keyspace, uint64_t random)
{
    const struct placement *placement = view_placement(&node->view, keyspace);
    const bool has_slots = placement == NULL || placement->kind == CLUSTER_PLACEMENT_SLOTS ||
                           placement->shard_count == 1; /* Its cursors are the machine's own. */
    const uint64_t end =
        has_slots ? KEY_PLACE_END : (uint64_t)placement->shard_count << SCAN_PLACE_BITS;
    return (int64_t)(random % end);
}

/* The cursor that goes on from where a group stopped, 0 = it is at its end. */
static uint64_t cursor_behind(const struct scan_stop *stop, uint64_t place)
{
    const bool is_inside = place != 0 && place < stop->place_end;
    return is_inside ? stop->base + (place >> stop->shift) : stop->next;
}

void scan_reply_at(const struct scan_stop *stop, struct bytes of_group, struct buf *out)
{
    uint64_t place = 0;
    size_t count = 0;
    struct bytes keys;
    if (!read_reply(of_group, &place, &count, &keys)) {
        buf_append(out, of_group);
        return;
    }
    uint8_t text[20];
    reply_array(out, 2);
    reply_bulk(out, bytes_of(text, bytes_from_int64((int64_t)cursor_behind(stop, place), text)));
    reply_array(out, count);
    buf_append(out, keys);
}

/* ---- the walk ---- */

/* The groups asked so far had as many keys as the client wants to have looked at, at most. */
static bool may_walk_on(const struct scan *scan)
{
    const uint64_t each = scan->request.b > 0 ? (uint64_t)scan->request.b : 1;
    return scan->group_count < GROUPS_MAX && scan->group_count < KEYS_MAX / each &&
           scan->node->now_ms < scan->deadline_ms;
}

/* Looks at the group's answer. True when the next group is to be asked. */
static bool goes_on(struct scan *scan)
{
    uint64_t place = 0;
    size_t count = 0;
    struct bytes keys;
    if (!read_reply(buf_bytes(&scan->reply), &place, &count, &keys)) {
        scan_end(scan, buf_bytes(&scan->reply));
        return false;
    }
    scan->cursor = cursor_behind(&scan->stop, place);
    /* What it has may be in stretches that follow later. */
    const bool has_no_more = place == 0 || place >= scan->stop.place_end;
    if (count == 0 && has_no_more && scan->cursor != 0 && may_walk_on(scan)) {
        Q_MARK(SCAN_WALKS_ON);
        return true;
    }
    struct buf reply = {0};
    scan_reply_at(&scan->stop, buf_bytes(&scan->reply), &reply);
    scan_end(scan, buf_bytes(&reply));
    buf_deinit(&reply);
    return false;
}

/* Answers as a request that was never sent on its way: the keyspace went while it was scanned, or
 * the cursor is none. */
static void refuse(struct scan *scan, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    scan_end(scan, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void end_without_keys(struct scan *scan)
{
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_bulk(&reply, bytes_of_text("0"));
    reply_array(&reply, 0);
    scan_end(scan, buf_bytes(&reply));
    buf_deinit(&reply);
}

/* Asks one group after the other, until one does not answer at once. */
static void walk(struct scan *scan)
{
    const keyspace_id keyspace = scan->request.keyspace;
    bool again = true;
    while (again) {
        if (view_placement(&scan->node->view, keyspace) == NULL) {
            const char *prefix = NULL;
            const char *text = node_keyspace_missing(scan->node, keyspace, &prefix);
            refuse(scan, prefix, text);
            return;
        }
        if (!scan_stop_at(scan->node, keyspace, scan->cursor, &scan->stop)) {
            refuse(scan, "ERR", "invalid cursor");
            return;
        }
        if (scan->whole->only_here && node_copy(scan->node, scan->stop.group) == NULL) {
            scan->cursor = scan->stop.next;
            again = scan->cursor != 0;
            if (!again) {
                end_without_keys(scan);
            }
            continue;
        }
        const struct bytes pattern = buf_bytes(&scan->pattern);
        scan->base.request = scan->request;
        scan->base.request.a = (int64_t)scan->stop.place;
        scan->base.request.args = &pattern;
        scan->base.request.arg_count = scan->has_pattern ? 1 : 0;
        scan->base.token = scan->whole->token;
        scan->group_count++;
        scan->is_answered = false;
        scan->is_submitting = true;
        buf_clear(&scan->reply);
        request_submit(scan->node, &scan->base, scan->stop.group);
        scan->is_submitting = false;
        again = scan->is_answered && goes_on(scan);
    }
}

static void group_done(struct node_request *request, struct bytes reply)
{
    struct scan *scan = LIST_ITEM(request, struct scan, base);
    buf_append(&scan->reply, reply);
    scan->is_answered = true;
    if (!scan->is_submitting && goes_on(scan)) {
        walk(scan);
    }
}

void scan_cancel(struct node *node, struct node_request *whole)
{
    struct scan *scan = whole->scan;
    whole->scan = NULL;
    whole->state = REQUEST_DONE;
    node_cancel(node, &scan->base);
    scan_free(scan);
}

bool scan_submit(struct node *node, struct node_request *whole)
{
    const struct request *request = &whole->request;
    const bool is_resharded = view_is_resharded(&node->view, request->keyspace);
    if (request->op != OP_SCAN || request->a < 0 ||
        (!is_resharded && view_placement(&node->view, request->keyspace)->shard_count == 1)) {
        return false; /* One group, or a cursor that any group refuses. */
    }
    if (is_resharded &&
        view_placement(&node->view, request->keyspace)->kind != CLUSTER_PLACEMENT_SLOTS) {
        /* The cursor goes from shard to shard, and so do keys. */
        request_refuse_unsubmitted(whole, "TRYAGAIN",
                                   "the keyspace is being resharded, and SCAN could miss keys; "
                                   "begin anew when that is over");
        return true;
    }
    struct scan *scan = heap_alloc(sizeof *scan);
    scan->node = node;
    scan->whole = whole;
    scan->request = *request;
    scan->cursor = (uint64_t)request->a;
    scan->has_pattern = request->arg_count > 0;
    if (scan->has_pattern) {
        buf_append(&scan->pattern, request->args[0]);
    }
    const uint32_t timeout_ms =
        whole->timeout_ms > 0 ? whole->timeout_ms : node->options.request_timeout_ms;
    scan->deadline_ms = node->env->monotonic_ms(node->env->context) + timeout_ms;
    scan->base.timeout_ms = whole->timeout_ms;
    scan->base.done = group_done;
    whole->scan = scan;
    whole->scatter = NULL;
    whole->state = REQUEST_SCATTERED;
    whole->request.args = NULL;
    whole->request.arg_count = 0;
    whole->refused = false;
    walk(scan);
    return true;
}
