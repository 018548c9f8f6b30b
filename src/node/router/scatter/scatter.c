/* Splits a request on keys of several groups into one part for each group (scatter), and combines
 * the replies (gather). This serves the requests that promise no single moment, and so need neither
 * a transaction (cross_shard/adapter.h) nor a census (scan/census.h).
 *
 * Each part is a separate request with its own deadline, and another client may see one part done
 * and another not. No keys of a Raft keyspace are written this way.
 *
 *   MGET EXISTS VERSIONS PEEK       split by key; replies are combined in the order of the keys
 *   MSET DEL                        likewise, in a leaderless keyspace
 *   DBSIZE                          every group of the keyspace; the sum
 *   Q.HOLDEXPIRY Q.RESUMEEXPIRY     likewise
 *   INSPECT                         every replica of the key's group; each replica's answer
 *
 * If some parts of a write were done or are in doubt, and not all succeeded, the reply is
 * OUTCOMEUNKNOWN and names the keys. Only if no part was done does it repeat a part's error.
 */
#include "node/router/scatter/scatter.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/text/utf8.h"
#include "db/command.h"
#include "db/keys/slot_set.h"
#include "db/machine/migration/copy_format.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"
#include "node/router/scatter/gather_memory.h"

#include <stdio.h>

/* A request to all groups may use 1 / ASK_SHARE of the limit on requests in flight. */
#define ASK_SHARE     4
#define KEY_TEXT_MAX  24 /* How many bytes of a key an error shows. */
#define KEYS_TEXT_MAX 256

enum outcome { OUTCOME_DONE, OUTCOME_REFUSED, OUTCOME_UNKNOWN };

/* How a request is split: not at all, by key, over all shards, or over one shard's replicas. */
enum spread { SPREAD_NONE, SPREAD_KEYS, SPREAD_SHARDS, SPREAD_REPLICAS };

/* The part of a request that goes to one group. */
struct part {
    struct node_request base;
    struct scatter *scatter;
    group_id group;
    bool is_new_shard; /* The running reshard has added this group. */
    size_t key_count;
    char first_key[KEY_TEXT_MAX + 1]; /* For errors. */
    struct buf reply;
};

struct scatter {
    struct router *router;      /* Borrowed. */
    struct node_request *whole; /* Borrowed. */
    struct gather_memory assembly;
    enum op op;
    enum spread spread;
    struct part *parts; /* Owned. */
    size_t part_count;
    uint64_t value_bytes; /* The memory that the replies to MGET will take. */
    size_t next;          /* First part not submitted yet. */
    size_t open_count;    /* Parts in flight. */
    size_t window;        /* The limit on `open_count`. */
    bool is_submitting;
    uint64_t map_version; /* For SPREAD_SHARDS: the map version used to plan the parts. */
    uint64_t deadline_ms;
    uint32_t *part_of; /* Owned: for each key, the index of its part. */
    size_t key_count;
};

static void scatter_free(struct scatter *scatter)
{
    gather_memory_end(scatter->router, &scatter->assembly);
    for (size_t i = 0; i < scatter->part_count; i++) {
        buf_deinit(&scatter->parts[i].reply);
    }
    heap_free(scatter->parts);
    heap_free(scatter->part_of);
    heap_free(scatter);
}

/* Returns the number of arguments for each key: 2 for MSET (a value) and PEEK (a detail). */
static size_t stride_of(enum op op)
{
    return op_infos[op].keys.step == 2 ? 2 : 1;
}

static bool changes_hold(enum op op)
{
    return op == command_rows[CMD_Q_HOLDEXPIRY].op || op == command_rows[CMD_Q_RESUMEEXPIRY].op;
}

static void part_done(struct node_request *request, struct bytes reply);

/* ---- gathering ---- */

static struct reply_item first_item(const struct part *part)
{
    struct reader r = reader_of(buf_bytes(&part->reply));
    struct reply_item item = {.kind = REPLY_NIL};
    (void)reply_read(&r, &item);
    return item;
}

static enum outcome outcome_of(const struct part *part)
{
    const enum reply_outcome outcome = request_outcome(&part->base);
    if (outcome == REPLY_OUTCOME_DONE) {
        return OUTCOME_DONE;
    }
    return outcome == REPLY_OUTCOME_IN_DOUBT ? OUTCOME_UNKNOWN : OUTCOME_REFUSED;
}

