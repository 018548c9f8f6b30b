#include "node/router/blocking/stream_history.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/command.h"
#include "db/machine/notify.h"
#include "db/reply.h"
#include "db/reply_outcome.h"
#include "db/types/stream/id.h"
#include "db/types/stream/wait.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/apply/apply.h"
#include "node/router/request/router_state.h"

/* Size of one record in `log_times`: a time u64, and the last index u64 that was logged before that
 * time. */
#define LOG_TIME_SIZE 16

struct recording {
    struct hash_entry entry;
    struct list link;
    struct buf log_times;
    struct list unread; /* The additions of the last applied entry, not yet read from the stream. */
    raft_index logged;
    uint64_t logged_ms;
    uint64_t until_ms;
};

struct kept_stream {
    struct hash_entry entry;
    struct list additions; /* The oldest first; never empty. */
    group_id group;
    size_t key_size;
    uint8_t key[];
};

/* What one log entry has added to one stream. */
struct addition {
    struct list link;
    struct list age_link; /* In the history's `additions`, or in a recording's `unread`. */
    struct kept_stream *stream;
    struct buf newest; /* The reply of XREVRANGE: the added entries, and one more. */
    raft_index index;
    size_t count;
};

struct stream_history {
    struct hash_table by_group;
    struct list recordings; /* Owned; sorted by end time. Never empty. */
    struct hash_table streams;
    struct list additions; /* Owned; the oldest first. */
    size_t bytes;
};

/* ---- streams ---- */

static struct bytes key_of(const struct kept_stream *stream)
{
    return bytes_of(stream->key, stream->key_size);
}

static struct kept_stream *find_stream(const struct stream_history *history,
                                       group_id group,
                                       struct bytes key)
{
    for (struct hash_entry *at = hash_table_chain(&history->streams, hash_bytes(key)); at != NULL;
         at = at->next) {
        struct kept_stream *stream = LIST_ITEM(at, struct kept_stream, entry);
        if (stream->group == group && bytes_equal(key_of(stream), key)) {
            return stream;
        }
    }
    return NULL;
}

static size_t memory_of(const struct addition *addition)
{
    return sizeof *addition + sizeof *addition->stream + addition->stream->key_size +
           addition->newest.capacity;
}

static void count_added(struct stream_history *history,
                        struct recording *recording,
                        struct bytes key,
                        raft_index index)
{
    const group_id group = (group_id)recording->entry.hash;
    struct kept_stream *stream = find_stream(history, group, key);
    const bool is_known = stream != NULL;
    struct addition *last = NULL;
    if (is_known) {
        last = LIST_ITEM(stream->additions.previous, struct addition, link);
    } else {
        stream = heap_alloc(sizeof *stream + key.size);
        stream->group = group;
        stream->key_size = key.size;
        memcpy(stream->key, key.data, key.size);
        list_init(&stream->additions);
        hash_table_add(&history->streams, &stream->entry, hash_bytes(key));
    }
    if (!is_known || last->index != index) {
        last = heap_alloc(sizeof *last);
        last->stream = stream;
        last->index = index;
        list_append(&stream->additions, &last->link);
        list_append(&recording->unread, &last->age_link);
        history->bytes += memory_of(last);
    }
    last->count++;
}

/* Drops additions of `list` until the history has at most `bytes_max` bytes. */
static void trim_history(struct stream_history *history, const struct list *list, size_t bytes_max)
{
    for (struct list *at = list->next, *next = at->next; at != list && history->bytes > bytes_max;
         at = next, next = at->next) {
        struct addition *addition = LIST_ITEM(at, struct addition, age_link);
        history->bytes -= memory_of(addition);
        list_remove(&addition->link);
        list_remove(&addition->age_link);
        if (list_is_empty(&addition->stream->additions)) {
            hash_table_remove(&history->streams, &addition->stream->entry);
            heap_free(addition->stream);
        }
        buf_deinit(&addition->newest);
        heap_free(addition);
    }
}

/* ---- recordings ---- */

static struct recording *find_recording(const struct stream_history *history, group_id group)
{
    struct hash_entry *at = history != NULL ? hash_table_chain(&history->by_group, group) : NULL;
    while (at != NULL && at->hash != group) {
        at = at->next;
    }
    return at != NULL ? LIST_ITEM(at, struct recording, entry) : NULL;
}

