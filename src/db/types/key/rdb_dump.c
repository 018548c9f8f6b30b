/* DUMP: serializes a value in Redis's encoding (docs/formats/rdb.md). */
#include "base/err.h"
#include "db/types/fields/fields.h"
#include "db/types/hash/field_expiry.h"
#include "db/types/list/list_store.h"
#include "db/types/stream/group.h"
#include "db/types/string/string_value.h"
#include "db/types/zset/zset.h"
#include "wire/rdb/write.h"

struct dumping {
    struct rdb_writer writer;
    struct machine *machine;
    struct bytes key;
    struct buf *reply;  /* For WRONGTYPE, which cannot occur: the key's type is known. */
    struct buf payload; /* Owned. */
    uint16_t version;
    bool
        knows_released; /* Whether to look for a stream's released entries, which counts as work. */
    bool is_too_big;    /* A part was left out for its size. */
    /* For a hash or a set. */
    struct fields fields;
    uint64_t earliest_ms; /* The earliest expiry time of a field; 0 = none expires. */
};

static bool has_room(const struct dumping *dumping)
{
    return !dumping->is_too_big && buf_size(&dumping->payload) < REPLY_SIZE_MAX &&
           meter_fits_reply(dumping->machine, buf_size(&dumping->payload));
}

static void append_payload(void *context, struct bytes bytes)
{
    struct dumping *dumping = context;
    buf_append(&dumping->payload, bytes);
}

static void write_head(struct dumping *dumping, enum rdb_type type, uint64_t length)
{
    rdb_write_uint(&dumping->writer, type, 1);
    rdb_write_length(&dumping->writer, length);
}

static int dump_string(struct dumping *dumping)
{
    struct string string;
    struct bytes contents = {0};
    int err = string_open(dumping->machine, dumping->key, &string);
    err = err == Q_OK ? string_view(&string, 0, string.size, &contents) : err;
    rdb_write_uint(&dumping->writer, RDB_TYPE_STRING, 1);
    rdb_write_string(&dumping->writer, contents);
    string_close(&string);
    return err;
}

static int dump_list(struct dumping *dumping)
{
    struct list_store list;
    struct bytes element;
    (void)list_store_open(&list, dumping->machine, dumping->key, 0, dumping->reply);
    write_head(dumping, RDB_TYPE_LIST, list_store_count(&list));
    for (uint64_t i = 0; has_room(dumping) && list_store_at(&list, i, &element); i++) {
        rdb_write_string(&dumping->writer, element);
    }
    return list_store_close(&list);
}

/* From the highest score down, which Redis loads fastest. */
static int dump_zset(struct dumping *dumping)
{
    struct zset zset;
    struct zset_member member;
    (void)zset_open(&zset, dumping->machine, dumping->key, dumping->reply);
    write_head(dumping, RDB_TYPE_ZSET, zset_count(&zset));
    for (uint64_t end = zset_count(&zset);
         end > 0 && has_room(dumping) && zset_at(&zset, end - 1, &member); end--) {
        rdb_write_member(&dumping->writer, member.name, member.score);
    }
    return zset_close(&zset);
}

static bool write_field(void *context, struct bytes name, struct bytes value)
{
    struct dumping *dumping = context;
    if (dumping->earliest_ms != 0) {
        const struct rdb_field field = {name, value, fields_expiry(&dumping->fields, name)};
        rdb_write_expiring_field(&dumping->writer, dumping->earliest_ms, &field);
        return has_room(dumping);
    }
    rdb_write_string(&dumping->writer, name);
    if (dumping->fields.type == &type_hash) {
        rdb_write_string(&dumping->writer, value);
    }
    return has_room(dumping);
}

static int dump_fields(struct dumping *dumping, const struct type *type)
{
    struct fields *fields = &dumping->fields;
    struct bytes first;
    (void)fields_open(fields, dumping->machine, dumping->key, type, dumping->reply);
    if (!fields->has_rows) {
        dumping->earliest_ms = field_expiry_at(&fields->collection, fields->expired, &first);
    }
    if (dumping->earliest_ms != 0) {
        dumping->version = RDB_VERSION_REDIS_7_4;
        rdb_write_uint(&dumping->writer, RDB_TYPE_EXPIRING_HASH, 1);
        rdb_write_expiring_head(&dumping->writer, dumping->earliest_ms, fields_count(fields));
    } else {
        write_head(dumping, type == &type_hash ? RDB_TYPE_HASH : RDB_TYPE_SET,
                   fields_count(fields));
    }
    fields_walk_all(fields, write_field, dumping);
    return fields_close(fields);
}

/* ---- streams ---- */

static struct rdb_id id_of(stream_id id)
{
    return (struct rdb_id){stream_id_ms(id), (uint64_t)id};
}

/* Writes the entries from `rank` on that go into one node. */
static void write_node(struct dumping *dumping, struct stream *stream, uint64_t rank)
{
    struct rdb_entry entries[RDB_NODE_ENTRIES];
    struct buf fields = {0};
    struct stream_entry entry;
    size_t count = 0;
    for (; count < RDB_NODE_ENTRIES && buf_size(&fields) < REPLY_SIZE_MAX &&
           meter_fits_reply(dumping->machine, buf_size(&dumping->payload) + buf_size(&fields)) &&
           stream_entry_at(stream, rank + count, &entry);
         count++) {
        entries[count] = (struct rdb_entry){id_of(entry.id), {.size = entry.fields.size}};
        buf_append(&fields, entry.fields);
    }
    struct reader r = reader_of(buf_bytes(&fields));
    for (size_t i = 0; i < count; i++) {
        entries[i].fields = read_bytes(&r, entries[i].fields.size);
    }
    dumping->is_too_big = buf_size(&fields) >= REPLY_SIZE_MAX;
    if (count > 0 && !dumping->is_too_big) {
        rdb_write_node(&dumping->writer, entries, count);
    }
    buf_deinit(&fields);
}

