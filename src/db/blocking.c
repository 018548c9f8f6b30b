#include "db/blocking.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/command.h"
#include "db/machine/machine_private.h"
#include "db/text/timeout.h"
#include "db/types/stream/wait.h"

enum syntax {
    SYNTAX_POP,   /* key... timeout */
    SYNTAX_MOVE,  /* source destination ... timeout */
    SYNTAX_MPOP,  /* timeout numkeys key... side [COUNT count] */
    SYNTAX_STREAM /* [option...] STREAMS key... id... */
};

static const struct form {
    enum command_id command;
    enum wait_kind kind;
    enum syntax syntax;
} FORMS[] = {
    {CMD_BLPOP, WAIT_LIST, SYNTAX_POP},          {CMD_BRPOP, WAIT_LIST, SYNTAX_POP},
    {CMD_BLMOVE, WAIT_LIST, SYNTAX_MOVE},        {CMD_BRPOPLPUSH, WAIT_LIST, SYNTAX_MOVE},
    {CMD_BLMPOP, WAIT_LIST, SYNTAX_MPOP},        {CMD_BZPOPMIN, WAIT_SORTED_SET, SYNTAX_POP},
    {CMD_BZPOPMAX, WAIT_SORTED_SET, SYNTAX_POP}, {CMD_BZMPOP, WAIT_SORTED_SET, SYNTAX_MPOP},
    {CMD_XREAD, WAIT_STREAM, SYNTAX_STREAM},     {CMD_XREADGROUP, WAIT_GROUP, SYNTAX_STREAM},
};

/* Returns NULL if `op` is not a blocking command. */
static const struct form *form_of(enum op op)
{
    for (size_t i = 0; i < sizeof FORMS / sizeof FORMS[0]; i++) {
        if (command_rows[FORMS[i].command].op == op) {
            return &FORMS[i];
        }
    }
    return NULL;
}

/* ---- reading a command ---- */

/* The positions of a blocking command's operands among its arguments. NULL = absent. */
struct positions {
    const struct bytes *timeout;
    const struct bytes *count;
    const struct bytes *group;
    const struct bytes *claim;
    size_t first_key;
    size_t key_count;
};

static struct positions stream_positions(const struct request *request)
{
    struct positions positions = {0};
    for (size_t at = 0; at + 2 < request->arg_count; at++) {
        const struct bytes *word = &request->args[at];
        if (bytes_equal_word(*word, "STREAMS")) {
            positions.first_key = at + 1;
            positions.key_count = (request->arg_count - positions.first_key) / 2;
            break;
        }
        if (bytes_equal_word(*word, "BLOCK")) {
            positions.timeout = &request->args[++at];
        } else if (bytes_equal_word(*word, "COUNT")) {
            positions.count = &request->args[++at];
        } else if (bytes_equal_word(*word, "CLAIM")) {
            positions.claim = &request->args[++at];
        } else if (bytes_equal_word(*word, "GROUP")) {
            positions.group = word + 1;
            at += 2;
        }
    }
    return positions;
}

static struct positions positions_of(const struct request *request, enum syntax syntax)
{
    const struct bytes *last = &request->args[request->arg_count - 1];
    int64_t count = 0;
    switch (syntax) {
    case SYNTAX_POP:
        return (struct positions){.timeout = last, .key_count = request->arg_count - 1};
    case SYNTAX_MOVE: return (struct positions){.timeout = last, .key_count = 1};
    case SYNTAX_STREAM: return stream_positions(request);
    case SYNTAX_MPOP: break;
    }
    const bool is_number = bytes_to_int64(request->args[1], &count);
    Q_CHECK(is_number && count > 0);
    return (struct positions){.timeout = &request->args[0],
                              .count = request->arg_count > (size_t)count + 3 ? last : NULL,
                              .first_key = 2,
                              .key_count = (size_t)count};
}

