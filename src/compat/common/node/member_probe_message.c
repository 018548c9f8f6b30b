#include "compat/common/node/member_probe_message.h"

#include "core/cluster/map_codec.h"
#include "node/links/join_message.h"

void probe_write(struct writer *w, const struct probe *probe)
{
    write_u64(w, probe->asked_at_ms);
    write_u32(w, probe->member);
    write_u64(w, probe->member_nonce);
    write_u8(w, probe->is_leaving);
    node_set_write(w, &probe->fenced);
    map_write_address(w, &probe->sender);
}

void probe_read(struct reader *r, struct probe *out_probe)
{
    out_probe->asked_at_ms = read_u64(r);
    out_probe->member = read_u32(r);
    out_probe->member_nonce = read_u64(r);
    const uint8_t is_leaving = read_u8(r);
    out_probe->is_leaving = is_leaving == 1;
    node_set_read(r, &out_probe->fenced);
    join_who_read(r, &out_probe->sender);
    r->failed = r->failed || is_leaving > 1 || out_probe->member == NODE_NONE;
}

void probe_answer_write(struct writer *w, const struct probe_answer *answer)
{
    write_u64(w, answer->asked_at_ms);
    write_u64(w, answer->asker_incarnation);
    write_u32(w, answer->member);
    write_u64(w, answer->member_nonce);
    write_u64(w, answer->with_data);
    node_set_write(w, &answer->fenced);
}

void probe_answer_read(struct reader *r, struct probe_answer *out_answer)
{
    out_answer->asked_at_ms = read_u64(r);
    out_answer->asker_incarnation = read_u64(r);
    out_answer->member = read_u32(r);
    out_answer->member_nonce = read_u64(r);
    out_answer->with_data = read_u64(r);
    node_set_read(r, &out_answer->fenced);
    r->failed = !reader_is_done(r) || out_answer->member == NODE_NONE;
}