/* Writes a list of the keys of the parts with that outcome; empty for requests on all keys. */
static void name_keys(const struct scatter *scatter, enum outcome outcome, char *out, size_t size)
{
    size_t used = 0;
    size_t others = 0;
    out[0] = '\0';
    for (size_t i = 0; i < scatter->part_count; i++) {
        const struct part *part = &scatter->parts[i];
        if (outcome_of(part) != outcome || part->key_count == 0) {
            continue;
        }
        if (used + KEY_TEXT_MAX + sizeof ", ''" < size / 2) {
            used += (size_t)snprintf(out + used, size - used, "%s'%s'", used > 0 ? ", " : "",
                                     part->first_key);
            others += part->key_count - 1;
        } else {
            others += part->key_count;
        }
    }
    if (others > 0) {
        (void)snprintf(out + used, size - used, " and %zu more", others);
    }
}

static const struct part *find_outcome(const struct scatter *scatter, enum outcome outcome)
{
    for (size_t i = 0; i < scatter->part_count; i++) {
        if (outcome_of(&scatter->parts[i]) == outcome) {
            return &scatter->parts[i];
        }
    }
    return NULL;
}

static void gather_sum(const struct scatter *scatter, struct buf *out)
{
    int64_t sum = 0;
    for (size_t i = 0; i < scatter->part_count; i++) {
        sum += first_item(&scatter->parts[i]).integer;
    }
    reply_integer(out, sum);
}

/* Adds up the replies to DBSIZE_AT_ONCE. */
static void gather_two_sums(const struct scatter *scatter, struct buf *out)
{
    int64_t sums[3] = {0};
    for (size_t i = 0; i < scatter->part_count; i++) {
        struct reader r = reader_of(buf_bytes(&scatter->parts[i].reply));
        struct reply_item item;
        for (size_t j = 0; j < 3 && reply_read(&r, &item); j++) {
            sums[j] += item.integer;
        }
    }
    reply_array(out, 2);
    reply_integer(out, sums[1]);
    reply_integer(out, sums[2]);
}

/* Each part answers with an array in the order of its keys, which is their order in the whole
 * request. */
static void gather_array(const struct scatter *scatter, struct buf *out)
{
    Q_CHECK(scatter->parts != NULL && scatter->part_of != NULL);
    struct reader *readers = heap_alloc_raw(scatter->part_count * sizeof *readers);
    struct reply_item item;
    bool sound = true;
    for (size_t i = 0; i < scatter->part_count; i++) {
        readers[i] = reader_of(buf_bytes(&scatter->parts[i].reply));
        sound = reply_read(&readers[i], &item) && item.kind == REPLY_ARRAY &&
                item.integer == (int64_t)scatter->parts[i].key_count && sound;
    }
    reply_array(out, scatter->key_count);
    for (size_t i = 0; i < scatter->key_count && sound; i++) {
        struct reader *r = &readers[scatter->part_of[i]];
        const uint8_t *from = r->at;
        sound = reply_read(r, &item) && item.kind != REPLY_ARRAY;
        if (sound) {
            buf_append(out, bytes_of(from, (size_t)(r->at - from)));
        }
    }
    heap_free(readers);
    if (!sound || buf_size(out) > REPLY_SIZE_MAX) {
        buf_clear(out);
        reply_error(out, sound ? "TOOBIG" : "ERR",
                    sound ? "the reply would exceed 64 MiB; ask for fewer keys"
                          : "a group answered in a way this version does not understand");
    }
}

/* Combines the replies when all parts have succeeded. The replies are of one type. */
static void gather_done(const struct scatter *scatter, struct buf *out)
{
    Q_CHECK(scatter->parts != NULL);
    const enum reply_kind kind = first_item(&scatter->parts[0]).kind;
    if (kind == REPLY_ARRAY) {
        (scatter->spread == SPREAD_KEYS ? gather_array : gather_two_sums)(scatter, out);
    } else if (kind == REPLY_INTEGER || scatter->part_count == 0) {
        gather_sum(scatter, out);
    } else {
        reply_status(out, "OK");
    }
}

