#include "db/types/stream/wait.h"

#include "base/min_max.h"
#include "db/machine/machine_private.h"
#include "db/types/stream/group.h"

/* As stream_open, without a reply. */
static bool open_quietly(struct stream *stream, struct machine *machine, struct bytes key)
{
    struct buf ignored = {0};
    const bool is_open = stream_open(stream, machine, key, &ignored);
    buf_deinit(&ignored);
    return is_open;
}

static int64_t count_after(struct stream *stream, stream_id id)
{
    const struct stream_ranks ranks = stream_entries_after(stream, id);
    return (int64_t)(ranks.end - ranks.from);
}

int stream_print_last_id(struct machine *machine, struct bytes key, struct buf *out)
{
    struct stream stream;
    stream_id_print(open_quietly(&stream, machine, key) ? stream.state.last_id : 0, out);
    return stream_close(&stream);
}

int stream_has_entry_after(struct machine *machine,
                           struct bytes key,
                           struct bytes id,
                           int64_t *out_has)
{
    struct stream stream;
    stream_id after = 0;
    *out_has = -1;
    if (open_quietly(&stream, machine, key)) {
        *out_has = stream_id_from_text(id, &after) && count_after(&stream, after) > 0;
    }
    return stream_close(&stream);
}

int stream_count_undelivered(struct machine *machine,
                             struct bytes key,
                             struct bytes group,
                             const struct bytes *consumer,
                             int64_t *out_count)
{
    struct stream stream;
    struct stream_group found;
    struct stream_name name;
    const bool exists = open_quietly(&stream, machine, key) &&
                        stream_name_set(&found.name, group) && stream_group_find(&stream, &found) &&
                        (consumer == NULL || (stream_name_set(&name, *consumer) &&
                                              stream_consumer_exists(&stream, &found, &name)));
    *out_count = exists ? count_after(&stream, found.last_id) : -1;
    return stream_close(&stream);
}

int stream_count_claimable(struct machine *machine,
                           struct bytes key,
                           struct bytes name,
                           uint64_t idle_ms,
                           uint64_t now_ms,
                           struct supply *out_supply)
{
    struct stream stream;
    struct stream_group group;
    if (!open_quietly(&stream, machine, key) || !stream_name_set(&group.name, name) ||
        !stream_group_find(&stream, &group)) {
        *out_supply = (struct supply){.count = WAIT_FAILS};
        return stream_close(&stream);
    }
    const int64_t until_ms =
        (int64_t)max_u64(now_ms, (uint64_t)stream_now_ms(&stream)) - (int64_t)(idle_ms & INT64_MAX);
    /* Without a time index, any pending entry counts. The attempt then builds the index. */
    struct pending_run run = stream_has_time_index(&stream, &group)
                                 ? stream_pending_until(&stream, &group, until_ms)
                                 : stream_pending_in(&stream, &group, NULL, STREAM_ALL_IDS);
    const uint64_t count = pending_run_count(&run);
    struct stream_pending next;
    run = stream_pending_until(&stream, &group, INT64_MAX);
    *out_supply = (struct supply){.count = count_after(&stream, group.last_id) + (int64_t)count};
    if (stream_pending_at(&stream, &run, count, &next)) {
        out_supply->grows_in_ms = (uint64_t)next.delivered_ms - (uint64_t)until_ms;
    }
    return stream_close(&stream);
}

int stream_read_committed(struct machine *machine, const struct request *read, struct buf *reply)
{
    struct notifications *notifications = machine->notifications;
    machine->notifications = NULL;
    const int err = machine_operate(machine, read, reply);
    machine->notifications = notifications;
    return err;
}
