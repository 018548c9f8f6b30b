/* XDEL, XDELEX and XACKDEL, and the parts of trimming that look at consumer groups. */
#include "db/types/stream/delete.h"

#include "base/min_max.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/types/stream/group.h"

#define EXACT_MATCHES 100
#define GALLOP_FACTOR 16

/* The reply for one id. */
enum outcome { OUTCOME_NOT_FOUND = -1, OUTCOME_DELETED = 1, OUTCOME_KEPT = 2 };

/* Iterates over the consumer groups, and charges each as work. */
struct group_walk {
    struct stream *stream;
    struct work *work;
    struct stream_ranks left;
};

static struct group_walk walk_groups(struct stream *stream, struct work *work)
{
    return (struct group_walk){stream, work, stream_groups(stream)};
}

static bool next_group(struct group_walk *walk, struct stream_group *out_group)
{
    return walk->left.from < walk->left.end &&
           stream_group_at(walk->stream, walk->left.from++, out_group) &&
           work_read(walk->work, WORK_ROW, out_group->name.size);
}

bool delete_policy_take(struct bytes word, enum delete_policy *policy)
{
    if (*policy != DELETE_DEFAULT) {
        return false;
    }
    if (bytes_equal_word(word, "KEEPREF")) {
        *policy = DELETE_KEEPREF;
    } else if (bytes_equal_word(word, "DELREF")) {
        *policy = DELETE_DELREF;
    } else if (bytes_equal_word(word, "ACKED")) {
        *policy = DELETE_ACKED;
    }
    return *policy != DELETE_DEFAULT;
}

/* ---- trimming ---- */

/* As in Redis, an id stays pending if its entry was deleted earlier. */
static void unreference_interval(struct stream *stream,
                                 const struct stream_group *group,
                                 struct stream_interval interval,
                                 struct work *work)
{
    const struct pending_run run = stream_pending_in(stream, group, NULL, interval);
    struct stream_pending pending;
    struct stream_entry entry;
    /* Going backwards keeps the remaining ranks of the run valid. */
    for (uint64_t left = pending_run_count(&run);
         left > 0 && work_read(work, WORK_ROW, 0) &&
         stream_pending_at(stream, &run, left - 1, &pending);
         left--) {
        if (stream_entry_find(stream, pending.id, &entry)) {
            (void)stream_pending_remove(stream, group, pending.id); /* Known to exist. */
            (void)work_read(work, 0, entry.fields.size);            /* The loop checks the limit. */
        }
    }
}

void stream_unreference_oldest(struct stream *stream, uint64_t count, struct work *work)
{
    struct stream_entry last;
    if (count == 0 || !stream_entry_at(stream, count - 1, &last)) {
        return;
    }
    const struct stream_interval interval = {stream_first_id(stream), last.id};
    struct stream_group group;
    for (struct group_walk walk = walk_groups(stream, work); next_group(&walk, &group);) {
        unreference_interval(stream, &group, interval, work);
    }
}

/* The number of entries with an id up to `id`. */
static uint64_t count_up_to(struct stream *stream, stream_id id)
{
    const struct stream_ranks later = stream_entries_after(stream, id);
    return stream_length(stream) - (later.end - later.from);
}

/* Returns how many consecutive entries from the start of `ranks` match the pending ids at the start
 * of `run`.
 *
 * A pending id above `max_deleted_id` still has its entry, so there a match proves that all ids
 * before it match, and the search gallops (takes growing steps). An approximate trim gallops
 * through any long run. It may then overlook one acknowledged entry for each that was deleted while
 * pending.
 */
