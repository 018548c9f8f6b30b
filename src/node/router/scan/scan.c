/* Runs SCAN over the groups of a keyspace, in one of the orders of node/router/scan/scan_cursor.h.
 *
 * A key that exists from the first call to the last is returned at least once. A key's *place* is
 * its position in storage order, derived from its hash.
 *
 * In the order SCAN_BY_PLACE, the cursor names one group. When a group has no more keys, the scan
 * continues with the next; one call walks through groups until it has COUNT keys, up to a limit.
 *
 * A merged page asks every group (node/router/scan/scan_page.h). During a reshard it asks each
 * twice: a key moves at most once, so if it moved during the first pass, the second finds it.
 *
 * A page counts only if the keyspace has not changed meanwhile; otherwise it is read again. A shard
 * that knows of a newer reshard than this node does not answer (node/router/dispatch/redirect.c).
 */
#include "node/router/scan/scan.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/keys/key_cursor.h"
#include "db/keys/slot_set.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/request/router_state.h"
#include "node/router/scan/scan_cursor.h"
#include "node/router/scan/scan_page.h"

/* How many groups one call may walk through. */
#define GROUPS_MAX 64
/* How many keys one call may examine in those groups, which may all be local and answer in one
 * turn. The limit lets one call cover as many shards as the first keyspace has. */
#define KEYS_MAX 160000

/* Groups that a merged page asks at a time. */
#define PARTS_MAX 64

/* The request to one group. */
struct part {
    struct node_request base;
    bool is_open;
};

struct scan {
    struct router *router;      /* Borrowed. */
    struct node_request *whole; /* Borrowed. */
    struct buf pattern;         /* Owned copy. */
    bool has_pattern;
    struct slot_set *slots; /* Owned copy; NULL = all. */
    struct request request; /* The client's request, without the pattern. */
    uint64_t deadline_ms;
    uint64_t cursor; /* Where the page begins. */
    enum scan_order order;
    bool is_merged;        /* The page asks every group. */
    uint64_t changed;      /* The keyspace's version when the page began. */
    struct scan_stop stop; /* The decoded cursor; for a merged page, only `place` is set. */
    group_id *groups;      /* Owned: the groups to ask for the page. */
    size_t group_count;
    size_t ask_count;    /* Requests sent for this page. */
    size_t ask_total;    /* Requests needed: one for each group, two during a reshard. */
    size_t open_count;   /* Parts without an answer. */
    size_t walked_count; /* Groups walked through. */
    struct buf found;    /* The keys of those groups, encoded. */
    size_t found_count;
    bool is_going_on; /* Guards advance_scan against reentry from a reply. */
    struct scan_page page;
    struct buf reply; /* An error, or the reply of the single group. */
    size_t part_count;
    struct part parts[];
};

/* Discards the page's requests and replies. */
static void drop_page(struct scan *scan)
{
    for (size_t i = 0; i < scan->part_count; i++) {
        if (scan->parts[i].is_open) {
            router_cancel(scan->router, &scan->parts[i].base);
            scan->parts[i].is_open = false;
        }
    }
    scan->open_count = 0;
    scan->ask_count = 0;
    scan->group_count = 0;
    heap_free(scan->groups);
    scan->groups = NULL;
    scan_page_deinit(&scan->page);
    buf_clear(&scan->reply);
}

static void scan_free(struct scan *scan)
{
    drop_page(scan);
    buf_deinit(&scan->found);
    buf_deinit(&scan->pattern);
    buf_deinit(&scan->reply);
    heap_free(scan->slots);
    heap_free(scan);
}

/* Whether the scan can jump over the slots that it does not cover. */
static bool skips_slots(const struct scan *scan)
{
    return scan->slots != NULL && scan->order == SCAN_BY_PLACE;
}

static uint64_t client_cursor(const struct scan *scan, uint64_t cursor)
{
    if (skips_slots(scan) && cursor != 0) {
        cursor = slot_set_next_place(scan->slots, cursor) % KEY_PLACE_END;
    }
    cursor = scan_cursor_for_client(scan->order, cursor);
    return scan->slots != NULL ? key_cursor_with_tag(cursor, slot_set_tag(scan->slots)) : cursor;
}

/* Appends the array of the keys found earlier and `count` more. */
static void append_keys(const struct scan *scan, size_t count, struct bytes keys, struct buf *out)
{
    if (scan->slots == NULL) {
        reply_array(out, scan->found_count + count);
        buf_append(out, buf_bytes(&scan->found));
        buf_append(out, keys);
        return;
    }
    struct buf kept = {0};
    const size_t earlier = slot_set_filter_keys(scan->slots, buf_bytes(&scan->found), &kept);
    reply_array(out, earlier + slot_set_filter_keys(scan->slots, keys, &kept));
    buf_append(out, buf_bytes(&kept));
    buf_deinit(&kept);
}

