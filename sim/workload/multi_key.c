#include "sim/workload/multi_key.h"

#include "base/check.h"

static void add_text(struct buf *out, const char *text)
{
    buf_append_format(out, "$%zu\r\n%s\r\n", strlen(text), text);
}

const char *multi_key_name(const struct multi_key *many)
{
    static const char *const NAMES[] = {"?", "MGET", "MSET", "DEL", "EXISTS"};
    return NAMES[many->kind];
}

void multi_key_encode(const struct multi_key *many, const char *request_id, struct buf *out)
{
    const bool has_values = many->kind == MULTI_KEY_SET;
    const bool has_id = request_id[0] != '\0';
    buf_append_format(out, "*%zu\r\n", 1 + many->count * (has_values ? 2 : 1) + (has_id ? 3 : 0));
    if (has_id) {
        add_text(out, "Q.WITH");
        add_text(out, "REQID");
        add_text(out, request_id);
    }
    add_text(out, multi_key_name(many));
    for (size_t i = 0; i < many->count; i++) {
        add_text(out, many->parts[i].key);
        if (has_values) {
            add_text(out, many->parts[i].value);
        }
    }
}

void multi_key_keys(const struct multi_key *many, struct buf *out)
{
    for (size_t i = 0; i < many->count; i++) {
        buf_append_format(out, "%s%s", i == 0 ? "" : " ", many->parts[i].key);
    }
}

bool multi_key_writes(const struct multi_key *many)
{
    return many->kind == MULTI_KEY_SET || many->kind == MULTI_KEY_DEL;
}

enum history_kind multi_key_part_kind(const struct multi_key *many)
{
    switch (many->kind) {
    case MULTI_KEY_SET: return HISTORY_WRITE;
    case MULTI_KEY_DEL: return HISTORY_DELETE;
    case MULTI_KEY_GET:
    case MULTI_KEY_EXISTS:
    case MULTI_KEY_NONE: break;
    }
    return HISTORY_READ;
}

/* Returns element `number` of an array joined by ','. Values contain no ','. */
static struct bytes element(struct bytes joined, size_t number)
{
    size_t from = 0;
    for (size_t i = 0; i < joined.size && number > 0; i++) {
        if (joined.data[i] == ',') {
            number--;
            from = i + 1;
        }
    }
    size_t to = from;
    while (to < joined.size && joined.data[to] != ',') {
        to++;
    }
    return bytes_of(joined.data + from, to - from);
}

static size_t element_count(struct bytes joined)
{
    size_t count = 1;
    for (size_t i = 0; i < joined.size; i++) {
        count += joined.data[i] == ',';
    }
    return count;
}

bool multi_key_accepts(const struct multi_key *many, const struct resp_reply *reply)
{
    switch (many->kind) {
    case MULTI_KEY_GET:
        return reply->kind == RESP_ARRAY && element_count(reply->text) == many->count;
    case MULTI_KEY_SET: return reply->kind == RESP_STATUS;
    case MULTI_KEY_DEL:
    case MULTI_KEY_EXISTS:
        return reply->kind == RESP_INTEGER && reply->integer >= 0 &&
               (uint64_t)reply->integer <= many->count;
    case MULTI_KEY_NONE: break;
    }
    return false;
}

struct multi_key_answer multi_key_answer(const struct multi_key *many,
                                         const struct resp_reply *reply,
                                         size_t part)
{
    struct multi_key_answer answer = {.outcome = HISTORY_OK};
    Q_CHECK(part < many->count);
    switch (many->kind) {
    case MULTI_KEY_GET:
        answer.result = element(reply->text, part);
        answer.absent = bytes_equal(answer.result, bytes_of_text("(nil)"));
        answer.result = answer.absent ? bytes_of(NULL, 0) : answer.result;
        break;
    case MULTI_KEY_DEL:
        if (reply->integer > 0 && (uint64_t)reply->integer < many->count) {
            answer.outcome = HISTORY_UNKNOWN; /* The reply does not say which keys. */
        }
        answer.result = bytes_of_text(reply->integer == 0 ? "0" : "1");
        break;
    case MULTI_KEY_EXISTS:
        /* A nonzero count reveals no value, so record it as a failed read, which the checkers
         * ignore. */
        answer.outcome = reply->integer == 0 ? HISTORY_OK : HISTORY_FAILED;
        answer.absent = reply->integer == 0;
        break;
    case MULTI_KEY_SET:
    case MULTI_KEY_NONE: break;
    }
    return answer;
}
