/* Commands on the entries of a stream: XADD, XTRIM, XSETID, XLEN, XRANGE and XREVRANGE. */
#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/types/stream/delete.h"

#define TRIM_LIMIT_DEFAULT 10000 /* The default LIMIT of an approximate trim ("~"). */

/* ---- XADD, XTRIM ---- */

enum trim_by { TRIM_NONE, TRIM_BY_LENGTH, TRIM_BY_ID };

struct trim {
    stream_id min_id;
    int64_t length_max;
    int64_t limit; /* 0 = none. */
    enum trim_by by;
    enum delete_policy policy;
    bool is_approximate;
    bool has_limit;
};

/* Parses MAXLEN or MINID at args[*at], which is followed by at least one word. */
static bool parse_threshold(const struct request *request,
                            size_t *at,
                            struct trim *trim,
                            struct buf *error)
{
    if (trim->by != TRIM_NONE) {
        return parse_refuse(
            error, "syntax error, MAXLEN and MINID options at the same time are not compatible");
    }
    trim->by = bytes_equal_word(request->args[(*at)++], "MAXLEN") ? TRIM_BY_LENGTH : TRIM_BY_ID;
    if (*at + 1 < request->arg_count) {
        trim->is_approximate = bytes_equal_word(request->args[*at], "~");
        *at += trim->is_approximate || bytes_equal_word(request->args[*at], "=") ? 1 : 0;
    }
    const struct bytes threshold = request->args[(*at)++];
    if (trim->by == TRIM_BY_ID) {
        return parse_stream_id(threshold, &trim->min_id, error);
    }
    return parse_integer(threshold, &trim->length_max, error) &&
           (trim->length_max >= 0 || parse_refuse(error, "The MAXLEN argument must be >= 0."));
}

/* Parses the trimming options from args[*at] on, and advances *at past them. */
static bool parse_trim(const struct request *request,
                       size_t *at,
                       struct trim *trim,
                       struct buf *error)
{
    bool is_good = true;
    while (is_good && *at < request->arg_count) {
        const struct bytes word = request->args[*at];
        const bool has_value = *at + 1 < request->arg_count;
        if (has_value && (bytes_equal_word(word, "MAXLEN") || bytes_equal_word(word, "MINID"))) {
            is_good = parse_threshold(request, at, trim, error);
        } else if (has_value && bytes_equal_word(word, "LIMIT")) {
            is_good = parse_integer(request->args[*at + 1], &trim->limit, error) &&
                      (trim->limit >= 0 || parse_refuse(error, "The LIMIT argument must be >= 0."));
            trim->has_limit = true;
            *at += 2;
        } else if (delete_policy_take(word, &trim->policy)) {
            (*at)++;
        } else {
            break;
        }
    }
    return is_good;
}

static bool check_trim(const struct trim *trim, bool is_needed, struct buf *error)
{
    if (trim->by == TRIM_NONE && trim->limit > 0) {
        return parse_refuse(
            error, "syntax error, LIMIT cannot be used without specifying a trimming strategy");
    }
    if (trim->by == TRIM_NONE && is_needed) {
        return parse_refuse(error, "syntax error, XTRIM must be called with a trimming strategy");
    }
    return !trim->has_limit || trim->is_approximate ||
           parse_refuse(error, "syntax error, LIMIT cannot be used without the special ~ option");
}

/* Returns the number of entries in a block, the unit of an approximate trim. Redis also ends a
 * block at STREAM_BLOCK_BYTES; here the oldest entry's size stands for all. */
static uint64_t block_entries(struct stream *stream)
{
    struct stream_entry oldest;
    if (!stream->machine->follows_version_3 || !stream_entry_at(stream, 0, &oldest)) {
        return STREAM_BLOCK_ENTRIES;
    }
    const size_t fitting = STREAM_BLOCK_BYTES / (oldest.fields.size + 1);
    return fitting == 0 ? 1 : fitting < STREAM_BLOCK_ENTRIES ? fitting : STREAM_BLOCK_ENTRIES;
}

