/* RESTORE: creates a key from a value in Redis's encoding (docs/formats/rdb.md).
 *
 * The value is built in memory, and stored only if the whole payload is sound. While it is read,
 * Q_EPROTO means a bad payload and Q_ETOOBIG a limit; errors of the engine cannot occur.
 */
#include "base/err.h"
#include "base/os/scratch.h"
#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/fields/fields.h"
#include "db/types/hash/field_expiry.h"
#include "db/types/key/transfer.h"
#include "db/types/stream/group.h"
#include "db/types/zset/zset.h"
#include "wire/rdb/read.h"

#include <math.h>

/* The largest buffer: for a string of the payload, or a container with one element of the largest
 * size. */
#define ROOM_MAX (2 * VALUE_SIZE_MAX + 1024)

struct restored_stream {
    struct stream stream;
    struct stream_group group;   /* The group that is being read. */
    struct stream_name consumer; /* The consumer that is being read. */
    uint64_t unowned;            /* Pending entries that no consumer has claimed yet. */
    bool is_legacy;
};

struct restoring {
    struct work work;
    struct reader input;
    struct scratch rooms;
    enum rdb_kind kind;
    uint64_t item_count;
    uint64_t value_size_max;
    /* Points into the member that `kind` chooses; NULL for a string. */
    struct collection *collection;
    struct bytes string; /* Points into `rooms`. */
    struct collection list;
    struct fields fields;
    struct zset zset;
    struct restored_stream stream;
};

/* ---- input ---- */

static int read_input(void *context, uint8_t *out, size_t size)
{
    struct restoring *restoring = context;
    const struct bytes next = read_bytes(&restoring->input, size);
    memcpy(out, next.data, next.size);
    return restoring->input.failed ? Q_EPROTO : Q_OK;
}

static uint8_t *lend_room(void *context, size_t room, size_t size)
{
    struct restoring *restoring = context;
    const bool fits = size <= ROOM_MAX && work_read(&restoring->work, WORK_READ, size) &&
                      meter_fits(restoring->work.machine, size);
    return fits ? scratch_lend(&restoring->rooms, room, size) : NULL;
}

/* Counts the work of storing an element made of `first` and `second`. Returns false if it exceeds a
 * limit. */
static bool may_store(struct restoring *restoring, struct bytes first, struct bytes second)
{
    const uint64_t limit =
        restoring->kind == RDB_STREAM ? STREAM_ENTRY_SIZE_MAX : restoring->value_size_max;
    return first.size <= limit && second.size <= limit &&
           work_write(&restoring->work, first.size + second.size);
}

static int sound_if(bool is_sound)
{
    return is_sound ? Q_OK : Q_EPROTO;
}

/* ---- items ---- */

static int take_element(struct restoring *restoring, struct bytes element)
{
    const struct bytes nothing = {0};
    if (!may_store(restoring, element, nothing)) {
        return Q_ETOOBIG;
    }
    if (restoring->kind == RDB_SET) {
        return sound_if(fields_put(&restoring->fields, element, nothing));
    }
    if (restoring->kind == RDB_LIST) {
        tree_insert_at(&restoring->list.trees[0], tree_count(&restoring->list.trees[0]), element);
    } else {
        restoring->string = element;
    }
    return Q_OK;
}

static int take_member(struct restoring *restoring, const struct rdb_member *given)
{
    struct zset_member member = {given->name, given->score};
    double old_score = 0;
    if (member.name.size > restoring->value_size_max ||
        !zset_work_store(&restoring->work, member.name)) {
        return Q_ETOOBIG;
    }
    if ((given->score_text.size > 0 && !double_read(given->score_text, &member.score)) ||
        isnan(member.score) || zset_score(&restoring->zset, member.name, &old_score)) {
        return Q_EPROTO;
    }
    zset_add(&restoring->zset, member);
    return Q_OK;
}

static int take_field(struct restoring *restoring, const struct rdb_field *field)
{
    const bool expires = field->expires_ms != 0;
    if (!may_store(restoring, field->name, field->value) ||
        (expires && !zset_work_store(&restoring->work, field->name))) {
        return Q_ETOOBIG;
    }
    if (expiry_is_over(restoring->work.machine, field->expires_ms)) {
        return Q_OK;
    }
    if (!fields_put(&restoring->fields, field->name, field->value)) {
        return Q_EPROTO;
    }
    fields_set_expiry(&restoring->fields, field->name, field->expires_ms);
    return Q_OK;
}