bool request_may_wait(const struct request *request)
{
    const bool is_blocking = (op_infos[request->op].flags & COMMAND_BLOCKING) != 0;
    const struct form *form = is_blocking ? form_of(request->op) : NULL;
    if (form == NULL || form->syntax != SYNTAX_STREAM) {
        return form != NULL;
    }
    const struct positions positions = stream_positions(request);
    for (size_t i = 0; form->kind == WAIT_GROUP && i < positions.key_count; i++) {
        if (!bytes_equal_word(request->args[positions.first_key + positions.key_count + i], ">")) {
            return false; /* XREADGROUP with an id reads pending entries and never waits. */
        }
    }
    return positions.timeout != NULL;
}

static int64_t demand_of(const struct form *form, const struct positions *positions)
{
    int64_t count = 0;
    if (form->kind == WAIT_STREAM) {
        return 0;
    }
    if (positions->count == NULL || !bytes_to_int64(*positions->count, &count) || count <= 0) {
        return form->kind == WAIT_GROUP ? WAIT_DEMAND_MAX : 1;
    }
    return count < WAIT_DEMAND_MAX ? count : WAIT_DEMAND_MAX;
}

/* Copies the command's arguments into `text`, and points the first `words` at the copies. */
static void copy_words(struct blocking *blocking, const struct request *command)
{
    for (size_t i = 0; i < command->arg_count; i++) {
        buf_append(&blocking->text, command->args[i]);
    }
    struct reader r = reader_of(buf_bytes(&blocking->text));
    for (size_t i = 0; i < command->arg_count; i++) {
        blocking->words[i] = read_bytes(&r, command->args[i].size);
    }
}

bool blocking_init(struct blocking *blocking, const struct request *command)
{
    const struct form *form = form_of(command->op);
    Q_CHECK(form != NULL);
    const struct positions positions = positions_of(command, form->syntax);
    *blocking = (struct blocking){
        .command = *command, .first_key = positions.first_key, .key_count = positions.key_count};
    Q_CHECK(positions.timeout != NULL);
    if (positions.key_count > WAIT_KEYS_MAX) {
        return false;
    }
    const bool is_valid = (form->syntax == SYNTAX_STREAM ? parse_timeout_ms : parse_timeout)(
        *positions.timeout, &blocking->timeout_ms, &blocking->text);
    Q_CHECK(is_valid);
    const size_t word_count = command->arg_count + 2 * positions.key_count;
    blocking->words = heap_alloc(word_count * sizeof *blocking->words);
    copy_words(blocking, command);
    struct bytes detail = positions.group != NULL ? blocking->words[positions.group - command->args]
                                                  : bytes_of_text("");
    int64_t idle_min_ms = 0;
    if (positions.claim != NULL && bytes_to_int64(*positions.claim, &idle_min_ms)) {
        buf_append_uint(&blocking->claim_detail, (uint64_t)idle_min_ms, 8);
        buf_append(&blocking->claim_detail, detail);
        detail = buf_bytes(&blocking->claim_detail);
    }
    const struct bytes *keys = blocking->words + positions.first_key;
    struct bytes *pairs = blocking->words + command->arg_count;
    for (size_t i = 0; i < positions.key_count; i++) {
        pairs[2 * i] = keys[i];
        pairs[2 * i + 1] = form->kind == WAIT_STREAM ? keys[positions.key_count + i] : detail;
        if (form->kind == WAIT_STREAM && bytes_equal_word(pairs[2 * i + 1], "+")) {
            pairs[2 * i + 1] = bytes_of_text("0"); /* Any entry ends the wait. */
        }
    }
    blocking->command.args = blocking->words;
    blocking->command.token = bytes_of(NULL, 0);
    blocking->condition = (struct request){.op = OP_PEEK,
                                           .keyspace = command->keyspace,
                                           .a = positions.claim != NULL ? WAIT_CLAIM : form->kind,
                                           .b = demand_of(form, &positions),
                                           .args = pairs,
                                           .arg_count = 2 * positions.key_count};
    const size_t condition_size = request_encoded_size(&blocking->condition);
    blocking->memory = blocking->text.capacity + blocking->claim_detail.capacity +
                       word_count * sizeof *blocking->words + condition_size;
    return condition_size <= WAIT_CONDITION_SIZE_MAX;
}

