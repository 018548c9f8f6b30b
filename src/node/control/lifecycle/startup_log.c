#include "node/control/lifecycle/startup_log.h"

#include "base/mark.h"
#include "base/os/heap_array.h"
#include "base/os/log.h"
#include "node/context/log_memory.h"
#include "node/control/lifecycle/private.h"
#include "node/control/state.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/time/clock_driver.h"

#include <stdio.h>

#define ENTRIES_FIRST 16

/* Returns the index at which the group's stream is, or would be inserted. */
static size_t stream_place(const struct startup *startup, group_id group)
{
    return LOWER_BOUND(i, startup->stream_count, startup->streams[i]->group < group);
}

/* Returns the group's stream, creating it if necessary. */
static struct startup_stream *stream_of(struct startup *startup, group_id group)
{
    if (startup->last != NULL && startup->last->group == group) {
        return startup->last;
    }
    const size_t place = stream_place(startup, group);
    if (place == startup->stream_count || startup->streams[place]->group != group) {
        ARRAY_RESIZE(startup->streams, startup->stream_count + 1);
        ARRAY_INSERT(startup->streams, startup->stream_count, place,
                     heap_alloc(sizeof(struct startup_stream)));
        startup->streams[place]->group = group;
    }
    startup->last = startup->streams[place];
    return startup->last;
}

static uint64_t memory_of(const struct wal_entry *entry)
{
    return entry->payload.size + LOG_ENTRY_MEMORY;
}

static struct raft_entry describe_record(const struct wal_entry *entry)
{
    return (struct raft_entry){.term = entry->term,
                               .hlc = entry->hlc,
                               .kind = (enum raft_entry_kind)entry->kind,
                               .payload = entry->payload};
}

/* ---- the first pass ---- */

/* Invalidates all but the first `count` of the stream's valid entries. */
static void keep_first(struct startup_stream *stream, size_t count)
{
    while (stream->disk_count > count) {
        struct entry_run *run = &stream->runs[stream->run_count - 1];
        const size_t excess = stream->disk_count - count;
        const size_t dropped = excess < run->count ? excess : run->count;
        run->count -= dropped;
        stream->disk_count -= dropped;
        stream->run_count -= run->count == 0;
    }
}

static void note_record(struct startup_stream *stream)
{
    const struct entry_run *last =
        stream->run_count > 0 ? &stream->runs[stream->run_count - 1] : NULL;
    if (last == NULL || last->record + last->count != stream->record_count) {
        ARRAY_APPEND(stream->runs, stream->run_count,
                     (struct entry_run){.record = stream->record_count});
    }
    stream->runs[stream->run_count - 1].count++;
    stream->disk_count++;
    stream->record_count++;
}

static void visit_entry(void *context, const struct wal_entry *entry)
{
    struct startup *startup = context;
    if (entry->stream == GROUP_HINTS) {
        struct hint_store *hints = hints_store(startup->control->leaderless);
        startup->malformed = !hint_store_replay(hints, entry) || startup->malformed;
        return;
    }
    struct startup_stream *stream = stream_of(startup, entry->stream);
    const raft_index next = stream->disk_first + stream->disk_count;
    if (stream->disk_count == 0 || entry->index > next || entry->index < stream->disk_first) {
        /* The group's first entry, or a log that restarted at another index. */
        keep_first(stream, 0);
        stream->disk_first = entry->index;
    } else {
        Q_MARK_IF(RECOVERY_TAIL_REPLACED, entry->index < next);
        keep_first(stream, (size_t)(entry->index - stream->disk_first));
    }
    note_record(stream);
    startup->memory_left += memory_of(entry);
    const struct raft_entry described = describe_record(entry);
    if (!raft_entry_is_valid(&described) && !leaderless_entry_is_known(entry->kind)) {
        startup->malformed = true;
    }
}

static void visit_state(void *context, group_id group, struct bytes state)
{
    struct startup *all = context;
    if (group == GROUP_CLOCK) {
        all->malformed =
            !leaderless_clock_recover(all->control->leaderless, state) || all->malformed;
        return;
    }
    struct startup_stream *known = stream_of(all, group);
    if (leaderless_state_read(state, &known->leaderless)) {
        known->has_leaderless = true;
        return;
    }
    all->malformed = !group_state_read(state, &known->state) || all->malformed;
    known->has_state = true;
    if (known->state.is_retired) {
        keep_first(known, 0);
    }
}

static void visit_reset(void *context, group_id group)
{
    if (group == GROUP_HINTS) {
        hint_store_clear(hints_store(((struct startup *)context)->control->leaderless));
        return;
    }
    Q_MARK(RECOVERY_RESET);
    keep_first(stream_of(context, group), 0);
}

static void visit_forget(void *context, group_id group)
{
    struct startup_stream *stream = stream_of(context, group);
    keep_first(stream, 0);
    stream->state = (struct group_state){.start_index = 0};
    stream->has_state = false;
    stream->has_leaderless = false;
}

/* ---- the second pass ---- */

/* Counts the stream's next entry record. Returns true if no later record has replaced it. */
static bool take_record(struct startup_stream *stream)
{
    const uint64_t record = stream->record_count++;
    if (stream->run_at == stream->run_count || record < stream->runs[stream->run_at].record) {
        return false;
    }
    const struct entry_run *run = &stream->runs[stream->run_at];
    stream->run_at += record + 1 == run->record + run->count;
    return true;
}