static stream_id id_of(struct rdb_id id)
{
    return stream_id_of(id.ms, id.sequence);
}

static int take_entry(struct restoring *restoring, const struct rdb_entry *given)
{
    struct stream *stream = &restoring->stream.stream;
    const struct stream_entry entry = {id_of(given->id), given->fields};
    if (!may_store(restoring, entry.fields, bytes_of(NULL, 0))) {
        return Q_ETOOBIG;
    }
    for (struct reader r = reader_of(entry.fields); reader_left(&r) > 0 && !r.failed;) {
        if (read_sized(&r).size > restoring->value_size_max) {
            return Q_ETOOBIG;
        }
    }
    if (entry.id <= stream->state.last_id) {
        return Q_EPROTO;
    }
    stream_entry_put(stream, &entry);
    stream->state.last_id = entry.id;
    return Q_OK;
}

static int take_state(struct stream *stream, const struct rdb_stream_state *state)
{
    if (id_of(state->last_id) < stream->state.last_id || state->entries_added > INT64_MAX) {
        return Q_EPROTO;
    }
    stream->state = (struct stream_state){.last_id = id_of(state->last_id),
                                          .max_deleted_id = id_of(state->max_deleted_id),
                                          .entries_added = (int64_t)state->entries_added};
    return Q_OK;
}

/* Before RDB version 10, a group has no count of the entries that it has read. */
static int take_group(struct restored_stream *to, const struct rdb_group *group)
{
    if (!stream_name_set(&to->group.name, group->name)) {
        return Q_ETOOBIG;
    }
    if (to->unowned > 0 || group->entries_read < ENTRIES_READ_UNKNOWN ||
        stream_group_find(&to->stream, &to->group)) {
        return Q_EPROTO;
    }
    to->group.last_id = id_of(group->last_id);
    to->group.entries_read =
        to->is_legacy ? stream_entries_up_to(&to->stream, to->group.last_id) : group->entries_read;
    stream_group_put(&to->stream, &to->group);
    return Q_OK;
}

/* A pending entry has the empty name as its owner until a consumer claims it. */
static int take_pending(struct restored_stream *to, const struct rdb_pending *given)
{
    struct stream_pending pending;
    if (given->delivered_ms < 0 || given->deliveries > INT64_MAX ||
        stream_pending_find(&to->stream, &to->group, id_of(given->id), &pending)) {
        return Q_EPROTO;
    }
    pending = (struct stream_pending){.id = id_of(given->id),
                                      .delivered_ms = given->delivered_ms,
                                      .deliveries = (int64_t)given->deliveries};
    stream_pending_put(&to->stream, &to->group, &pending);
    to->unowned++;
    return Q_OK;
}

static int take_consumer(struct restored_stream *to, const struct rdb_consumer *consumer)
{
    if (!stream_name_set(&to->consumer, consumer->name)) {
        return Q_ETOOBIG;
    }
    const bool is_new =
        stream_consumer_put(&to->stream, &to->group, &to->consumer, consumer->seen_ms);
    return sound_if(consumer->seen_ms >= 0 && (is_new || consumer->name.size == 0));
}

static int take_owned(struct restored_stream *to, struct rdb_id id)
{
    struct stream_pending pending;
    if (to->unowned == 0 || !stream_pending_find(&to->stream, &to->group, id_of(id), &pending) ||
        pending.owner.size > 0) {
        return Q_EPROTO;
    }
    pending.owner = to->consumer;
    stream_pending_put(&to->stream, &to->group, &pending);
    to->unowned--;
    return Q_OK;
}

