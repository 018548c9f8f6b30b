/* Changes of a group's members, as far as they are this node's business. */
#include "base/err.h"
#include "node/node_private.h"

int replica_change_members(struct replica *replica,
                           const struct raft_configuration *target,
                           raft_index *out_index)
{
    replica_make_room(replica, 1);
    replica_wake(replica);
    struct payload *payload = payload_new(RAFT_CONFIGURATION_SIZE_MAX);
    struct writer w = writer_of(payload->data, payload->size);
    const hlc_time hlc = shard_clock_stamp(replica);
    raft_index index = 0;
    const int err = raft_propose_configuration(&replica->raft, hlc, target, &w, &index);
    if (err != Q_OK) {
        payload_unref(payload);
        return err;
    }
    payload->size = writer_size(&w);
    replica_touch(replica);
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, payload);
    *out_index = index;
    return Q_OK;
}
