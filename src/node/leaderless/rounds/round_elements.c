/* What reads of sets and hashes answer. Each is one value, and has been read as a whole. */
#include "base/check.h"
#include "base/glob.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/leaderless/rounds/round_parts.h"

#include <stdlib.h>

/* Ascending by name. */
struct elements {
    struct cells_element *items; /* Owned; names and values are borrowed. */
    size_t count;
};

static struct elements elements_of(struct cells_parts parts)
{
    struct elements elements = {.items =
                                    heap_alloc_raw((parts.count + 1) * sizeof *elements.items)};
    struct cells_element element = {0};
    while (cells_parts_next(&parts, &element.name) &&
           (parts.kind != CELL_FIELD || cells_parts_next(&parts, &element.value))) {
        elements.items[elements.count++] = element;
    }
    return elements;
}

static int compare_name(const void *name, const void *element)
{
    return bytes_compare(*(const struct bytes *)name,
                         ((const struct cells_element *)element)->name);
}

static const struct cells_element *find(const struct elements *elements, struct bytes name)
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

/* One page, whatever cursor and COUNT say, as Redis answers for small ones. */
static void reply_scan(const struct request *request, struct elements *elements, struct buf *reply)
{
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
    reply_all(elements, request->op == OP_SSCAN ? LIST_NAMES : LIST_NAMES | LIST_VALUES, reply);
}

/* A field may be named any number of times. */
static void reply_values(const struct request *request,
                         const struct elements *elements,
                         struct buf *reply)
{
    reply_array(reply, request->arg_count - 1);
    for (size_t i = 1; i < request->arg_count && buf_size(reply) <= REPLY_SIZE_MAX; i++) {
        const struct cells_element *found = find(elements, request->args[i]);
        if (found != NULL) {
            reply_bulk(reply, found->value);
        } else {
            reply_nil(reply);
        }
    }
    if (buf_size(reply) > REPLY_SIZE_MAX) {
        buf_clear(reply);
        reply_error(reply, "TOOBIG", "the reply would exceed 64 MiB; ask for fewer fields");
    }
}

void round_reply_elements(const struct request *request,
                          struct cells_parts parts,
                          struct buf *reply)
{
    const enum op op = request->op;
    struct elements elements = elements_of(parts);
    if (op == OP_SCARD || op == OP_HLEN) {
        reply_integer(reply, (int64_t)elements.count);
    } else if (op == OP_SMEMBERS || op == OP_HGETALL) {
        reply_all(&elements, op == OP_SMEMBERS ? LIST_NAMES : request->a, reply);
    } else if (op == OP_SSCAN || op == OP_HSCAN) {
        reply_scan(request, &elements, reply);
    } else if (op == OP_HMGET) {
        reply_values(request, &elements, reply);
    } else if (op == OP_HSTRLEN) {
        const struct cells_element *found = find(&elements, request->args[1]);
        reply_integer(reply, found != NULL ? (int64_t)found->value.size : 0);
    } else {
        Q_CHECK(op == OP_SISMEMBER || op == OP_HEXISTS);
        reply_integer(reply, find(&elements, request->args[1]) != NULL);
    }
    heap_free(elements.items);
}
