/* The string type and the commands that read or replace whole strings or read ranges. edit.c has
 * the commands that modify strings. */
#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/text/version_text.h"
#include "db/types/encodings.h"
#include "db/types/key/expire.h"
#include "db/types/stream/watch.h"
#include "db/types/string/chunks.h"
#include "db/types/string/string_value.h"

#include <stdio.h>

const struct type type_string = {.tag = VALUE_STRING,
                                 .tree_tag = VALUE_STRING_TREE,
                                 .name = "string",
                                 .length = chunks_size,
                                 .encoding = "raw",
                                 .scan_flag = REQUEST_SCAN_STRING,
                                 .record = RECORD_STRING};

static void write_value(struct machine *machine,
                        struct bytes key,
                        const struct value_header *header,
                        struct bytes contents)
{
    if (key_row_put(machine, key, header, contents)) {
        notify_created(machine, key);
    }
}

void string_write(struct machine *machine,
                  struct bytes key,
                  struct bytes contents,
                  uint64_t expires_ms)
{
    const struct value_header header = {
        .type = VALUE_STRING, .hlc = machine->entry_hlc, .expires_ms = expires_ms};
    write_value(machine, key, &header, contents);
}

void value_rewrite(struct machine *machine, struct bytes key, const struct value *value)
{
    const struct value_header header = {.type = value->type,
                                        .hlc = machine->entry_hlc,
                                        .expires_ms = value->expires_ms,
                                        .field_times = value->field_times};
    write_value(machine, key, &header, value->contents);
}

/* Writes a stored stream under a new name or expiry time, with its watch field cleared
 * (stream/watch.h). */
Q_NOINLINE static void rewrite_stream(struct machine *machine,
                                      struct bytes key,
                                      const struct value_header *header,
                                      struct bytes stored)
{
    struct buf contents = {0};
    stream_clear_watch_version(stored, &contents);
    write_value(machine, key, header, buf_bytes(&contents));
    buf_deinit(&contents);
}

void value_write_timed(struct machine *machine,
                       struct bytes key,
                       const struct value *old,
                       const struct value *value,
                       uint64_t own_ms)
{
    const struct field_times *times = &value->field_times;
    const struct value_header header = {.type = value->type,
                                        .hlc = machine->entry_hlc,
                                        .expires_ms = field_times_end(times, own_ms),
                                        .field_times = {times->due_ms, times->last_ms, own_ms}};
    expiry_move(machine, key, old->expires_ms, header.expires_ms);
    field_expiry_move(machine, key, old->field_times.due_ms, header.field_times.due_ms);
    if (value->exists && value->type == VALUE_STREAM_TREE) {
        rewrite_stream(machine, key, &header, value->contents);
    } else {
        write_value(machine, key, &header, value->contents);
    }
}

static int reply_value(struct string *string, const void *parsed, struct buf *reply)
{
    (void)parsed;
    return string_fits_reply(string, string->size, reply) ? reply_string(string, reply) : Q_OK;
}

Q_FLATTEN int string_get(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], reply_value, NULL, reply);
}

/* Whether the SET has an expiry time that has already passed. */
static bool set_is_over(struct machine *machine, const struct request *request)
{
    return (request->flags & REQUEST_EXPIRES) != 0 &&
           expiry_has_passed(machine, expiry_of_request(machine, request));
}

/* Whether a string may overwrite a key without reading the old value first. */
static bool may_write_blindly(const struct machine *machine)
{
    return !machine_has_trees(machine) && machine->meta.list_count == 0 &&
           machine->meta.expiring_count == 0;
}

/* Checks whether the conditions of a SET hold for the current value. */
static int set_may_write(const struct request *request, struct string *old, bool *out_may)
{
    *out_may = (request->flags & (old->value.exists ? REQUEST_NX : REQUEST_XX)) == 0;
    if (!*out_may || (request->flags & REQUEST_IFEQ) == 0) {
        return Q_OK;
    }
    return string_meets(old, request->b, request->args[2], out_may);
}

/* Replaces the old value with the string of a SET. If the new expiry time has already passed, only
 * removes the old value. Returns Q_OK or the engine's error. */
static int set_write(struct machine *machine,
                     const struct request *request,
                     const struct value *old)
{
    const struct bytes key = request->args[0];
    if (set_is_over(machine, request)) {
        Q_MARK(MACHINE_SET_EXPIRED);
        return old->exists ? key_remove(machine, key, old) : Q_OK;
    }
    uint64_t expires_ms = (request->flags & REQUEST_KEEP_TTL) != 0 ? old->expires_ms : 0;
    if ((request->flags & REQUEST_EXPIRES) != 0) {
        expires_ms = (uint64_t)expiry_of_request(machine, request);
    }
    uint64_t before_ms = old->expires_ms;
    if (old->exists && old->type != VALUE_STRING) {
        Q_MARK(MACHINE_LIST_OVERWRITTEN);
        const int err = key_remove(machine, key, old);
        if (err != Q_OK) {
            return err;
        }
        before_ms = 0;
    }
    expiry_move(machine, key, before_ms, expires_ms);
    string_write(machine, key, request->args[1], expires_ms);
    return Q_OK;
}

