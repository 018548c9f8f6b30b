/* Commands that change pending entries: XACK, XNACK, XCLAIM and XAUTOCLAIM. */
#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/types/stream/delete.h"
#include "db/types/stream/group.h"

#define AUTOCLAIM_COUNT_DEFAULT 100
#define AUTOCLAIM_COUNT_MAX     (INT64_MAX / 16) /* The most that Redis accepts. */
#define AUTOCLAIM_LOOKS         10 /* Pending entries looked at, for each one asked for. */

static bool refuse_option(const char *command, struct bytes word, struct buf *error)
{
    reply_error(error, "ERR", "Unrecognized %s option '%.*s'", command, (int)word.size,
                word.size > 0 ? (const char *)word.data : "");
    return false;
}

int stream_acknowledge(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct stream_group group;
    if (!parse_stream_name(request->args[1], &group.name, reply) ||
        !check_stream_ids(request->args + 2, request->arg_count - 2, reply)) {
        return Q_OK;
    }
    notify_no_event(machine);
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        int64_t count = 0;
        for (size_t i = 2; i < request->arg_count; i++) {
            stream_id id = 0;
            count += stream_id_from_text(request->args[i], &id) &&
                     stream_pending_remove(&stream, &group, id);
        }
        reply_integer(reply, count);
    }
    return stream_close(&stream);
}

/* ---- XNACK ---- */

enum release_mode { RELEASE_SILENT, RELEASE_FAIL, RELEASE_FATAL, RELEASE_UNKNOWN };

struct release {
    struct stream_group group;
    const struct bytes *ids;
    size_t id_count;
    int64_t deliveries; /* The delivery count to set; negative = the mode decides. */
    enum release_mode mode;
    bool is_forced;
};

/* Parses the option at args[*at], and advances *at past it. */
static bool parse_release_option(const struct request *request,
                                 size_t *at,
                                 struct release *release,
                                 struct buf *error)
{
    const struct bytes word = request->args[(*at)++];
    const bool has_value = *at < request->arg_count;
    if (bytes_equal_word(word, "FORCE")) {
        release->is_forced = true;
        return true;
    }
    if (has_value && bytes_equal_word(word, "RETRYCOUNT")) {
        return parse_integer(request->args[(*at)++], &release->deliveries, error) &&
               (release->deliveries >= 0 ||
                parse_refuse(error, "Invalid RETRYCOUNT value, must be >= 0"));
    }
    if (!has_value || !bytes_equal_word(word, "IDS")) {
        return refuse_option("XNACK", word, error);
    }
    int64_t count = 0;
    if (!bytes_to_int64(request->args[(*at)++], &count) || count < 1) {
        return parse_refuse(error, "numids must be a positive integer");
    }
    if ((uint64_t)count > request->arg_count - *at) {
        return parse_refuse(error, "number of IDs doesn't match numids");
    }
    release->ids = request->args + *at;
    release->id_count = (size_t)count;
    *at += release->id_count;
    return true;
}

static bool parse_release(const struct request *request, struct release *release, struct buf *error)
{
    static const char *const modes[] = {"SILENT", "FAIL", "FATAL"};
    while (!bytes_equal_word(request->args[2], modes[release->mode])) {
        if (++release->mode == RELEASE_UNKNOWN) {
            return parse_refuse(error, "mode must be SILENT, FAIL, or FATAL");
        }
    }
    for (size_t at = 3; at < request->arg_count;) {
        if (!parse_release_option(request, &at, release, error)) {
            return false;
        }
    }
    return (release->ids != NULL || parse_refuse(error, "syntax error, expected IDS keyword")) &&
           check_stream_ids(release->ids, release->id_count, error) &&
           parse_stream_name(request->args[1], &release->group.name, error);
}