/* Takes over `reply`, and returns it with the keys of the earlier groups added, and the cursor in
 * the client's form. */
static struct buf for_client(const struct scan *scan, struct buf *reply)
{
    uint64_t cursor = 0;
    size_t count = 0;
    struct bytes keys = {0};
    if (!scan_reply_read(buf_bytes(reply), &cursor, &count, &keys)) {
        if (scan->found_count == 0) {
            return buf_take_spare(reply);
        }
        cursor = scan->cursor; /* The next call meets the error. */
    }
    struct buf out = {0};
    uint8_t text[20];
    cursor = client_cursor(scan, cursor);
    reply_array(&out, 2);
    reply_bulk(&out, bytes_of(text, bytes_from_int64((int64_t)cursor, text)));
    append_keys(scan, count, keys, &out);
    buf_deinit(reply);
    return out;
}

/* Takes over `reply`. */
static void scan_end(struct scan *scan, struct buf *reply)
{
    struct node_request *whole = scan->whole;
    struct buf taken = for_client(scan, reply);
    scan_free(scan);
    request_move(whole, REQUEST_DONE);
    request_answer(whole, reply_error_code(buf_bytes(&taken)), buf_bytes(&taken));
    buf_deinit(&taken);
}

/* ---- cursors ---- */

bool scan_stop_at(const struct node_context *ctx,
                  keyspace_id keyspace,
                  uint64_t cursor,
                  struct scan_stop *out_stop)
{
    if (cursor >= KEY_PLACE_END) {
        return false;
    }
    const struct placement *placement = view_placement(&ctx->view, keyspace);
    if (placement->kind != CLUSTER_PLACEMENT_SLOTS) {
        *out_stop = (struct scan_stop){
            .group = placement->points[0].group, .place = cursor, .place_end = KEY_PLACE_END};
        return placement->shard_count == 1;
    }
    const uint64_t slot = cursor >> KEY_PLACE_HASH_BITS;
    const struct placement_range range =
        placement_range(placement, placement_place_of(placement, slot));
    const uint64_t end = (range.last + 1) << KEY_PLACE_HASH_BITS;
    *out_stop = (struct scan_stop){.group = range.group,
                                   .place = cursor,
                                   .place_end = end,
                                   .next = end < KEY_PLACE_END ? end : 0};
    return true;
}

int64_t node_random_cursor(const struct node_context *ctx, keyspace_id keyspace, uint64_t random)
{
    const struct cluster_keyspace *known = node_keyspace(ctx, keyspace);
    const enum scan_order order = known != NULL ? scan_order_of(known, 0) : SCAN_BY_PLACE;
    return (int64_t)scan_cursor_at(order, random % KEY_PLACE_END);
}

/* The cursor that continues at `place`. A `place` of 0 means the end of the group. */
static uint64_t cursor_behind(const struct scan_stop *stop, uint64_t place)
{
    const bool is_inside = place != 0 && place < stop->place_end;
    return is_inside ? place : stop->next;
}

void scan_reply_at(const struct scan_stop *stop,
                   const struct request *request,
                   struct bytes of_group,
                   struct buf *out)
{
    uint64_t place = 0;
    size_t count = 0;
    struct bytes keys;
    if (!scan_reply_read(of_group, &place, &count, &keys)) {
        buf_append(out, of_group);
        return;
    }
    const uint64_t cursor = cursor_behind(stop, place);
    if (cursor == stop->next && stop->place_end < KEY_PLACE_END) {
        /* Keys of the group's later slot ranges would be out of order here. */
        struct scan_page page;
        scan_page_init(&page, request);
        page.end = stop->place_end;
        (void)scan_page_add(&page, of_group);
        scan_page_reply(&page, cursor, out);
        scan_page_deinit(&page);
        return;
    }
    uint8_t text[20];
    reply_array(out, 2);
    reply_bulk(out, bytes_of(text, bytes_from_int64((int64_t)cursor, text)));
    reply_array(out, count);
    buf_append(out, keys);
}

/* ---- one page ---- */

static void add_group(struct scan *scan, group_id group)
{
    if (!scan->whole->only_here || groups_leaderless(scan->router->groups, group) != NULL) {
        scan->groups[scan->group_count++] = group;
    }
}

