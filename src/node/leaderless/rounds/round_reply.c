/* Builds the reply to a leaderless read from the version that was found. */
#include "base/check.h"
#include "base/os/heap.h"
#include "base/text/glob.h"
#include "core/hlc/hlc.h"
#include "db/machine/machine_private.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/time_lead.h"

#include <stdlib.h>

/* The members of a set or the fields of a hash, ascending by name. */
struct elements {
    struct crdt_element *items; /* Owned; names and values are borrowed. */
    size_t count;
};

/* A read and the value that it has found. */
struct read {
    const struct round *round;
    const struct request *request;
    const struct leaderless_record *found;
    struct crdt_view view;
    struct bytes text;        /* The value of a string or a counter. */
    struct elements elements; /* Only for an operation on sets or hashes. */
    uint64_t now_ms;
};

/* ---- strings and keys ---- */

/* Replies with the context and the siblings (concurrent values), newest first. The first is what
 * GET returns, including counter increments. If they exceed what a context or a reply holds, the
 * newest that fit are returned; once those are replaced, the next read shows the others. */
static void reply_siblings(struct read *read, struct buf *reply)
{
    const struct crdt crdt = crdt_store_decode(read->found);
    struct crdt_context context;
    struct bytes texts[CRDT_SIBLINGS_MAX] = {{0}};
    char text[CRDT_CONTEXT_TEXT_MAX];
    crdt_context_of(&crdt, hlc_from_ms(read->now_ms), &context);
    struct reader r = reader_of(crdt.bytes);
    struct crdt_entry entry;
    size_t count = 0;
    size_t size = 0;
    while (count < context.count && crdt_next(&r, &entry)) {
        if (entry.kind == CRDT_ENTRY_SIBLING && !entry.is_gone &&
            dot_compare(entry.born, context.dots[count]) == 0) {
            texts[count++] = entry.text;
            size += entry.text.size;
        }
    }
    if (read->view.kind == CRDT_STRING) {
        count += count == 0;
        texts[count - 1] = read->text;
    }
    size_t first = 0;
    for (; size > CRDT_SIBLINGS_SIZE_MAX; first++) {
        size -= texts[first].size;
    }
    context.count -= first;
    memmove(context.dots, context.dots + first, context.count * sizeof context.dots[0]);
    reply_array(reply, 1 + count - first);
    reply_bulk(reply, bytes_of(text, crdt_context_print(&context, text)));
    while (count > first) {
        reply_bulk(reply, texts[--count]);
    }
}

static void reply_get(struct read *read, struct buf *reply)
{
    if (read->view.kind == CRDT_STRING) {
        reply_bulk(reply, read->text);
    } else {
        reply_nil(reply);
    }
}

static void reply_mget(struct read *read, struct buf *reply)
{
    reply_array(reply, 1);
    reply_get(read, reply);
}

static void reply_exists(struct read *read, struct buf *reply)
{
    reply_integer(reply, read->view.kind != CRDT_NOTHING);
}

static void reply_strlen(struct read *read, struct buf *reply)
{
    reply_integer(reply, (int64_t)read->text.size);
}

static void reply_type(struct read *read, struct buf *reply)
{
    reply_status(reply, crdt_kind_name(read->view.kind));
}

static void reply_getrange(struct read *read, struct buf *reply)
{
    reply_bulk(reply, string_part(read->text, read->request));
}

static void reply_ttl(struct read *read, struct buf *reply)
{
    const uint64_t lead_ms =
        (read->request->flags & REQUEST_ABSOLUTE) != 0 ? read->round->shards->clock.lead_ms : 0;
    const uint64_t expires_ms = leaderless_time_to_real(hlc_to_ms(read->view.expires), lead_ms);
    reply_integer(reply, read->view.kind != CRDT_NOTHING
                             ? expiry_left(read->request, expires_ms, read->now_ms)
                             : -2);
}

/* ---- sets and hashes: each is stored and read as a single value ---- */

static struct elements elements_of(struct crdt_parts parts)
{
    struct elements elements = {.items =
                                    heap_alloc_raw((parts.count + 1) * sizeof *elements.items)};
    struct crdt_element element = {0};
    while (crdt_parts_next(&parts, &element.name) &&
           (parts.kind != CRDT_ENTRY_FIELD || crdt_parts_next(&parts, &element.value))) {
        elements.items[elements.count++] = element;
    }
    return elements;
}

static int compare_name(const void *name, const void *element)
{
    return bytes_compare(*(const struct bytes *)name, ((const struct crdt_element *)element)->name);
}

static const struct crdt_element *find_element(const struct elements *elements, struct bytes name)
{
    return bsearch(&name, elements->items, elements->count, sizeof *elements->items, compare_name);
}

/* `what`: LIST_NAMES, LIST_VALUES or both. */
static void reply_all(const struct elements *elements, int64_t what, struct buf *reply)
{
    reply_array(reply, elements->count * (what == (LIST_NAMES | LIST_VALUES) ? 2 : 1));
    for (size_t i = 0; i < elements->count; i++) {
        if ((what & LIST_NAMES) != 0) {
            reply_bulk(reply, elements->items[i].name);
        }
        if ((what & LIST_VALUES) != 0) {
            reply_bulk(reply, elements->items[i].value);
        }
    }
}

static void reply_count(struct read *read, struct buf *reply)
{
    reply_integer(reply, (int64_t)read->elements.count);
}

