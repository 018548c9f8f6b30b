#include "node/router/scan/census.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/keys/slot_set.h"
#include "db/machine/memory/meter.h"
#include "node/context/context.h"
#include "node/router/cross_shard/pause.h"
#include "node/router/request/router_state.h"
#include "node/router/scatter/gather_memory.h"

/* After a pause, a node lets writers run for this multiple of its duration, up to half a request
 * timeout. */
#define REST_FACTOR 3
/* A scan may take any time. While it runs, its shard is probed at this interval. */
#define PROBE_MS 1000
#define SCAN_MS  3600000
/* A list may take this part of the ledger's room for a command without a claim. */
#define SMALL_LIST_PART 256
#define LIST_SLACK      4096

enum stage { STAGE_MARKING, STAGE_READING, STAGE_NEEDS_PAUSE, STAGE_NEEDS_MEMORY };

/* The requests to one shard. */
struct part {
    struct census *census;
    group_id group;
    struct node_request read;
    /* Asks for the mark. A shard serves its reads in order, so behind `read` its answer also shows
     * that the snapshot is taken. */
    struct node_request probe;
    struct buf mark;
    struct buf reply;
    bool is_read;
};

struct census {
    struct router *router;      /* Borrowed. */
    struct node_request *whole; /* Borrowed. */
    struct list link;           /* In censuses->all. */
    struct buf pattern;
    struct gather_memory assembly;
    struct part *parts; /* Owned: those of the present attempt. */
    size_t part_count;
    size_t read_count;  /* Reads in flight. */
    size_t probe_count; /* Probes in flight. */
    enum stage stage;
    uint64_t map_version;
    uint64_t deadline_ms;
    uint64_t probed_ms;
    uint64_t list_size;  /* The size of all lists, once an attempt has found them large; else 0. */
    uint64_t shard_size; /* The size of the largest of them. */
    struct buf error;    /* A part's error, which ends the census. */
    bool lists;
    bool has_changed; /* A shard had no mark, or another one. */
    bool uses_pause;  /* The node's pause must last until the snapshots are taken. */
    bool is_asking;   /* Replies that come meanwhile are acted on afterwards. */
};

/* The censuses of a node share one pause at a time. */
struct censuses {
    struct list all;
    struct write_pause pause;
    keyspace_id paused; /* KEYSPACE_NONE = no pause is asked for or held. */
    bool has_news;      /* The pause has begun or failed. */
    size_t user_count;  /* Censuses with uses_pause. */
    uint64_t paused_ms;
    uint64_t rests_until_ms;
};

static struct census *census_at(struct list *link)
{
    return LIST_ITEM(link, struct census, link);
}

static uint64_t now_ms_of(const struct router *router)
{
    return router->ctx->env->monotonic_ms(router->ctx->env->context);
}

static void renew_deadline(struct census *census)
{
    const uint32_t own_ms = census->whole->timeout_ms;
    census->deadline_ms = now_ms_of(census->router) +
                          (own_ms > 0 ? own_ms : census->router->ctx->options.request_timeout_ms);
}

/* ---- the end of a pause, an attempt, and a census ---- */

static void end_pause(struct router *router)
{
    struct censuses *all = router->censuses;
    const uint64_t now_ms = now_ms_of(router);
    node_pause_cancel(router, &all->pause);
    all->paused = KEYSPACE_NONE;
    all->rests_until_ms = now_ms + min_u64(REST_FACTOR * (now_ms - all->paused_ms),
                                           router->ctx->options.request_timeout_ms / 2);
}

static void leave_pause(struct census *census)
{
    if (census->uses_pause && --census->router->censuses->user_count == 0) {
        end_pause(census->router);
    }
    census->uses_pause = false;
}

static void end_attempt(struct census *census)
{
    for (size_t i = 0; i < census->part_count; i++) {
        router_cancel(census->router, &census->parts[i].read);
        router_cancel(census->router, &census->parts[i].probe);
        buf_deinit(&census->parts[i].mark);
        buf_deinit(&census->parts[i].reply);
    }
    heap_free(census->parts);
    census->parts = NULL;
    census->part_count = 0;
    census->read_count = 0;
    census->probe_count = 0;
    census->has_changed = false;
    leave_pause(census);
}

static void census_free(struct census *census)
{
    end_attempt(census);
    gather_memory_end(census->router, &census->assembly);
    list_remove(&census->link);
    buf_deinit(&census->pattern);
    buf_deinit(&census->error);
    heap_free(census);
}

static void cancel_census(struct router *router, struct node_request *whole)
{
    (void)router;
    census_free(whole->work.state);
}