/* The reply to a write that may have been done only in part. */
static void gather_doubt(const struct scatter *scatter, struct buf *out)
{
    if (scatter->spread == SPREAD_SHARDS) {
        reply_error(out, "OUTCOMEUNKNOWN",
                    "- some shards may not have been reached; repeat the command");
        return;
    }
    char unknown[KEYS_TEXT_MAX];
    char refused[KEYS_TEXT_MAX];
    const struct part *refusal = find_outcome(scatter, OUTCOME_REFUSED);
    const struct bytes why = refusal != NULL ? first_item(refusal).bytes : (struct bytes){0};
    name_keys(scatter, OUTCOME_UNKNOWN, unknown, sizeof unknown);
    name_keys(scatter, OUTCOME_REFUSED, refused, sizeof refused);
    reply_error(
        out, "OUTCOMEUNKNOWN", "- the write of several keys is not whole:%s%s%s%s%s%s%.*s%s%s",
        unknown[0] != '\0' ? " it may or may not take effect for " : "", unknown,
        unknown[0] != '\0' && refused[0] != '\0' ? ";" : "",
        refused[0] != '\0' ? " it was not done for " : "", refused, refusal != NULL ? " (" : "",
        (int)why.size, (const char *)why.data, refusal != NULL ? ")" : "",
        find_outcome(scatter, OUTCOME_DONE) != NULL ? "; it was done for the others" : "");
}

/* Repeats one part's error, and names the affected keys. */
static void gather_refusal(const struct scatter *scatter, const struct part *part, struct buf *out)
{
    const struct bytes said = first_item(part).bytes;
    const char *end = memchr(said.data, ' ', said.size);
    const size_t prefix_size = end != NULL ? (size_t)(end - (const char *)said.data) : said.size;
    const size_t skipped = prefix_size < said.size ? prefix_size + 1 : prefix_size;
    char prefix[32];
    char keys[KEYS_TEXT_MAX];
    (void)snprintf(prefix, sizeof prefix, "%.*s", (int)prefix_size, (const char *)said.data);
    name_keys(scatter, outcome_of(part), keys, sizeof keys);
    reply_error(out, prefix, "%.*s%s%s%s", (int)(said.size - skipped),
                (const char *)said.data + skipped, keys[0] != '\0' ? " (keys: " : "", keys,
                keys[0] != '\0' ? ")" : "");
}

/* Lists each replica's node id and reply. */
static void gather_replicas(const struct scatter *scatter, struct buf *out)
{
    Q_CHECK(scatter->parts != NULL);
    reply_array(out, scatter->part_count);
    for (size_t i = 0; i < scatter->part_count; i++) {
        struct reader r = reader_of(buf_bytes(&scatter->parts[i].reply));
        struct reply_item item = {.kind = REPLY_NIL};
        (void)reply_read(&r, &item);
        const bool is_answer = item.kind == REPLY_ARRAY;
        reply_array(out, 2 + (is_answer ? (size_t)item.integer : 2));
        reply_bulk(out, bytes_of_text("node"));
        reply_integer(out, scatter->parts[i].base.only_to);
        if (is_answer) {
            buf_append(out, read_bytes(&r, reader_left(&r)));
        } else {
            reply_bulk(out, bytes_of_text("error"));
            reply_bulk(out, item.bytes);
        }
    }
}

/* Reserves memory for the copies of a large reply. Returns false while it has to wait. */
static bool reserve_reply(struct scatter *scatter)
{
    return scatter->value_bytes <= ledger_room(scatter->router->ctx->ledger, 0) ||
           find_outcome(scatter, OUTCOME_REFUSED) != NULL ||
           gather_memory_reserve(scatter->router, &scatter->assembly, scatter->value_bytes,
                                 scatter->value_bytes / (1 + METER_REPLY_COPIES));
}

static void gather_replies(struct scatter *scatter)
{
    struct node_request *whole = scatter->whole;
    const struct part *refused = find_outcome(scatter, OUTCOME_REFUSED);
    const struct part *unknown = find_outcome(scatter, OUTCOME_UNKNOWN);
    const bool some_done = find_outcome(scatter, OUTCOME_DONE) != NULL;
    struct buf reply = {0};
    if (scatter->spread == SPREAD_REPLICAS) {
        gather_replicas(scatter, &reply);
    } else if (refused == NULL && unknown == NULL) {
        gather_done(scatter, &reply);
    } else if (op_writes(scatter->op) && (some_done || unknown != NULL)) {
        gather_doubt(scatter, &reply);
    } else {
        Q_MARK(SCATTER_REFUSED);
        gather_refusal(scatter, refused != NULL ? refused : unknown, &reply);
        whole->refused = op_writes(scatter->op);
    }
    request_move(whole, REQUEST_DONE);
    lanes_leave(scatter->router, whole);
    scatter_free(scatter);
    request_answer(whole, reply_error_code(buf_bytes(&reply)), buf_bytes(&reply));
    buf_deinit(&reply);
}

