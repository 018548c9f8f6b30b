/* Commands that describe a stream and its groups: XPENDING and XINFO. */
#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/parse.h"
#include "db/types/stream/group.h"

#define FULL_COUNT_DEFAULT 10

struct report {
    struct stream stream;
    struct stream_group group;
    struct stream_interval interval; /* XPENDING only. */
    struct stream_name consumer;     /* XPENDING, if has_consumer. */
    struct buf *reply;
    int64_t count_max;
    int64_t idle_min_ms;
    size_t start; /* Offset in `reply` where this reply begins. */
    uint64_t item_count;
    const char *refusal; /* Error text once a work limit is exceeded; else NULL. */
    bool has_consumer;
    bool knows_released;
    bool tells_activity; /* Include the activity fields that Redis 7.2 added. */
};

typedef void (*report_fn)(struct report *report);

static int run_report(struct machine *machine,
                      const struct request *request,
                      struct report *report,
                      report_fn work,
                      struct buf *reply)
{
    report->reply = reply;
    report->start = buf_size(reply);
    report->knows_released = request->b == STREAM_KNOWS_RELEASED;
    if (stream_open(&report->stream, machine, request_first_key(request), reply)) {
        work(report);
        if (report->refusal != NULL) {
            stream_refuse_too_big(&report->stream, report->start, report->refusal, reply);
        }
        (void)stream_reply_fits(&report->stream, report->start, reply);
    }
    return stream_close(&report->stream);
}

/* Counts groups, consumers or pending entries against STREAM_ITEMS_MAX before they are listed.
 * Returns how many to list: 0 once the reply is going to be refused. */
static uint64_t admit_items(struct report *report, uint64_t count)
{
    report->item_count += count;
    if (report->item_count > STREAM_ITEMS_MAX) {
        report->refusal = "more than 100000 groups, consumers and pending entries would be listed";
    }
    return report->refusal == NULL ? count : 0;
}

static bool has_room(const struct report *report)
{
    return report->refusal == NULL && buf_size(report->reply) - report->start <= REPLY_SIZE_MAX;
}

static int64_t idle_ms(const struct report *report, int64_t since_ms)
{
    const int64_t now_ms = stream_now_ms(&report->stream);
    return now_ms > since_ms ? now_ms - since_ms : 0;
}

static bool is_released(const struct report *report, const struct stream_pending *pending)
{
    return report->knows_released && stream_pending_is_released(pending);
}

/* Leaves out the placeholder that RESTORE and imports create as the owner of released entries. */
static struct stream_ranks consumers_of(struct report *report)
{
    struct stream_ranks ranks = stream_consumers(&report->stream, &report->group);
    struct stream_consumer first;
    ranks.from += report->knows_released && ranks.from < ranks.end &&
                  stream_consumer_at(&report->stream, ranks.from, &first) && first.name.size == 0 &&
                  first.seen_ms == 0;
    return ranks;
}

static struct pending_run pending_of(struct report *report, const struct stream_name *owner)
{
    return stream_pending_in(&report->stream, &report->group, owner, STREAM_ALL_IDS);
}

static int64_t pending_count(struct report *report, const struct stream_name *owner)
{
    const struct pending_run run = pending_of(report, owner);
    return (int64_t)pending_run_count(&run);
}

/* ---- XPENDING ---- */

static void reply_owners(struct report *report)
{
    const struct stream_ranks ranks = consumers_of(report);
    const uint64_t count = admit_items(report, ranks.end - ranks.from);
    struct buf owners = {0};
    size_t owner_count = 0;
    struct stream_consumer consumer;
    for (uint64_t i = 0;
         i < count && stream_consumer_at(&report->stream, ranks.from + i, &consumer); i++) {
        const int64_t owned = pending_count(report, &consumer.name);
        if (owned > 0) {
            uint8_t text[20];
            reply_array(&owners, 2);
            reply_bulk(&owners, stream_name_bytes(&consumer.name));
            reply_bulk(&owners, bytes_of(text, bytes_from_int64(owned, text)));
            owner_count++;
        }
    }
    reply_array(report->reply, owner_count);
    buf_append(report->reply, buf_bytes(&owners));
    buf_deinit(&owners);
}

