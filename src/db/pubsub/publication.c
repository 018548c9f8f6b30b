#include "db/pubsub/publication.h"

#include "base/err.h"
#include "db/command.h"
#include "db/machine/machine_private.h"

#define FLAGS_AT     1
#define FLAG_SHARDED 1U
#define FLAG_REPEAT  2U
#define FLAG_TRACE   4U
#define FLAG_SENDER  8U

bool op_publishes(enum op op)
{
    return op == command_rows[CMD_PUBLISH].op || op == command_rows[CMD_SPUBLISH].op;
}

void publication_encode(const struct publication *publication, struct buf *out)
{
    buf_append_uint(out, PUBLICATION_TAG, 1);
    buf_append_uint(out,
                    (publication->is_sharded ? FLAG_SHARDED : 0) |
                        (publication->is_repeat ? FLAG_REPEAT : 0) |
                        (publication->is_trace ? FLAG_TRACE : 0) |
                        (publication->sender.process != 0 ? FLAG_SENDER : 0),
                    1);
    if (publication->sender.process != 0) {
        struct writer w = writer_of(buf_reserve(out, MESSAGE_SENDER_SIZE), MESSAGE_SENDER_SIZE);
        message_sender_write(&w, &publication->sender);
        buf_added(out, MESSAGE_SENDER_SIZE);
    }
    buf_append_sized(out, publication->channel);
    buf_append(out, publication->message);
}

bool publication_decode(struct bytes in, struct publication *out_publication)
{
    struct reader r = reader_of(in);
    const uint8_t tag = read_u8(&r);
    const uint8_t flags = read_u8(&r);
    out_publication->is_sharded = (flags & FLAG_SHARDED) != 0;
    out_publication->is_repeat = (flags & FLAG_REPEAT) != 0;
    out_publication->is_trace = (flags & FLAG_TRACE) != 0;
    out_publication->sender =
        (flags & FLAG_SENDER) != 0 ? message_sender_read(&r) : (struct message_sender){0};
    out_publication->channel = read_sized(&r);
    out_publication->message = read_bytes(&r, reader_left(&r));
    return !r.failed && tag == PUBLICATION_TAG &&
           flags <= (FLAG_SHARDED | FLAG_REPEAT | FLAG_TRACE | FLAG_SENDER);
}

void publications_mark_repeated(struct buf *reply, size_t start)
{
    struct reader r = reader_of(buf_bytes(reply));
    (void)read_bytes(&r, start);
    struct reply_item item;
    while (reply_read(&r, &item)) {
        if (item.kind == REPLY_PUBLICATION && item.bytes.size > FLAGS_AT) {
            reply->data[item.bytes.data - reply->data + FLAGS_AT] |= FLAG_REPEAT;
        }
    }
}

void trace_append(struct buf *trace, const struct bytes *words, size_t count)
{
    buf_append_uint(trace, count, 4);
    for (size_t i = 0; i < count; i++) {
        buf_append_sized(trace, words[i]);
    }
}

int publication_reply(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)machine;
    const struct publication publication = {.channel = request->args[0],
                                            .message = request->args[1],
                                            .is_sharded =
                                                request->op == command_rows[CMD_SPUBLISH].op};
    if (publication.channel.size > KEY_SIZE_MAX || publication.message.size > VALUE_SIZE_MAX) {
        reply_error(reply, "TOOBIG", "a channel may have at most %zu bytes, and a message %zu",
                    KEY_SIZE_MAX, VALUE_SIZE_MAX);
        return Q_OK;
    }
    struct buf encoded = {0};
    publication_encode(&publication, &encoded);
    reply_write(reply,
                (struct reply_item){.kind = REPLY_PUBLICATION, .bytes = buf_bytes(&encoded)});
    buf_deinit(&encoded);
    return Q_OK;
}
