/* The non-blocking execution of XREAD and XREADGROUP. Waiting for BLOCK happens outside this
 * file. */
#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/text/timeout.h"
#include "db/types/stream/group.h"

struct reading {
    struct stream_group group;
    struct stream_name consumer;
    const struct bytes *keys; /* The id arguments follow the keys. */
    size_t key_count;
    int64_t count_max;     /* Limit per stream; 0 or less = no limit. */
    int64_t claim_idle_ms; /* CLAIM; negative = none. */
    struct machine *machine;
    struct buf served; /* The replies of the streams served so far. */
    size_t served_count;
    size_t delivered; /* Entries returned so far, from all streams. */
    bool is_for_group;
    bool reads_batches; /* Stop at the STREAM_BATCH limits (before cluster version 3). */
    bool is_full;       /* An entry did not fit in the reply. */
    bool has_group;
    bool skips_pending; /* NOACK. */
    bool only_registers;
};

static bool refuse_in_xread(const char *option, struct buf *error)
{
    reply_error(error, "ERR",
                "The %s option is only supported by XREADGROUP. You called XREAD instead.", option);
    return false;
}

static bool parse_claim(struct bytes text, struct reading *reading, struct buf *error)
{
    if (!bytes_to_int64(text, &reading->claim_idle_ms)) {
        return parse_refuse(error, "min-idle-time is not an integer or out of range");
    }
    return reading->claim_idle_ms >= 0 ||
           parse_refuse(error, "min-idle-time must be a positive integer");
}

/* Parses the option at args[*at], and advances *at past it. */
static bool parse_option(const struct request *request,
                         size_t *at,
                         struct reading *reading,
                         struct buf *error)
{
    const struct bytes *words = request->args + *at;
    const size_t left = request->arg_count - *at;
    if (left >= 2 && bytes_equal_word(words[0], "BLOCK")) {
        uint64_t timeout_ms = 0;
        *at += 2;
        return parse_timeout_ms(words[1], &timeout_ms, error);
    }
    if (left >= 2 && bytes_equal_word(words[0], "COUNT")) {
        *at += 2;
        return parse_integer(words[1], &reading->count_max, error);
    }
    if (left >= 3 && bytes_equal_word(words[0], "GROUP")) {
        *at += 3;
        reading->has_group = true;
        return reading->is_for_group ? parse_stream_name(words[1], &reading->group.name, error) &&
                                           parse_stream_name(words[2], &reading->consumer, error)
                                     : refuse_in_xread("GROUP", error);
    }
    if (left >= 2 && bytes_equal_word(words[0], "CLAIM")) {
        *at += 2;
        return reading->is_for_group ? parse_claim(words[1], reading, error)
                                     : refuse_in_xread("CLAIM", error);
    }
    if (bytes_equal_word(words[0], "NOACK")) {
        *at += 1;
        reading->skips_pending = true;
        return reading->is_for_group || refuse_in_xread("NOACK", error);
    }
    if (left < 2 || !bytes_equal_word(words[0], "STREAMS")) {
        return parse_syntax_error(error);
    }
    *at += left;
    reading->keys = words + 1;
    reading->key_count = left / 2;
    if (left % 2 == 0 && reading->machine->follows_version_4) {
        reply_error(
            error, "ERR",
            "Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified.",
            reading->is_for_group ? "xreadgroup" : "xread", reading->is_for_group ? '>' : '$');
        return false;
    }
    return left % 2 == 1 || parse_refuse(error, "Unbalanced XREAD list of streams: for each stream "
                                                "key an ID or '$' must be specified.");
}

static bool wants_last_entry(const struct reading *reading, size_t i)
{
    return reading->machine->follows_version_4 &&
           bytes_equal_word(reading->keys[reading->key_count + i], "+");
}

/* Parses the id argument of stream `i`. "$", "+" and ">" become STREAM_ID_MAX: no entry comes after
 * it, and XREADGROUP takes it to mean the group's position. */
