#include "node/control/health/link_report.h"

#include "base/check.h"

void link_report_write(struct writer *w, const struct link_report *report)
{
    Q_CHECK(report->count <= CLUSTER_NODES_MAX);
    write_u8(w, (uint8_t)report->count);
    for (size_t i = 0; i < report->count; i++) {
        write_u32(w, report->rows[i].node);
        write_u8(w, report->rows[i].faults);
    }
}

void link_report_read(struct reader *r, struct link_report *out_report)
{
    const size_t count = read_u8(r);
    r->failed = r->failed || count > CLUSTER_NODES_MAX;
    node_id previous = NODE_NONE;
    for (size_t i = 0; i < count && !r->failed; i++) {
        const node_id id = read_u32(r);
        const uint8_t faults = read_u8(r);
        if (id <= previous || faults == 0 ||
            faults > (LINK_NO_CONNECTION | LINK_SILENT | LINK_UNHEARD)) {
            r->failed = true;
        }
        out_report->rows[i] = (struct link_fault){id, faults};
        previous = id;
    }
    r->failed = r->failed || reader_left(r) > 0;
    out_report->count = r->failed ? 0 : count;
}

uint8_t link_report_faults(const struct link_report *report, node_id id)
{
    for (size_t i = 0; i < report->count; i++) {
        if (report->rows[i].node == id) {
            return report->rows[i].faults;
        }
    }
    return 0;
}