static uint64_t count_matching(struct group_walk walk,
                               struct stream_ranks ranks,
                               const struct pending_run *run,
                               bool is_approximate)
{
    struct stream *stream = walk.stream;
    struct stream_pending pending;
    struct stream_entry entry;
    uint64_t count = 0;
    uint64_t end = min_u64(ranks.end - ranks.from, pending_run_count(run));
    bool is_bounded = false; /* A mismatch was found at `end`. */
    for (uint64_t step = 1; count < end;) {
        const uint64_t at = min_u64(count + step, end) - 1;
        if (stream_pending_at(stream, run, at, &pending) &&
            stream_entry_at(stream, ranks.from + at, &entry) &&
            work_read(walk.work, WORK_LOOKUP, entry.fields.size) && entry.id == pending.id) {
            count = at + 1;
            const bool may_skip = entry.id >= stream->state.max_deleted_id ||
                                  (is_approximate && count >= EXACT_MATCHES);
            step = may_skip ? count * GALLOP_FACTOR : 1;
        } else {
            end = at;
            is_bounded = true;
        }
        step = is_bounded ? (end - count + 1) / 2 : step;
    }
    return count;
}

/* Returns a prefix of `ranks` that no group has pending. If the first entry is pending, returns an
 * empty range after it, where the search continues. */
static struct stream_ranks next_acknowledged(struct group_walk walk,
                                             struct stream_ranks ranks,
                                             bool is_approximate)
{
    struct stream *stream = walk.stream;
    struct stream_entry first;
    if (!stream_entry_at(stream, ranks.from, &first)) {
        return (struct stream_ranks){ranks.end, ranks.end};
    }
    const struct stream_interval rest = {first.id, STREAM_ID_MAX};
    stream_id last_id = STREAM_ID_MAX;
    struct stream_group group;
    while (next_group(&walk, &group)) {
        const struct pending_run run = stream_pending_in(stream, &group, NULL, rest);
        struct stream_pending pending;
        if (!stream_pending_at(stream, &run, 0, &pending)) {
            continue;
        }
        if (pending.id == first.id) {
            const uint64_t next = ranks.from + count_matching(walk, ranks, &run, is_approximate);
            return (struct stream_ranks){next, next};
        }
        last_id = pending.id <= last_id ? pending.id - 1 : last_id;
    }
    /* The count is 0 after a storage error. */
    ranks.end = min_u64(ranks.end, max_u64(ranks.from, count_up_to(stream, last_id)));
    return ranks;
}

uint64_t stream_remove_acknowledged(struct stream *stream,
                                    uint64_t candidates,
                                    uint64_t count_max,
                                    bool is_approximate,
                                    struct work *work)
{
    const struct group_walk groups = walk_groups(stream, work);
    struct stream_group group;
    stream_id read_by_all = STREAM_ID_MAX;
    for (struct group_walk walk = groups; next_group(&walk, &group);) {
        read_by_all = group.last_id < read_by_all ? group.last_id : read_by_all;
    }
    struct stream_ranks left = {0, min_u64(candidates, count_up_to(stream, read_by_all))};
    uint64_t removed = 0;
    while (left.from < left.end && removed < count_max && work_read(work, WORK_ROW, 0)) {
        const struct stream_ranks found = next_acknowledged(groups, left, is_approximate);
        const uint64_t count = min_u64(found.end - found.from, count_max - removed);
        if (count > 0) {
            tree_remove_range(&stream->collection.trees[STREAM_ENTRIES], found.from,
                              found.from + count);
        }
        left = (struct stream_ranks){found.from, left.end - count};
        removed += count;
    }
    return removed;
}

/* ---- XDEL ---- */

static bool delete_entry(struct stream *stream, stream_id id)
{
    const bool is_deleted = stream_entry_remove(stream, id);
    if (is_deleted && id > stream->state.max_deleted_id) {
        stream->state.max_deleted_id = id;
    }
    return is_deleted;
}

int stream_delete(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (!check_stream_ids(request->args + 1, request->arg_count - 1, reply)) {
        return Q_OK;
    }
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        int64_t count = 0;
        for (size_t i = 1; i < request->arg_count; i++) {
            stream_id id = 0;
            count += stream_id_from_text(request->args[i], &id) && delete_entry(&stream, id);
        }
        reply_integer(reply, count);
    }
    return stream_close(&stream);
}