static void on_memory(struct gather_memory *assembly)
{
    struct scatter *scatter = LIST_ITEM(assembly, struct scatter, assembly);
    if (reserve_reply(scatter)) {
        gather_replies(scatter);
    }
}

/* Submits what the window allows; `args` are those of all parts, part after part. */
static void submit_parts(struct scatter *scatter, const struct bytes *args)
{
    const uint64_t now_ms =
        scatter->router->ctx->env->monotonic_ms(scatter->router->ctx->env->context);
    scatter->is_submitting = true;
    while (scatter->next < scatter->part_count && scatter->open_count < scatter->window) {
        struct part *part = &scatter->parts[scatter->next++];
        const uint64_t left_ms = scatter->deadline_ms > now_ms ? scatter->deadline_ms - now_ms : 1;
        part->scatter = scatter;
        part->base.request = scatter->whole->request;
        if (changes_hold(scatter->op)) {
            const bool resumes = scatter->op == command_rows[CMD_Q_RESUMEEXPIRY].op;
            part->base.request.a = resumes && part->is_new_shard ? RESUME_AT_NEW_SHARD : 0;
            part->base.request.b = (int64_t)scatter->map_version;
        }
        part->base.request.args = args;
        part->base.request.arg_count = part->key_count * stride_of(scatter->op);
        args = args != NULL ? args + part->base.request.arg_count : NULL;
        /* With the default timeout, parts that all begin now may wait for each other in a lane. */
        const bool is_default =
            scatter->whole->timeout_ms == 0 && scatter->window >= scatter->part_count;
        part->base.timeout_ms = is_default ? 0 : (uint32_t)left_ms;
        part->base.is_part = true;
        part->base.is_guarded = scatter->whole->is_guarded;
        part->base.token = scatter->whole->token;
        part->base.pipeline = scatter->whole->pipeline;
        /* A request that was split after it was queued keeps its own place in the pipeline. */
        part->base.order.is_exempt =
            scatter->whole->order.is_queued || scatter->whole->order.is_exempt;
        part->base.done = part_done;
        scatter->open_count++;
        request_submit_queued(scatter->router, &part->base, part->group);
    }
    scatter->is_submitting = false;
    if (scatter->next == scatter->part_count && scatter->open_count == 0 &&
        reserve_reply(scatter)) {
        gather_replies(scatter);
    }
}

static void part_done(struct node_request *request, struct bytes reply)
{
    struct part *part = LIST_ITEM(request, struct part, base);
    struct scatter *scatter = part->scatter;
    struct command_memory *memory = &scatter->router->ctx->shared.memory;
    /* The values are held in their parts, in the combined reply, and in its printed form. */
    scatter->value_bytes += scatter->op == OP_MGET ? (1 + METER_REPLY_COPIES) * reply.size : 0;
    const uint64_t in_parts = scatter->value_bytes / (1 + METER_REPLY_COPIES);
    if (!meter_affords(memory, scatter->value_bytes, in_parts)) {
        meter_refuse(&part->reply, memory->limit);
        request->error = ERROR_TOOBIG;
    } else {
        buf_append(&part->reply, reply);
    }
    request_times_merge(&scatter->whole->times, &request->times);
    scatter->open_count--;
    if (!scatter->is_submitting) {
        submit_parts(scatter, NULL);
    }
}

static void cancel_scatter(struct router *router, struct node_request *whole)
{
    struct scatter *scatter = whole->work.state;
    for (size_t i = 0; i < scatter->part_count; i++) {
        router_cancel(router, &scatter->parts[i].base);
    }
    scatter_free(scatter);
}

/* ---- scattering ---- */

static enum spread spread_of(const struct request *request)
{
    const enum op op = request->op;
    if (op_has(op, COMMAND_SPLITS)) {
        return request->arg_count > stride_of(op) ? SPREAD_KEYS : SPREAD_NONE;
    }
    if (op == OP_DBSIZE || changes_hold(op)) {
        return SPREAD_SHARDS;
    }
    return op_has(op, COMMAND_OF_REPLICA) ? SPREAD_REPLICAS : SPREAD_NONE;
}

static void show_key(char *out, size_t size, struct bytes key)
{
    const size_t used = utf8_copy_printable(key, out, size - 1);
    for (size_t i = 0; i < used; i++) {
        out[i] = (char)(out[i] == '\'' ? '?' : out[i]);
    }
    out[used] = '\0';
}

/* In a leaderless keyspace each key is a request of its own, because its version and its replicas'
 * answers are independent of other keys'. */