void blocking_deinit(struct blocking *blocking)
{
    heap_free(blocking->words);
    buf_deinit(&blocking->text);
    buf_deinit(&blocking->last_ids);
    buf_deinit(&blocking->claim_detail);
}

bool blocking_needs_last_ids(const struct blocking *blocking)
{
    for (size_t i = 0; blocking->condition.a == WAIT_STREAM && i < blocking->key_count; i++) {
        if (bytes_equal_word(blocking->condition.args[2 * i + 1], "$")) {
            return true;
        }
    }
    return false;
}

void blocking_take_last_ids(struct blocking *blocking, struct bytes reply)
{
    buf_append(&blocking->last_ids, reply);
    struct bytes *ids = blocking->words + blocking->first_key + blocking->key_count;
    struct bytes *pairs = blocking->words + blocking->command.arg_count;
    struct reader r = reader_of(buf_bytes(&blocking->last_ids));
    struct reply_item item = {0};
    (void)reply_read(&r, &item); /* Skips the array header. */
    for (size_t i = 0; i < blocking->key_count && reply_read(&r, &item); i++) {
        if (bytes_equal_word(ids[i], "$")) {
            ids[i] = item.bytes;
            pairs[2 * i + 1] = item.bytes;
        }
    }
}

struct request blocking_attempt(const struct blocking *blocking,
                                bool takes_first,
                                struct bytes room[BLOCKING_ATTEMPT_WORDS])
{
    struct request attempt = blocking->command;
    /* Reads go to the leader: a lagging replica might lack the data that the leader has
     * announced. */
    attempt.level = op_writes(attempt.op) ? attempt.level : LEVEL_LINEARIZABLE;
    attempt.max_stale_ms = 0;
    const enum syntax syntax = form_of(attempt.op)->syntax;
    if (!takes_first || blocking->key_count == 1 || syntax == SYNTAX_STREAM) {
        return attempt;
    }
    size_t count = 0;
    if (syntax == SYNTAX_MPOP) {
        room[count++] = attempt.args[0];
        room[count++] = bytes_of_text("1");
    }
    room[count++] = attempt.args[blocking->first_key];
    for (size_t i = blocking->first_key + blocking->key_count; i < attempt.arg_count; i++) {
        Q_CHECK(count < BLOCKING_ATTEMPT_WORDS);
        room[count++] = attempt.args[i];
    }
    attempt.args = room;
    attempt.arg_count = count;
    return attempt;
}

struct request blocking_stream_read(struct bytes key,
                                    struct bytes id,
                                    struct bytes room[BLOCKING_ATTEMPT_WORDS])
{
    room[0] = bytes_of_text("COUNT");
    room[1] = bytes_of_text(WAIT_STREAM_READ_MAX);
    room[2] = bytes_of_text("STREAMS");
    room[3] = key;
    room[4] = id;
    return (struct request){.op = command_rows[CMD_XREAD].op, .args = room, .arg_count = 5};
}

bool blocking_limit_entries(const struct blocking *blocking, struct bytes reply, struct buf *out)
{
    const struct bytes *count_word = stream_positions(&blocking->command).count;
    int64_t count = 0;
    const bool is_limited = count_word != NULL && bytes_to_int64(*count_word, &count) && count > 0;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    bool has_entries = false;
    for (uint64_t left = 1; left > 0; left--) {
        if (!reply_read(&r, &item)) {
            return false;
        }
        /* The first array holds the entries of the one stream. */
        if (item.kind == REPLY_ARRAY && !has_entries) {
            has_entries = true;
            item.integer = is_limited && count < item.integer ? count : item.integer;
        }
        reply_write(out, item);
        left += reply_child_count(&item);
    }
    return has_entries;
}

/* Reads one stream of an XREAD reply. `out_entries` are its encoded entries, without their count.
 */