static int take_item(void *context, const struct rdb_item *item)
{
    struct restoring *restoring = context;
    struct restored_stream *stream = &restoring->stream;
    restoring->item_count++;
    /* Each stored part of a consumer group repeats the group's and the consumer's name. */
    if (item->kind >= RDB_ITEM_GROUP &&
        !work_read(&restoring->work, ZSET_WORK_STORE,
                   8 * (stream->group.name.size + stream->consumer.size))) {
        return Q_ETOOBIG;
    }
    switch (item->kind) {
    case RDB_ITEM_ELEMENT: return take_element(restoring, item->element);
    case RDB_ITEM_MEMBER: return take_member(restoring, &item->member);
    case RDB_ITEM_FIELD: return take_field(restoring, &item->field);
    case RDB_ITEM_ENTRY: return take_entry(restoring, &item->entry);
    case RDB_ITEM_STATE: return take_state(&stream->stream, &item->state);
    case RDB_ITEM_GROUP: return take_group(stream, &item->group);
    case RDB_ITEM_PENDING: return take_pending(stream, &item->pending);
    case RDB_ITEM_CONSUMER: return take_consumer(stream, &item->consumer);
    case RDB_ITEM_PIECE: return Q_EPROTO; /* RESTORE does not ask for pieces. */
    case RDB_ITEM_OWNED: break;
    }
    return take_owned(stream, item->owned);
}

/* ---- the value ---- */

static void open_value(struct restoring *restoring, struct bytes key)
{
    struct machine *machine = restoring->work.machine;
    struct stream *stream = &restoring->stream.stream;
    switch (restoring->kind) {
    case RDB_UNSUPPORTED:
    case RDB_STRING: break;
    case RDB_LIST:
        restoring->collection = &restoring->list;
        collection_open_new(&restoring->list, machine, key, VALUE_LIST_TREE);
        break;
    case RDB_SET:
    case RDB_HASH:
        restoring->collection = &restoring->fields.collection;
        fields_open_new(&restoring->fields, machine, key,
                        restoring->kind == RDB_SET ? &type_set : &type_hash);
        break;
    case RDB_ZSET:
        restoring->collection = &restoring->zset.collection;
        zset_open_new(&restoring->zset, machine, key);
        break;
    case RDB_STREAM:
        restoring->collection = &stream->collection;
        *stream = (struct stream){.machine = machine, .key = key};
        collection_open_new(&stream->collection, machine, key, VALUE_STREAM_TREE);
        break;
    }
}

/* Replaces whatever the key holds. A stream is saved when it is closed. */
static int save_value(struct restoring *restoring, struct bytes key, uint64_t expires_ms)
{
    struct machine *machine = restoring->work.machine;
    if (restoring->collection == NULL) {
        const int err = key_delete_one(machine, key, NULL);
        expiry_move(machine, key, 0, expires_ms);
        string_write(machine, key, restoring->string, expires_ms);
        return err;
    }
    restoring->collection->expires_ms = expires_ms;
    if (restoring->kind == RDB_STREAM) {
        restoring->stream.stream.is_changed = true;
        return Q_OK;
    }
    if (restoring->kind == RDB_HASH) {
        field_expiry_summarize(restoring->collection);
    }
    collection_save(restoring->collection);
    return Q_OK;
}

/* Closes all four kinds of value. Those that were not opened are all zero, which is safe to
 * close. */
static int close_value(struct restoring *restoring)
{
    const int results[] = {collection_close(&restoring->list), fields_close(&restoring->fields),
                           zset_close(&restoring->zset), stream_close(&restoring->stream.stream)};
    int err = Q_OK;
    for (size_t i = 0; i < sizeof results / sizeof results[0]; i++) {
        err = err == Q_OK ? results[i] : err;
    }
    scratch_deinit(&restoring->rooms);
    return err;
}