/* Returns false if the entry is not pending, and FORCE does not make it so. */
static bool release_id(struct stream *stream, const struct release *release, stream_id id)
{
    struct stream_pending pending = {.id = id};
    struct stream_entry entry;
    if (!stream_pending_find(stream, &release->group, id, &pending) &&
        (!release->is_forced || !stream_entry_find(stream, id, &entry))) {
        return false;
    }
    if (release->deliveries >= 0 || release->mode == RELEASE_FATAL) {
        pending.deliveries = release->deliveries >= 0 ? release->deliveries : INT64_MAX;
    } else if (release->mode == RELEASE_SILENT && pending.deliveries > 0) {
        pending.deliveries--;
    }
    stream_time_index_build(stream, &release->group);
    const struct pending_run released = stream_pending_until(stream, &release->group, -1);
    struct stream_pending last;
    pending.owner.size = 0;
    pending.delivered_ms =
        stream_pending_at(stream, &released, pending_run_count(&released) - 1, &last)
            ? last.delivered_ms + (last.delivered_ms < RELEASE_ORDER_LIMIT - 1)
            : 0;
    stream_pending_put(stream, &release->group, &pending);
    return true;
}

int stream_release(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct release release = {.deliveries = -1};
    if (!parse_release(request, &release, reply)) {
        return Q_OK;
    }
    notify_no_event(machine);
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply) &&
        stream_group_require(&stream, &release.group, NO_KEY_OR_GROUP, reply) &&
        stream_time_index_fits(&stream, &release.group, reply)) {
        struct work work = {.machine = machine};
        int64_t count = 0;
        for (size_t i = 0; i < release.id_count && work_write(&work, 3 * release.group.name.size);
             i++) {
            stream_id id = 0;
            count += stream_id_from_text(release.ids[i], &id) && release_id(&stream, &release, id);
        }
        if (stream_work_fits(&stream, &work, buf_size(reply), reply)) {
            reply_integer(reply, count);
        }
    }
    return stream_close(&stream);
}

/* ---- claims ---- */

struct claim {
    struct stream_group group;
    stream_id id; /* XCLAIM: the LASTID option. XAUTOCLAIM: where to start. */
    struct stream_name consumer;
    const struct bytes *ids; /* XCLAIM. */
    size_t id_count;
    int64_t count_max; /* XAUTOCLAIM. */
    int64_t idle_min_ms;
    int64_t time_ms;    /* The time of delivery, or how long ago it was; negative = now. */
    int64_t deliveries; /* The delivery count to set; negative = increment it. */
    struct buf claimed; /* The reply items of the claimed entries. */
    size_t claimed_count;
    bool is_time_relative;
    bool is_forced;
    bool wants_ids_only;
    bool takes_released; /* Released entries are claimed regardless of idle_min_ms. */
};

typedef void (*claim_fn)(struct stream *stream, struct claim *claim, struct buf *reply);

static bool parse_number(struct bytes text, const char *what, int64_t *out_value, struct buf *error)
{
    if (bytes_to_int64(text, out_value)) {
        return true;
    }
    reply_error(error, "ERR", "Invalid %s", what);
    return false;
}

static int run_claim(struct machine *machine,
                     const struct request *request,
                     struct claim *claim,
                     claim_fn work,
                     struct buf *reply)
{
    if (!parse_stream_name(request->args[1], &claim->group.name, reply) ||
        !parse_stream_name(request->args[2], &claim->consumer, reply)) {
        return Q_OK;
    }
    notify_no_event(machine);
    claim->takes_released = request->b == STREAM_KNOWS_RELEASED;
    const size_t start = buf_size(reply);
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply) &&
        stream_group_require(&stream, &claim->group, NO_KEY_OR_GROUP, reply)) {
        work(&stream, claim, reply);
        const bool fits = stream_reply_fits(&stream, start, reply);
        if (fits && claim->claimed_count > 0) {
            stream_consumer_touch(&stream, &claim->group, &claim->consumer);
        } else if (fits && machine->follows_version_4) {
            stream_consumer_see(&stream, &claim->group, &claim->consumer);
        }
    }
    buf_deinit(&claim->claimed);
    return stream_close(&stream);
}