/* Finds the groups to ask; or leaves an error in scan->reply. */
static void begin_page(struct scan *scan)
{
    const struct node_context *ctx = scan->router->ctx;
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, scan->request.keyspace);
    drop_page(scan);
    scan->ask_total = 0;
    if (keyspace == NULL) {
        enum error_code error = ERROR_NONE;
        const char *text = node_keyspace_missing(ctx, scan->request.keyspace, &error);
        reply_error(&scan->reply, error_prefix(error), "%s", text);
        return;
    }
    scan->changed = keyspace->changed;
    scan->order = scan_order_of(keyspace, scan->cursor);
    const bool is_merged = scan_merges(keyspace, scan->order);
    scan->is_merged = is_merged;
    if (skips_slots(scan) && scan->cursor < KEY_PLACE_END) {
        const uint64_t place = slot_set_next_place(scan->slots, scan->cursor);
        if (place == KEY_PLACE_END) {
            /* An empty last page, for which no group is asked. */
            scan->is_merged = false;
            scan->stop = (struct scan_stop){.place_end = KEY_PLACE_END};
            scan_page_init(&scan->page, &scan->request);
            return;
        }
        scan->cursor = place;
    }
    if (is_merged ? !scan_merged_place(scan->order, scan->cursor, &scan->stop.place)
                  : !scan_stop_at(ctx, keyspace->id, scan->cursor, &scan->stop)) {
        reply_error(&scan->reply, "ERR", "invalid cursor");
        return;
    }
    scan_page_init(&scan->page, &scan->request);
    scan->groups = heap_alloc_raw((is_merged ? map->shard_count : 1) * sizeof *scan->groups);
    for (size_t i = 0; is_merged && i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id) {
            add_group(scan, map->shards[i].group);
        }
    }
    if (!is_merged) {
        add_group(scan, scan->stop.group);
    }
    const bool keys_move = is_merged && view_is_resharded(&ctx->view, keyspace->id);
    scan->ask_total = (keys_move ? 2 : 1) * scan->group_count;
}

static void part_done(struct node_request *request, struct bytes reply);

static void ask_group(struct scan *scan)
{
    const struct node_request *whole = scan->whole;
    const struct bytes pattern = buf_bytes(&scan->pattern);
    struct part *part = scan->parts;
    while (part->is_open) {
        part++;
    }
    part->base = (struct node_request){.request = scan->request,
                                       .timeout_ms = whole->timeout_ms,
                                       .done = part_done,
                                       .owner = scan,
                                       .token = whole->token,
                                       .pipeline = whole->pipeline,
                                       .is_guarded = whole->is_guarded,
                                       .is_part = scan->ask_count > 0};
    struct request *request = &part->base.request;
    request->a = (int64_t)scan->stop.place;
    request->b -= (int64_t)scan->found_count;
    request->args = &pattern;
    request->arg_count = scan->has_pattern ? 1 : 0;
    if (scan->is_merged) {
        request->b = scan_merged_share(request->b, scan->group_count);
    }
    if (whole->only_here) {
        request->level = LEVEL_ONE;
    }
    Q_CHECK(scan->group_count > 0);
    part->is_open = true;
    scan->open_count++;
    request_submit_queued(scan->router, &part->base,
                          scan->groups[scan->ask_count++ % scan->group_count]);
}

/* The second pass waits for all answers of the first. */
static bool may_ask(const struct scan *scan)
{
    return scan->ask_count < scan->ask_total && scan->open_count < scan->part_count &&
           (scan->ask_count != scan->group_count || scan->open_count == 0);
}

/* Whether the keyspace has changed since the page began, so that keys may have moved between the
 * groups that were asked. */
static bool is_outdated(const struct scan *scan)
{
    const struct cluster_keyspace *keyspace =
        node_keyspace(scan->router->ctx, scan->request.keyspace);
    if (keyspace == NULL) {
        return scan->ask_total > 0;
    }
    return keyspace->changed != scan->changed;
}

/* ---- the walk ---- */

/* Whether the groups asked so far have left room in the call's budget of keys. */
static bool has_key_budget(const struct scan *scan)
{
    const uint64_t each = scan->request.b > 0 ? (uint64_t)scan->request.b : 1;
    return scan->walked_count < GROUPS_MAX && scan->walked_count < KEYS_MAX / each &&
           scan->router->ctx->now_ms < scan->deadline_ms;
}

/* Whether these keys of one more group complete the reply. */
static bool is_enough(const struct scan *scan, size_t count, struct bytes keys)
{
    return count > 0 &&
           (scan->page.has_values || (int64_t)(scan->found_count + count) >= scan->request.b ||
            buf_size(&scan->found) + keys.size >= SCAN_PAGE_BYTES);
}