/* Rounds down to whole blocks, which are counted from the first entry ever added. A stream that is
 * trimmed on every XADD then has its first pages rewritten once for each block. */
static uint64_t whole_blocks(struct stream *stream, uint64_t count)
{
    const uint64_t length = stream_length(stream);
    const uint64_t gone = (uint64_t)stream->state.entries_added - length;
    const uint64_t spare = (gone + count) % block_entries(stream);
    return count == length ? count : count > spare ? count - spare : 0;
}

/* Removes as many of the `excess` entries as the limit and the policy allow. Returns how many. */
static uint64_t remove_excess(struct stream *stream,
                              const struct trim *trim,
                              uint64_t excess,
                              struct work *work)
{
    const uint64_t limit = trim->has_limit ? (uint64_t)trim->limit : TRIM_LIMIT_DEFAULT;
    uint64_t count = trim->is_approximate && limit > 0 && limit < excess ? limit : excess;
    if (trim->policy == DELETE_ACKED) {
        /* MAXLEN removes newer entries in place of those that must stay. */
        const uint64_t candidates = trim->by == TRIM_BY_ID ? excess : stream_length(stream);
        return stream_remove_acknowledged(stream, candidates, count, trim->is_approximate, work);
    }
    if (trim->policy == DELETE_DELREF) {
        stream_unreference_oldest(stream, count, work);
    } else if (trim->is_approximate) {
        count = whole_blocks(stream, count);
    }
    if (count > 0) {
        tree_remove_range(&stream->collection.trees[STREAM_ENTRIES], 0, count);
    }
    return count;
}

/* Trims the stream, and returns the number of entries removed. */
static uint64_t trim_entries(struct stream *stream, const struct trim *trim, struct work *work)
{
    uint64_t count = 0;
    if (trim->by == TRIM_BY_ID) {
        count =
            stream_entries_in(stream, (struct stream_interval){trim->min_id, STREAM_ID_MAX}).from;
    } else if (trim->by == TRIM_BY_LENGTH && stream_length(stream) > (uint64_t)trim->length_max) {
        count = stream_length(stream) - (uint64_t)trim->length_max;
    }
    count = count > 0 ? remove_excess(stream, trim, count, work) : 0;
    if (count > 0) {
        notify_event(stream->machine, "xtrim", stream->key);
        stream->is_changed = true;
    }
    return count;
}

int stream_trim(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct trim trim = {0};
    size_t at = 1;
    if (!parse_trim(request, &at, &trim, reply) ||
        (at < request->arg_count && !parse_syntax_error(reply)) ||
        !check_trim(&trim, true, reply)) {
        return Q_OK;
    }
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        struct work work = {.machine = machine};
        const uint64_t count = trim_entries(&stream, &trim, &work);
        if (stream_work_fits(&stream, &work, buf_size(reply), reply)) {
            reply_integer(reply, (int64_t)count);
        }
    }
    return stream_close(&stream);
}

struct addition {
    struct trim trim;
    stream_id id; /* The parts of the id that XADD gave. */
    const struct bytes *fields;
    size_t field_count;
    bool has_ms;
    bool has_sequence;
    bool needs_stream;
};

/* Parses the id argument of XADD: a full id, "ms-*" or "*". */
static bool parse_new_id(struct bytes text, struct addition *addition, struct buf *error)
{
    if (bytes_equal_word(text, "*")) {
        return true;
    }
    const bool is_open = text.size > 2 && text.data[text.size - 1] == '*' &&
                         memchr(text.data, '-', text.size) == text.data + text.size - 2;
    addition->has_ms = true;
    addition->has_sequence = !is_open;
    return parse_stream_id(bytes_of(text.data, text.size - (is_open ? 2 : 0)), &addition->id,
                           error);
}

