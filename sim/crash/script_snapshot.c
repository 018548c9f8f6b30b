#include "sim/crash/script_snapshot.h"

#include "base/check.h"
#include "base/hash.h"
#include "node/raft/snapshot/message.h"

/* Serializes the state after entry `index` as a leader sends it: the group's rows, without the
 * group prefix of their keys. */
static void stream_state(const struct crash_run *run, raft_index index, struct buf *out)
{
    struct engine *state = crash_chain_at(&run->script->chain, index)->state;
    struct engine_iterator *iterator =
        state->ops->iterator_new(state, NULL, bytes_of("", 0), bytes_of("", 0));
    while (state->ops->iterator_next(iterator)) {
        const struct bytes key = state->ops->iterator_key(iterator);
        const struct bytes value = state->ops->iterator_value(iterator);
        buf_append_uint(out, key.size - 4, 4);
        buf_append_uint(out, value.size, 4);
        buf_append(out, bytes_of(key.data + 4, key.size - 4));
        buf_append(out, value);
    }
    state->ops->iterator_free(iterator);
}

/* Returns the end of the record that contains byte `wanted`, since parts hold whole records. */
static size_t record_end(struct bytes all, size_t wanted)
{
    struct reader r = reader_of(all);
    while (all.size - reader_left(&r) < wanted && reader_left(&r) > 0) {
        const uint32_t key_size = read_u32(&r);
        const uint32_t value_size = read_u32(&r);
        (void)read_bytes(&r, key_size);
        (void)read_bytes(&r, value_size);
        Q_CHECK(!r.failed);
    }
    return all.size - reader_left(&r);
}

static void send_data(struct crash_run *run, node_id from, const struct snapshot_data *data)
{
    struct buf body = {0};
    snapshot_data_append(&body, data);
    rig_send_message(&run->rig, from, PEER_SNAPSHOT_DATA, buf_bytes(&body));
    buf_deinit(&body);
    rig_advance(&run->rig, 1);
}

static void send_overtaking_chunk(struct crash_run *run,
                                  node_id from,
                                  const struct snapshot_data *data)
{
    const struct snapshot_chunk chunk = {.group = data->group,
                                         .term = data->term,
                                         .id = data->id,
                                         .index = data->index,
                                         .index_term = data->index_term,
                                         .sequence = data->sequence,
                                         .last = data->kind == SNAPSHOT_DATA_LAST,
                                         .checksum = data->checksum};
    struct buf body = {0};
    struct writer w =
        writer_of(buf_reserve(&body, SNAPSHOT_CHUNK_HEADER_SIZE), SNAPSHOT_CHUNK_HEADER_SIZE);
    snapshot_chunk_write(&w, &chunk);
    buf_added(&body, writer_size(&w));
    buf_append(&body, data->packed);
    rig_send_message(&run->rig, from, PEER_SNAPSHOT_CHUNK, buf_bytes(&body));
    buf_deinit(&body);
    rig_run_until_idle(&run->rig);
}

void script_send_snapshot(struct crash_run *run, const struct scripted_snapshot *stream)
{
    script_commit(run, stream->index);
    script_heartbeat(run, stream->from, stream->term);
    struct buf all = {0};
    struct buf packed = {0};
    stream_state(run, stream->index, &all);
    const struct bytes bytes = buf_bytes(&all);
    struct snapshot_data data = {.group = rig_group_id(&run->rig),
                                 .id = stream->id,
                                 .sequence = stream->parts_skipped,
                                 .term = stream->term,
                                 .index = stream->index,
                                 .index_term = script_term_of(run, stream->index),
                                 .log_start = stream->index};
    if (stream->is_compressed) {
        send_data(run, stream->from, &data);
    }
    size_t at = 0;
    for (uint32_t i = 0; i < stream->parts_sent && !run->rig.violation.found; i++) {
        const bool is_last = i + 1 == stream->parts;
        /* A compressed chunk cannot be empty, so each but the last has one row. */
        const size_t end = record_end(bytes, stream->is_compressed && !is_last
                                                 ? at + 1
                                                 : (bytes.size / stream->parts + 1) * (i + 1));
        const struct bytes rows = bytes_of(bytes.data + at, end - at);
        at = end;
        snapshot_pack(rows, &packed);
        data.kind = is_last      ? SNAPSHOT_DATA_LAST
                    : i % 2 == 0 ? SNAPSHOT_DATA_PART_END
                                 : SNAPSHOT_DATA_CHUNK;
        data.sequence = i;
        data.rows_size = (uint32_t)rows.size;
        data.packed = stream->is_compressed ? buf_bytes(&packed) : rows;
        data.checksum = hash_bytes_seeded(data.packed, data.checksum);
        if (i >= stream->parts_skipped) {
            (stream->is_compressed ? send_data : send_overtaking_chunk)(run, stream->from, &data);
        }
    }
    buf_deinit(&packed);
    buf_deinit(&all);
}
