#include "db/pubsub/logged_messages.h"

#include "base/err.h"
#include "db/cross_shard/messages.h"
#include "db/reply.h"
#include "db/transaction.h"

#define POSITION_SIZE   12
#define STAGE_ARG_GIVER 4

/* ---- formats ---- */

void log_position_write(struct buf *out, struct log_position position)
{
    buf_append_uint(out, position.group, 4);
    buf_append_uint(out, position.stamp, 8);
}

struct log_position log_position_read(struct reader *r)
{
    struct log_position position = {.group = read_u32(r)};
    position.stamp = read_u64(r);
    return position;
}

void message_record_write(struct buf *out, const struct message_record *record)
{
    buf_append_uint(out, record->stamp, 8);
    buf_append_sized(out, record->predecessors);
    buf_append_sized(out, record->messages);
}

bool message_record_read(struct reader *r, struct message_record *out_record)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_record->stamp = read_u64(r);
    out_record->predecessors = read_sized(r);
    out_record->messages = read_sized(r);
    r->failed = r->failed || out_record->predecessors.size % POSITION_SIZE != 0;
    return !r->failed;
}

void message_page_write(struct buf *out, const struct message_page *page)
{
    buf_append_uint(out, page->complete_after, 8);
    buf_append_uint(out, page->reached, 8);
    buf_append_uint(out, page->quiet_ms, 8);
    buf_append(out, page->records);
}

bool message_page_read(struct bytes in, struct message_page *out_page)
{
    struct reader r = reader_of(in);
    struct message_page page = {.complete_after = read_u64(&r)};
    page.reached = read_u64(&r);
    page.quiet_ms = read_u64(&r);
    page.records = bytes_of(r.at, reader_left(&r));
    struct message_record record;
    for (hlc_time last = 0; !r.failed && message_record_read(&r, &record); last = record.stamp) {
        r.failed = record.stamp <= last || record.stamp > page.reached;
    }
    if (r.failed || page.reached >= INT64_MAX) {
        return false;
    }
    *out_page = page;
    return true;
}

/* ---- requests and entries ---- */

bool request_may_publish(const struct request *request)
{
    for (size_t i = 0; request->op == OP_EXEC && i < transaction_command_count(request); i++) {
        const enum op op = request_peek_op(transaction_command(request, i));
        if (op == OP_SCRIPT || op_publishes(op)) {
            return true;
        }
    }
    return request->op == OP_SCRIPT;
}

/* Advances to the reply's next message that is published through the log. */
static bool next_message(struct reader *r, struct publication *out_publication, size_t *out_size)
{
    struct reply_item item;
    while (reply_read(r, &item)) {
        if (item.kind == REPLY_PUBLICATION && publication_decode(item.bytes, out_publication) &&
            !out_publication->is_repeat && !out_publication->is_trace) {
            *out_size = item.bytes.size;
            return true;
        }
    }
    return false;
}

static bool reply_has_messages(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct publication publication;
    size_t size = 0;
    return memchr(reply.data, REPLY_PUBLICATION, reply.size) != NULL &&
           next_message(&r, &publication, &size);
}

void messages_of_reply(struct bytes request, struct bytes reply, struct buf *out)
{
    struct reader r = reader_of(reply);
    struct publication publication;
    for (size_t size = 0; next_message(&r, &publication, &size);) {
        publication.sender = request_peek_sender(request);
        const size_t added = publication.sender.process != 0 ? MESSAGE_SENDER_SIZE : 0;
        buf_append_uint(out, size + added, 4);
        publication_encode(&publication, out);
    }
}

/* A DECIDE (the commit of a cross-shard transaction) that publishes answers with its own timestamp,
 * and a repeat of it with an earlier one. */
static bool is_first_decision(hlc_time stamp, struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    if (!reply_read(&r, &item) || item.kind != REPLY_BULK) {
        return false;
    }
    r = reader_of(item.bytes);
    return read_u8(&r) == ANSWER_OK && read_u64(&r) == stamp;
}

/* Extracts the messages of a DECIDE, and as predecessors the lock grants in the other shards:
 * whatever used the transaction's keys earlier precedes those grants. */
static void read_decision(const struct request *decide,
                          struct buf *predecessors,
                          struct buf *messages)
{
    struct write_set set = {0};
    (void)write_set_read(decide->args[1], &set); /* Valid, since it was applied. */
    buf_append(messages, set.messages);
    struct delivery_iterator iterator = delivery_iterator_of(decide->args[2]);
    for (struct delivery delivery; delivery_next(&iterator, &delivery);) {
        log_position_write(predecessors, (struct log_position){delivery.group, delivery.stamp});
    }
}

bool request_has_message_record(const struct request *request, hlc_time stamp, struct bytes reply)
{
    const enum op op = request->op;
    if (op == OP_EXEC || op == OP_EFFECTS) {
        return request->follows_version_4 && reply_has_messages(reply);
    }
    return (op == OP_DECIDE && is_first_decision(stamp, reply)) ||
           (op == OP_COMMIT && request->a != 0) ||
           (op == OP_STAGE && request->arg_count > STAGE_ARG_GIVER);
}

void message_record_of_entry(const struct raft_entry *entry,
                             struct bytes reply,
                             struct bytes *scratch,
                             struct buf *out)
{
    const enum op op = request_peek_op(entry->payload);
    struct buf predecessors = {0};
    struct buf messages = {0};
    struct request request;
    if (op == OP_EXEC || op == OP_EFFECTS) {
        if (request_peek_version_4(entry->payload) && reply_has_messages(reply)) {
            messages_of_reply(entry->payload, reply, &messages);
        }
    } else if (request_decode(entry->payload, &request, scratch) != Q_OK ||
               !request_has_message_record(&request, entry->hlc, reply)) {
        return;
    } else if (op == OP_DECIDE) {
        read_decision(&request, &predecessors, &messages);
    } else if (op == OP_COMMIT) {
        log_position_write(&predecessors,
                           (struct log_position){(group_id)request.b, (hlc_time)request.a});
    } else if (request.args[STAGE_ARG_GIVER].size == POSITION_SIZE) {
        buf_append(&predecessors, request.args[STAGE_ARG_GIVER]);
    }
    if (buf_size(&predecessors) + buf_size(&messages) > 0) {
        message_record_write(out, &(struct message_record){entry->hlc, buf_bytes(&predecessors),
                                                           buf_bytes(&messages)});
        buf_deinit(&predecessors);
        buf_deinit(&messages);
    }
}
