#include "client/reply.h"

#include "base/err.h"
#include "base/os/heap_try.h"

static int type_of(enum resp_type type)
{
    switch (type) {
    case RESP_TYPE_STATUS: return QUORATE_STATUS;
    case RESP_TYPE_ERROR: return QUORATE_ERROR;
    case RESP_TYPE_INTEGER: return QUORATE_INTEGER;
    case RESP_TYPE_BULK: return QUORATE_BYTES;
    case RESP_TYPE_ARRAY: return QUORATE_ARRAY;
    case RESP_TYPE_NIL: return QUORATE_NIL;
    }
    return QUORATE_NIL;
}

/* Tracks the free space for items and strings while a tree is built. */
struct builder {
    struct quorate_reply *free_items;
    char *free_text;
    /* The stack of open arrays: where the next element of each goes, and how many are missing. It
     * needs two more levels than the scanner counts: the root, treated as an array of one, and an
     * empty array. */
    struct quorate_reply *next[RESP_DEPTH_MAX + 2];
    size_t left[RESP_DEPTH_MAX + 2];
    size_t depth;
};

static void open_array(struct builder *builder, struct quorate_reply *array, size_t count)
{
    array->elements = builder->free_items;
    array->count = count;
    builder->next[builder->depth] = builder->free_items;
    builder->left[builder->depth] = count;
    builder->free_items += count;
    builder->depth++;
}

static void put(struct builder *builder, const struct resp_reply_item *item)
{
    struct quorate_reply *reply = builder->next[builder->depth - 1]++;
    builder->left[builder->depth - 1]--;
    reply->type = type_of(item->type);
    switch (item->type) {
    case RESP_TYPE_STATUS:
    case RESP_TYPE_ERROR:
    case RESP_TYPE_BULK:
        reply->bytes.data = builder->free_text;
        reply->bytes.size = item->bytes.size;
        memcpy(builder->free_text, item->bytes.data, item->bytes.size);
        builder->free_text += item->bytes.size + 1; /* The memory is zeroed, so the NUL is there. */
        break;
    case RESP_TYPE_INTEGER: reply->integer = item->number; break;
    case RESP_TYPE_ARRAY: open_array(builder, reply, (size_t)item->number); break;
    case RESP_TYPE_NIL: break;
    }
    while (builder->depth > 0 && builder->left[builder->depth - 1] == 0) {
        builder->depth--;
    }
}

struct quorate_reply *reply_of(struct bytes in, const struct resp_reply_scanner *found)
{
    /* found->size is enough for the strings and their NULs, because each has at least 3 bytes of
     * framing. */
    const size_t items_size = found->item_count * sizeof(struct quorate_reply);
    struct quorate_reply *root = heap_try_alloc(items_size + found->size);
    if (root == NULL) {
        return NULL;
    }
    struct builder builder = {.free_items = root + 1,
                              .free_text = (char *)(root + found->item_count),
                              .next = {root},
                              .left = {1},
                              .depth = 1};
    size_t at = 0;
    for (size_t i = 0; i < found->item_count; i++) {
        struct resp_reply_item item;
        if (resp_reply_item(in, &at, &item) != Q_OK) { /* The scanner accepted these bytes. */
            heap_try_free(root);
            return NULL;
        }
        put(&builder, &item);
    }
    return root;
}

struct bytes reply_text(const struct quorate_reply *reply)
{
    const struct quorate_bytes bytes = quorate_reply_bytes(reply);
    return bytes_of(bytes.data, bytes.size);
}

bool reply_has_prefix(const struct quorate_reply *reply, const char *prefix)
{
    const struct bytes text = reply_text(reply);
    const size_t size = strlen(prefix);
    if (quorate_reply_type(reply) != QUORATE_ERROR || text.size < size ||
        memcmp(text.data, prefix, size) != 0) {
        return false;
    }
    const uint8_t next = text.size > size ? text.data[size] | 0x20 : 0; /* In lower case. */
    return next < 'a' || next > 'z';
}

/* ---- public API ---- */

void quorate_reply_free(struct quorate_reply *reply)
{
    heap_try_free(reply);
}

int quorate_reply_type(const struct quorate_reply *reply)
{
    return reply != NULL ? reply->type : QUORATE_NIL;
}

int64_t quorate_reply_integer(const struct quorate_reply *reply)
{
    return reply != NULL ? reply->integer : 0;
}

struct quorate_bytes quorate_reply_bytes(const struct quorate_reply *reply)
{
    const struct quorate_bytes nothing = {"", 0};
    return reply != NULL && reply->bytes.data != NULL ? reply->bytes : nothing;
}

size_t quorate_reply_count(const struct quorate_reply *reply)
{
    return reply != NULL ? reply->count : 0;
}

const struct quorate_reply *quorate_reply_at(const struct quorate_reply *reply, size_t index)
{
    return index < quorate_reply_count(reply) ? &reply->elements[index] : NULL;
}