/* Returns how long a leader keeps recording the entries added to a shard's streams. A blocked XREAD
 * that has found no leader for that long gets an error. */
static uint64_t duration_ms(const struct node_context *ctx)
{
    return ctx->options.request_timeout_ms + waits_silence_ms(ctx);
}

void stream_history_record(struct router *router, group_id group, raft_index logged)
{
    const struct replica *replica = groups_replica(router->groups, group);
    if (replica == NULL || replica->raft.role != RAFT_LEADER) {
        return;
    }
    struct waits *waits = waits_of(router);
    if (waits->history == NULL) {
        waits->history = heap_alloc(sizeof *waits->history);
        list_init(&waits->history->recordings);
        list_init(&waits->history->additions);
    }
    struct recording *recording = find_recording(waits->history, group);
    if (recording == NULL) {
        recording = heap_alloc(sizeof *recording);
        recording->logged = min_u64(logged, replica->raft.log.last_index);
        list_init(&recording->unread);
        hash_table_add(&waits->history->by_group, &recording->entry, group);
    } else {
        list_remove(&recording->link);
    }
    list_append(&waits->history->recordings, &recording->link);
    recording->until_ms = router->ctx->now_ms + duration_ms(router->ctx);
    waits_tick_within(router, duration_ms(router->ctx));
}

void stream_history_end(struct router *router, group_id group)
{
    struct stream_history *history = router->waits->history;
    struct recording *recording = find_recording(history, group);
    if (recording == NULL) {
        return;
    }
    trim_history(history, &recording->unread, 0);
    hash_table_remove(&history->by_group, &recording->entry);
    list_remove(&recording->link);
    buf_deinit(&recording->log_times);
    heap_free(recording);
    if (list_is_empty(&history->recordings)) {
        trim_history(history, &history->additions, 0);
        heap_free(history);
        router->waits->history = NULL;
    }
}

void stream_history_expire(struct router *router, uint64_t now_ms)
{
    while (router->waits->history != NULL) {
        const struct recording *first =
            LIST_ITEM(router->waits->history->recordings.next, struct recording, link);
        if (now_ms < first->until_ms) {
            waits_tick_within(router, first->until_ms - now_ms);
            return;
        }
        stream_history_end(router, (group_id)first->entry.hash);
    }
}

/* ---- events ---- */

void stream_history_logged(struct router *router, const struct replica *replica)
{
    struct recording *recording = find_recording(router->waits->history, replica->group);
    if (recording == NULL) {
        return;
    }
    if (router->ctx->now_ms > recording->logged_ms) {
        recording->logged_ms = router->ctx->now_ms;
        buf_append_uint(&recording->log_times, recording->logged_ms, 8);
        buf_append_uint(&recording->log_times, recording->logged, 8);
    }
    if (buf_size(&recording->log_times) > duration_ms(router->ctx) * LOG_TIME_SIZE) {
        buf_trim(&recording->log_times, LOG_TIME_SIZE);
    }
    recording->logged = replica->raft.log.last_index;
}

void stream_history_applied(struct router *router, const struct replica *replica, raft_index index)
{
    struct recording *recording = find_recording(router->waits->history, replica->group);
    struct reader r = notifications_taken(&replica->machine);
    struct notification next;
    while (recording != NULL && notification_read(&r, &next)) {
        for (event_list events = next.events; events != 0; events >>= 8) {
            if (strcmp(event_name(events), "xadd") == 0) {
                count_added(router->waits->history, recording, next.key, index);
            }
        }
    }
}

void stream_history_due(struct router *router,
                        struct replica *replica,
                        const struct raft_entry *next)
{
    struct stream_history *history = router->waits->history;
    struct recording *recording = find_recording(history, replica->group);
    while (recording != NULL && !list_is_empty(&recording->unread)) {
        struct addition *addition = LIST_ITEM(recording->unread.next, struct addition, age_link);
        struct buf count = {0};
        buf_append_format(&count, "%zu", addition->count + 1);
        const struct bytes args[] = {key_of(addition->stream), bytes_of_text("+"),
                                     bytes_of_text("-"), bytes_of_text("COUNT"), buf_bytes(&count)};
        const struct request read = {
            .op = command_rows[CMD_XREVRANGE].op, .args = args, .arg_count = 5};
        stream_history_capture(replica, next, &read, &addition->newest);
        buf_deinit(&count);
        history->bytes += addition->newest.capacity;
        list_remove(&addition->age_link);
        list_append(&history->additions, &addition->age_link);
        const size_t share = router->ctx->options.stream_history_max;
        trim_history(history, &history->additions, share > 0 ? share : STREAM_HISTORY_BYTES_MAX);
    }
}

