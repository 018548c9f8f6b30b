#include "cli/import/redis/stream_reader.h"

#include "base/cursor.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/clock.h"
#include "cli/connect/resp_batch.h"
#include "cli/stream_pairs.h"

#include <stdio.h>

#define TIME_SIZE        8
#define ID_SIZE          16
#define ID_TEXT_SIZE     48
#define PAGE_BYTES       ((size_t)256 * 1024)
#define PAGE_COUNT_FIRST 16
#define PAGE_COUNT_MAX   1000

struct walk {
    const struct stream_reader *reader;
    struct bytes key;
    struct bytes group;                   /* The group that is being read. */
    const struct resp_connection *answer; /* The reply to the last command. */
    struct rdb_id last_id; /* The stream's last id at the start; later entries are left out. */
    bool is_whole;         /* `answer` is the reply to XINFO STREAM FULL. */
    struct buf groups;     /* The names of the groups, each prefixed by its size. */
    struct buf name;
    struct buf value;
};

/* Builds walk->name and walk->value from the array at items[at]. Returns false if it is
 * malformed. */
typedef bool (*pair_fn)(struct walk *walk, size_t at);

/* ---- answers ---- */

static const struct resp_reply_item *item_at(const struct walk *walk, size_t at)
{
    static const struct resp_reply_item none = {.type = RESP_TYPE_NIL};
    return at < walk->answer->item_count ? &walk->answer->items[at] : &none;
}

static size_t child_count(const struct walk *walk, size_t at)
{
    const struct resp_reply_item *item = item_at(walk, at);
    return item->type == RESP_TYPE_ARRAY ? (size_t)item->number : 0;
}

/* Returns the index after the item `at` and everything nested in it. */
static size_t skip(const struct walk *walk, size_t at)
{
    for (size_t left = 1; left > 0; left--) {
        left += child_count(walk, at++);
    }
    return at;
}

/* Returns the index of the value of field `name` in the flattened map at items[at], or SIZE_MAX if
 * there is none. */
static size_t field_at(const struct walk *walk, size_t at, const char *name)
{
    size_t next = at + 1;
    for (size_t i = 0; i < child_count(walk, at) / 2; i++) {
        if (bytes_equal(item_at(walk, next)->bytes, bytes_of_text(name))) {
            return next + 1;
        }
        next = skip(walk, next + 1);
    }
    return SIZE_MAX;
}

/* Returns the value of field `name`, or a nil item. */
static const struct resp_reply_item *field(const struct walk *walk, size_t at, const char *name)
{
    return item_at(walk, field_at(walk, at, name));
}

static int64_t number_or(const struct resp_reply_item *item, int64_t otherwise)
{
    return item->type == RESP_TYPE_INTEGER ? item->number : otherwise;
}

static struct rdb_id id_of(const struct resp_reply_item *item)
{
    uint64_t parts[2] = {0};
    size_t part = 0;
    for (size_t i = 0; i < item->bytes.size; i++) {
        const uint8_t c = item->bytes.data[i];
        if (c == '-') {
            part = 1;
        } else {
            parts[part] = parts[part] * 10 + (uint8_t)(c - '0');
        }
    }
    return (struct rdb_id){parts[0], parts[1]};
}

static struct bytes print_id(struct rdb_id id, char text[ID_TEXT_SIZE])
{
    (void)snprintf(text, ID_TEXT_SIZE, "%llu-%llu", (unsigned long long)id.ms,
                   (unsigned long long)id.sequence);
    return bytes_of_text(text);
}

static bool is_before(struct rdb_id a, struct rdb_id b)
{
    return a.ms != b.ms ? a.ms < b.ms : a.sequence < b.sequence;
}

/* ---- pairs ---- */

/* XINFO STREAM FULL reports absolute times, and the other commands report ages. An entry that
 * XNACK has released has the time 0, and the age -1. */
static int64_t time_of(const struct walk *walk, const struct resp_reply_item *item)
{
    const int64_t told_ms = item->number > 0 ? item->number : 0;
    const int64_t time_ms =
        walk->is_whole || item->number < 0 ? told_ms : (int64_t)clock_wall_ms() - told_ms;
    return time_ms > 0 ? time_ms : 0;
}

/* Servers before Redis 7 count neither added nor read entries. */
static bool make_state(struct walk *walk, size_t at)
{
    const int64_t length = number_or(field(walk, at, "length"), -1);
    walk->last_id = id_of(field(walk, at, "last-generated-id"));
    struct stream_pair pair = {.item = {.kind = RDB_ITEM_STATE, .state.last_id = walk->last_id}};
    pair.item.state.entries_added = (uint64_t)number_or(field(walk, at, "entries-added"), length);
    pair.item.state.max_deleted_id = id_of(field(walk, at, "max-deleted-entry-id"));
    stream_pair_write(&pair, &walk->name, &walk->value);
    return length >= 0;
}

