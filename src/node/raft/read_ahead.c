#include "node/raft/read_ahead.h"

#include "node/context/context.h"
#include "node/raft/private.h"

void read_ahead_refill(struct read_ahead *ahead,
                       struct groups *groups,
                       struct bytes from,
                       struct bulk_read read)
{
    if (ahead->cached_size == 0 && groups->ctx->env->fetcher != NULL) {
        read.id = ++groups->read_ahead_count;
        ahead->pending_id = read.id;
        groups_read_ahead(groups, from, read);
    }
}

bool read_ahead_complete(struct read_ahead *ahead, const struct bulk_read *read)
{
    if (ahead->pending_id != read->id) {
        return false;
    }
    *ahead = (struct read_ahead){.cached_size = BULK_READ_SIZE};
    return true;
}
