/* Produces one page of SCAN in a leaderless shard, at level `causal` and above.
 *
 * An initial read of a dummy key finds a set of replicas that suffices for the level and covers the
 * client's causal token. Together they have every key that a read at that level would find, so each
 * of them is asked for its page, and the pages are merged. A key that only some of them list is
 * "disputed": it may be new or deleted, so it is read at the scan's level. At `causal` the local
 * replica is usually enough.
 */
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/requests.h"
#include "node/router/scan/scan_page.h"

/* Maximum disputed keys in one page. The page is cut short when it reaches this number. */
#define DISPUTED_MAX 64

struct question {
    struct node_request base;
    struct round *round;
    struct scan_item *item; /* The key that is read; NULL = a replica is asked for its page. */
    bool is_open;
};

struct round_scan {
    struct scan_page page;
    size_t replica_count;
    bool is_reading_keys;
    bool has_lost_replica;
    struct buf error;           /* The error reply of a failed read. */
    struct question *questions; /* Owned. */
    size_t question_count;
    size_t open_count;
};

void round_scan_free(struct round *round)
{
    struct round_scan *scan = round->scan;
    if (scan == NULL) {
        return;
    }
    for (size_t i = 0; i < scan->question_count; i++) {
        if (scan->questions[i].is_open) {
            router_cancel(round->shards->router, &scan->questions[i].base);
        }
    }
    heap_free(scan->questions);
    scan_page_deinit(&scan->page);
    buf_deinit(&scan->error);
    heap_free(scan);
}

/* Whether a key of that type, as TYPE names it, belongs in the page. */
static bool is_wanted(const struct request *request, struct bytes type)
{
    const uint32_t wanted = request->flags & REQUEST_SCAN_TYPES;
    const uint32_t flag = bytes_equal(type, bytes_of_text("set"))    ? REQUEST_SCAN_SET
                          : bytes_equal(type, bytes_of_text("hash")) ? REQUEST_SCAN_HASH
                                                                     : REQUEST_SCAN_STRING;
    return !bytes_equal(type, bytes_of_text("none")) && (wanted == 0 || (wanted & flag) != 0);
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct question *question = LIST_ITEM(request, struct question, base);
    struct round *round = question->round;
    struct round_scan *scan = round->scan;
    struct reader r = reader_of(reply);
    struct reply_item item;
    question->is_open = false;
    scan->open_count--;
    if (question->item == NULL) {
        scan->has_lost_replica |= !scan_page_add(&scan->page, reply);
    } else if (reply_read(&r, &item) && item.kind == REPLY_STATUS) {
        question->item->is_dropped = !is_wanted(&round->request->request, item.bytes);
    } else if (buf_size(&scan->error) == 0) {
        buf_append(&scan->error, reply);
    }
    if (scan->open_count == 0 || scan->has_lost_replica) {
        rounds_wake(round->shards);
    }
}

/* Submits the next entry of scan->questions, whose request the caller has filled in. */
static void submit_question(struct round *round)
{
    struct round_scan *scan = round->scan;
    struct question *question = &scan->questions[scan->question_count++];
    const struct cluster_shard *shard =
        cluster_map_shard(round->shards->ctx->view.map, round->request->group);
    const uint64_t now_ms = round->shards->ctx->now_ms;
    const uint64_t deadline_ms = round->request->deadline_ms;
    question->round = round;
    question->is_open = true;
    /* A forwarded request does not name its keyspace. */
    question->base.request.keyspace = shard != NULL ? shard->keyspace : KEYSPACE_NONE;
    question->base.timeout_ms = deadline_ms > now_ms ? (uint32_t)(deadline_ms - now_ms) : 1;
    question->base.is_part = true;
    question->base.done = on_answer;
    scan->open_count++;
    request_submit(round->shards->router, &question->base, round->request->group);
}