/* ---- XDELEX, XACKDEL ---- */

struct deletion {
    const struct stream_group *group; /* The group that acknowledges; NULL for XDELEX. */
    const struct bytes *ids;
    size_t id_count;
    enum delete_policy policy;
};

/* The policy and the IDS block may come in either order. */
static bool parse_deletion(const struct request *request,
                           struct deletion *deletion,
                           struct buf *error)
{
    for (size_t at = deletion->group != NULL ? 2 : 1; at < request->arg_count;) {
        const struct bytes word = request->args[at++];
        int64_t count = 0;
        if (delete_policy_take(word, &deletion->policy)) {
            continue;
        }
        if (!bytes_equal_word(word, "IDS") || at == request->arg_count) {
            return parse_syntax_error(error);
        }
        if (!bytes_to_int64(request->args[at++], &count) || count < 1) {
            return parse_refuse(error, "Number of IDs must be a positive integer");
        }
        if ((uint64_t)count > request->arg_count - at) {
            return parse_refuse(error, "The `numids` parameter must match the number of arguments");
        }
        deletion->ids = request->args + at;
        deletion->id_count = (size_t)count;
        at += deletion->id_count;
    }
    return check_stream_ids(deletion->ids, deletion->id_count, error);
}

static enum outcome delete_one(struct group_walk walk,
                               const struct deletion *deletion,
                               stream_id id)
{
    struct stream *stream = walk.stream;
    struct stream_group group;
    struct stream_pending pending;
    if (deletion->group != NULL && !stream_pending_remove(stream, deletion->group, id)) {
        return OUTCOME_NOT_FOUND;
    }
    while (deletion->policy == DELETE_ACKED && next_group(&walk, &group)) {
        if (group.last_id < id || stream_pending_find(stream, &group, id, &pending)) {
            return OUTCOME_KEPT;
        }
    }
    while (deletion->policy == DELETE_DELREF && next_group(&walk, &group)) {
        (void)stream_pending_remove(stream, &group, id); /* May not be pending. */
    }
    /* XACKDEL also reports success for a pending entry that was deleted earlier. */
    return delete_entry(stream, id) || deletion->group != NULL ? OUTCOME_DELETED
                                                               : OUTCOME_NOT_FOUND;
}

static void delete_all(struct stream *stream, const struct deletion *deletion, struct buf *reply)
{
    struct work work = {.machine = stream->machine};
    const struct group_walk groups = walk_groups(stream, &work);
    const uint64_t length = stream_length(stream);
    const size_t start = buf_size(reply);
    reply_array(reply, deletion->id_count);
    for (size_t i = 0; i < deletion->id_count && !work_is_spent(&work); i++) {
        stream_id id = 0;
        (void)stream_id_from_text(deletion->ids[i], &id); /* check_stream_ids has accepted it. */
        reply_integer(reply, delete_one(groups, deletion, id));
    }
    if (stream_work_fits(stream, &work, start, reply) && stream_length(stream) < length) {
        notify_event(stream->machine, "xdel", stream->key);
    }
}

static int run_deletion(struct machine *machine,
                        const struct request *request,
                        const struct stream_group *group,
                        struct buf *reply)
{
    struct deletion deletion = {.group = group};
    if (!parse_deletion(request, &deletion, reply)) {
        return Q_OK;
    }
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        delete_all(&stream, &deletion, reply);
    }
    return stream_close(&stream);
}

int stream_delete_with_policy(struct machine *machine,
                              const struct request *request,
                              struct buf *reply)
{
    return run_deletion(machine, request, NULL, reply);
}

int stream_acknowledge_and_delete(struct machine *machine,
                                  const struct request *request,
                                  struct buf *reply)
{
    struct stream_group group;
    return parse_stream_name(request->args[1], &group.name, reply)
               ? run_deletion(machine, request, &group, reply)
               : Q_OK;
}