static void summarize_pending(struct report *report)
{
    struct buf *reply = report->reply;
    if (!stream_group_require(&report->stream, &report->group, NO_KEY_OR_GROUP, reply)) {
        return;
    }
    const struct pending_run run = pending_of(report, NULL);
    const uint64_t count = pending_run_count(&run);
    reply_array(reply, 4);
    reply_integer(reply, (int64_t)count);
    for (int end = 0; end < 2; end++) {
        struct stream_pending pending;
        if (stream_pending_at(&report->stream, &run, end == 0 ? 0 : count - 1, &pending)) {
            reply_stream_id(reply, pending.id);
        } else {
            reply_nil(reply);
        }
    }
    if (count > 0) {
        reply_owners(report);
    } else {
        reply_nil_array(reply);
    }
}

/* Appends one pending entry. `time_ms` is either its delivery time or its age. */
static void reply_pending(const struct stream_pending *pending,
                          bool has_owner,
                          int64_t time_ms,
                          struct buf *reply)
{
    reply_array(reply, has_owner ? 4 : 3);
    reply_stream_id(reply, pending->id);
    if (has_owner) {
        reply_bulk(reply, stream_name_bytes(&pending->owner));
    }
    reply_integer(reply, time_ms);
    reply_integer(reply, pending->deliveries);
}

static void list_pending(struct report *report)
{
    if (!stream_group_require(&report->stream, &report->group, NO_KEY_OR_GROUP, report->reply)) {
        return;
    }
    const struct pending_run run =
        stream_pending_in(&report->stream, &report->group,
                          report->has_consumer ? &report->consumer : NULL, report->interval);
    struct buf listed = {0};
    int64_t count = 0;
    struct stream_pending pending;
    for (uint64_t i = 0; count < report->count_max && buf_size(&listed) <= REPLY_SIZE_MAX &&
                         meter_fits_reply(report->stream.machine, buf_size(&listed)) &&
                         stream_pending_at(&report->stream, &run, i, &pending);
         i++) {
        if (i == STREAM_SCAN_MAX) {
            report->refusal = "XPENDING would look at more than 1000000 entries; narrow the range";
            break;
        }
        const int64_t age_ms =
            is_released(report, &pending) ? -1 : idle_ms(report, pending.delivered_ms);
        if (age_ms < 0 || age_ms >= report->idle_min_ms) {
            reply_pending(&pending, true, age_ms, &listed);
            count++;
        }
    }
    reply_array(report->reply, (size_t)count);
    buf_append(report->reply, buf_bytes(&listed));
    buf_deinit(&listed);
}

/* [IDLE ms] start end count [consumer] */
static bool parse_listing(const struct request *request, struct report *report, struct buf *error)
{
    const struct bytes *words = request->args + 2;
    size_t count = request->arg_count - 2;
    if (count < 3 || count > 6) {
        return parse_syntax_error(error);
    }
    if (bytes_equal_word(words[0], "IDLE")) {
        if (!parse_integer(words[1], &report->idle_min_ms, error) ||
            (count < 5 && !parse_syntax_error(error))) {
            return false;
        }
        words += 2;
        count -= 2;
    }
    report->has_consumer = count > 3;
    return parse_integer(words[2], &report->count_max, error) &&
           parse_stream_interval(words[0], words[1], &report->interval, error) &&
           (count == 3 || parse_stream_name(words[3], &report->consumer, error));
}

int stream_list_pending(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct report report = {0};
    const bool is_summary = request->arg_count == 2;
    if (!parse_stream_name(request->args[1], &report.group.name, reply) ||
        (!is_summary && !parse_listing(request, &report, reply))) {
        return Q_OK;
    }
    return run_report(machine, request, &report, is_summary ? summarize_pending : list_pending,
                      reply);
}