/* [id, [field, value ...]] */
static bool make_entry(struct walk *walk, size_t at)
{
    const struct stream_pair pair = {
        .item = {.kind = RDB_ITEM_ENTRY, .entry.id = id_of(item_at(walk, at + 1))}};
    stream_pair_write(&pair, &walk->name, &walk->value);
    for (size_t i = 0; i < child_count(walk, at + 2); i++) {
        buf_append_sized(&walk->value, item_at(walk, at + 3 + i)->bytes);
    }
    return child_count(walk, at) == 2;
}

static bool make_group(struct walk *walk, size_t at)
{
    const struct resp_reply_item *name = field(walk, at, "name");
    buf_append_sized(&walk->groups, name->bytes);
    struct stream_pair pair = {.item = {.kind = RDB_ITEM_GROUP, .group.name = name->bytes}};
    pair.item.group.last_id = id_of(field(walk, at, "last-delivered-id"));
    pair.item.group.entries_read = number_or(field(walk, at, "entries-read"), -1);
    stream_pair_write(&pair, &walk->name, &walk->value);
    return name->type == RESP_TYPE_BULK;
}

static bool make_consumer(struct walk *walk, size_t at)
{
    const struct resp_reply_item *name = field(walk, at, "name");
    struct stream_pair pair = {.item.kind = RDB_ITEM_CONSUMER, .group = walk->group};
    pair.item.consumer.name = name->bytes;
    pair.item.consumer.seen_ms =
        time_of(walk, field(walk, at, walk->is_whole ? "seen-time" : "idle"));
    stream_pair_write(&pair, &walk->name, &walk->value);
    return name->type == RESP_TYPE_BULK;
}

/* [id, consumer, age or time, deliveries] */
static bool make_pending(struct walk *walk, size_t at)
{
    struct stream_pair pair = {.item.kind = RDB_ITEM_PENDING, .group = walk->group};
    pair.item.pending.id = id_of(item_at(walk, at + 1));
    pair.owner = item_at(walk, at + 2)->bytes;
    pair.item.pending.delivered_ms = time_of(walk, item_at(walk, at + 3));
    pair.item.pending.deliveries = (uint64_t)item_at(walk, at + 4)->number;
    stream_pair_write(&pair, &walk->name, &walk->value);
    return child_count(walk, at) == 4;
}

static int emit_pair(struct walk *walk, pair_fn make, size_t at)
{
    buf_clear(&walk->name);
    buf_clear(&walk->value);
    return make(walk, at) ? walk->reader->take(walk->reader->context, buf_bytes(&walk->name),
                                               buf_bytes(&walk->value))
                          : Q_EPROTO;
}

static void end_walk(struct walk *walk)
{
    buf_deinit(&walk->groups);
    buf_deinit(&walk->name);
    buf_deinit(&walk->value);
}

/* ---- a small stream, with one command ---- */

/* Emits a pair for each element of the array at items[list]. */
static int give_each(struct walk *walk, pair_fn make, size_t list)
{
    int result = Q_OK;
    size_t at = list + 1;
    for (size_t left = child_count(walk, list); left > 0 && result == Q_OK; left--) {
        result = emit_pair(walk, make, at);
        at = skip(walk, at);
    }
    return result;
}

void import_stream_ask_whole(struct buf *commands, struct bytes key, size_t count)
{
    uint8_t text[20];
    const struct bytes words[] = {
        bytes_of_text("XINFO"), bytes_of_text("STREAM"), key,
        bytes_of_text("FULL"),  bytes_of_text("COUNT"),  resp_number((int64_t)count, text)};
    resp_command(commands, words, 6);
}

int import_stream_read_whole(const struct stream_reader *reader,
                             const struct resp_connection *answer)
{
    struct walk walk = {.reader = reader, .answer = answer, .is_whole = true};
    const size_t groups = field_at(&walk, 0, "groups");
    int result = emit_pair(&walk, make_state, 0);
    result = result == Q_OK ? give_each(&walk, make_entry, field_at(&walk, 0, "entries")) : result;
    result = result == Q_OK ? give_each(&walk, make_group, groups) : result;
    size_t at = groups + 1;
    for (size_t left = child_count(&walk, groups); left > 0 && result == Q_OK; left--) {
        walk.group = field(&walk, at, "name")->bytes;
        result = give_each(&walk, make_pending, field_at(&walk, at, "pending"));
        if (result == Q_OK) {
            result = give_each(&walk, make_consumer, field_at(&walk, at, "consumers"));
        }
        at = skip(&walk, at);
    }
    end_walk(&walk);
    return result;
}

/* ---- any stream, page by page ---- */

/* Sends a command, and emits a pair for each element of the answer. *out_last is the index of the
 * last element, or 0. */
static int read_list(
    struct walk *walk, const struct bytes *words, size_t count, pair_fn make, size_t *out_last)
{
    int result = walk->reader->ask(walk->reader->context, words, count, &walk->answer);
    *out_last = 0;
    for (size_t at = 1; result == Q_OK && walk->answer != NULL && at < walk->answer->item_count;
         at = skip(walk, at)) {
        result = emit_pair(walk, make, at);
        *out_last = at;
    }
    return result;
}

