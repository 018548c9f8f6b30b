/* KEYS and RANDOMKEY, implemented as a series of SCAN requests. In a Raft keyspace, KEYS gets all
 * keys in its first page, as of one moment (node/router/scan/census.h). */
#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "db/keys/slot_set.h"
#include "db/machine/memory/meter.h"
#include "db/reply.h"
#include "front/resp/causal.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/resp/task.h"
#include "node/context/facts.h"
#include "node/control/health/routing_hints.h"
#include "node/router/scan/scan.h"
#include "node/router/scatter/gather_memory.h"

/* Keys examined per request. Other clients are served between requests. */
#define PAGE_COUNT        1000
#define ALL_KEYS_SIZE_MAX ((size_t)64 * 1024 * 1024)
/* RANDOMKEY picks among this many keys after a random position. Taking just the first key would
 * favour keys that follow large gaps. */
#define SAMPLE_COUNT 256
/* RANDOMKEY stops sampling after this many requests; each shard takes at least one. */
#define SAMPLE_PAGES_MAX 64

struct key_walk {
    struct resp_task base;
    struct router *router; /* Borrowed. */
    struct node_request request;
    keyspace_id keyspace;
    struct token *token;    /* Borrowed: the session's. */
    struct buf pattern;     /* Owned; RANDOMKEY has none. */
    struct slot_set *slots; /* Owned; NULL = all. */
    bool wants_one;
    bool begins_anew; /* RANDOMKEY has not wrapped around to the beginning yet. */
    bool lists_all;   /* As in struct node_request. */
    int protocol;
    int64_t cursor;
    struct buf found; /* The keys found, printed as RESP. */
    size_t count;
    size_t pages;
    uint64_t memory_max; /* 0 = no limit. */
    bool is_asking;      /* A reply that comes during the submit call is handled after it. */
    struct buf answer;
    struct gather_memory assembly; /* Memory reservation for `found`. */
    /* For RANDOMKEY. `found` is then the pick among the first SAMPLE_COUNT keys seen. */
    struct prng prng;
    struct buf lap_pick; /* The printed pick among the keys seen since wrapping around. */
    size_t lap_count;    /* The number of keys seen since wrapping around. */
};

static void free_walk(struct key_walk *walk)
{
    gather_memory_end(walk->router, &walk->assembly);
    buf_deinit(&walk->pattern);
    buf_deinit(&walk->found);
    buf_deinit(&walk->answer);
    buf_deinit(&walk->lap_pick);
    heap_free(walk->slots);
    heap_free(walk);
}

static void abandon(struct resp_task *base)
{
    struct key_walk *walk = LIST_ITEM(base, struct key_walk, base);
    if (!base->has_yielded) {
        router_cancel(walk->router, &walk->request);
    }
    free_walk(walk);
}

static void end_walk(struct key_walk *walk, struct bytes printed)
{
    resp_task_ended(&walk->base, printed);
    free_walk(walk);
}

static void end_with_error(struct key_walk *walk, struct bytes error)
{
    struct buf out = {0};
    resp_print_error(&out, error);
    end_walk(walk, buf_bytes(&out));
    buf_deinit(&out);
}

static void end_with_keys(struct key_walk *walk)
{
    struct buf out = {0};
    buf_deinit(&walk->answer);
    if (!walk->wants_one) {
        resp_print_array(&out, walk->count);
    } else if (walk->count == 0) {
        resp_print_nil(&out, walk->protocol);
    }
    buf_append(&out, buf_bytes(&walk->found));
    buf_deinit(&walk->found);
    end_walk(walk, buf_bytes(&out));
    buf_deinit(&out);
}

/* Reservoir sampling: the nth key replaces the pick with probability 1/n. */
static void sample_key(struct prng *prng, struct buf *pick, size_t *count, struct bytes key)
{
    if (prng_below(prng, ++*count) == 0) {
        buf_clear(pick);
        resp_print_bulk(pick, key);
    }
}

/* Returns true when RANDOMKEY has its answer. With few keys, a walk that wraps around sees some
 * twice, so it continues to the end and picks from that one full pass. */
static bool sample_page(struct key_walk *walk, struct reader *keys)
{
    struct reply_item item;
    while (reply_read(keys, &item)) {
        if (walk->count < SAMPLE_COUNT) {
            sample_key(&walk->prng, &walk->found, &walk->count, item.bytes);
        }
        if (!walk->begins_anew) {
            sample_key(&walk->prng, &walk->lap_pick, &walk->lap_count, item.bytes);
        }
    }
    if (!walk->begins_anew && walk->cursor == 0 && walk->lap_count == 0) {
        /* A key that is being renamed can escape a walk, so only a list proves that there is none.
         */
        const bool is_sure = walk->count > 0 || walk->lists_all;
        walk->lists_all = true;
        return is_sure;
    }
    if (!walk->begins_anew && walk->cursor == 0) {
        buf_clear(&walk->found);
        buf_append(&walk->found, buf_bytes(&walk->lap_pick));
        walk->count = walk->lap_count;
        return true;
    }
    const bool is_enough = (walk->begins_anew ? walk->count : walk->lap_count) >= SAMPLE_COUNT;
    walk->begins_anew = walk->begins_anew && walk->cursor != 0;
    return is_enough || (walk->count > 0 && walk->pages >= SAMPLE_PAGES_MAX);
}