static bool read_stream_part(struct reader *r, struct bytes *out_key, struct bytes *out_entries)
{
    struct reply_item key;
    struct reply_item item;
    if (!reply_read(r, &item) || !reply_read(r, &key) || !reply_read(r, &item)) {
        return false;
    }
    const uint8_t *start = r->at;
    for (uint64_t left = reply_child_count(&item); left > 0 && reply_read(r, &item); left--) {
        left += reply_child_count(&item);
    }
    *out_key = key.bytes;
    *out_entries = bytes_of(start, (size_t)(r->at - start));
    return true;
}

bool blocking_has_entries(struct bytes reply, struct bytes part)
{
    struct reader r = reader_of(reply);
    struct reader wanted = reader_of(part);
    struct reply_item item;
    struct bytes wanted_key;
    struct bytes wanted_entries;
    if (!reply_read(&r, &item) || item.kind != REPLY_ENTRIES || !reply_read(&wanted, &item) ||
        !read_stream_part(&wanted, &wanted_key, &wanted_entries)) {
        return false;
    }
    struct bytes key;
    struct bytes entries;
    while (read_stream_part(&r, &key, &entries)) {
        if (bytes_equal(key, wanted_key)) {
            return bytes_has_prefix(entries, wanted_entries);
        }
    }
    return false;
}

bool blocking_found_nothing(struct bytes reply)
{
    return reply.size > 0 && (reply.data[0] == REPLY_NIL || reply.data[0] == REPLY_NIL_ARRAY);
}

/* ---- conditions ---- */

bool condition_holds(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    while (reply_read(&r, &item)) {
        if (item.kind == REPLY_INTEGER && item.integer > 0) {
            return true;
        }
    }
    return false;
}

bool condition_fits(const struct request *condition)
{
    return condition->arg_count % 2 == 0 && condition->arg_count / 2 <= WAIT_KEYS_MAX &&
           condition->a >= WAIT_LIST && condition->a <= WAIT_CLAIM && condition->b >= 0 &&
           condition->b <= WAIT_DEMAND_MAX;
}

static int length_of(struct machine *machine, enum op op, struct bytes key, int64_t *out_length)
{
    const struct request request = {.op = op, .args = &key, .arg_count = 1};
    struct buf reply = {0};
    const int err = machine_operate(machine, &request, &reply);
    struct reader r = reader_of(buf_bytes(&reply));
    struct reply_item item = {0};
    *out_length = reply_read(&r, &item) && item.kind == REPLY_INTEGER ? item.integer : WAIT_FAILS;
    buf_deinit(&reply);
    return err;
}

int wait_supply(struct machine *machine,
                enum wait_kind kind,
                struct bytes key,
                struct bytes detail,
                struct supply *out_supply)
{
    *out_supply = (struct supply){0};
    int64_t *count = &out_supply->count;
    switch (kind) {
    case WAIT_LIST: return length_of(machine, OP_LLEN, key, count);
    case WAIT_SORTED_SET: return length_of(machine, command_rows[CMD_ZCARD].op, key, count);
    case WAIT_STREAM: return stream_has_entry_after(machine, key, detail, count);
    case WAIT_GROUP: return stream_count_undelivered(machine, key, detail, NULL, count);
    case WAIT_CLAIM: {
        struct reader r = reader_of(detail);
        const uint64_t idle_ms = read_u64(&r);
        return stream_count_claimable(machine, key, read_bytes(&r, reader_left(&r)), idle_ms, 0,
                                      out_supply);
    }
    case WAIT_LAST_ID: break;
    }
    return Q_OK;
}

int condition_peek(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct buf id = {0};
    int err = Q_OK;
    reply_array(reply, request->arg_count / 2);
    for (size_t i = 0; i < request->arg_count && err == Q_OK; i += 2) {
        struct supply supply;
        if (request->a == WAIT_LAST_ID) {
            buf_clear(&id);
            err = stream_print_last_id(machine, request->args[i], &id);
            reply_bulk(reply, buf_bytes(&id));
        } else {
            err = wait_supply(machine, (enum wait_kind)request->a, request->args[i],
                              request->args[i + 1], &supply);
            reply_integer(reply, supply.count);
        }
    }
    buf_deinit(&id);
    return err;
}