static bool is_idle(const struct stream *stream,
                    const struct claim *claim,
                    const struct stream_pending *pending)
{
    return claim->idle_min_ms <= 0 ||
           (claim->takes_released && stream_pending_is_released(pending)) ||
           stream_now_ms(stream) - pending->delivered_ms >= claim->idle_min_ms;
}

static void take_over(struct stream *stream,
                      struct claim *claim,
                      const struct stream_entry *entry,
                      struct stream_pending *pending)
{
    const int64_t now_ms = stream_now_ms(stream);
    pending->delivered_ms = claim->time_ms < 0 || claim->time_ms > now_ms ? now_ms
                            : claim->is_time_relative                     ? now_ms - claim->time_ms
                                                                          : claim->time_ms;
    if (claim->deliveries >= 0) {
        pending->deliveries = claim->deliveries;
    } else if (!claim->wants_ids_only && pending->deliveries < INT64_MAX) {
        pending->deliveries++;
    }
    pending->owner = claim->consumer;
    stream_pending_put(stream, &claim->group, pending);
    if (claim->wants_ids_only) {
        reply_stream_id(&claim->claimed, entry->id);
    } else {
        reply_stream_entry(stream, entry, &claim->claimed);
    }
    claim->claimed_count++;
}

/* ---- XCLAIM ---- */

/* Parses the option at args[*at], and advances *at past it. */
static bool parse_claim_option(const struct request *request,
                               size_t *at,
                               struct claim *claim,
                               struct buf *error)
{
    const struct bytes word = request->args[(*at)++];
    if (bytes_equal_word(word, "FORCE")) {
        claim->is_forced = true;
        return true;
    }
    if (bytes_equal_word(word, "JUSTID")) {
        claim->wants_ids_only = true;
        return true;
    }
    if (*at < request->arg_count) {
        const struct bytes value = request->args[(*at)++];
        if (bytes_equal_word(word, "IDLE")) {
            claim->is_time_relative = true;
            return parse_number(value, "IDLE option argument for XCLAIM", &claim->time_ms, error);
        }
        if (bytes_equal_word(word, "TIME")) {
            claim->is_time_relative = false;
            return parse_number(value, "TIME option argument for XCLAIM", &claim->time_ms, error);
        }
        if (bytes_equal_word(word, "RETRYCOUNT")) {
            return parse_number(value, "RETRYCOUNT option argument for XCLAIM", &claim->deliveries,
                                error);
        }
        if (bytes_equal_word(word, "LASTID")) {
            return parse_stream_id(value, &claim->id, error);
        }
    }
    return refuse_option("XCLAIM", word, error);
}

static bool parse_claim(const struct request *request, struct claim *claim, struct buf *error)
{
    if (!parse_number(request->args[3], "min-idle-time argument for XCLAIM", &claim->idle_min_ms,
                      error)) {
        return false;
    }
    size_t at = 4;
    stream_id id = 0;
    claim->ids = request->args + at;
    for (; at < request->arg_count && stream_id_from_text(request->args[at], &id); at++) {
        claim->id_count++;
    }
    while (at < request->arg_count) {
        if (!parse_claim_option(request, &at, claim, error)) {
            return false;
        }
    }
    if (claim->id_count > STREAM_BATCH_MAX) {
        reply_error(error, "TOOBIG", "XCLAIM takes at most %d ids", STREAM_BATCH_MAX);
    }
    return claim->id_count <= STREAM_BATCH_MAX;
}

static void claim_id(struct stream *stream, struct claim *claim, stream_id id)
{
    struct stream_entry entry;
    struct stream_pending pending;
    if (!stream_entry_find(stream, id, &entry)) {
        (void)stream_pending_remove(stream, &claim->group, id);
    } else if (stream_pending_find(stream, &claim->group, id, &pending)) {
        if (is_idle(stream, claim, &pending)) {
            take_over(stream, claim, &entry, &pending);
        }
    } else if (claim->is_forced) {
        pending.id = id;
        pending.deliveries = 1;
        take_over(stream, claim, &entry, &pending);
    }
}