/* ---- readers ---- */

void stream_history_capture(struct replica *replica,
                            const struct raft_entry *next,
                            const struct request *read,
                            struct buf *reply)
{
    if (!replica_capture_before(replica, next, read, reply) ||
        reply_outcome_of(buf_bytes(reply)) != REPLY_OUTCOME_REDIRECT) {
        return;
    }
    buf_clear(reply);
    const int err = stream_read_committed(&replica->machine, read, reply);
    if (err != Q_OK || buf_size(reply) > REPLY_SIZE_MAX) {
        buf_clear(reply); /* The blocked XREAD reports the error when it reads the stream itself. */
    }
}

raft_index stream_history_index(struct router *router,
                                const struct replica *replica,
                                uint64_t age_ms)
{
    raft_index index = replica->raft.log.last_index;
    const struct recording *recording = find_recording(router->waits->history, replica->group);
    if (recording == NULL) {
        return index;
    }
    const uint64_t now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    const struct bytes times = buf_bytes(&recording->log_times);
    for (size_t low = 0, high = times.size / LOG_TIME_SIZE; low < high;) {
        const size_t middle = (low + high) / 2;
        struct reader r = reader_of(bytes_of(times.data + middle * LOG_TIME_SIZE, LOG_TIME_SIZE));
        if (now_ms - read_u64(&r) + 1 < age_ms - age_ms / 16) {
            /* Subtracting 1/16 allows for clock drift between the nodes. */
            index = read_u64(&r);
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return index;
}

/* Takes the next stream entry of a reply. Returns nothing at the end, or if the entry's id is not
 * above `after`. */
static struct bytes take_entry(struct reader *r, stream_id after)
{
    const uint8_t *start = r->at;
    struct reply_item pair;
    struct reply_item item;
    stream_id id = 0;
    if (!reply_read(r, &pair) || !reply_read(r, &item) || !stream_id_from_text(item.bytes, &id) ||
        id <= after) {
        return bytes_of(NULL, 0);
    }
    for (uint64_t left = 1; left > 0 && reply_read(r, &item); left--) {
        left += reply_child_count(&item);
    }
    return bytes_of(start, (size_t)(r->at - start));
}

/* Appends the kept entries above `after` as a reply, and returns their number. Appends nothing if
 * older entries may be above `after` too. */
static size_t read_addition(const struct addition *addition, stream_id after, struct buf *reply)
{
    struct reader r = reader_of(buf_bytes(&addition->newest));
    struct reply_item array;
    if (!reply_read(&r, &array)) {
        return 0;
    }
    struct buf found = {0};
    struct bytes entry = take_entry(&r, after);
    for (; entry.size > 0; entry = take_entry(&r, after)) {
        buf_append(&found, bytes_of(&entry, sizeof entry));
    }
    const size_t count = buf_size(&found) / sizeof entry;
    if (count > 0 && count <= addition->count) {
        reply_entries(reply, 1);
        reply_entry(reply);
        reply_bulk(reply, key_of(addition->stream));
        reply_array(reply, count);
        for (size_t i = count; i > 0; i--) {
            memcpy(&entry, buf_bytes(&found).data + (i - 1) * sizeof entry, sizeof entry);
            buf_append(reply, entry);
        }
    }
    buf_deinit(&found);
    return count;
}

void stream_history_read(struct router *router,
                         group_id group,
                         const struct bytes pair[2],
                         raft_index since,
                         struct buf *reply)
{
    const struct stream_history *history = router->waits->history;
    const struct kept_stream *stream =
        history != NULL ? find_stream(history, group, pair[0]) : NULL;
    stream_id after = 0;
    if (stream == NULL || !stream_id_from_text(pair[1], &after)) {
        return;
    }
    const struct list *end = &stream->additions;
    struct list *at = end->previous;
    while (at != end && LIST_ITEM(at, struct addition, link)->index > since) {
        at = at->previous;
    }
    at = at->next;
    while (at != end && read_addition(LIST_ITEM(at, struct addition, link), after, reply) == 0) {
        at = at->next;
    }
}