static void plan_each_key(struct scatter *scatter, const struct request *request)
{
    const size_t stride = stride_of(request->op);
    scatter->key_count = request->arg_count / stride;
    scatter->part_count = scatter->key_count;
    scatter->part_of = heap_alloc_raw(scatter->key_count * sizeof *scatter->part_of);
    scatter->parts = heap_alloc(scatter->part_count * sizeof *scatter->parts);
    for (size_t i = 0; i < scatter->key_count; i++) {
        const struct bytes key = request->args[i * stride];
        struct part *part = &scatter->parts[i];
        scatter->part_of[i] = (uint32_t)i;
        part->group = node_group_of_key(scatter->router->ctx, request->keyspace, key);
        part->base.only_to = scatter->whole->only_to;
        part->key_count = 1;
        show_key(part->first_key, sizeof part->first_key, key);
    }
}

/* Finds out which key goes to which part. The parts are in the order of their groups. */
static void plan_keys(struct scatter *scatter, const struct request *request)
{
    struct router *router = scatter->router;
    const size_t stride = stride_of(request->op);
    scatter->key_count = request->arg_count / stride;
    scatter->part_of = heap_alloc_raw(scatter->key_count * sizeof *scatter->part_of);
    uint32_t *of_route = heap_alloc(groups_route_count(router->groups) * sizeof *of_route);
    for (size_t i = 0; i < scatter->key_count; i++) {
        const group_id group =
            node_group_of_key(router->ctx, request->keyspace, request->args[i * stride]);
        scatter->part_of[i] = (uint32_t)route_place(router->groups, group);
        of_route[scatter->part_of[i]] = 1;
    }
    for (size_t i = 0; i < groups_route_count(router->groups); i++) {
        scatter->part_count += of_route[i];
        of_route[i] = (uint32_t)scatter->part_count; /* The route's part + 1, if it has one. */
    }
    scatter->parts = heap_alloc(scatter->part_count * sizeof *scatter->parts);
    for (size_t i = 0; i < scatter->key_count; i++) {
        const group_id group = groups_route_at(router->groups, scatter->part_of[i])->group;
        scatter->part_of[i] = of_route[scatter->part_of[i]] - 1;
        struct part *part = &scatter->parts[scatter->part_of[i]];
        if (part->key_count == 0) {
            part->group = group;
            show_key(part->first_key, sizeof part->first_key, request->args[i * stride]);
        }
        part->key_count++;
    }
    heap_free(of_route);
}

/* Plans a part for each group of the keyspace, or for each group that counts for the request's
 * slots. */
static void plan_all(struct scatter *scatter, const struct request *request)
{
    const struct cluster_map *map = scatter->router->ctx->view.map;
    const struct cluster_keyspace *keyspace =
        node_keyspace(scatter->router->ctx, request->keyspace);
    const struct placement *placement = view_placement(&scatter->router->ctx->view, keyspace->id);
    const struct slot_set *slots = scatter->whole->slots;
    scatter->map_version = map->version;
    scatter->parts = heap_alloc((map->shard_count + 1) * sizeof *scatter->parts);
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id &&
            (slots == NULL || slot_set_counts_shard(slots, placement, map->shards[i].group))) {
            struct part *part = &scatter->parts[scatter->part_count++];
            part->group = map->shards[i].group;
            part->is_new_shard = map->shards[i].index >= keyspace->shard_count;
        }
    }
}

/* Adds a part for each node, in order of id and without duplicates. */
static void add_replicas(struct scatter *scatter,
                         group_id group,
                         const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const node_id id = members->nodes[i];
        size_t at = 0;
        while (at < scatter->part_count && scatter->parts[at].base.only_to < id) {
            at++;
        }
        struct part *part = &scatter->parts[at];
        if (at < scatter->part_count && part->base.only_to == id) {
            continue;
        }
        memmove(part + 1, part, (scatter->part_count - at) * sizeof *part);
        *part = (struct part){.group = group, .key_count = 1, .base.only_to = id};
        scatter->part_count++;
    }
}

/* Plans a part for every node that the map names for the key's group. */
static void plan_replicas(struct scatter *scatter, const struct request *request)
{
    const struct node_context *ctx = scatter->router->ctx;
    const group_id group = node_group_of_key(ctx, request->keyspace, request->args[0]);
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    scatter->parts = heap_alloc(3 * (size_t)CLUSTER_REPLICAS_MAX * sizeof *scatter->parts);
    add_replicas(scatter, group, &shard->replicas);
    add_replicas(scatter, group, &shard->target);
    add_replicas(scatter, group, &shard->abandoned);
}