static bool check_fields(const struct addition *addition, struct buf *error)
{
    if (addition->field_count == 0 || addition->field_count % 2 != 0) {
        return parse_refuse(error, "wrong number of arguments for 'xadd' command");
    }
    size_t size = 0;
    for (size_t i = 0; i < addition->field_count; i++) {
        size += 4 + addition->fields[i].size;
    }
    if (size > STREAM_ENTRY_SIZE_MAX) {
        reply_error(error, "TOOBIG", "a stream entry may have at most %zu bytes",
                    STREAM_ENTRY_SIZE_MAX);
    }
    return size <= STREAM_ENTRY_SIZE_MAX;
}

/* Parses the options of XADD, and advances *at past them. */
static bool parse_options(const struct request *request,
                          size_t *at,
                          struct addition *addition,
                          struct buf *error)
{
    for (; parse_trim(request, at, &addition->trim, error); (*at)++) {
        if (*at == request->arg_count || !bytes_equal_word(request->args[*at], "NOMKSTREAM")) {
            return true;
        }
        addition->needs_stream = true;
    }
    return false;
}

static bool parse_addition(const struct request *request,
                           struct addition *addition,
                           struct buf *error)
{
    size_t at = 1;
    if (!parse_options(request, &at, addition, error)) {
        return false;
    }
    if (at < request->arg_count && !parse_new_id(request->args[at++], addition, error)) {
        return false;
    }
    addition->fields = request->args + at;
    addition->field_count = request->arg_count - at;
    return check_trim(&addition->trim, false, error) && check_fields(addition, error) &&
           (!addition->has_sequence || addition->id > 0 ||
            parse_refuse(error, "The ID specified in XADD must be greater than 0-0"));
}

static bool choose_id(const struct stream *stream,
                      const struct addition *addition,
                      stream_id *out_id,
                      struct buf *error)
{
    const stream_id last_id = stream->state.last_id;
    if (last_id == STREAM_ID_MAX) {
        return parse_refuse(
            error, "The stream has exhausted the last possible ID, unable to add more items");
    }
    const stream_id wanted =
        addition->has_ms ? addition->id : stream_id_of((uint64_t)stream_now_ms(stream), 0);
    *out_id = wanted > last_id ? wanted : last_id + 1;
    const bool is_as_given =
        addition->has_sequence ? *out_id == wanted
                               : !addition->has_ms || stream_id_ms(*out_id) == stream_id_ms(wanted);
    return is_as_given ||
           parse_refuse(
               error,
               "The ID specified in XADD is equal or smaller than the target stream top item");
}

static void add_entry(struct stream *stream, const struct addition *addition, struct buf *reply)
{
    struct stream_entry entry = {0};
    if (addition->needs_stream && !stream->collection.exists) {
        reply_nil(reply);
        return;
    }
    if (!choose_id(stream, addition, &entry.id, reply)) {
        return;
    }
    struct buf fields = {0};
    for (size_t i = 0; i < addition->field_count; i++) {
        buf_append_sized(&fields, addition->fields[i]);
    }
    entry.fields = buf_bytes(&fields);
    stream_entry_put(stream, &entry);
    buf_deinit(&fields);
    stream->state.last_id = entry.id;
    stream->state.entries_added += stream->state.entries_added < INT64_MAX ? 1 : 0;
    notify_event(stream->machine, "xadd", stream->key);
    struct work work = {.machine = stream->machine};
    (void)trim_entries(stream, &addition->trim, &work);
    if (stream_work_fits(stream, &work, buf_size(reply), reply)) {
        reply_stream_id(reply, entry.id);
    }
}

int stream_add(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct addition addition = {0};
    if (!parse_addition(request, &addition, reply)) {
        return Q_OK;
    }
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        add_entry(&stream, &addition, reply);
    }
    return stream_close(&stream);
}

/* ---- XSETID ---- */