/* ---- XINFO: args[0] is the subcommand, and args[1] the key ---- */

/* Appends the name of a field, and returns the buffer to append its value to. */
static struct buf *begin_field(struct report *report, const char *name)
{
    reply_bulk(report->reply, bytes_of_text(name));
    return report->reply;
}

static bool require_key(struct report *report)
{
    return report->stream.collection.exists || parse_refuse(report->reply, "no such key");
}

/* Appends the fields "pel-count" and "pending". */
static void describe_pending(struct report *report, const struct stream_name *owner)
{
    const struct pending_run run = pending_of(report, owner);
    const uint64_t all = pending_run_count(&run);
    const uint64_t count =
        admit_items(report, all < (uint64_t)report->count_max ? all : (uint64_t)report->count_max);
    reply_integer(begin_field(report, "pel-count"), (int64_t)all);
    reply_array(begin_field(report, "pending"), count);
    struct stream_pending pending;
    for (uint64_t i = 0;
         i < count && has_room(report) && stream_pending_at(&report->stream, &run, i, &pending);
         i++) {
        reply_pending(&pending, owner == NULL,
                      is_released(report, &pending) ? 0 : pending.delivered_ms, report->reply);
    }
}

static void describe_consumers(struct report *report, bool is_full)
{
    const struct stream_ranks ranks = consumers_of(report);
    const uint64_t count = admit_items(report, ranks.end - ranks.from);
    reply_array(report->reply, count);
    struct stream_consumer consumer;
    for (uint64_t i = 0; i < count && has_room(report) &&
                         stream_consumer_at(&report->stream, ranks.from + i, &consumer);
         i++) {
        reply_map(report->reply, (is_full ? 4U : 3U) + report->tells_activity);
        reply_bulk(begin_field(report, "name"), stream_name_bytes(&consumer.name));
        if (is_full) {
            reply_integer(begin_field(report, "seen-time"), consumer.seen_ms);
            if (report->tells_activity) {
                reply_integer(begin_field(report, "active-time"), consumer.active_ms);
            }
            describe_pending(report, &consumer.name);
        } else {
            reply_integer(begin_field(report, "pending"), pending_count(report, &consumer.name));
            reply_integer(begin_field(report, "idle"), idle_ms(report, consumer.seen_ms));
            if (report->tells_activity) {
                reply_integer(begin_field(report, "inactive"),
                              consumer.active_ms < 0 ? -1 : idle_ms(report, consumer.active_ms));
            }
        }
    }
}

static void describe_position(struct report *report)
{
    const struct stream_group *group = &report->group;
    reply_stream_id(begin_field(report, "last-delivered-id"), group->last_id);
    if (group->entries_read == ENTRIES_READ_UNKNOWN) {
        reply_nil(begin_field(report, "entries-read"));
    } else {
        reply_integer(begin_field(report, "entries-read"), group->entries_read);
    }
    int64_t lag = 0;
    if (stream_group_lag(&report->stream, group, &lag)) {
        reply_integer(begin_field(report, "lag"), lag);
    } else {
        reply_nil(begin_field(report, "lag"));
    }
}

static void describe_groups(struct report *report, bool is_full)
{
    struct stream *stream = &report->stream;
    const struct stream_ranks ranks = stream_groups(stream);
    const uint64_t count = admit_items(report, ranks.end - ranks.from);
    reply_array(report->reply, count);
    for (uint64_t i = 0;
         i < count && has_room(report) && stream_group_at(stream, ranks.from + i, &report->group);
         i++) {
        reply_map(report->reply, is_full ? 7 : 6);
        reply_bulk(begin_field(report, "name"), stream_name_bytes(&report->group.name));
        if (is_full) {
            describe_position(report);
            describe_pending(report, NULL);
            (void)begin_field(report, "consumers");
            describe_consumers(report, true);
        } else {
            const struct stream_ranks consumers = consumers_of(report);
            reply_integer(begin_field(report, "consumers"),
                          (int64_t)(consumers.end - consumers.from));
            reply_integer(begin_field(report, "pending"), pending_count(report, NULL));
            describe_position(report);
        }
    }
}

