#include "node/router/blocking/wait_message.h"

void wait_message_write(struct buf *out, const struct wait_message *message)
{
    buf_append_uint(out, message->group, 4);
    buf_append_uint(out, message->epoch, 8);
    buf_append_uint(out, message->number, 8);
    buf_append_uint(out, (uint64_t)message->kind, 1);
    buf_append_uint(out, message->waiter, 8);
    if (message->kind == WAIT_REGISTER) {
        buf_append_uint(out, message->waited_ms, 8);
        buf_append_uint(out, message->is_new, 1);
        buf_append(out, message->condition);
    } else if (message->kind == WAIT_GRANT) {
        buf_append_uint(out, message->key, 4);
        buf_append_uint(out, message->term, 8);
        buf_append_uint(out, message->shard_time, 8);
    } else if (message->kind == WAIT_MISSED) {
        buf_append(out, message->reply);
    }
}

bool wait_message_read(struct reader *r, struct wait_message *out_message)
{
    struct wait_message message = {0};
    message.group = read_u32(r);
    message.epoch = read_u64(r);
    message.number = read_u64(r);
    const uint8_t kind = read_u8(r);
    message.waiter = read_u64(r);
    uint8_t is_new = 0;
    if (kind == WAIT_REGISTER) {
        message.waited_ms = read_u64(r);
        is_new = read_u8(r);
        message.condition = read_bytes(r, reader_left(r));
    } else if (kind == WAIT_GRANT) {
        message.key = read_u32(r);
        message.term = read_u64(r);
        message.shard_time = read_u64(r);
    } else if (kind == WAIT_MISSED) {
        message.reply = read_bytes(r, reader_left(r));
    }
    if (!reader_is_done(r) || kind < WAIT_REGISTER || kind > WAIT_MISSED || is_new > 1) {
        return false;
    }
    message.kind = (enum wait_message_kind)kind;
    message.is_new = is_new == 1;
    *out_message = message;
    return true;
}

bool wait_message_is_for_leader(const struct wait_message *message)
{
    return message->kind <= WAIT_PING;
}
