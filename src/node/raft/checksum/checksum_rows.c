#include "node/raft/checksum/checksum_rows.h"

#include "base/err.h"
#include "base/hash.h"
#include "db/machine/keys.h"

/* Bytes that a row counts for in addition to its key and value. */
#define ROW_COST 16

int checksum_rows_open(struct engine *view,
                       group_id group,
                       struct bytes start,
                       uint64_t *out_hash,
                       struct engine_iterator **out_iterator)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_meta(&from, group);
    struct engine_value meta;
    const int err = engine_get(view, storage_key_bytes(&from), &meta);
    if (err != Q_OK) {
        return err;
    }
    *out_hash = hash_bytes(meta.bytes);
    engine_value_release(view, &meta);
    storage_key_space(&from, group, SPACE_META);
    storage_key_space(&to, group, SPACE_END);
    if (start.size > 0) {
        memcpy(from.data + 4, start.data, start.size);
        from.size = 4 + start.size;
    }
    *out_iterator =
        view->ops->iterator_new(view, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    return Q_OK;
}

size_t checksum_rows_add(uint64_t *hash, struct bytes key, struct bytes value)
{
    *hash = hash_bytes_seeded(value, hash_bytes_seeded(key, *hash));
    return key.size + value.size + ROW_COST;
}
