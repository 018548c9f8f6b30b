#include "node/control/health/health_report.h"

#define LACKS_ONLY_LEADER 0x80u

int replica_health_compare(const void *left, const void *right)
{
    const struct replica_health *a = left;
    const struct replica_health *b = right;
    if (a->group != b->group) {
        return a->group < b->group ? -1 : 1;
    }
    return (a->node > b->node) - (a->node < b->node);
}

void health_row_write(struct writer *w, const struct replica_health *row)
{
    write_u32(w, row->group);
    write_u32(w, row->node);
    write_u8(w, (uint8_t)(row->state | (row->lacks_only_leader ? LACKS_ONLY_LEADER : 0)));
    write_u8(w, row->failure);
    write_u32(w, row->attempts);
    write_u32(w, row->seconds);
    write_u32(w, row->seconds_left);
    write_u64(w, row->done);
    write_u64(w, row->total);
}

static bool read_row(struct reader *r, struct replica_health *out_row)
{
    out_row->group = read_u32(r);
    out_row->node = read_u32(r);
    const uint8_t byte = read_u8(r);
    out_row->lacks_only_leader = byte == (REPLICA_WAITING | LACKS_ONLY_LEADER);
    const uint8_t state = out_row->lacks_only_leader ? REPLICA_WAITING : byte;
    if (state == REPLICA_CURRENT || state > REPLICA_INSTALLING) {
        return false;
    }
    out_row->state = (enum replica_state)state;
    out_row->failure = read_u8(r);
    out_row->attempts = read_u32(r);
    out_row->seconds = read_u32(r);
    out_row->seconds_left = read_u32(r);
    out_row->done = read_u64(r);
    out_row->total = read_u64(r);
    return out_row->total == 0 || out_row->done <= out_row->total;
}

bool health_rows_read(struct bytes in, struct replica_health *out_rows)
{
    struct reader r = reader_of(in);
    for (size_t i = 0; i < in.size / HEALTH_ROW_SIZE; i++) {
        if (!read_row(&r, &out_rows[i]) ||
            (i > 0 && replica_health_compare(&out_rows[i - 1], &out_rows[i]) >= 0)) {
            return false;
        }
    }
    return reader_is_done(&r);
}
