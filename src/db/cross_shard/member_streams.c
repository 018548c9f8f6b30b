/* Tracks the stream entries that the members of a transaction group add. A group is several
 * requests (*members*) that run under one set of cross-shard locks.
 *
 * A shard sees only a group's final rows, but must deliver each committed entry to its blocked
 * readers. So no member may remove an entry that an earlier member added. Removing older entries,
 * as each XADD to a capped stream does, is allowed.
 */
#include "base/err.h"
#include "db/cross_shard/workspace_group.h"
#include "db/cross_shard/workspace_private.h"
#include "db/machine/notify.h"
#include "db/types/stream/stream.h"

/* The entries that the group has added to one stream. */
struct new_entries {
    struct stream_interval ids; /* Id range of the entries that earlier members have added. */
    uint64_t count;
    struct stream_events pending; /* Events of the member that has just run. */
};

static struct new_entries *entries_of(struct workspace *workspace, struct bytes key)
{
    static const struct new_entries NONE;
    struct buf *all = &workspace->group->streams;
    const size_t number = workspace_key_of(workspace, key)->number;
    while (buf_size(all) < number * sizeof NONE) {
        buf_append(all, bytes_of(&NONE, sizeof NONE));
    }
    return (struct new_entries *)(void *)all->data + (number - 1);
}

static uint64_t count_in(struct stream *stream, struct stream_interval ids)
{
    const struct stream_ranks ranks = stream_entries_in(stream, ids);
    return ranks.end - ranks.from;
}

static void add_entries(struct new_entries *known,
                        struct stream *stream,
                        struct stream_events events)
{
    const uint64_t length = stream_length(stream);
    if (known->count == 0) {
        struct stream_entry first;
        const bool has_older = !events.may_import && events.add_count < length &&
                               stream_entry_at(stream, length - events.add_count, &first);
        known->ids.first = has_older ? first.id : 0;
    }
    known->ids.last = stream->state.last_id;
    known->count = count_in(stream, known->ids);
}

/* Consumes the key's pending events. Returns true if they have removed an entry of an earlier
 * member. */
static bool take_pending_events(struct new_entries *known,
                                struct machine *machine,
                                struct bytes key)
{
    const struct stream_events events = known->pending;
    const bool adds = events.add_count > 0 || events.may_import;
    const bool may_hide = known->count > 0 && events.may_remove;
    known->pending = (struct stream_events){0};
    if (may_hide ? events.replaces_key : !adds) {
        return may_hide;
    }
    struct stream stream;
    struct buf wrong_type = {0};
    const bool is_stream = stream_open(&stream, machine, key, &wrong_type);
    const bool hides = may_hide && (!is_stream || count_in(&stream, known->ids) < known->count);
    if (is_stream && adds) {
        add_entries(known, &stream, events);
    }
    buf_deinit(&wrong_type);
    return stream_close(&stream) == Q_OK ? hides : may_hide;
}

bool member_hides_entries(struct workspace *workspace, struct machine *machine, size_t first_event)
{
    const struct buf *streams = &workspace->group->streams;
    struct reader records = notifications_taken(machine);
    (void)read_bytes(&records, first_event); /* Skips earlier members' events. */
    struct notification next;
    for (struct reader r = records; notification_read(&r, &next);) {
        struct stream_events events = {0};
        stream_events_add(&events, next.events);
        if (events.add_count > 0 || events.may_import || buf_size(streams) > 0) {
            stream_events_add(&entries_of(workspace, next.key)->pending, next.events);
        }
    }
    while (buf_size(streams) > 0 && notification_read(&records, &next)) {
        if (take_pending_events(entries_of(workspace, next.key), machine, next.key)) {
            return true;
        }
    }
    return false;
}