/* Takes over `reply`. */
static void end_census(struct census *census, struct buf reply)
{
    struct node_request *whole = census->whole;
    request_move(whole, REQUEST_DONE);
    lanes_leave(census->router, whole);
    census_free(census);
    request_answer(whole, reply_error_code(buf_bytes(&reply)), buf_bytes(&reply));
    buf_deinit(&reply);
}

static void refuse_census(struct census *census, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    end_census(census, reply);
}

/* ---- the rounds of an attempt ---- */

static void advance_census(struct census *census);

static struct reply_item first_item(struct bytes reply, struct bytes *out_rest)
{
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_NIL};
    (void)reply_read(&r, &item);
    *out_rest = read_bytes(&r, reader_left(&r));
    return item;
}

static void note_answer(struct part *part,
                        bool is_probe,
                        struct reply_item item,
                        struct bytes reply)
{
    struct census *census = part->census;
    if (item.kind == REPLY_ERROR &&
        cluster_map_shard(census->router->ctx->view.map, part->group) != NULL) {
        buf_clear(&census->error);
        buf_append(&census->error, reply);
    } else if (item.kind == REPLY_ERROR || item.kind == REPLY_NIL) {
        census->has_changed = true;
    } else if (is_probe) {
        buf_append(&part->mark, item.bytes);
    } else {
        buf_append(&part->reply, reply);
        part->is_read = true;
    }
}

static void part_done(struct node_request *request, struct bytes reply)
{
    struct part *part = request->owner;
    struct census *census = part->census;
    const bool is_probe = request == &part->probe;
    struct bytes rest;
    const struct reply_item item = first_item(reply, &rest);
    request_times_merge(&census->whole->times, &request->times);
    --*(is_probe ? &census->probe_count : &census->read_count);
    /* A mark may change after the snapshot, so only the failure of a later probe matters. */
    if (!is_probe || census->stage == STAGE_MARKING ||
        (item.kind == REPLY_ERROR && !part->is_read)) {
        note_answer(part, is_probe, item, reply);
    }
    if (!census->is_asking) {
        advance_census(census);
    }
}

static void ask_shard(struct part *part, struct node_request *request, struct request asked)
{
    const struct node_request *whole = part->census->whole;
    asked.op = OP_CENSUS;
    asked.keyspace = whole->request.keyspace;
    asked.b = (int64_t)part->census->map_version;
    *request =
        (struct node_request){.request = asked,
                              .timeout_ms = asked.arg_count == 2 ? SCAN_MS : whole->timeout_ms,
                              .token = whole->token,
                              .pipeline = whole->pipeline,
                              .is_part = true,
                              .is_guarded = whole->is_guarded,
                              .done = part_done,
                              .owner = part};
    request_submit_queued(part->census->router, request, part->group);
}

static void ask_for_marks(struct census *census)
{
    census->probed_ms = now_ms_of(census->router);
    census->is_asking = true;
    for (size_t i = 0; i < census->part_count; i++) {
        if (!census->parts[i].is_read) {
            census->probe_count++;
            ask_shard(&census->parts[i], &census->parts[i].probe, (struct request){0});
        }
    }
    census->is_asking = false;
}

/* The most that the lists of all shards may take. */
static uint64_t list_size_max(const struct census *census)
{
    return min_nonzero(census->router->ctx->shared.memory.limit / METER_REPLY_COPIES,
                       REPLY_SIZE_MAX - LIST_SLACK);
}

/* A shard sends a large list only once this node knows its size, and has the memory for it. */
static uint64_t shard_size_max(const struct census *census)
{
    const uint64_t small = min_u64(ledger_room(census->router->ctx->ledger, 0) / SMALL_LIST_PART,
                                   list_size_max(census));
    return LIST_SLACK +
           max_u64(census->shard_size + census->shard_size / 8, small / census->part_count);
}

static void ask_for_keys(struct census *census)
{
    census->stage = STAGE_READING;
    census->read_count = census->part_count;
    census->probed_ms = now_ms_of(census->router);
    census->is_asking = true;
    for (size_t i = 0; i < census->part_count; i++) {
        struct part *part = &census->parts[i];
        const struct bytes args[] = {buf_bytes(&part->mark), buf_bytes(&census->pattern)};
        ask_shard(part, &part->read,
                  (struct request){.a = census->lists ? (int64_t)shard_size_max(census) : 0,
                                   .args = args,
                                   .arg_count = census->lists ? 2 : 1});
    }
    census->is_asking = false;
    if (census->uses_pause) {
        ask_for_marks(census);
    }
}