static int set_over(struct string *old, const struct request *request, struct buf *reply)
{
    const bool returns_old = (request->flags & REQUEST_RETURN_OLD) != 0;
    const bool compares = (request->flags & REQUEST_IFEQ) != 0;
    if (old->is_wrong_type && (returns_old || compares)) {
        reply_wrong_type(reply);
        return Q_OK;
    }
    if ((compares && !string_can_compare(old, request->b, request->args[2], reply)) ||
        (returns_old && !string_fits_reply(old, old->size, reply))) {
        return Q_OK;
    }
    bool writes = false;
    int err = set_may_write(request, old, &writes);
    Q_MARK_IF(MACHINE_CONDITION_FAILED, !writes);
    if (err == Q_OK && returns_old) {
        err = reply_string(old, reply);
    } else if (writes) {
        reply_status(reply, "OK");
    } else {
        reply_nil(reply);
    }
    return err == Q_OK && writes ? set_write(old->machine, request, &old->value) : err;
}

/* A SET whose options refer to the old value. */
Q_NOINLINE static int set_with_old(struct machine *machine,
                                   const struct request *request,
                                   struct buf *reply)
{
    struct string old;
    int err = string_open(machine, request->args[0], &old);
    err = err == Q_OK ? set_over(&old, request, reply) : err;
    string_close(&old);
    return err;
}

Q_FLATTEN int string_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    const uint32_t needs_old =
        REQUEST_NX | REQUEST_XX | REQUEST_RETURN_OLD | REQUEST_IFEQ | REQUEST_KEEP_TTL;
    if ((request->flags & needs_old) != 0) {
        return set_with_old(machine, request, reply);
    }
    struct value old = {0};
    const bool is_blind = may_write_blindly(machine) && !set_is_over(machine, request);
    int err = is_blind ? Q_OK : value_read(machine, request->args[0], &old);
    if (err == Q_OK) {
        reply_status(reply, "OK");
        err = set_write(machine, request, &old);
    }
    value_release(machine, &old);
    return err;
}

static int get_length(struct string *string, const void *parsed, struct buf *reply)
{
    (void)parsed;
    reply_integer(reply, (int64_t)string->size);
    return Q_OK;
}

int string_length(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], get_length, NULL, reply);
}

static int get_digest(struct string *string, const void *parsed, struct buf *reply)
{
    (void)parsed;
    if (!string->value.exists) {
        reply_nil(reply);
        return Q_OK;
    }
    char digest[DIGEST_TEXT_SIZE + 1];
    uint64_t hash = 0;
    const int err = string_hash(string, &hash);
    (void)snprintf(digest, sizeof digest, "%016llx", (unsigned long long)hash);
    reply_bulk(reply, bytes_of_text(digest));
    return err;
}

int string_digest(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], get_digest, NULL, reply);
}

/* Returns the size of the part that GETRANGE selects from a string of `string_size` bytes, and its
 * offset in *out_offset. */
static size_t range_size(size_t string_size, const struct request *range, size_t *out_offset)
{
    const int64_t size = (int64_t)string_size;
    int64_t start = range->a < 0 ? range->a + size : range->a;
    int64_t end = range->b < 0 ? range->b + size : range->b;
    /* As in Redis, two negative indexes with start > end select nothing, even if clamping would
     * make them equal. */
    const bool crossed = range->a < 0 && range->b < 0 && range->a > range->b;
    start = start < 0 ? 0 : start;
    end = end < 0 ? 0 : end;
    end = end >= size ? size - 1 : end;
    *out_offset = (size_t)start;
    return crossed || start > end ? 0 : (size_t)(end - start + 1);
}

struct bytes string_part(struct bytes value, const struct request *range)
{
    size_t offset = 0;
    const size_t size = range_size(value.size, range, &offset);
    return bytes_part(value, offset, size);
}

static int get_range(struct string *string, const void *parsed, struct buf *reply)
{
    size_t offset = 0;
    const size_t size = range_size(string->size, parsed, &offset);
    return string_fits_reply(string, size, reply) ? reply_string_part(string, offset, size, reply)
                                                  : Q_OK;
}

int string_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], get_range, request, reply);
}

/* Whether the reply of MGET, which begins at `head`, has room for a large bitmap. If not, TOOBIG
 * replaces it. */
Q_NOINLINE static bool has_room_for(const struct string *bitmap, size_t head, struct buf *reply)
{
    struct buf error = {0};
    const bool fits = string_fits_reply(bitmap, bitmap->size, &error);
    if (!fits) {
        buf_chop_to(reply, head);
        buf_append(reply, buf_bytes(&error));
    }
    buf_deinit(&error);
    return fits;
}

