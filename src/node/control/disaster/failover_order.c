#include "node/control/disaster/failover_order.h"

#include "base/err.h"
#include "node/context/whole_file.h"

#include <stdio.h>

#define ORDER_FORMAT 1
/* Bits in the byte of the kind. */
#define IS_LOSSLESS 0x40U
#define ALLOWS_LOSS 0x80U
/* As much as the body of an HTTP request can hold. */
#define ORDER_SIZE_MAX VALUE_SIZE_MAX

static const struct whole_file file_kind = {.path = FAILOVER_PATH,
                                            .path_new = FAILOVER_PATH ".new",
                                            .magic = "QRTFAILO",
                                            .version = 1,
                                            .body_max = ORDER_SIZE_MAX};

static void append_text(struct buf *out, struct bytes text)
{
    buf_append_uint(out, text.size, 2);
    buf_append(out, text);
}

static bool read_survivors(struct reader *r, struct failover_order *order)
{
    const size_t count = read_u8(r);
    if (count == 0 || count > CLUSTER_NODES_MAX) {
        return false;
    }
    node_id previous = NODE_NONE;
    for (size_t i = 0; i < count; i++) {
        struct failover_survivor *survivor = &order->survivors[order->survivor_count++];
        survivor->id = read_u32(r);
        const uint8_t flags = read_u8(r);
        survivor->is_unchecked = flags == 1;
        const struct bytes http = read_bytes(r, read_u16(r));
        if (survivor->id <= previous || flags > 1 ||
            (http.size > 0 && cluster_address_set(&survivor->http, http) != Q_OK)) {
            return false;
        }
        previous = survivor->id;
    }
    return true;
}

void failover_order_write(const struct failover_order *order, struct buf *out)
{
    buf_append_uint(out, ORDER_FORMAT, 1);
    buf_append_uint(out,
                    (uint64_t)order->kind | (order->allows_loss ? ALLOWS_LOSS : 0) |
                        (order->is_lossless ? IS_LOSSLESS : 0),
                    1);
    buf_append_uint(out, order->cluster_id, 8);
    buf_append_uint(out, order->attempt, 8);
    append_text(out, cluster_name_bytes(&order->zone));
    buf_append_uint(out, order->survivor_count, 1);
    for (size_t i = 0; i < order->survivor_count; i++) {
        buf_append_uint(out, order->survivors[i].id, 4);
        buf_append_uint(out, order->survivors[i].is_unchecked, 1);
        append_text(out, cluster_address_bytes(&order->survivors[i].http));
    }
    if (order->kind == FAILOVER_APPLY) {
        buf_append_uint(out, order->new_cluster_id, 8);
        buf_append_uint(out, order->plan_hash, 8);
        buf_append(out, order->surveys);
    }
}

bool failover_order_read(struct bytes in, struct failover_order *out_order)
{
    struct reader r = reader_of(in);
    const uint8_t format = read_u8(&r);
    const uint8_t flagged = read_u8(&r);
    const unsigned kind = flagged & ~(ALLOWS_LOSS | IS_LOSSLESS);
    if (format != ORDER_FORMAT || kind == FAILOVER_NONE || kind > FAILOVER_CANCEL) {
        return false;
    }
    *out_order = (struct failover_order){.kind = (enum failover_kind)kind,
                                         .allows_loss = (flagged & ALLOWS_LOSS) != 0,
                                         .is_lossless = (flagged & IS_LOSSLESS) != 0};
    out_order->cluster_id = read_u64(&r);
    out_order->attempt = read_u64(&r);
    const struct bytes zone = read_bytes(&r, read_u16(&r));
    if (zone.size == 0 || cluster_name_set(&out_order->zone, zone) != Q_OK ||
        !read_survivors(&r, out_order)) {
        return false;
    }
    if (kind == FAILOVER_APPLY) {
        out_order->new_cluster_id = read_u64(&r);
        out_order->plan_hash = read_u64(&r);
        out_order->surveys = read_bytes(&r, reader_left(&r));
    }
    return reader_is_done(&r) && out_order->cluster_id != 0;
}

size_t failover_order_find(const struct failover_order *order, node_id id)
{
    size_t at = 0;
    while (at < order->survivor_count && order->survivors[at].id != id) {
        at++;
    }
    return at;
}

int failover_order_load(struct files *files,
                        struct buf *body,
                        struct failover_order *out_order,
                        char *error,
                        size_t error_size)
{
    int err = whole_file_load(&file_kind, files, body);
    if (err == Q_ENOTFOUND) {
        *out_order = (struct failover_order){.kind = FAILOVER_NONE};
        return Q_OK;
    }
    if (err == Q_OK && !failover_order_read(buf_bytes(body), out_order)) {
        err = Q_ECORRUPT;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the file " FAILOVER_PATH " of the data directory cannot be used: %s; "
                       "delete it only if quorate recover zone has finished or was cancelled",
                       err_text(err));
    }
    return err;
}

int failover_order_store(struct files *files, struct bytes order)
{
    return whole_file_store(&file_kind, files, order);
}