static bool parse_after(const struct reading *reading,
                        size_t i,
                        stream_id *out_id,
                        struct buf *error)
{
    const struct bytes text = reading->keys[reading->key_count + i];
    *out_id = STREAM_ID_MAX;
    if (bytes_equal_word(text, "$") || wants_last_entry(reading, i)) {
        if (reading->is_for_group) {
            reply_error(error, "ERR",
                        "The %c ID is meaningless in the context of XREADGROUP: you want to read "
                        "the history of this consumer by specifying a proper ID, or use the > ID "
                        "to get new messages. The %c ID would just return an empty result set.",
                        text.data[0], text.data[0]);
        }
        return !reading->is_for_group;
    }
    if (bytes_equal_word(text, ">")) {
        return reading->is_for_group ||
               parse_refuse(error, "The > ID can be specified only when calling XREADGROUP using "
                                   "the GROUP <group> <consumer> option.");
    }
    return parse_stream_id(text, out_id, error);
}

static bool parse_reading(const struct request *request, struct reading *reading, struct buf *error)
{
    for (size_t at = 0; at < request->arg_count;) {
        if (!parse_option(request, &at, reading, error)) {
            return false;
        }
    }
    if (reading->keys == NULL) {
        return parse_syntax_error(error);
    }
    if (reading->is_for_group && !reading->has_group) {
        return parse_refuse(error, "Missing GROUP option for XREADGROUP");
    }
    stream_id id = 0;
    for (size_t i = 0; i < reading->key_count; i++) {
        if (!parse_after(reading, i, &id, error)) {
            return false;
        }
    }
    return true;
}

/* The entries of one stream, as they are collected. */
struct batch {
    struct buf entries;
    size_t count;
    size_t claimed_count; /* The first entries, which were pending before. */
};

static bool has_room(const struct reading *reading, const struct batch *batch)
{
    const size_t size = buf_size(&reading->served) + buf_size(&batch->entries);
    if (reading->count_max > 0 && batch->count >= (uint64_t)reading->count_max) {
        return false;
    }
    if (!meter_fits_reply(reading->machine, size)) {
        return false;
    }
    if (!reading->reads_batches) {
        return !reading->is_full && size <= REPLY_SIZE_MAX; /* A larger reply becomes an error. */
    }
    return size < STREAM_BATCH_BYTES &&
           (!reading->is_for_group || reading->delivered + batch->count < STREAM_BATCH_MAX);
}

/* Appends the entry to the batch. Returns false if it does not fit in the reply of XREADGROUP. With
 * CLAIM, `before` is the entry's state before this delivery; otherwise it is NULL. */
static bool add_entry(struct stream *stream,
                      struct reading *reading,
                      const struct stream_entry *entry,
                      const struct stream_pending *before,
                      struct batch *batch)
{
    const size_t start = buf_size(&batch->entries);
    reply_array(&batch->entries, before != NULL ? 4 : 2);
    reply_stream_entry_items(stream, entry, &batch->entries);
    if (before != NULL) {
        const int64_t since_ms = stream_pending_is_released(before) ? 0 : before->delivered_ms;
        reply_integer(&batch->entries, stream_now_ms(stream) - since_ms);
        reply_integer(&batch->entries, before->deliveries);
    }
    reading->is_full =
        reading->is_for_group && !reading->reads_batches &&
        buf_size(&reading->served) + buf_size(&batch->entries) > STREAM_DELIVERY_BYTES;
    if (reading->is_full) {
        buf_chop_to(&batch->entries, start);
    }
    return !reading->is_full;
}

static void read_after(struct stream *stream,
                       const struct reading *reading,
                       stream_id after,
                       struct batch *batch)
{
    const struct stream_ranks ranks = stream_entries_after(stream, after);
    struct stream_entry entry;
    while (ranks.from + batch->count < ranks.end && has_room(reading, batch) &&
           stream_entry_at(stream, ranks.from + batch->count, &entry)) {
        reply_stream_entry(stream, &entry, &batch->entries);
        batch->count++;
    }
}

