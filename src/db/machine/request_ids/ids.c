/* Request ids make writes idempotent: the first reply to each id is kept in the replicated state
 * (Ongaro's Raft dissertation, section 6.3).
 *
 * An id is `<unix ms>-<name>`. Its time bounds how long it must be remembered: an id older than
 * what is kept is refused, never executed a second time.
 *
 * If an id's first request had a fingerprint (db/fingerprint.h), a request with the same id and
 * another fingerprint is refused. If either has none, the first reply is returned, as in release
 * 0.1.0.
 *
 * Each user has its own ids (db/text/request_id.h). id_store.c tells them apart.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "core/cluster/slot.h"
#include "db/machine/machine_private.h"
#include "db/machine/request_ids/id_window.h"
#include "db/pubsub/publication.h"
#include "db/text/request_id.h"
#include "db/types/encodings.h"

/* First byte of a row with a fingerprint; no reply begins with it. */
#define ROW_WITH_FINGERPRINT 'F'

static bool is_timely(uint64_t id_ms, uint64_t now_ms)
{
    return id_ms + ID_KEEP_MS >= now_ms && id_ms <= now_ms + ID_AHEAD_MS;
}

bool id_is_untimely_at(const struct machine *machine, struct bytes id, hlc_time stamp)
{
    return !is_timely(id_key_of(0, id).ms, shard_time_at(&machine->time, stamp));
}

bool ids_window_has(const struct machine *machine, const struct id_key *key)
{
    const uint64_t ms = key->ms;
    const uint64_t now = machine_ms(machine);
    const bool well_formed = key->name.size > 0;
    Q_MARK_IF(ID_TOO_OLD, well_formed && ms + ID_KEEP_MS < now);
    Q_MARK_IF(ID_AHEAD, well_formed && ms > now + ID_AHEAD_MS);
    return well_formed && is_timely(ms, now) && !shard_time_has_evicted(machine, ms);
}

bool ids_admit(const struct machine *machine,
               const struct id_key *key,
               bool is_repeat,
               struct buf *reply)
{
    if (ids_window_has(machine, key)) {
        return true;
    }
    if (is_repeat) {
        reply_error(reply, "OUTCOMEUNKNOWN",
                    "- an earlier try of this request was done, for some of the keys at least; its "
                    "id is too old to tell of the others, and nothing was done now");
    } else {
        reply_error(reply, "REQIDEXPIRED",
                    "the request id's time is outside the window kept; nothing was done");
    }
    return false;
}

struct id_row id_row_read(struct bytes contents)
{
    struct id_row row = {.reply = contents};
    if (contents.size > 0 && contents.data[0] == ROW_WITH_FINGERPRINT) {
        struct reader r = reader_of(contents);
        (void)read_u8(&r);
        row.fingerprint = read_u64(&r);
        row.version = read_u64(&r);
        row.reply = read_bytes(&r, reader_left(&r));
    }
    return row;
}

void id_row_write(const struct id_row *row, struct buf *out)
{
    if (row->fingerprint != 0) {
        buf_append_uint(out, ROW_WITH_FINGERPRINT, 1);
        buf_append_uint(out, row->fingerprint, 8);
        buf_append_uint(out, row->version, 8);
    }
    buf_append(out, row->reply);
}

bool ids_is_reused(const struct id_row *row, const struct request *request)
{
    return row->fingerprint != 0 && request->fingerprint != 0 &&
           row->fingerprint != request->fingerprint;
}

void ids_reply_reused(struct buf *reply)
{
    Q_MARK(ID_REUSED);
    reply_error(reply, "REQIDREUSED",
                "this request id was used for another operation or key; nothing was done");
}

/* Appends the first reply, with or without the key's version, as this try asks for it: the two
 * tries may have come through different interfaces. For these operations only a reply with a
 * version is an array. */
static void reply_again(const struct id_row *row, const struct request *request, struct buf *reply)
{
    struct reader r = reader_of(row->reply);
    struct reply_item item = {0};
    const bool has_version = reply_read(&r, &item) && item.kind == REPLY_ARRAY;
    const bool wants_version = (request->flags & REQUEST_SAY_VERSION) != 0;
    if (row->fingerprint == 0 || !request_takes_version(request) || has_version == wants_version) {
        buf_append(reply, row->reply);
    } else if (wants_version) {
        reply_array(reply, 2);
        buf_append(reply, row->reply);
        reply_integer(reply, (int64_t)row->version);
    } else {
        const uint8_t *from = r.at;
        (void)reply_read(&r, &item);
        buf_append(reply, bytes_of(from, (size_t)(r.at - from)));
    }
}

/* Sets `out_answered` if a reply was appended, from the row or as a refusal; the request must then
 * not run. */
static int look_up_id(struct machine *machine,
                      const struct request *request,
                      const struct id_key *key,
                      struct buf *reply,
                      bool *out_answered)
{
    *out_answered = true;
    struct value row;
    const int err = id_store_find(machine, key, &row);
    if (err != Q_OK) {
        return err;
    }
    const struct id_row first = id_row_read(row.contents);
    if (row.exists && ids_is_reused(&first, request)) {
        ids_reply_reused(reply);
    } else if (row.exists) {
        Q_MARK(ID_ANSWERED);
        const size_t start = buf_size(reply);
        reply_again(&first, request, reply);
        publications_mark_repeated(reply, start);
    } else {
        *out_answered = !ids_admit(machine, key, false, reply);
    }
    value_release(machine, &row);
    return Q_OK;
}

void ids_remember(struct machine *machine,
                  const struct id_key *key,
                  const struct id_row *row,
                  bool may_pack)
{
    Q_CHECK(key->name.size > 0);
    struct buf *contents = &machine->ids.contents;
    id_row_write(row, contents);
    machine_fail(machine, id_store_add(machine, key, buf_bytes(contents), may_pack));
    buf_clear(contents);
}

