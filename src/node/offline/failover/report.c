#include "node/offline/failover/report.h"

#include "base/check.h"

#define REPORT_FORMAT 1

void failover_report_write(const struct failover_report *report, struct buf *out)
{
    buf_append_uint(out, REPORT_FORMAT, 1);
    buf_append_uint(out, report->self, 4);
    buf_append_uint(out, report->nonce, 8);
    struct writer w = writer_of(buf_reserve(out, NODE_SET_ENCODED_MAX), NODE_SET_ENCODED_MAX);
    node_set_write(&w, &report->awaited);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    buf_append_uint(out, report->peer_count, 1);
    for (size_t i = 0; i < report->peer_count; i++) {
        buf_append_uint(out, report->peers[i].id, 4);
        buf_append_uint(out, report->peers[i].silent_ms, 4);
    }
    buf_append_sized(out, report->map);
    buf_append_sized(out, report->order);
    buf_append_sized(out, report->survey);
}

bool failover_report_read(struct bytes in, struct failover_report *out_report)
{
    struct reader r = reader_of(in);
    const uint8_t format = read_u8(&r);
    *out_report = (struct failover_report){.self = read_u32(&r)};
    out_report->nonce = read_u64(&r);
    node_set_read(&r, &out_report->awaited);
    out_report->peer_count = read_u8(&r);
    if (format != REPORT_FORMAT || out_report->peer_count > CLUSTER_NODES_MAX) {
        return false;
    }
    for (size_t i = 0; i < out_report->peer_count; i++) {
        out_report->peers[i].id = read_u32(&r);
        out_report->peers[i].silent_ms = read_u32(&r);
    }
    out_report->map = read_sized(&r);
    out_report->order = read_sized(&r);
    out_report->survey = read_sized(&r);
    return reader_is_done(&r) && out_report->self != NODE_NONE;
}