/* Plans a part for each shard that may have keys in the request's slots. */
static void plan_parts(struct census *census, const struct cluster_keyspace *keyspace)
{
    const struct view *view = &census->router->ctx->view;
    const struct slot_set *slots = census->whole->slots;
    const bool asks_all =
        slots == NULL || (census->lists && (!placement_has_whole_slots(keyspace) ||
                                            view_is_resharded(view, keyspace->id)));
    census->map_version = view->map->version;
    census->parts = heap_alloc(cluster_keyspace_shards(keyspace) * sizeof *census->parts);
    for (size_t i = 0; i < view->map->shard_count; i++) {
        const struct cluster_shard *shard = &view->map->shards[i];
        if (shard->keyspace == keyspace->id &&
            (asks_all ||
             slot_set_counts_shard(slots, view_placement(view, keyspace->id), shard->group))) {
            census->parts[census->part_count].census = census;
            census->parts[census->part_count++].group = shard->group;
        }
    }
}

static void begin_attempt(struct census *census)
{
    const struct node_context *ctx = census->router->ctx;
    const keyspace_id id = census->whole->request.keyspace;
    if (node_keyspace(ctx, id) == NULL) {
        enum error_code error = ERROR_NONE;
        const char *text = node_keyspace_missing(ctx, id, &error);
        refuse_census(census, error_prefix(error), text);
        return;
    }
    plan_parts(census, node_keyspace(ctx, id));
    census->stage = STAGE_MARKING;
    if (census->part_count > 1) {
        ask_for_marks(census); /* One shard's answer is of one moment anyway. */
    }
    advance_census(census);
}

/* ---- the reply ---- */

static void end_with_keys(struct census *census)
{
    struct buf keys = {0};
    size_t count = 0;
    for (size_t i = 0; i < census->part_count; i++) {
        struct bytes listed;
        const struct reply_item item = first_item(buf_bytes(&census->parts[i].reply), &listed);
        if (census->lists && census->whole->slots != NULL) {
            count += slot_set_filter_keys(census->whole->slots, listed, &keys);
        } else {
            count += (size_t)item.integer;
            buf_append(&keys, listed);
        }
        buf_deinit(&census->parts[i].reply);
    }
    struct buf reply = {0};
    if (census->lists) {
        reply_scan_page(&reply, 0, count, &keys);
    } else {
        reply_integer(&reply, (int64_t)count);
    }
    end_census(census, reply);
}

static void await_memory(struct gather_memory *assembly)
{
    struct census *census = LIST_ITEM(assembly, struct census, assembly);
    const uint64_t bytes = min_u64((METER_REPLY_COPIES + 1) * census->list_size,
                                   METER_REPLY_COPIES * list_size_max(census));
    census->stage = STAGE_NEEDS_MEMORY;
    if (gather_memory_grow(census->router, assembly, bytes, bytes) == GATHER_MEMORY_GOES_ON) {
        renew_deadline(census);
        begin_attempt(census);
    }
}

/* Acts on the answers of all shards. */
static void conclude_attempt(struct census *census)
{
    bool is_complete = true;
    census->list_size = 0;
    for (size_t i = 0; census->lists && i < census->part_count; i++) {
        struct bytes listed;
        const struct reply_item item = first_item(buf_bytes(&census->parts[i].reply), &listed);
        const uint64_t size = item.kind == REPLY_INTEGER ? (uint64_t)item.integer : listed.size;
        is_complete &= item.kind != REPLY_INTEGER;
        census->list_size += size;
        census->shard_size = max_u64(census->shard_size, size);
    }
    if (census->list_size > list_size_max(census)) {
        refuse_census(census, "TOOBIG",
                      census->list_size > REPLY_SIZE_MAX - LIST_SLACK
                          ? "the keys that match exceed 64 MiB; use SCAN"
                          : "the keys that match exceed the memory budget; use SCAN");
    } else if (is_complete) {
        end_with_keys(census);
    } else {
        end_attempt(census);
        await_memory(&census->assembly);
    }
}

static bool has_setback(const struct census *census)
{
    return buf_size(&census->error) > 0 || census->has_changed;
}

static void advance_census(struct census *census)
{
    if (census->stage == STAGE_MARKING && census->probe_count == 0 && !has_setback(census)) {
        ask_for_keys(census);
    }
    if (buf_size(&census->error) > 0) {
        end_census(census, buf_take_spare(&census->error));
    } else if (census->has_changed) {
        end_attempt(census);
        census->stage = STAGE_NEEDS_PAUSE;
    } else if (census->stage == STAGE_READING && census->read_count == 0) {
        conclude_attempt(census);
    } else if (census->probe_count == 0) {
        leave_pause(census);
    }
}