/* False after appending an error reply. */
static bool read_payload(struct restoring *restoring,
                         const struct request *request,
                         struct buf *error)
{
    restoring->rooms.size_max = ROOM_MAX;
    struct rdb_reader reader = {.read = read_input,
                                .room = lend_room,
                                .room_context = restoring,
                                .visit = take_item,
                                .context = restoring};
    uint8_t type = 0;
    struct bytes value;
    if (!rdb_open_payload(request->args[2], &type, &reader.version, &value)) {
        return parse_refuse(error, "DUMP payload version or checksum are wrong");
    }
    restoring->input = reader_of(value);
    restoring->kind = rdb_kind_of(type, reader.version);
    if (restoring->kind == RDB_UNSUPPORTED) {
        reply_error(error, "ERR", "Bad data format: values of RDB type %u are not supported", type);
        return false;
    }
    open_value(restoring, request->args[0]);
    restoring->stream.is_legacy = reader.version < 10;
    const int result = rdb_read_value(&reader, type);
    restoring->stream.stream.is_changed = false;
    if (work_is_spent(&restoring->work)) {
        work_refuse(&restoring->work, error);
        return false;
    }
    if (result == Q_ETOOBIG) {
        reply_error(error, "TOOBIG",
                    "the payload announces an element of more than %llu bytes (value-size-max), or "
                    "a name of a group or "
                    "consumer of more than %d bytes",
                    (unsigned long long)restoring->value_size_max, STREAM_NAME_MAX);
        return false;
    }
    return (result == Q_OK && reader_is_done(&restoring->input) && restoring->item_count > 0 &&
            restoring->stream.unowned == 0) ||
           parse_refuse(error, "Bad data format");
}

/* ---- the command ---- */

/* IDLETIME and FREQ are checked and ignored: a restored key counts as new. */
static bool parse_usage(struct bytes option, struct bytes text, struct buf *error)
{
    int64_t number = 0;
    if (!parse_integer(text, &number, error)) {
        return false;
    }
    if (bytes_equal_word(option, "IDLETIME")) {
        return number >= 0 || parse_refuse(error, "Invalid IDLETIME value, must be >= 0");
    }
    return (number >= 0 && number <= UINT8_MAX) ||
           parse_refuse(error, "Invalid FREQ value, must be >= 0 and <= 255");
}

/* Sets REQUEST_ABSOLUTE in `times`, and clears its REQUEST_NX for REPLACE. */
static bool parse_options(const struct request *request, struct request *times, struct buf *error)
{
    bool has_usage = false;
    for (size_t i = 3; i < request->arg_count; i++) {
        const struct bytes word = request->args[i];
        const bool is_usage = bytes_equal_word(word, "IDLETIME") || bytes_equal_word(word, "FREQ");
        if (bytes_equal_word(word, "REPLACE")) {
            times->flags &= ~(uint32_t)REQUEST_NX;
        } else if (bytes_equal_word(word, "ABSTTL")) {
            times->flags |= REQUEST_ABSOLUTE;
        } else if (!is_usage || has_usage || i + 1 == request->arg_count) {
            return parse_syntax_error(error);
        } else if (!parse_usage(word, request->args[++i], error)) {
            return false;
        }
        has_usage |= is_usage;
    }
    return true;
}

int key_check_payload(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct restoring restoring = {.work = {.machine = machine},
                                  .value_size_max = (uint64_t)request->a};
    (void)read_payload(&restoring, request, reply); /* A refusal is in the reply. */
    return close_value(&restoring);
}

/* `a` is the size limit of each value, or 0. The payload is checked after the key is read, because
 * Redis replies BUSYKEY first. */
int key_restore(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes key = request->args[0];
    struct request times = {.flags = REQUEST_NX};
    hlc_time version = 0;
    if (!parse_options(request, &times, reply)) {
        return Q_OK;
    }
    int err = key_read_version(machine, key, &version);
    if (err != Q_OK) {
        return err;
    }
    if (version != 0 && (times.flags & REQUEST_NX) != 0) {
        reply_error(reply, "BUSYKEY", "Target key name already exists.");
        return Q_OK;
    }
    if (!parse_integer(request->args[1], &times.a, reply) ||
        (times.a < 0 && !parse_refuse(reply, "Invalid TTL value, must be >= 0"))) {
        return Q_OK;
    }
    const bool has_limit = request->a > 0 && (uint64_t)request->a < VALUE_SIZE_MAX;
    struct restoring restoring = {.work = {.machine = machine},
                                  .value_size_max =
                                      has_limit ? (uint64_t)request->a : VALUE_SIZE_MAX};
    if (read_payload(&restoring, request, reply)) {
        const uint64_t expires_ms = times.a != 0 ? (uint64_t)expiry_of_request(machine, &times) : 0;
        err = expiry_is_over(machine, expires_ms) ? key_delete_one(machine, key, NULL)
                                                  : save_value(&restoring, key, expires_ms);
        reply_status(reply, "OK");
    }
    const int close_err = close_value(&restoring);
    return err != Q_OK ? err : close_err;
}
