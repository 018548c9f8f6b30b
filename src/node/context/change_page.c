#include "node/context/change_page.h"

#include "db/reply.h"

#define HEAD_ITEMS  4
#define EVENT_ITEMS 4

static bool read_items(struct reader *r, struct reply_item *out_items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!reply_read(r, &out_items[i])) {
            return false;
        }
    }
    return true;
}

bool change_source_is_same(struct change_source a, struct change_source b)
{
    return a.node == b.node && a.epoch == b.epoch;
}

struct bytes change_source_encode(struct change_source source, uint8_t memory[CHANGE_SOURCE_SIZE])
{
    struct writer w = writer_of(memory, CHANGE_SOURCE_SIZE);
    write_u32(&w, source.node);
    write_u64(&w, source.epoch);
    return bytes_of(memory, writer_size(&w));
}

struct change_source change_source_decode(struct bytes in)
{
    struct reader r = reader_of(in);
    struct change_source source = {.node = read_u32(&r)};
    source.epoch = read_u64(&r);
    return reader_is_done(&r) ? source : (struct change_source){0};
}

void change_event_print(const struct change_event *event, struct buf *out)
{
    reply_bulk(out, event->key);
    reply_bulk(out, event->name);
    reply_integer(out, (int64_t)event->version.hlc);
    reply_integer(out, event->version.origin);
}

bool change_event_read(struct reader *r, struct change_event *out_event)
{
    struct reply_item items[EVENT_ITEMS];
    if (!read_items(r, items, EVENT_ITEMS)) {
        return false;
    }
    *out_event = (struct change_event){
        .key = items[0].bytes,
        .name = items[1].bytes,
        .version = {(hlc_time)items[2].integer, (origin_id)items[3].integer},
    };
    return true;
}

void change_page_print(const struct change_page *page, struct buf *reply)
{
    reply_array(reply, HEAD_ITEMS + EVENT_ITEMS * page->count);
    reply_integer(reply, (int64_t)page->next);
    reply_integer(reply, (int64_t)page->first);
    reply_integer(reply, page->source.node);
    reply_integer(reply, (int64_t)page->source.epoch);
    buf_append(reply, page->events);
}

bool change_page_read(struct bytes reply, struct change_page *out_page, struct bytes *out_error)
{
    struct reader r = reader_of(reply);
    struct reply_item all = {0};
    struct reply_item head[HEAD_ITEMS];
    if (!reply_read(&r, &all) || all.kind != REPLY_ARRAY || all.integer < HEAD_ITEMS ||
        !read_items(&r, head, HEAD_ITEMS)) {
        *out_error = all.kind == REPLY_ERROR ? all.bytes
                                             : bytes_of_text("ERR internal error: malformed reply");
        return false;
    }
    *out_page = (struct change_page){
        .next = (uint64_t)head[0].integer,
        .first = (uint64_t)head[1].integer,
        .source = {(node_id)head[2].integer, (uint64_t)head[3].integer},
        .count = ((size_t)all.integer - HEAD_ITEMS) / EVENT_ITEMS,
        .events = bytes_of(r.at, reader_left(&r)),
    };
    return true;
}