/* Returns false if the walk must wait for memory. A queued walk frees its results, and later starts
 * over. */
static bool has_memory(struct key_walk *walk)
{
    const enum gather_memory_verdict verdict = gather_memory_grow(
        walk->router, &walk->assembly, METER_REPLY_COPIES * buf_size(&walk->found),
        min_u64(walk->memory_max, METER_REPLY_COPIES * ALL_KEYS_SIZE_MAX));
    if (verdict == GATHER_MEMORY_QUEUED) {
        buf_deinit(&walk->found);
        buf_deinit(&walk->answer);
        walk->count = 0;
        walk->cursor = 0;
    }
    return verdict == GATHER_MEMORY_GOES_ON;
}

static void on_memory(struct gather_memory *assembly)
{
    resp_task_yield(&LIST_ITEM(assembly, struct key_walk, assembly)->base);
}

/* Handles a reply, which is [cursor, keys] or an error. Returns false if the walk has ended or
 * waits for memory. */
static bool take_page(struct key_walk *walk)
{
    struct reader r = reader_of(buf_bytes(&walk->answer));
    struct reply_item item = {0};
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ERROR) {
        end_with_error(walk, item.bytes);
        return false;
    }
    (void)reply_read(&r, &item);
    const bool is_sound = bytes_to_int64(item.bytes, &walk->cursor);
    Q_CHECK(is_sound);
    (void)reply_read(&r, &item);
    while (!walk->wants_one && reply_read(&r, &item)) {
        resp_print_bulk(&walk->found, item.bytes);
        walk->count++;
    }
    if (walk->wants_one ? sample_page(walk, &r) : walk->cursor == 0) {
        end_with_keys(walk);
        return false;
    }
    walk->pages++;
    if (walk->memory_max != 0 && METER_REPLY_COPIES * buf_size(&walk->found) > walk->memory_max) {
        end_with_error(
            walk, bytes_of_text("TOOBIG the keys that match exceed the memory budget; use SCAN"));
        return false;
    }
    if (buf_size(&walk->found) > ALL_KEYS_SIZE_MAX) {
        end_with_error(walk, bytes_of_text("TOOBIG the keys that match exceed 64 MiB; use SCAN"));
        return false;
    }
    return walk->wants_one || has_memory(walk);
}

static void on_page(struct node_request *request, struct bytes reply);

static void ask_once(struct key_walk *walk)
{
    const struct bytes pattern = buf_bytes(&walk->pattern);
    walk->request =
        (struct node_request){.request = {.op = OP_SCAN,
                                          .keyspace = walk->keyspace,
                                          .a = walk->cursor,
                                          .b = walk->wants_one ? SAMPLE_COUNT : PAGE_COUNT,
                                          .args = &pattern,
                                          .arg_count = !walk->wants_one},
                              .lists_all = walk->lists_all && walk->cursor == 0,
                              .slots = walk->slots,
                              .token = walk->token,
                              .pipeline = &walk->base.slot->resp->session->pipeline,
                              .done = on_page,
                              .owner = walk};
    buf_clear(&walk->answer);
    walk->is_asking = true;
    router_submit(walk->router, &walk->request);
    walk->is_asking = false;
}

/* A local leaderless replica answers at once. The task then yields, so that other clients are
 * served before the next page. */
static void scan_pages(struct key_walk *walk)
{
    ask_once(walk);
    if (buf_size(&walk->answer) > 0 && take_page(walk)) {
        resp_task_yield(&walk->base);
    }
}

static void run(struct resp_task *base)
{
    scan_pages(LIST_ITEM(base, struct key_walk, base));
}

static void on_page(struct node_request *request, struct bytes reply)
{
    struct key_walk *walk = request->owner;
    request_times_add(&walk->base.slot->node_request.times, &request->times);
    buf_append(&walk->answer, reply);
    if (!walk->is_asking && take_page(walk)) {
        scan_pages(walk);
    }
}

static struct key_walk *begin_walk(struct call *call)
{
    struct key_walk *walk = heap_alloc(sizeof *walk);
    walk->base = (struct resp_task){.run = run, .abandon = abandon};
    walk->assembly.resume = on_memory;
    walk->router = call->resp->session->front->node->router;
    walk->memory_max = node_command_memory(call->resp->session->front->node->ctx);
    walk->keyspace = call->keyspace->id;
    walk->token = resp_causal_token(call->resp);
    walk->protocol = call->protocol;
    const struct slot_set *slots = topology_slots(call->resp);
    if (slots != NULL) {
        walk->slots = heap_alloc_raw(sizeof *slots);
        *walk->slots = *slots;
    }
    return walk;
}

struct resp_task *start_keys(struct call *call)
{
    struct key_walk *walk = begin_walk(call);
    buf_append(&walk->pattern, call->args[1]);
    walk->lists_all = true;
    return &walk->base;
}

struct resp_task *start_randomkey(struct call *call)
{
    struct key_walk *walk = begin_walk(call);
    walk->wants_one = true;
    walk->begins_anew = true;
    prng_init(&walk->prng, resp_session_random(call->resp));
    walk->cursor = node_random_cursor(call->resp->session->front->node->ctx, walk->keyspace,
                                      resp_session_random(call->resp));
    return &walk->base;
}