/* Stores a WITHDRAWN reply for a request that has not arrived, so that it cannot run after
 * Q.OUTCOME has answered `never`. */
static void withdraw_id(struct machine *machine, const struct id_key *key)
{
    struct buf row = {0};
    ids_reply_withdrawn(&row);
    ids_remember(machine, key, &(struct id_row){.reply = buf_bytes(&row)}, false);
    buf_deinit(&row);
}

void ids_reply_withdrawn(struct buf *reply)
{
    reply_error(reply, "WITHDRAWN",
                "Q.OUTCOME was asked for this request id before the request came, and has said "
                "that it never happens; nothing was done now");
}

bool ids_is_withdrawn(struct bytes row)
{
    return reply_is_error(row, "WITHDRAWN");
}

static struct id_key key_of_request(const struct request *request)
{
    return id_key_of(slot_of_key(request_first_key(request)), request->request_id);
}

/* Replies to Q.OUTCOME with the outcome of the write with this id. A write that has not arrived by
 * now will never run. */
int ids_reply_outcome(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct id_key key = key_of_request(request);
    struct value row;
    const int err = id_store_find(machine, &key, &row);
    if (err != Q_OK) {
        return err;
    }
    const bool is_done = row.exists && !ids_is_withdrawn(row.contents);
    const bool is_known = row.exists || ids_window_has(machine, &key);
    reply_array(reply, 2);
    reply_status(reply, is_done ? "done" : is_known ? "never" : "expired");
    if (is_done) {
        buf_append(reply, id_row_read(row.contents).reply);
    } else {
        reply_nil(reply);
    }
    if (!row.exists && is_known) {
        Q_MARK(ID_WITHDRAWN);
        withdraw_id(machine, &key);
    }
    value_release(machine, &row);
    return Q_OK;
}

int ids_look_up(struct machine *machine,
                const struct request *request,
                struct buf *reply,
                bool *out_is_answered)
{
    const struct id_key key = key_of_request(request);
    return look_up_id(machine, request, &key, reply, out_is_answered);
}

static int remember_reply(struct machine *machine,
                          const struct request *request,
                          const struct id_key *key,
                          struct bytes reply)
{
    struct id_row row = {.fingerprint = request->fingerprint, .reply = reply};
    const int err = row.fingerprint != 0 && request_takes_version(request)
                        ? key_read_version(machine, request_first_key(request), &row.version)
                        : Q_OK;
    if (machine->shares_version && row.version != 0) {
        row.version = 1; /* No condition may take it for the key's present version. */
    }
    if (err == Q_OK) {
        ids_remember(machine, key, &row, (request->flags & REQUEST_PACK_ID) != 0);
    }
    return err;
}

int ids_remember_reply(struct machine *machine, const struct request *request, struct bytes reply)
{
    const struct id_key key = key_of_request(request);
    return remember_reply(machine, request, &key, reply);
}

/* *out_has_run tells whether the request was new. */
static int apply_with_id(struct machine *machine,
                         const struct request *request,
                         struct buf *reply,
                         bool *out_has_run)
{
    const struct id_key key = key_of_request(request);
    bool answered = false;
    int err = look_up_id(machine, request, &key, reply, &answered);
    *out_has_run = !answered;
    if (err != Q_OK || answered) {
        return err;
    }
    const size_t before = buf_size(reply);
    err = machine_operate(machine, request, reply);
    const struct bytes all = buf_bytes(reply);
    return err != Q_OK ? err
                       : remember_reply(machine, request, &key,
                                        bytes_of(all.data + before, all.size - before));
}

int ids_apply_once(struct machine *machine, const struct request *request, struct buf *reply)
{
    bool has_run = false;
    return ids_are_many(request) ? ids_apply_many(machine, request, reply)
                                 : apply_with_id(machine, request, reply, &has_run);
}

int ids_apply(struct machine *machine, const struct request *request, struct buf *reply)
{
    bool has_run = true;
    const int err = op_has(request->op, COMMAND_PASSES_ID)
                        ? machine_operate(machine, request, reply)
                    : request->op == OP_OUTCOME ? ids_reply_outcome(machine, request, reply)
                    : ids_are_many(request)     ? ids_apply_many(machine, request, reply)
                                                : apply_with_id(machine, request, reply, &has_run);
    if (err == Q_OK && has_run) {
        const struct id_key key = id_key_of(0, request->request_id);
        ids_evict(machine,
                  key.name.size > 0 ? key.ms : UINT64_MAX); /* A malformed id has no row. */
    }
    return err;
}

int ids_take(struct machine *machine, struct bytes row_key, struct bytes reply)
{
    const size_t prefix = 4 + 1 + 2;
    if (row_key.size <= prefix) {
        return Q_EPROTO;
    }
    const uint16_t slot = (uint16_t)(row_key.data[5] << 8 | row_key.data[6]);
    const struct id_key key =
        id_key_of(slot, bytes_of(row_key.data + prefix, row_key.size - prefix));
    const bool is_sound = key.name.size > 0 && key.id.size <= REQUEST_ID_OWNED_SIZE_MAX;
    return is_sound ? id_store_take(machine, &key, reply) : Q_EPROTO;
}

bool parse_outcome(struct parse *parse)
{
    if (!request_id_is_sound(parse->args[2])) {
        return parse_refuse(parse->error,
                            "the id must be the REQID of a write: <unix ms>-<1 to 40 of A-Z a-z "
                            "0-9 _ ->");
    }
    parse->request->request_id = parse->args[2];
    parse->request->arg_count = 1;
    return true;
}
