#include "node/router/forward/check_message.h"

#include "base/array.h"

#define ID_SIZE 8

static bool is_about_leader(enum check_kind kind)
{
    return kind == CHECK_ASK_LEADER || kind == CHECK_LEADER;
}

static uint64_t id_at(struct bytes ids, size_t index)
{
    struct reader r = reader_of(bytes_of(ids.data + index * ID_SIZE, ID_SIZE));
    return read_u64(&r);
}

static bool are_ascending(struct bytes ids)
{
    for (size_t i = 1; i < ids.size / ID_SIZE; i++) {
        if (id_at(ids, i - 1) >= id_at(ids, i)) {
            return false;
        }
    }
    return ids.size % ID_SIZE == 0;
}

void check_message_write(struct buf *out, const struct check_message *message)
{
    buf_append_uint(out, (uint64_t)message->kind, 1);
    if (is_about_leader(message->kind)) {
        buf_append_uint(out, message->group, 4);
    } else if (message->kind != CHECK_STOPPING) {
        buf_append_uint(out, message->asked_ms, 8);
        buf_append_uint(out, message->last_id, 8);
        buf_append(out, message->pending);
    }
    if (message->kind == CHECK_LEADER) {
        buf_append_uint(out, message->leader, 4);
    }
}

bool check_message_read(struct reader *r, struct check_message *out_message)
{
    const uint8_t kind = read_u8(r);
    if (kind < CHECK_ASK_PENDING || kind > CHECK_CONTROL) {
        return false;
    }
    struct check_message message = {.kind = (enum check_kind)kind};
    if (is_about_leader(message.kind)) {
        message.group = read_u32(r);
        message.leader = kind == CHECK_LEADER ? read_u32(r) : NODE_NONE;
    } else if (message.kind != CHECK_STOPPING) {
        message.asked_ms = read_u64(r);
        message.last_id = read_u64(r);
        const bool is_question = kind == CHECK_ASK_PENDING || kind == CHECK_ASK_CONTROL;
        message.pending = read_bytes(r, is_question ? 0 : reader_left(r));
    }
    if (!reader_is_done(r) || !are_ascending(message.pending)) {
        return false;
    }
    *out_message = message;
    return true;
}

bool check_message_lists(const struct check_message *message, uint64_t id)
{
    const size_t count = message->pending.size / ID_SIZE;
    const size_t at = LOWER_BOUND(i, count, id_at(message->pending, i) < id);
    return at < count && id_at(message->pending, at) == id;
}