Q_NOINLINE bool census_submit(struct router *router, struct node_request *whole)
{
    const struct request *request = &whole->request;
    const bool counts = request->op == OP_DBSIZE && request->a == 0 &&
                        (request->level == LEVEL_DEFAULT || request->level == LEVEL_LINEARIZABLE);
    if ((!counts && !whole->lists_all) || !node_has_version(router->ctx, CLUSTER_VERSION_8) ||
        keyspace_is_leaderless(router->ctx, request->keyspace)) {
        return false;
    }
    if (router->request_count - router->poll_count > router->ctx->options.parked_max) {
        lanes_leave(router, whole);
        request_refuse_unsubmitted(whole, ERROR_BUSY,
                                   "too many requests are in flight on this node");
        return true;
    }
    struct census *census = heap_alloc(sizeof *census);
    *census = (struct census){
        .router = router, .whole = whole, .assembly.resume = await_memory, .lists = !counts};
    buf_append(&census->pattern, request->arg_count > 0 ? request->args[0] : bytes_of_text("*"));
    list_init(&census->link);
    list_append(&router->censuses->all, &census->link);
    request_begin_work(whole, REQUEST_SCATTERED, census, cancel_census);
    whole->request.keyspace = node_keyspace(router->ctx, request->keyspace)->id;
    whole->request.args = NULL;
    whole->request.arg_count = 0;
    whole->refused = false;
    renew_deadline(census);
    begin_attempt(census);
    return true;
}

/* ---- the turn ---- */

static void on_paused(struct write_pause *pause)
{
    struct censuses *all = pause->owner;
    all->has_news = true;
}

static void begin_pause(struct router *router, keyspace_id id)
{
    struct censuses *all = router->censuses;
    Q_MARK(CENSUS_PAUSES);
    all->pause = (struct write_pause){.done = on_paused, .owner = all};
    all->paused = id;
    all->paused_ms = now_ms_of(router);
    node_pause_begin(router, &all->pause, id, node_brief_pause_ms(router, id));
}

/* Returns when the census must take a step by itself. */
static uint64_t due_ms_of(const struct census *census)
{
    const struct censuses *all = census->router->censuses;
    if (census->stage != STAGE_NEEDS_PAUSE) {
        return census->stage == STAGE_READING && census->probe_count == 0
                   ? census->probed_ms + PROBE_MS
                   : UINT64_MAX;
    }
    if (all->has_news && all->paused == census->whole->request.keyspace) {
        return 0;
    }
    return min_u64(census->deadline_ms,
                   all->paused == KEYSPACE_NONE ? all->rests_until_ms : UINT64_MAX);
}

/* An attempt is made even if the pause has failed, because its errors say why. */
static void take_step(struct census *census, uint64_t now_ms)
{
    struct censuses *all = census->router->censuses;
    if (census->stage == STAGE_READING) {
        ask_for_marks(census);
        advance_census(census);
    } else if (all->has_news && all->paused == census->whole->request.keyspace) {
        census->uses_pause = all->pause.is_held;
        all->user_count += census->uses_pause;
        begin_attempt(census);
    } else if (now_ms >= census->deadline_ms) {
        refuse_census(census, "TRYAGAIN",
                      "locks or a reshard kept the shards from being read at one moment for longer "
                      "than the request may take");
    } else {
        begin_pause(census->router, census->whole->request.keyspace);
    }
}

void censuses_turn(struct router *router)
{
    struct censuses *all = router->censuses;
    if (list_is_empty(&all->all) && !all->has_news) {
        return;
    }
    const uint64_t now_ms = router->ctx->now_ms;
    const bool has_news = all->has_news;
    all->user_count += has_news; /* Keeps the pause until all have joined it. */
    /* A step's reply may end or begin other censuses. */
    struct list unseen;
    list_take_all(&unseen, &all->all);
    while (!list_is_empty(&unseen)) {
        struct census *census = census_at(unseen.next);
        list_remove(&census->link);
        list_append(&all->all, &census->link);
        if (census->assembly.claim != 0 && census->stage != STAGE_NEEDS_MEMORY) {
            (void)ledger_renew(router->ctx->ledger, census->assembly.claim); /* It may have none. */
        }
        if (due_ms_of(census) <= now_ms) {
            take_step(census, now_ms);
        }
    }
    if (has_news) {
        all->has_news = false;
        if (--all->user_count == 0) {
            end_pause(router);
        }
    }
}

uint64_t censuses_deadline(const struct router *router)
{
    const struct censuses *all = router->censuses;
    uint64_t at_ms = all->has_news ? 0 : UINT64_MAX;
    for (struct list *link = all->all.next; link != &all->all; link = link->next) {
        at_ms = min_u64(at_ms, due_ms_of(census_at(link)));
    }
    return at_ms;
}

void censuses_init(struct router *router)
{
    router->censuses = heap_alloc(sizeof *router->censuses);
    list_init(&router->censuses->all);
}

void censuses_deinit(struct router *router)
{
    heap_free(router->censuses);
}

void censuses_stop(struct router *router)
{
    while (!list_is_empty(&router->censuses->all)) {
        refuse_census(census_at(router->censuses->all.next), "CLUSTERDOWN",
                      "this node is stopping");
    }
}