static void list_consumers(struct report *report)
{
    if (require_key(report) &&
        stream_group_require(&report->stream, &report->group, NO_GROUP_FOR_KEY, report->reply)) {
        describe_consumers(report, false);
    }
}

int stream_list_consumers(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct report report = {.tells_activity = request->a != 0};
    return parse_stream_name(request->args[2], &report.group.name, reply)
               ? run_report(machine, request, &report, list_consumers, reply)
               : Q_OK;
}

static void list_groups(struct report *report)
{
    if (require_key(report)) {
        describe_groups(report, false);
    }
}

int stream_list_groups(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct report report = {0};
    return run_report(machine, request, &report, list_groups, reply);
}

/* Appends the first seven fields of XINFO STREAM. Quorate has no radix tree, so the two radix-tree
 * fields are derived from the number of blocks that approximate trimming uses. */
static void describe_state(struct report *report)
{
    struct stream *stream = &report->stream;
    const int64_t length = (int64_t)stream_length(stream);
    const int64_t blocks = (length + STREAM_BLOCK_ENTRIES - 1) / STREAM_BLOCK_ENTRIES;
    reply_integer(begin_field(report, "length"), length);
    reply_integer(begin_field(report, "radix-tree-keys"), blocks);
    reply_integer(begin_field(report, "radix-tree-nodes"), blocks + 1);
    reply_stream_id(begin_field(report, "last-generated-id"), stream->state.last_id);
    reply_stream_id(begin_field(report, "max-deleted-entry-id"), stream->state.max_deleted_id);
    reply_integer(begin_field(report, "entries-added"), stream->state.entries_added);
    reply_stream_id(begin_field(report, "recorded-first-entry-id"), stream_first_id(stream));
}

static void describe_entry(struct report *report, const char *name, uint64_t rank)
{
    struct stream_entry entry;
    if (stream_entry_at(&report->stream, rank, &entry)) {
        reply_stream_entry(&report->stream, &entry, begin_field(report, name));
    } else {
        reply_nil(begin_field(report, name));
    }
}

static void describe_briefly(struct report *report)
{
    if (!require_key(report)) {
        return;
    }
    reply_map(report->reply, 10);
    describe_state(report);
    const struct stream_ranks groups = stream_groups(&report->stream);
    reply_integer(begin_field(report, "groups"), (int64_t)(groups.end - groups.from));
    describe_entry(report, "first-entry", 0);
    describe_entry(report, "last-entry", stream_length(&report->stream) - 1);
}

static void describe_fully(struct report *report)
{
    if (!require_key(report)) {
        return;
    }
    reply_map(report->reply, 9);
    describe_state(report);
    reply_stream_entries(&report->stream, (struct stream_ranks){0, stream_length(&report->stream)},
                         (uint64_t)report->count_max, false, begin_field(report, "entries"));
    (void)begin_field(report, "groups");
    describe_groups(report, true);
}

int stream_describe(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes *args = request->args;
    const size_t count = request->arg_count;
    const bool is_full = count > 2 && bytes_equal_word(args[2], "FULL");
    const bool has_count = is_full && count == 5 && bytes_equal_word(args[3], "COUNT");
    if (count != (has_count ? 5U : is_full ? 3U : 2U)) {
        reply_error(reply, "ERR",
                    "unknown subcommand or wrong number of arguments for '%.*s'. Try XINFO HELP.",
                    (int)args[0].size, (const char *)args[0].data);
        return Q_OK;
    }
    int64_t wanted = -1;
    if (has_count && !parse_integer(args[4], &wanted, reply)) {
        return Q_OK;
    }
    struct report report = {.tells_activity = request->a != 0,
                            .count_max = wanted < 0    ? FULL_COUNT_DEFAULT
                                         : wanted == 0 ? INT64_MAX
                                                       : wanted};
    return run_report(machine, request, &report, is_full ? describe_fully : describe_briefly,
                      reply);
}