static void claim_ids(struct stream *stream, struct claim *claim, struct buf *reply)
{
    if (claim->id > claim->group.last_id) {
        claim->group.last_id = claim->id;
        stream_group_put(stream, &claim->group);
    }
    stream_id id = 0;
    for (size_t i = 0; i < claim->id_count && buf_size(&claim->claimed) <= WRITE_REPLY_SIZE_MAX &&
                       meter_fits_reply(stream->machine, buf_size(&claim->claimed));
         i++) {
        if (stream_id_from_text(claim->ids[i], &id)) {
            claim_id(stream, claim, id);
        }
    }
    reply_array(reply, claim->claimed_count);
    stream_move_replies(stream->machine, reply, &claim->claimed);
}

int stream_claim(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct claim claim = {.time_ms = -1, .deliveries = -1};
    return parse_claim(request, &claim, reply)
               ? run_claim(machine, request, &claim, claim_ids, reply)
               : Q_OK;
}

/* ---- XAUTOCLAIM ---- */

static bool parse_autoclaim(const struct request *request, struct claim *claim, struct buf *error)
{
    struct stream_interval interval;
    if (!parse_number(request->args[3], "min-idle-time argument for XAUTOCLAIM",
                      &claim->idle_min_ms, error) ||
        !parse_stream_interval(request->args[4], bytes_of_text("+"), &interval, error)) {
        return false;
    }
    claim->id = interval.first;
    for (size_t at = 5; at < request->arg_count; at++) {
        if (bytes_equal_word(request->args[at], "JUSTID")) {
            claim->wants_ids_only = true;
        } else if (!bytes_equal_word(request->args[at], "COUNT") || at + 1 == request->arg_count) {
            return parse_syntax_error(error);
        } else if (!bytes_to_int64(request->args[++at], &claim->count_max) ||
                   claim->count_max < 1 || claim->count_max > AUTOCLAIM_COUNT_MAX) {
            return parse_refuse(error, "COUNT must be > 0");
        }
    }
    return true;
}

static void claim_idle(struct stream *stream, struct claim *claim, struct buf *reply)
{
    const size_t count_max =
        claim->count_max < STREAM_BATCH_MAX ? (size_t)claim->count_max : STREAM_BATCH_MAX;
    struct pending_run run = stream_pending_in(stream, &claim->group, NULL,
                                               (struct stream_interval){claim->id, STREAM_ID_MAX});
    struct buf deleted = {0};
    size_t deleted_count = 0;
    struct stream_pending pending;
    /* Removing the first pending entry of the run moves the others down, so always look at index
     * 0. */
    for (size_t looks = 0;
         looks < count_max * AUTOCLAIM_LOOKS && claim->claimed_count + deleted_count < count_max &&
         buf_size(&claim->claimed) < STREAM_BATCH_BYTES &&
         stream_pending_at(stream, &run, 0, &pending);
         looks++) {
        struct stream_entry entry;
        if (!stream_entry_find(stream, pending.id, &entry)) {
            (void)stream_pending_remove(stream, &claim->group, pending.id);
            reply_stream_id(&deleted, pending.id);
            deleted_count++;
            run.ranks.end--;
            continue;
        }
        if (is_idle(stream, claim, &pending)) {
            take_over(stream, claim, &entry, &pending);
        }
        run.ranks.from++;
    }
    reply_array(reply, 3);
    reply_stream_id(reply, stream_pending_at(stream, &run, 0, &pending) ? pending.id : 0);
    reply_array(reply, claim->claimed_count);
    stream_move_replies(stream->machine, reply, &claim->claimed);
    reply_array(reply, deleted_count);
    buf_append(reply, buf_bytes(&deleted));
    buf_deinit(&deleted);
}

int stream_autoclaim(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct claim claim = {.count_max = AUTOCLAIM_COUNT_DEFAULT, .time_ms = -1, .deliveries = -1};
    return parse_autoclaim(request, &claim, reply)
               ? run_claim(machine, request, &claim, claim_idle, reply)
               : Q_OK;
}