/* Reads the stream's entries, or the current group's pending entries, page by page. */
static int read_pages(struct walk *walk, pair_fn make)
{
    struct rdb_id from = {0};
    size_t page_count = PAGE_COUNT_FIRST;
    for (;;) {
        char from_text[ID_TEXT_SIZE];
        char to_text[ID_TEXT_SIZE];
        uint8_t count_text[20];
        const struct bytes first = print_id(from, from_text);
        const struct bytes count = resp_number((int64_t)page_count, count_text);
        const struct bytes entries[] = {
            bytes_of_text("XRANGE"), walk->key, first, print_id(walk->last_id, to_text),
            bytes_of_text("COUNT"),  count};
        const struct bytes pending[] = {bytes_of_text("XPENDING"), walk->key, walk->group, first,
                                        bytes_of_text("+"),        count};
        size_t last = 0;
        const int result = read_list(walk, make == make_entry ? entries : pending, 6, make, &last);
        if (result != Q_OK || last == 0 || child_count(walk, 0) < page_count) {
            return result;
        }
        const struct rdb_id id = id_of(item_at(walk, last + 1));
        const struct rdb_id next = {id.ms + (id.sequence == UINT64_MAX ? 1 : 0), id.sequence + 1};
        if (is_before(id, from) || is_before(next, id)) {
            return is_before(id, from) ? Q_EPROTO
                                       : Q_OK; /* The id was the greatest possible one. */
        }
        from = next;
        page_count = PAGE_BYTES * page_count / (walk->answer->reply_size + 1) + 1;
        page_count = page_count < PAGE_COUNT_MAX ? page_count : PAGE_COUNT_MAX;
    }
}

static int read_groups(struct walk *walk)
{
    const struct bytes groups[] = {bytes_of_text("XINFO"), bytes_of_text("GROUPS"), walk->key};
    size_t last = 0;
    int result = read_list(walk, groups, 3, make_group, &last);
    struct reader names = reader_of(buf_bytes(&walk->groups));
    while (result == Q_OK && reader_left(&names) > 0) {
        walk->group = read_sized(&names);
        const struct bytes consumers[] = {bytes_of_text("XINFO"), bytes_of_text("CONSUMERS"),
                                          walk->key, walk->group};
        /* Pending entries are read first, so that each one's owner is among the consumers. */
        result = read_pages(walk, make_pending);
        result = result == Q_OK ? read_list(walk, consumers, 4, make_consumer, &last) : result;
    }
    return result;
}

int import_stream_read(const struct stream_reader *reader, struct bytes key)
{
    struct walk walk = {.reader = reader, .key = key};
    const struct bytes words[] = {bytes_of_text("XINFO"), bytes_of_text("STREAM"), key};
    int result = reader->ask(reader->context, words, 3, &walk.answer);
    if (result == Q_OK && walk.answer != NULL) {
        result = emit_pair(&walk, make_state, 0);
        result = result == Q_OK ? read_pages(&walk, make_entry) : result;
        result = result == Q_OK ? read_groups(&walk) : result;
    }
    end_walk(&walk);
    return result;
}

uint64_t import_stream_digest(struct bytes name, struct bytes value, bool is_rough)
{
    const bool is_of_group = name.size > 1 && name.data[0] == PAIR_GROUPS;
    struct reader r = reader_of(name);
    (void)read_u16(&r);                 /* Skips PAIR_GROUPS and the kind. */
    (void)read_bytes(&r, read_u16(&r)); /* Skips the group. */
    /* A consumer without a name may be the placeholder that owns released entries. */
    if (is_of_group && name.data[1] == KIND_CONSUMER && (is_rough || reader_is_done(&r))) {
        return 0;
    }
    if (is_rough && (is_of_group || name.size == 0) && value.size > ID_SIZE) {
        value.size = ID_SIZE; /* The last id of the group or the stream, without its counters. */
    }
    if (is_rough && name.size > 1 && name.data[0] == PAIR_PENDING && value.size >= TIME_SIZE + 8) {
        /* Skip 8 more bytes: the time and the delivery count. */
        value = bytes_of(value.data + 8, value.size - 8);
    }
    const bool has_time = name.size > 1 && value.size >= TIME_SIZE &&
                          (name.data[0] == PAIR_PENDING ||
                           (name.data[0] == PAIR_GROUPS && name.data[1] == KIND_CONSUMER));
    return hash_bytes_seeded(has_time ? bytes_of(value.data + TIME_SIZE, value.size - TIME_SIZE)
                                      : value,
                             hash_bytes(name));
}

bool import_stream_is_gone(const struct resp_connection *connection)
{
    return resp_connection_failed(connection, "WRONGTYPE") ||
           resp_connection_failed(connection, "NOGROUP") ||
           (connection->items[0].type == RESP_TYPE_ERROR &&
            bytes_equal(connection->items[0].bytes, bytes_of_text("ERR no such key")));
}