int string_get_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    const size_t head = buf_size(reply);
    reply_array(reply, request->arg_count);
    const size_t start = buf_size(reply);
    for (size_t i = 0; i < request->arg_count; i++) {
        struct string string;
        int err = string_open(machine, request->args[i], &string);
        const bool fits = !is_large_bitmap(string.size) || has_room_for(&string, head, reply);
        err = err == Q_OK && fits ? reply_string(&string, reply) : err;
        string_close(&string);
        if (err != Q_OK || !fits) {
            return err;
        }
        if (buf_size(reply) - start > REPLY_SIZE_MAX) {
            return Q_OK; /* machine_read replaces the reply by an error. */
        }
    }
    return Q_OK;
}

/* Checks whether any key of the request's key-value pairs exists. */
static int any_exists(struct machine *machine, const struct request *request, bool *out_exists)
{
    *out_exists = false;
    for (size_t i = 0; i + 1 < request->arg_count && !*out_exists; i += 2) {
        struct value value;
        const int err = value_read(machine, request->args[i], &value);
        if (err != Q_OK) {
            return err;
        }
        *out_exists = value.exists;
        value_release(machine, &value);
    }
    return Q_OK;
}

int string_set_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    bool exists = false;
    if ((request->flags & REQUEST_NX) != 0) {
        const int err = any_exists(machine, request, &exists);
        if (err != Q_OK) {
            return err;
        }
    }
    if (exists) {
        reply_nil(reply);
        return Q_OK;
    }
    for (size_t i = 0; i + 1 < request->arg_count; i += 2) {
        if (!may_write_blindly(machine)) {
            struct value old;
            int err = value_read(machine, request->args[i], &old);
            if (err == Q_OK && old.exists && (old.type != VALUE_STRING || old.expires_ms != 0)) {
                err = key_remove(machine, request->args[i], &old);
            }
            value_release(machine, &old);
            if (err != Q_OK) {
                return err;
            }
        }
        string_write(machine, request->args[i], request->args[i + 1], 0);
    }
    reply_status(reply, "OK");
    return Q_OK;
}

/* ---- parsers (encodings.h) ---- */

int64_t condition_named(struct bytes word)
{
    static const char *const names[] = {"IFEQ", "IFNE", "IFDEQ", "IFDNE"};
    int64_t condition = CONDITION_NOT | CONDITION_DIGEST;
    while (condition >= 0 && !bytes_equal_word(word, names[condition])) {
        condition--;
    }
    return condition;
}

static bool take_version(struct parse *parse, struct bytes text)
{
    if (version_parse(text, &parse->request->b)) {
        return true;
    }
    return parse_refuse(parse->error,
                        "IFVERSION takes a version that WITHMETA returned in this keyspace");
}

/* Parses one option of SET at args[*at], and advances *at past it. */
static bool set_option(struct parse *parse, size_t *at)
{
    const uint32_t conditions = REQUEST_NX | REQUEST_XX | REQUEST_IFEQ | REQUEST_IF_VERSION;
    const struct bytes option = parse->args[(*at)++];
    const int64_t condition = *at < parse->arg_count ? condition_named(option) : -1;
    uint32_t flag = 0;
    if (bytes_equal_word(option, "GET")) {
        parse->request->flags |= REQUEST_RETURN_OLD;
        return true;
    }
    if (bytes_equal_word(option, "NX")) {
        flag = REQUEST_NX;
    } else if (bytes_equal_word(option, "XX")) {
        flag = REQUEST_XX;
    } else if (condition >= 0 &&
               (parse->request->arg_count == 2 || condition == parse->request->b)) {
        flag = REQUEST_IFEQ;
        parse->request->b = condition;
        /* args[3] may be overwritten: it is this option or an earlier one, so it was already
         * read. */
        parse->args[3] = parse->args[(*at)++];
        parse->request->arg_count = 3;
    } else if (bytes_equal_word(option, "IFVERSION") && *at < parse->arg_count) {
        flag = REQUEST_IF_VERSION;
        if (!take_version(parse, parse->args[(*at)++])) {
            return false;
        }
    }
    /* As in Redis, the same condition may be repeated. */
    if (flag == 0 || (parse->request->flags & conditions & (~flag | REQUEST_IF_VERSION)) != 0) {
        return parse_syntax_error(parse->error);
    }
    parse->request->flags |= flag;
    return true;
}

bool parse_set(struct parse *parse)
{
    struct parsed_expiry expiry = {0};
    parse->request->arg_count = 2;
    if (parse->arg_count == 3) {
        return true;
    }
    for (size_t at = 3; at < parse->arg_count;) {
        if (!parse_expiry_option(parse, &at, &expiry) && !set_option(parse, &at)) {
            return false;
        }
    }
    /* With IFVERSION and GET, a nil reply could mean either "no old value" or "not written". */
    const uint32_t both = REQUEST_IF_VERSION | REQUEST_RETURN_OLD;
    if ((parse->request->flags & both) == both) {
        return parse_syntax_error(parse->error);
    }
    return parse_expiry_finish(parse, &expiry);
}