static void record_delivery(struct stream *stream,
                            const struct reading *reading,
                            struct stream_pending *pending)
{
    pending->owner = reading->consumer;
    pending->delivered_ms = stream_now_ms(stream);
    pending->deliveries += pending->deliveries < INT64_MAX ? 1 : 0;
    stream_pending_put(stream, &reading->group, pending);
}

/* Delivers the group's released and idle entries. As in Redis, an id whose entry was deleted stays
 * pending. It leaves the time index, so that no later read passes over it again. */
static void deliver_idle(struct stream *stream, struct reading *reading, struct batch *batch)
{
    stream_time_index_build(stream, &reading->group);
    const struct pending_run run = stream_pending_until(
        stream, &reading->group, stream_now_ms(stream) - reading->claim_idle_ms);
    struct stream_pending pending;
    struct stream_entry entry;
    uint64_t passed = 0;
    for (; has_room(reading, batch) && passed - batch->count < STREAM_ITEMS_MAX &&
           stream_pending_at(stream, &run, passed, &pending);
         passed++) {
        const bool exists = stream_entry_find(stream, pending.id, &entry);
        if (exists && !add_entry(stream, reading, &entry, &pending, batch)) {
            break;
        }
        batch->count += exists;
    }
    batch->claimed_count = batch->count;
    /* A delivery moves an entry toward the end of the index. Going backwards keeps the remaining
     * ranks valid. */
    for (; passed > 0 && stream_pending_at(stream, &run, passed - 1, &pending); passed--) {
        if (stream_entry_find(stream, pending.id, &entry)) {
            record_delivery(stream, reading, &pending);
        } else {
            stream_time_index_remove(stream, &reading->group, &pending);
        }
    }
}

static void deliver_new(struct stream *stream, struct reading *reading, struct batch *batch)
{
    struct stream_group *group = &reading->group;
    struct stream_ranks ranks = stream_entries_after(stream, group->last_id);
    if (ranks.from == ranks.end) {
        return;
    }
    const stream_id first_id = stream_first_id(stream);
    struct stream_pending pending = {.delivered_ms = stream_now_ms(stream),
                                     .owner = reading->consumer};
    struct stream_entry entry;
    while (
        has_room(reading, batch) && stream_entry_at(stream, ranks.from++, &entry) &&
        add_entry(stream, reading, &entry, reading->claim_idle_ms >= 0 ? &pending : NULL, batch)) {
        batch->count++;
        stream_group_advance(stream, first_id, entry.id, group);
        if (!reading->skips_pending) {
            pending.id = entry.id;
            record_delivery(stream, reading, &pending);
            pending.deliveries = 0;
        }
    }
    stream_group_put(stream, group);
}

/* Delivers the consumer's pending entries again. */
static void deliver_history(struct stream *stream,
                            struct reading *reading,
                            stream_id after,
                            struct batch *batch)
{
    const struct pending_run run =
        stream_pending_in(stream, &reading->group, &reading->consumer,
                          (struct stream_interval){after + 1, STREAM_ID_MAX});
    struct stream_pending pending;
    for (; has_room(reading, batch) && stream_pending_at(stream, &run, batch->count, &pending);
         batch->count++) {
        struct stream_entry entry;
        if (stream_entry_find(stream, pending.id, &entry)) {
            if (!add_entry(stream, reading, &entry, NULL, batch)) {
                return;
            }
            record_delivery(stream, reading, &pending);
        } else {
            reply_array(&batch->entries, 2);
            reply_stream_id(&batch->entries, pending.id);
            reply_nil_array(&batch->entries);
        }
    }
}