/* The arguments of all parts, part after part. */
static struct bytes *deal_args(const struct scatter *scatter, const struct request *request)
{
    const size_t stride = stride_of(scatter->op);
    if (scatter->spread == SPREAD_REPLICAS) {
        struct bytes *same = heap_alloc_raw(scatter->part_count * sizeof *same);
        for (size_t i = 0; i < scatter->part_count; i++) {
            same[i] = request->args[0];
        }
        return same;
    }
    struct bytes *args = heap_alloc_raw((request->arg_count + 1) * sizeof *args);
    size_t *next = heap_alloc(scatter->part_count * sizeof *next);
    for (size_t i = 1; i < scatter->part_count; i++) {
        next[i] = next[i - 1] + scatter->parts[i - 1].key_count * stride;
    }
    for (size_t i = 0; i < scatter->key_count; i++) {
        size_t *at = &next[scatter->part_of[i]];
        for (size_t j = 0; j < stride; j++) {
            args[(*at)++] = request->args[i * stride + j];
        }
    }
    heap_free(next);
    return args;
}

/* How many parts may be in flight. A request to all groups leaves room for other requests. */
static size_t window_of(const struct scatter *scatter)
{
    const size_t share = scatter->router->ctx->options.parked_max / ASK_SHARE;
    const bool is_bounded = scatter->spread != SPREAD_SHARDS;
    return is_bounded ? scatter->part_count : share > 0 ? share : 1;
}

/* A request is admitted with all its parts or not at all. A lone request is never too large. */
static bool has_room(const struct scatter *scatter)
{
    const size_t wanted =
        scatter->window < scatter->part_count ? scatter->window : scatter->part_count;
    const size_t count = scatter->router->request_count - scatter->router->poll_count;
    return count == 0 || count + wanted <= scatter->router->ctx->options.parked_max;
}

/* Whether all keys that the request may touch are in one group. */
static bool is_in_one_group(const struct node_context *ctx, const struct request *request)
{
    return !view_is_resharded(&ctx->view, request->keyspace) &&
           view_placement(&ctx->view, request->keyspace)->shard_count == 1;
}

bool scatter_submit(struct router *router, struct node_request *whole)
{
    const enum spread spread = spread_of(&whole->request);
    if (spread == SPREAD_NONE) {
        return false;
    }
    const struct request request = whole->request;
    const bool is_leaderless =
        spread == SPREAD_KEYS && keyspace_is_leaderless(router->ctx, request.keyspace);
    const bool may_stay_whole =
        spread != SPREAD_REPLICAS && whole->slots == NULL && !changes_hold(request.op);
    if (may_stay_whole && !is_leaderless && is_in_one_group(router->ctx, &request)) {
        return false;
    }
    struct scatter *scatter = heap_alloc(sizeof *scatter);
    scatter->assembly.resume = on_memory;
    scatter->router = router;
    scatter->whole = whole;
    scatter->op = request.op;
    scatter->spread = spread;
    if (spread == SPREAD_REPLICAS) {
        plan_replicas(scatter, &request);
    } else if (is_leaderless) {
        plan_each_key(scatter, &request);
    } else if (spread == SPREAD_KEYS) {
        plan_keys(scatter, &request);
    } else {
        plan_all(scatter, &request);
    }
    if (scatter->part_count <= 1 && may_stay_whole) {
        scatter_free(scatter);
        return false;
    }
    const uint32_t timeout_ms =
        whole->timeout_ms > 0 ? whole->timeout_ms : router->ctx->options.request_timeout_ms;
    scatter->deadline_ms = router->ctx->env->monotonic_ms(router->ctx->env->context) + timeout_ms;
    scatter->window = window_of(scatter);
    if (!has_room(scatter)) {
        scatter_free(scatter);
        Q_MARK(SCATTER_TOO_MANY);
        lanes_leave(router, whole);
        request_refuse_unsubmitted(whole, ERROR_BUSY,
                                   "too many requests are in flight on this node");
        return true;
    }
    Q_MARK(SCATTERED);
    struct bytes *args = deal_args(scatter, &request);
    request_begin_work(whole, REQUEST_SCATTERED, scatter, cancel_scatter);
    whole->request.args = NULL;
    whole->request.arg_count = 0;
    whole->refused = false;
    submit_parts(scatter, args);
    heap_free(args);
    return true;
}