static void reply_smembers(struct read *read, struct buf *reply)
{
    reply_all(&read->elements, LIST_NAMES, reply);
}

static void reply_hgetall(struct read *read, struct buf *reply)
{
    reply_all(&read->elements, read->request->a, reply);
}

static void reply_has(struct read *read, struct buf *reply)
{
    reply_integer(reply, find_element(&read->elements, read->request->args[1]) != NULL);
}

static void reply_hstrlen(struct read *read, struct buf *reply)
{
    const struct crdt_element *found = find_element(&read->elements, read->request->args[1]);
    reply_integer(reply, found != NULL ? (int64_t)found->value.size : 0);
}

/* Returns everything in one page and ignores the cursor and COUNT, as Redis does for small
 * collections. */
static void reply_scan(struct read *read, struct buf *reply)
{
    const struct request *request = read->request;
    struct elements *elements = &read->elements;
    size_t kept = 0;
    for (size_t i = 0; i < elements->count; i++) {
        if (request->arg_count == 1 ||
            glob_matches(request->args[1], elements->items[i].name, GLOB_EXACT)) {
            elements->items[kept++] = elements->items[i];
        }
    }
    elements->count = kept;
    reply_array(reply, 2);
    reply_bulk(reply, bytes_of_text("0"));
    const bool has_values =
        read->view.kind != CRDT_SET && (request->flags & REQUEST_NO_VALUES) == 0;
    reply_all(elements, has_values ? LIST_NAMES | LIST_VALUES : LIST_NAMES, reply);
}

/* The reply's size is checked because a field may be requested any number of times. */
static void reply_hmget(struct read *read, struct buf *reply)
{
    const struct request *request = read->request;
    const uint64_t limit = read->round->shards->ctx->shared.memory.limit;
    const size_t size_max = min_nonzero(limit / METER_REPLY_COPIES, REPLY_SIZE_MAX);
    reply_array(reply, request->arg_count - 1);
    for (size_t i = 1; i < request->arg_count && buf_size(reply) <= size_max; i++) {
        const struct crdt_element *found = find_element(&read->elements, request->args[i]);
        if (found != NULL) {
            reply_bulk(reply, found->value);
        } else {
            reply_nil(reply);
        }
    }
    if (buf_size(reply) > REPLY_SIZE_MAX) {
        buf_clear(reply);
        reply_error(reply, "TOOBIG", "the reply would exceed 64 MiB; ask for fewer fields");
    } else if (buf_size(reply) > size_max) {
        buf_clear(reply);
        meter_refuse(reply, limit);
    }
}

/* ---- the reads of a leaderless keyspace ---- */

struct read_op {
    void (*reply)(struct read *read, struct buf *reply);
    enum crdt_kind kind; /* The type of value required; CRDT_NOTHING = any. */
};

static const struct read_op READS[OP_FIRST_COMMAND] = {
    [OP_GET] = {reply_get, CRDT_STRING},           [OP_STRLEN] = {reply_strlen, CRDT_STRING},
    [OP_GETRANGE] = {reply_getrange, CRDT_STRING}, [OP_SIBLINGS] = {reply_siblings, CRDT_STRING},
    [OP_MGET] = {reply_mget, CRDT_NOTHING},        [OP_EXISTS] = {reply_exists, CRDT_NOTHING},
    [OP_TYPE] = {reply_type, CRDT_NOTHING},        [OP_TTL] = {reply_ttl, CRDT_NOTHING},
    [OP_SCARD] = {reply_count, CRDT_SET},          [OP_SMEMBERS] = {reply_smembers, CRDT_SET},
    [OP_SISMEMBER] = {reply_has, CRDT_SET},        [OP_SSCAN] = {reply_scan, CRDT_SET},
    [OP_HLEN] = {reply_count, CRDT_HASH},          [OP_HGETALL] = {reply_hgetall, CRDT_HASH},
    [OP_HEXISTS] = {reply_has, CRDT_HASH},         [OP_HSCAN] = {reply_scan, CRDT_HASH},
    [OP_HMGET] = {reply_hmget, CRDT_HASH},         [OP_HSTRLEN] = {reply_hstrlen, CRDT_HASH},
};

void round_reply(const struct round *round,
                 const struct leaderless_record *found,
                 uint64_t now_ms,
                 struct buf *reply)
{
    struct read read = {
        .round = round, .request = &round->request->request, .found = found, .now_ms = now_ms};
    /* keyspace_admits rejects all other reads. */
    Q_CHECK(read.request->op < OP_FIRST_COMMAND && READS[read.request->op].reply != NULL);
    const struct read_op *op = &READS[read.request->op];
    crdt_store_view(found, hlc_from_ms(now_ms), &read.view);
    if (op->kind != CRDT_NOTHING && read.view.kind != CRDT_NOTHING && read.view.kind != op->kind) {
        reply_wrong_type(reply);
        return;
    }
    char number[24];
    read.text = crdt_text(&read.view, number);
    if (op->kind == CRDT_SET || op->kind == CRDT_HASH) {
        const struct crdt crdt = crdt_store_decode(found);
        read.elements = elements_of(crdt_parts_of(&crdt, &read.view, hlc_from_ms(now_ms)));
    }
    op->reply(&read, reply);
    heap_free(read.elements.items);
}
