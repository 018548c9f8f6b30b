#include "harness/rdb_text.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "wire/rdb/file.h"

#include <inttypes.h>

#define ROOM_MAX ((size_t)1024 * 1024)
#define TEXT_MAX (16 * ROOM_MAX)

struct printing {
    struct reader input;
    uint8_t *rooms[RDB_ROOM_COUNT];
    struct buf *out;
};

static void print_word(struct buf *out, struct bytes word)
{
    buf_append(out, word);
    buf_append_text(out, " ");
}

static void print_id(struct buf *out, const char *label, struct rdb_id id)
{
    buf_append_format(out, "%s %" PRIu64 "-%" PRIu64 " ", label, id.ms, id.sequence);
}

void rdb_item_print(const struct rdb_item *item, struct buf *out)
{
    switch (item->kind) {
    case RDB_ITEM_ELEMENT: buf_append(out, item->element); break;
    case RDB_ITEM_MEMBER:
        print_word(out, item->member.name);
        buf_append(out, item->member.score_text);
        if (item->member.score_text.size == 0) {
            buf_append_format(out, "%.17g", item->member.score);
        }
        break;
    case RDB_ITEM_FIELD:
        print_word(out, item->field.name);
        print_word(out, item->field.value);
        buf_append_format(out, "%" PRIu64, item->field.expires_ms);
        break;
    case RDB_ITEM_ENTRY:
        print_id(out, "entry", item->entry.id);
        for (struct reader r = reader_of(item->entry.fields); reader_left(&r) > 0 && !r.failed;) {
            print_word(out, read_sized(&r));
        }
        break;
    case RDB_ITEM_STATE:
        print_id(out, "last", item->state.last_id);
        print_id(out, "deleted", item->state.max_deleted_id);
        buf_append_format(out, "%" PRIu64 " of %" PRIu64, item->state.length,
                          item->state.entries_added);
        break;
    case RDB_ITEM_GROUP:
        print_word(out, item->group.name);
        print_id(out, "at", item->group.last_id);
        buf_append_format(out, "%" PRId64, item->group.entries_read);
        break;
    case RDB_ITEM_PENDING:
        print_id(out, "pending", item->pending.id);
        buf_append_format(out, "%" PRId64 " %" PRIu64, item->pending.delivered_ms,
                          item->pending.deliveries);
        break;
    case RDB_ITEM_CONSUMER:
        print_word(out, item->consumer.name);
        buf_append_format(out, "%" PRId64, item->consumer.seen_ms);
        break;
    case RDB_ITEM_PIECE: buf_append(out, item->piece.bytes); return;
    case RDB_ITEM_OWNED: print_id(out, "owns", item->owned); break;
    }
    buf_append_text(out, ";");
}

static int read_input(void *context, uint8_t *out, size_t size)
{
    struct printing *printing = context;
    const struct bytes next = read_bytes(&printing->input, size);
    memcpy(out, next.data, next.size);
    return printing->input.failed ? Q_EPROTO : Q_OK;
}

/* New memory of the exact size each time, so that a sanitizer sees overruns and stale strings. */
static uint8_t *lend_room(void *context, size_t room, size_t size)
{
    struct printing *printing = context;
    heap_free(printing->rooms[room]);
    printing->rooms[room] = size <= ROOM_MAX ? heap_alloc_raw(size) : NULL;
    return printing->rooms[room];
}

static int print_item(void *context, const struct rdb_item *item)
{
    const struct printing *printing = context;
    rdb_item_print(item, printing->out);
    return buf_size(printing->out) <= TEXT_MAX ? Q_OK : Q_ETOOBIG;
}

static int print_value(
    uint8_t type, uint32_t version, uint64_t split_above, struct bytes value, struct buf *out)
{
    struct printing printing = {.input = reader_of(value), .out = out};
    struct rdb_reader reader = {read_input,
                                lend_room,
                                print_item,
                                &printing,
                                &printing,
                                .version = version,
                                .split_above = split_above};
    const int err = rdb_read_value(&reader, type);
    for (size_t i = 0; i < RDB_ROOM_COUNT; i++) {
        heap_free(printing.rooms[i]);
    }
    return err == Q_OK && !reader_is_done(&printing.input) ? Q_EPROTO : err;
}

int rdb_value_print(uint8_t type, uint32_t version, struct bytes value, struct buf *out)
{
    return print_value(type, version, 0, value, out);
}

bool rdb_pieces_agree(struct bytes string)
{
    struct buf whole = {0};
    struct buf pieces = {0};
    const int err = print_value(RDB_TYPE_STRING, 0, 0, string, &whole);
    bool agree = print_value(RDB_TYPE_STRING, 0, 1, string, &pieces) == err;
    /* Pieces are printed without the final ';'. */
    agree &= err != Q_OK || (buf_size(&pieces) + 1 >= buf_size(&whole) &&
                             bytes_has_prefix(buf_bytes(&whole), buf_bytes(&pieces)));
    buf_deinit(&whole);
    buf_deinit(&pieces);
    return agree || err == Q_ETOOBIG;
}

static void print_record(const struct rdb_record *record, struct buf *out)
{
    static const char *const kinds[] = {"key", "module key", "module", "aux", "function", "end"};
    buf_append_format(out, "%s %s", kinds[record->kind], record->module);
    buf_append_format(out, "%" PRIu64 " %" PRIu64 " ", record->database, record->expires_ms);
    print_word(out, record->name);
    print_word(out, record->value);
}

int rdb_file_print(struct bytes file, struct buf *out, uint64_t *out_size)
{
    struct printing printing = {.input = reader_of(file), .out = out};
    struct rdb_file reader = {.source = {.read = read_input,
                                         .room = lend_room,
                                         .room_context = &printing,
                                         .visit = print_item,
                                         .context = &printing}};
    struct rdb_record record = {0};
    int err = Q_OK;
    while (err == Q_OK && record.kind != RDB_RECORD_END) {
        err = rdb_file_next(&reader, &record);
        if (err == Q_OK) {
            print_record(&record, out);
            err = record.kind == RDB_RECORD_KEY ? rdb_file_read_value(&reader) : Q_OK;
            buf_append_text(out, "\n");
        }
        err = buf_size(out) <= TEXT_MAX ? err : Q_ETOOBIG;
    }
    for (size_t i = 0; i < RDB_ROOM_COUNT; i++) {
        heap_free(printing.rooms[i]);
    }
    *out_size = reader.offset;
    return err;
}
