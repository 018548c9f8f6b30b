#include "core/cluster/boot/hello.h"

#include "base/err.h"
#include "core/cluster/map_codec.h"

/* Whether the sender appears in its own list, with its own nonce. */
static bool hello_is_consistent(const struct hello *hello)
{
    const node_id id = cluster_list_find(&hello->map.list, cluster_address_bytes(&hello->self));
    return hello->nonce != 0 && id != NODE_NONE && hello->map.nonces[id - 1] == hello->nonce;
}

int hello_read(struct bytes body, struct hello *out_hello)
{
    struct reader r = reader_of(body);
    const uint8_t flags = read_u8(&r);
    map_read_address(&r, &out_hello->self);
    if (r.failed || flags >= (HELLO_MAP | HELLO_VOTE)) {
        return Q_EPROTO;
    }
    out_hello->asks = (flags & HELLO_ASKS) != 0;
    out_hello->has_map = (flags & HELLO_MAP) != 0;
    out_hello->has_vote = (flags & HELLO_VOTE) != 0;
    out_hello->nonce = read_u64(&r);
    out_hello->round = read_u64(&r);
    if (out_hello->has_map) {
        cluster_genesis_read(&r, &out_hello->map);
    } else {
        out_hello->map.version = 0;
        out_hello->map.cluster_id = 0;
        cluster_list_read(&r, &out_hello->map.list);
        for (size_t i = 0; i < out_hello->map.list.count && !r.failed; i++) {
            out_hello->map.nonces[i] = read_u64(&r);
        }
    }
    for (size_t i = 0; i < out_hello->map.list.count && !r.failed; i++) {
        out_hello->rounds[i] = read_u64(&r);
    }
    if (out_hello->has_vote && !r.failed) {
        founding_vote_read(&r, out_hello->map.list.count, &out_hello->vote);
    }
    return reader_is_done(&r) && hello_is_consistent(out_hello) ? Q_OK : Q_EPROTO;
}