/* Appends the reply to the page, all of whose groups have answered. Returns false if the scan
 * continues with the next group instead. */
static bool finish_page(struct scan *scan, struct buf *out)
{
    if (scan->is_merged && buf_size(&scan->reply) == 0) {
        scan_merged_reply(&scan->page, scan->order, scan->request.b, scan->group_count, out);
        return true;
    }
    if (buf_size(&scan->reply) == 0) {
        scan_page_reply(&scan->page, 0, &scan->reply); /* For a skipped group. */
    }
    scan_reply_at(&scan->stop, &scan->request, buf_bytes(&scan->reply), out);
    uint64_t cursor = 0;
    size_t count = 0;
    struct bytes keys;
    scan->walked_count += scan->group_count;
    if (!scan_reply_read(buf_bytes(out), &cursor, &count, &keys) || is_enough(scan, count, keys) ||
        cursor == 0 || cursor != scan->stop.next || !has_key_budget(scan)) {
        return true;
    }
    Q_MARK(SCAN_WALKS_ON);
    buf_append(&scan->found, keys);
    scan->found_count += count;
    scan->cursor = cursor;
    buf_clear(out);
    return false;
}

/* Asks groups until it has to wait for one, or the client has its reply. */
static void advance_scan(struct scan *scan)
{
    struct buf reply = {0};
    bool is_over = false;
    scan->is_going_on = true;
    while (!is_over) {
        const bool has_reply = buf_size(&scan->reply) > 0;
        if (is_outdated(scan)) {
            begin_page(scan);
        } else if (!has_reply && may_ask(scan)) {
            ask_group(scan);
        } else if (!has_reply && scan->open_count > 0) {
            scan->is_going_on = false;
            buf_deinit(&reply);
            return;
        } else if (finish_page(scan, &reply)) {
            is_over = true;
        } else {
            begin_page(scan);
        }
    }
    scan_end(scan, &reply);
}

static void part_done(struct node_request *request, struct bytes reply)
{
    struct scan *scan = request->owner;
    LIST_ITEM(request, struct part, base)->is_open = false;
    request_times_merge(&scan->whole->times, &request->times);
    scan->open_count--;
    if (!scan->is_merged || !scan_page_add(&scan->page, reply)) {
        buf_clear(&scan->reply);
        buf_append(&scan->reply, reply);
    }
    if (!scan->is_going_on) {
        advance_scan(scan);
    }
}

static void cancel_scan(struct router *router, struct node_request *whole)
{
    (void)router;
    scan_free(whole->work.state);
}

bool scan_submit(struct router *router, struct node_request *whole)
{
    const struct request *request = &whole->request;
    if (request->op != OP_SCAN || request->a < 0) {
        return false; /* Any group refuses that cursor. */
    }
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, request->keyspace);
    const bool is_merged = scan_merges(keyspace, scan_order_of(keyspace, 0));
    uint64_t cursor = (uint64_t)request->a;
    uint8_t tag = 0;
    if (whole->slots != NULL) {
        (void)key_cursor_take_tag(&cursor, &tag); /* The caller has chosen the slots. */
    }
    cursor = scan_cursor_from_client(cursor);
    const size_t shard_count = is_merged ? cluster_keyspace_shards(keyspace) : 1;
    const size_t part_count = shard_count < PARTS_MAX ? shard_count : PARTS_MAX;
    struct scan *scan = heap_alloc(sizeof *scan + part_count * sizeof *scan->parts);
    scan->router = router;
    scan->whole = whole;
    scan->request = *request;
    scan->cursor = cursor;
    scan->part_count = part_count;
    scan->has_pattern = request->arg_count > 0;
    if (scan->has_pattern) {
        buf_append(&scan->pattern, request->args[0]);
    }
    if (whole->slots != NULL) {
        scan->slots = heap_alloc_raw(sizeof *scan->slots);
        *scan->slots = *whole->slots;
    }
    const uint32_t timeout_ms =
        whole->timeout_ms > 0 ? whole->timeout_ms : router->ctx->options.request_timeout_ms;
    scan->deadline_ms = router->ctx->env->monotonic_ms(router->ctx->env->context) + timeout_ms;
    request_begin_work(whole, REQUEST_SCATTERED, scan, cancel_scan);
    whole->request.args = NULL;
    whole->request.arg_count = 0;
    whole->refused = false;
    begin_page(scan);
    advance_scan(scan);
    return true;
}