static void note_consumer(struct stream *stream,
                          const struct reading *reading,
                          bool is_served,
                          bool has_new_pending)
{
    if (reading->machine->follows_version_4 && !has_new_pending) {
        stream_consumer_see(stream, &reading->group, &reading->consumer);
    } else if (is_served) {
        stream_consumer_touch(stream, &reading->group, &reading->consumer);
    }
}

static void serve_stream(struct stream *stream, struct reading *reading, stream_id after)
{
    const bool is_history = reading->is_for_group && after < STREAM_ID_MAX;
    struct batch batch = {0};
    if (!has_room(reading, &batch)) {
        return; /* Omit the stream: an empty history would mean that nothing is pending. */
    }
    if (is_history) {
        deliver_history(stream, reading, after, &batch);
    } else if (!reading->is_for_group) {
        read_after(stream, reading, after, &batch);
    } else if (!reading->only_registers) {
        if (reading->claim_idle_ms >= 0) {
            deliver_idle(stream, reading, &batch);
        }
        deliver_new(stream, reading, &batch);
    }
    const bool is_served = batch.count > 0 || (is_history && !reading->is_full);
    if (is_served) {
        reply_entry(&reading->served);
        reply_bulk(&reading->served, stream->key);
        reply_array(&reading->served, batch.count);
        stream_move_replies(reading->machine, &reading->served, &batch.entries);
        reading->served_count++;
        reading->delivered += batch.count;
    }
    if (reading->is_for_group) {
        const bool has_new_pending =
            batch.claimed_count > 0 || (batch.count > 0 && !is_history && !reading->skips_pending);
        note_consumer(stream, reading, is_served, has_new_pending);
    }
    buf_deinit(&batch.entries);
}

/* Opens each stream, and reads from it if `serves` is set. Stops after replying with the first
 * error. */
static int visit_streams(struct machine *machine,
                         struct reading *reading,
                         bool serves,
                         struct buf *reply)
{
    const size_t start = buf_size(reply);
    int err = Q_OK;
    for (size_t i = 0; i < reading->key_count && err == Q_OK && buf_size(reply) == start; i++) {
        struct stream stream;
        stream_id after = 0;
        if (stream_open(&stream, machine, reading->keys[i], reply) &&
            (!reading->is_for_group ||
             stream_group_require(&stream, &reading->group, NO_KEY_OR_GROUP_TO_READ, reply)) &&
            (reading->claim_idle_ms < 0 ||
             stream_time_index_fits(&stream, &reading->group, reply)) &&
            serves && parse_after(reading, i, &after, reply)) {
            const bool reads_last = wants_last_entry(reading, i) && stream_length(&stream) > 0;
            serve_stream(&stream, reading, reads_last ? stream_top_id(&stream) - 1 : after);
        }
        err = stream_close(&stream);
    }
    return err;
}

int stream_read(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct reading reading = {.machine = machine,
                              .claim_idle_ms = -1,
                              .is_for_group = op_writes(request->op),
                              .reads_batches = !machine->follows_version_3,
                              .only_registers = request->a == XREADGROUP_ONLY_REGISTERS};
    if (!parse_reading(request, &reading, reply)) {
        return Q_OK;
    }
    const size_t start = buf_size(reply);
    int err = Q_OK;
    if (reading.is_for_group) {
        notify_no_event(machine);
        /* Nothing may be delivered from one stream if another one is refused. */
        err = reading.key_count > 1 ? visit_streams(machine, &reading, false, reply) : Q_OK;
    }
    if (err == Q_OK && buf_size(reply) == start) {
        err = visit_streams(machine, &reading, true, reply);
    }
    if (err == Q_OK && buf_size(reply) == start && reading.served_count == 0) {
        reply_nil_array(reply);
    } else if (err == Q_OK && buf_size(reply) == start) {
        reply_entries(reply, reading.served_count);
        stream_move_replies(machine, reply, &reading.served);
    }
    buf_deinit(&reading.served);
    return err;
}