static void load_entry(struct startup_stream *stream, const struct wal_entry *entry)
{
    if (stream->count == 0) {
        stream->first = entry->index;
    }
    ARRAY_RESERVE(stream->entries, stream->count, stream->capacity, ENTRIES_FIRST);
    struct raft_entry *out = &stream->entries[stream->count++];
    *out = describe_record(entry);
    out->payload = bytes_of(NULL, 0);
    if (entry->payload.size > 0) {
        out->payload = payload_bytes(payload_copy_of(entry->payload));
    }
}

static bool revisit_entry(void *context, const struct wal_entry *record)
{
    struct startup *startup = context;
    if (record->stream == GROUP_HINTS) {
        return true; /* The first pass has replayed the hints. */
    }
    struct startup_stream *stream = stream_of(startup, record->stream);
    const uint64_t memory_max = startup->control->ctx->options.log_memory_max;
    const bool is_old = memory_max > 0 && startup->memory_left > memory_max / 2;
    startup->memory_left -= memory_of(record);
    if (!take_record(stream)) {
        return true;
    }
    struct wal_entry entry = *record;
    entry.index = stream->disk_first + stream->seen_count++;
    if (entry.index <=
        (stream->has_leaderless ? stream->leaderless.released : stream->state.start_index)) {
        Q_MARK(RECOVERY_BEFORE_START);
    } else if (stream->state.knows_members &&
               cluster_map_is_gone(startup->control->ctx->view.map, CLUSTER_GONE_SHARD,
                                   stream->group)) {
        const struct raft_entry described = describe_record(&entry);
        raft_configuration_apply(&stream->state.members, &described); /* For its log_tail. */
    } else if (!startup_compact_entry(startup, stream, &entry, is_old)) {
        load_entry(stream, &entry);
        startup->loaded_memory += memory_of(&entry);
    }
    return startup->failure == Q_OK;
}

static int load_entries(struct startup *startup, char *error, size_t error_size)
{
    struct node_context *ctx = startup->control->ctx;
    for (size_t i = 0; i < startup->stream_count; i++) {
        struct startup_stream *stream = startup->streams[i];
        stream->record_count = 0;
        if ((stream->has_leaderless && stream->leaderless.is_retired) ||
            cluster_map_is_gone(ctx->view.map, CLUSTER_GONE_SHARD, stream->group)) {
            stream->mode = STREAM_SKIPPING;
        }
    }
    const int err = wal_replay(ctx->wal, revisit_entry, startup, error, error_size);
    startup_compact_finish(startup);
    if (err == Q_OK && ctx->failure != Q_OK) {
        (void)snprintf(error, error_size, "%s", ctx->failure_text);
        return ctx->failure;
    }
    if (err == Q_OK && startup->failure != Q_OK) {
        (void)snprintf(error, error_size, "applying the log to db/ failed: %s (%s)%s",
                       err_text(startup->failure), ctx->engine->ops->error_text(ctx->engine),
                       startup->failure == Q_ECORRUPT ? "; " START_ADVICE : "");
        return startup->failure;
    }
    if (err == Q_OK && startup->compacted_count > 0) {
        log_event(LOG_INFO, "log_compacted_at_start", "entries=%llu loaded_bytes=%llu",
                  (unsigned long long)startup->compacted_count,
                  (unsigned long long)startup->loaded_memory);
    }
    return err;
}

int startup_open_log(struct control *control, struct startup **out, char *error, size_t error_size)
{
    struct startup *startup = heap_alloc(sizeof *startup);
    startup->control = control;
    const struct wal_visitor visitor = {
        .context = startup,
        .entry = visit_entry,
        .state = visit_state,
        .reset = visit_reset,
        .forget = visit_forget,
    };
    const struct wal_options options = {
        .segment_size = control->ctx->options.wal_segment_size,
        .spare_max = 2,
        .seed = prng_next(&control->ctx->prng),
    };
    int err =
        wal_open(control->ctx->files, &options, &visitor, &control->ctx->wal, error, error_size);
    if (err == Q_OK && startup->malformed) {
        (void)snprintf(error, error_size, "the log holds records this version does not know");
        err = Q_ECORRUPT;
    }
    if (err == Q_OK && control->ctx->identity.cluster_id != 0) {
        err = load_entries(startup, error, error_size);
    }
    if (err != Q_OK) {
        startup_free(startup);
        return err;
    }
    *out = startup;
    return Q_OK;
}

struct startup_stream *startup_find(const struct startup *startup, group_id group)
{
    const size_t place = stream_place(startup, group);
    const bool is_there = place < startup->stream_count && startup->streams[place]->group == group;
    return is_there ? startup->streams[place] : NULL;
}

struct startup *startup_empty(void)
{
    return heap_alloc(sizeof(struct startup));
}

void startup_free(struct startup *startup)
{
    if (startup == NULL) {
        return;
    }
    for (size_t i = 0; i < startup->stream_count; i++) {
        struct startup_stream *stream = startup->streams[i];
        for (size_t k = 0; k < stream->count; k++) {
            if (stream->entries[k].payload.size > 0) {
                payload_unref(payload_of(stream->entries[k].payload));
            }
        }
        heap_free(stream->entries);
        heap_free(stream->runs);
        heap_free(stream);
    }
    heap_free(startup->streams);
    heap_free(startup);
}
