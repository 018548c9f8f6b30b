#include "node/offline/replay/checksum.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "node/raft/checksum/checksum_rows.h"

static bool read_step(const struct raft_entry *entry, struct bytes *out_start, int64_t *out_size)
{
    if (entry->kind != RAFT_ENTRY_COMMAND || request_peek_op(entry->payload) != OP_CHECKSUM) {
        return false;
    }
    struct bytes *args = heap_alloc_raw(REQUEST_ARGS_MAX * sizeof *args);
    struct request request;
    const bool is_valid = request_decode(entry->payload, &request, args) == Q_OK &&
                          request.arg_count > 0 && request.a > 0 &&
                          args[0].size + 4 <= STORAGE_KEY_MAX;
    if (is_valid) {
        *out_start = args[0];
        *out_size = request.a;
    }
    heap_free(args);
    return is_valid;
}

int replay_checksum_step(const struct replay_stop *stop,
                         struct replay_checksum *out_checksum,
                         struct buf *out_last)
{
    struct bytes start;
    int64_t size_left = 0;
    if (!read_step(stop->entry, &start, &size_left)) {
        return Q_EPROTO;
    }
    struct engine *engine = stop->machine->engine;
    struct engine_iterator *rows = NULL;
    struct replay_checksum checksum = {.start = start};
    int err = checksum_rows_open(engine, stop->machine->group, start, &checksum.hash, &rows);
    if (err != Q_OK) {
        return err;
    }
    while (size_left > 0 && engine->ops->iterator_next(rows)) {
        const struct bytes stored = engine->ops->iterator_key(rows);
        const struct bytes key = bytes_of(stored.data + 4, stored.size - 4);
        const struct bytes value = engine->ops->iterator_value(rows);
        size_left -= (int64_t)checksum_rows_add(&checksum.hash, key, value);
        checksum.size += key.data[0] != SPACE_META ? key.size + value.size : 0;
        if (out_last != NULL) {
            buf_clear(out_last);
            buf_append(out_last, key);
        }
    }
    err = engine->ops->iterator_error(rows);
    engine->ops->iterator_free(rows);
    if (err == Q_OK) {
        *out_checksum = checksum;
    }
    return err;
}

bool replay_checksum_is_step(const struct raft_entry *entry, bool *out_begins_round)
{
    struct bytes start;
    int64_t size = 0;
    if (!read_step(entry, &start, &size)) {
        return false;
    }
    *out_begins_round = start.size == 0;
    return true;
}
