#include "wire/replication.h"

#include "base/err.h"

/* Takes `prefix` from the front of `text`, if it is there. */
static bool take_prefix(struct bytes *text, const char *prefix)
{
    const struct bytes wanted = bytes_of_text(prefix);
    if (text->size < wanted.size || memcmp(text->data, wanted.data, wanted.size) != 0) {
        return false;
    }
    *text = bytes_of(text->data + wanted.size, text->size - wanted.size);
    return true;
}

static bool take_id(struct bytes *text, struct bytes *out_id)
{
    if (text->size < REPLICATION_ID_SIZE) {
        return false;
    }
    for (size_t i = 0; i < REPLICATION_ID_SIZE; i++) {
        if (text->data[i] <= ' ' || text->data[i] > '~') {
            return false;
        }
    }
    *out_id = bytes_of(text->data, REPLICATION_ID_SIZE);
    *text = bytes_of(text->data + REPLICATION_ID_SIZE, text->size - REPLICATION_ID_SIZE);
    return true;
}

static bool read_count(struct bytes text, uint64_t *out_count)
{
    int64_t number = 0;
    if (!bytes_to_int64(text, &number) || number < 0) {
        return false;
    }
    *out_count = (uint64_t)number;
    return true;
}

static bool read_answer(struct replication_parser *parser,
                        struct bytes line,
                        struct replication_event *event)
{
    if (take_prefix(&line, "-")) {
        event->kind = REPLICATION_REFUSED;
        event->bytes = line;
        return true;
    }
    if (take_prefix(&line, "+CONTINUE")) {
        event->kind = REPLICATION_CONTINUE;
        parser->phase = REPLICATION_AT_COMMANDS;
        return line.size == 0 ||
               (take_prefix(&line, " ") && take_id(&line, &event->bytes) && line.size == 0);
    }
    event->kind = REPLICATION_FULL;
    parser->phase = REPLICATION_AT_SIZE;
    return take_prefix(&line, "+FULLRESYNC ") && take_id(&line, &event->bytes) &&
           take_prefix(&line, " ") && read_count(line, &parser->offset);
}

static bool read_size(struct replication_parser *parser,
                      struct bytes line,
                      struct replication_event *event)
{
    struct bytes mark;
    if (take_prefix(&line, "-")) { /* The master could not make a snapshot. */
        event->kind = REPLICATION_REFUSED;
        event->bytes = line;
        return true;
    }
    event->kind = REPLICATION_SNAPSHOT;
    if (!take_prefix(&line, "$EOF:")) {
        parser->phase = REPLICATION_IN_SIZED;
        return take_prefix(&line, "$") && read_count(line, &parser->snapshot_size);
    }
    if (!take_id(&line, &mark) || line.size > 0) {
        return false;
    }
    memcpy(parser->mark, mark.data, REPLICATION_ID_SIZE);
    parser->phase = REPLICATION_IN_MARKED;
    return true;
}

static int parse_line(struct replication_parser *parser,
                      struct bytes in,
                      struct replication_event *event)
{
    const size_t size = in.size < REPLICATION_LINE_MAX ? in.size : REPLICATION_LINE_MAX;
    const uint8_t *end = size > 0 ? memchr(in.data, '\n', size) : NULL;
    if (end == NULL) {
        return size < REPLICATION_LINE_MAX ? Q_EAGAIN : Q_EPROTO;
    }
    event->consumed = (size_t)(end - in.data) + 1;
    if (end == in.data) {
        event->kind = REPLICATION_IDLE;
        return Q_OK;
    }
    const struct bytes line = bytes_of(in.data, event->consumed - 2);
    const bool is_sound =
        end[-1] == '\r' &&
        (parser->phase == REPLICATION_AT_ANSWER ? read_answer : read_size)(parser, line, event);
    return is_sound ? Q_OK : Q_EPROTO;
}

static int give_snapshot(struct replication_parser *parser,
                         struct bytes piece,
                         struct replication_event *event)
{
    event->kind = REPLICATION_SNAPSHOT;
    event->bytes = piece;
    event->consumed = piece.size;
    parser->snapshot_done += piece.size;
    return piece.size > 0 ? Q_OK : Q_EAGAIN;
}

static int end_snapshot(struct replication_parser *parser,
                        size_t consumed,
                        struct replication_event *event)
{
    event->kind = REPLICATION_SNAPSHOT_END;
    event->consumed = consumed;
    parser->phase = REPLICATION_AT_COMMANDS;
    return Q_OK;
}

static int parse_sized(struct replication_parser *parser,
                       struct bytes in,
                       struct replication_event *event)
{
    const uint64_t left = parser->snapshot_size - parser->snapshot_done;
    if (left == 0) {
        return end_snapshot(parser, 0, event);
    }
    return give_snapshot(parser, bytes_of(in.data, left < in.size ? (size_t)left : in.size), event);
}

/* The last 39 bytes are held back, because the mark may begin in them. */
static int parse_marked(struct replication_parser *parser,
                        struct bytes in,
                        struct replication_event *event)
{
    if (in.size < REPLICATION_ID_SIZE) {
        return Q_EAGAIN;
    }
    size_t at = 0;
    while (at + REPLICATION_ID_SIZE <= in.size &&
           (in.data[at] != parser->mark[0] ||
            memcmp(in.data + at, parser->mark, REPLICATION_ID_SIZE) != 0)) {
        at++;
    }
    return at == 0 ? end_snapshot(parser, REPLICATION_ID_SIZE, event)
                   : give_snapshot(parser, bytes_of(in.data, at), event);
}

int replication_parse(struct replication_parser *parser,
                      uint8_t *data,
                      size_t size,
                      struct bytes *args,
                      size_t args_max,
                      struct replication_event *out_event)
{
    const struct bytes in = bytes_of(data, size);
    *out_event = (struct replication_event){.bytes = bytes_of(data, 0)};
    switch (parser->phase) {
    case REPLICATION_AT_ANSWER:
    case REPLICATION_AT_SIZE: return parse_line(parser, in, out_event);
    case REPLICATION_IN_SIZED: return parse_sized(parser, in, out_event);
    case REPLICATION_IN_MARKED: return parse_marked(parser, in, out_event);
    case REPLICATION_AT_COMMANDS: break;
    }
    if (size == 0 || data[0] != '*') {
        return size == 0 ? Q_EAGAIN : Q_EPROTO;
    }
    const int result = resp_parse_command(&parser->commands, data, size, args, args_max);
    if (result != Q_OK || parser->commands.arg_count == 0) {
        return result != Q_OK ? result : Q_EPROTO;
    }
    parser->offset += parser->commands.consumed;
    *out_event = (struct replication_event){.kind = REPLICATION_COMMAND,
                                            .consumed = parser->commands.consumed,
                                            .bytes = bytes_of(data, parser->commands.consumed),
                                            .arg_count = parser->commands.arg_count};
    return Q_OK;
}