static void ask_for_pages(struct round *round, size_t replica_count)
{
    struct round_scan *scan = heap_alloc(sizeof *scan);
    struct request request = round->request->request;
    const struct bytes pattern = request.arg_count > 0 ? request.args[0] : bytes_of(NULL, 0);
    request.args = &pattern;
    request.level = LEVEL_LOCAL;
    request.token = bytes_of(NULL, 0);
    round->scan = scan;
    scan_page_init(&scan->page, &request);
    scan->replica_count = replica_count;
    scan->questions = heap_alloc(replica_count * sizeof *scan->questions);
    for (size_t i = 0; i < round->read->place_count; i++) {
        if (round->read->places[i].answered != 0) {
            scan->questions[scan->question_count].base =
                (struct node_request){.request = request, .only_to = round->read->places[i].node};
            submit_question(round);
        }
    }
}

/* Cuts the page to the requested count and to DISPUTED_MAX disputed keys. Returns the number of
 * disputed keys. */
static size_t truncate_page(struct round *round)
{
    struct round_scan *scan = round->scan;
    struct scan_page *page = &scan->page;
    const int64_t wanted = round->request->request.b;
    scan_page_cut(page, wanted > 0 ? (size_t)wanted : 1);
    size_t disputed = 0;
    for (size_t i = 0; i < page->count; i++) {
        disputed += page->items[i]->reply_count < scan->replica_count;
        if (disputed == DISPUTED_MAX) {
            scan_page_cut(page, i + 1);
        }
    }
    return disputed;
}

static void read_disputed_keys(struct round *round)
{
    struct round_scan *scan = round->scan;
    const size_t disputed = truncate_page(round);
    scan->is_reading_keys = true;
    if (disputed == 0) {
        return;
    }
    heap_free(scan->questions);
    scan->questions = heap_alloc(disputed * sizeof *scan->questions);
    scan->question_count = 0;
    for (size_t i = 0; i < scan->page.count; i++) {
        struct scan_item *item = scan->page.items[i];
        if (item->reply_count < scan->replica_count) {
            struct question *question = &scan->questions[scan->question_count];
            question->item = item;
            question->base.token = &round->token;
            question->base.request = (struct request){.op = OP_TYPE,
                                                      .level = round->request->request.level,
                                                      .args = &item->key,
                                                      .arg_count = 1};
            submit_question(round);
        }
    }
}

static void finish_page(struct round *round)
{
    struct round_scan *scan = round->scan;
    struct buf reply = buf_take_spare(&scan->error);
    if (buf_size(&reply) == 0) {
        scan_page_reply(&scan->page, scan->page.end < KEY_PLACE_END ? scan->page.end : 0, &reply);
    }
    round_finish(round, buf_bytes(&reply));
    buf_deinit(&reply);
}

bool round_advance_scan(struct round *round, struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = round->shards;
    struct node_request *request = round->request;
    if (round->scan == NULL) {
        size_t count = 0;
        for (size_t i = 0; i < round->read->place_count; i++) {
            count += round->read->places[i].answered != 0;
        }
        if (count == 1 && round->read->places[0].answered != 0 &&
            round->read->places[0].node == shards->ctx->self) {
            rounds_read_here(replica, request);
            return true;
        }
        ask_for_pages(round, count);
    }
    struct round_scan *scan = round->scan;
    if (scan->open_count == 0 && !scan->is_reading_keys && !scan->has_lost_replica) {
        read_disputed_keys(round);
    }
    if (scan->open_count == 0 && !scan->has_lost_replica) {
        finish_page(round);
        return true;
    }
    if (shards->ctx->now_ms >= request->deadline_ms) {
        round_refuse(round, ERROR_NOREPLICAS, "too few replicas have answered in time");
        return true;
    }
    if (scan->has_lost_replica) {
        round_drop(request); /* The scan restarts shortly; other replicas may suffice. */
        request_unlink_state(shards->router, request);
        request_park(shards->router, request);
        return true;
    }
    return false;
}