/* Parses the arguments of XSETID. entries_added stays negative, and max_deleted_id 0, unless they
 * are given. */
static bool parse_state(const struct request *request,
                        struct stream_state *state,
                        struct buf *error)
{
    bool is_good = parse_stream_id(request->args[1], &state->last_id, error);
    for (size_t at = 2; at < request->arg_count && is_good; at += 2) {
        const struct bytes *words = request->args + at;
        const bool has_value = at + 1 < request->arg_count;
        if (has_value && bytes_equal_word(words[0], "ENTRIESADDED")) {
            is_good = parse_integer(words[1], &state->entries_added, error) &&
                      (state->entries_added >= 0 ||
                       parse_refuse(error, "entries_added must be positive"));
        } else if (has_value && bytes_equal_word(words[0], "MAXDELETEDID")) {
            is_good = parse_stream_id(words[1], &state->max_deleted_id, error) &&
                      (state->max_deleted_id <= state->last_id ||
                       parse_refuse(error, "The ID specified in XSETID is smaller than the "
                                           "provided max_deleted_entry_id"));
        } else {
            is_good = parse_syntax_error(error);
        }
    }
    return is_good;
}

static const char *set_state(struct stream *stream, const struct stream_state *wanted)
{
    if (!stream->collection.exists) {
        return "no such key";
    }
    if (stream->machine->follows_version_4 && wanted->last_id < stream->state.max_deleted_id) {
        return "The ID specified in XSETID is smaller than current max_deleted_entry_id";
    }
    if (wanted->last_id < stream_top_id(stream)) {
        return "The ID specified in XSETID is smaller than the target stream top item";
    }
    if (wanted->entries_added >= 0 && (uint64_t)wanted->entries_added < stream_length(stream)) {
        return "The entries_added specified in XSETID is smaller than the target stream length";
    }
    stream->state.last_id = wanted->last_id;
    if (wanted->entries_added >= 0) {
        stream->state.entries_added = wanted->entries_added;
    }
    if (wanted->max_deleted_id > 0) {
        stream->state.max_deleted_id = wanted->max_deleted_id;
    }
    stream->is_changed = true;
    return NULL;
}

int stream_set_id(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct stream_state wanted = {.entries_added = -1};
    if (!parse_state(request, &wanted, reply)) {
        return Q_OK;
    }
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        const char *refusal = set_state(&stream, &wanted);
        if (refusal != NULL) {
            reply_error(reply, "ERR", "%s", refusal);
        } else {
            reply_status(reply, "OK");
        }
    }
    return stream_close(&stream);
}

/* ---- XLEN, XRANGE, XREVRANGE ---- */

int stream_count(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        reply_integer(reply, (int64_t)stream_length(&stream));
    }
    return stream_close(&stream);
}

int stream_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool is_backwards = request->op == command_rows[CMD_XREVRANGE].op;
    const struct bytes *args = request->args;
    struct stream_interval interval;
    int64_t count = INT64_MAX;
    bool is_good = parse_stream_interval(args[is_backwards ? 2 : 1], args[is_backwards ? 1 : 2],
                                         &interval, reply);
    for (size_t at = 3; at < request->arg_count && is_good; at += 2) {
        is_good = at + 1 < request->arg_count && bytes_equal_word(args[at], "COUNT")
                      ? parse_integer(args[at + 1], &count, reply)
                      : parse_syntax_error(reply);
    }
    if (!is_good) {
        return Q_OK;
    }
    struct stream stream;
    const size_t start = buf_size(reply);
    const bool is_open = stream_open(&stream, machine, args[0], reply);
    if (is_open && count <= 0 && stream.collection.exists) {
        reply_nil_array(reply);
    } else if (is_open) {
        reply_stream_entries(&stream, stream_entries_in(&stream, interval), (uint64_t)count,
                             is_backwards, reply);
        (void)stream_reply_fits(&stream, start, reply);
    }
    return stream_close(&stream);
}
