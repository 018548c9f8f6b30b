#include "node/router/forward/outcome_message.h"

void outcome_message_write(struct buf *out, const struct outcome_message *message)
{
    buf_append_uint(out, message->is_answer, 1);
    buf_append_uint(out, message->group, 4);
    for (size_t i = 0; i < message->row_count; i++) {
        const struct reply_lookup *row = &message->rows[i];
        if (message->is_answer && row->kind == OUTCOME_FORGOTTEN) {
            continue;
        }
        buf_append_uint(out, row->sequence, 8);
        buf_append_uint(out, row->resolved, 8);
        if (message->is_answer) {
            const bool is_applied = row->kind == OUTCOME_APPLIED;
            buf_append_uint(out, is_applied ? row->version : 0, 8);
            buf_append_uint(out, is_applied ? row->reply.size : 0, 4);
            buf_append(out, is_applied ? row->reply : bytes_of(NULL, 0));
        } else {
            buf_append_uint(out, row->after, 8);
        }
    }
}

static bool read_row(struct reader *r, bool is_answer, struct reply_lookup *out_row)
{
    *out_row = (struct reply_lookup){.sequence = read_u64(r)};
    out_row->resolved = read_u64(r);
    if (!is_answer) {
        out_row->after = read_u64(r);
        return !r->failed;
    }
    out_row->version = read_u64(r);
    out_row->reply = read_sized(r);
    out_row->kind = out_row->version != 0 ? OUTCOME_APPLIED : OUTCOME_ABSENT;
    return !r->failed && (out_row->version != 0) == (out_row->reply.size > 0);
}

bool outcome_message_read(struct reader *r,
                          struct reply_lookup *rows,
                          struct outcome_message *out_message)
{
    const uint8_t is_answer = read_u8(r);
    const group_id group = read_u32(r);
    size_t count = 0;
    for (; reader_left(r) > 0 && !r->failed; count++) {
        if (count == OUTCOME_ROWS_MAX || !read_row(r, is_answer == 1, &rows[count]) ||
            (count > 0 && rows[count - 1].sequence >= rows[count].sequence)) {
            return false;
        }
    }
    if (r->failed || is_answer > 1) {
        return false;
    }
    *out_message = (struct outcome_message){
        .is_answer = is_answer == 1, .group = group, .rows = rows, .row_count = count};
    return true;
}