/* Writes the pending entries of the group, or, with an `owner`, the ids of those that this consumer
 * owns. */
static void write_pending(struct dumping *dumping,
                          struct stream *stream,
                          const struct stream_group *group,
                          const struct stream_name *owner)
{
    const struct pending_run run = stream_pending_in(stream, group, owner, STREAM_ALL_IDS);
    struct stream_pending pending;
    rdb_write_length(&dumping->writer, pending_run_count(&run));
    for (uint64_t i = 0; has_room(dumping) && stream_pending_at(stream, &run, i, &pending); i++) {
        const struct rdb_pending written = {id_of(pending.id), pending.delivered_ms,
                                            (uint64_t)pending.deliveries};
        if (owner == NULL) {
            rdb_write_pending(&dumping->writer, &written);
        } else {
            rdb_write_owned(&dumping->writer, written.id);
        }
    }
}

static void write_group(struct dumping *dumping,
                        struct stream *stream,
                        const struct stream_group *group)
{
    rdb_write_group(&dumping->writer,
                    &(struct rdb_group){stream_name_bytes(&group->name), id_of(group->last_id),
                                        group->entries_read});
    write_pending(dumping, stream, group, NULL);
    const struct stream_ranks consumers = stream_consumers(stream, group);
    /* In this RDB type every pending entry needs a consumer, so released ones get a placeholder. */
    struct stream_consumer consumer = {0};
    const struct pending_run unnamed =
        dumping->knows_released ? stream_pending_in(stream, group, &consumer.name, STREAM_ALL_IDS)
                                : (struct pending_run){0};
    const bool needs_placeholder =
        pending_run_count(&unnamed) > 0 && !stream_consumer_exists(stream, group, &consumer.name);
    rdb_write_length(&dumping->writer, consumers.end - consumers.from + needs_placeholder);
    if (needs_placeholder) {
        rdb_write_consumer(&dumping->writer, &(struct rdb_consumer){.seen_ms = 0});
        write_pending(dumping, stream, group, &consumer.name);
    }
    for (uint64_t rank = consumers.from;
         rank < consumers.end && has_room(dumping) && stream_consumer_at(stream, rank, &consumer);
         rank++) {
        rdb_write_consumer(
            &dumping->writer,
            &(struct rdb_consumer){stream_name_bytes(&consumer.name), consumer.seen_ms});
        write_pending(dumping, stream, group, &consumer.name);
    }
}

static int dump_stream(struct dumping *dumping)
{
    struct stream stream;
    (void)stream_open(&stream, dumping->machine, dumping->key, dumping->reply);
    const struct rdb_stream_state state = {.length = stream_length(&stream),
                                           .last_id = id_of(stream.state.last_id),
                                           .first_id = id_of(stream_first_id(&stream)),
                                           .max_deleted_id = id_of(stream.state.max_deleted_id),
                                           .entries_added = (uint64_t)stream.state.entries_added};
    write_head(dumping, RDB_TYPE_STREAM_2,
               (state.length + RDB_NODE_ENTRIES - 1) / RDB_NODE_ENTRIES);
    for (uint64_t rank = 0; rank < state.length && has_room(dumping); rank += RDB_NODE_ENTRIES) {
        write_node(dumping, &stream, rank);
    }
    rdb_write_stream_state(&dumping->writer, &state);
    const struct stream_ranks groups = stream_groups(&stream);
    struct stream_group group;
    rdb_write_length(&dumping->writer, groups.end - groups.from);
    for (uint64_t rank = groups.from;
         rank < groups.end && has_room(dumping) && stream_group_at(&stream, rank, &group); rank++) {
        write_group(dumping, &stream, &group);
    }
    return stream_close(&stream);
}

/* ---- the command ---- */

static int dump_value_of(struct dumping *dumping, const struct type *type)
{
    if (type == &type_hash || type == &type_set) {
        return dump_fields(dumping, type);
    }
    if (type == &type_list || type == &type_zset) {
        return type == &type_list ? dump_list(dumping) : dump_zset(dumping);
    }
    return type == &type_stream ? dump_stream(dumping) : dump_string(dumping);
}

int key_dump(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK || !value.exists) {
        reply_nil(reply);
        return err;
    }
    const struct type *type = type_of(value.type);
    const bool is_large =
        value.type == VALUE_STRING_TREE && is_large_bitmap(chunks_stored_size(value.contents));
    value_release(machine, &value);
    if (is_large) {
        reply_error(reply, "TOOBIG",
                    "a bitmap of more than 16 MiB cannot be dumped; "
                    "use `quorate backup`, or read it in parts with GETRANGE");
        return Q_OK;
    }
    struct dumping dumping = {.writer = {.write = append_payload, .context = &dumping},
                              .machine = machine,
                              .key = request->args[0],
                              .reply = reply,
                              .knows_released = request->op == OP_KEY_EXPORT ||
                                                request->b == STREAM_KNOWS_RELEASED,
                              .version = RDB_VERSION_REDIS_7_0};
    err = dump_value_of(&dumping, type);
    rdb_end_payload(&dumping.writer, dumping.version);
    work_add(machine, 0, 4 * buf_size(&dumping.payload));
    if (has_room(&dumping)) {
        reply_bulk(reply, buf_bytes(&dumping.payload));
    } else {
        reply_error(reply, "TOOBIG", "the payload would exceed 64 MiB; use `quorate backup`");
    }
    buf_deinit(&dumping.payload);
    return err;
}
