#include "node/control/membership/set_aside.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/map_codec.h"
#include "node/context/context.h"
#include "node/control/map/removal.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/nonmembers.h"
#include "node/links/peers.h"

#define OWN_NOTICE UINT64_MAX /* The `until_ms` of this node's own notice. */

struct set_aside_entry {
    struct set_aside notice;
    uint64_t until_ms;
};

static bool is_control(uint8_t byte)
{
    return byte < ' ' || byte == 0x7f;
}

/* Adds or renews the entry of the notice's holder. */
static void put_entry(struct set_asides *all, const struct set_aside *notice, uint64_t until_ms)
{
    size_t place = 0;
    while (place < all->count &&
           cluster_address_compare(&all->entries[place].notice.holder, &notice->holder) != 0) {
        place++;
    }
    if (place == CLUSTER_NODES_MAX) {
        return;
    }
    if (place == all->count) {
        all->entries = heap_realloc(all->entries, ++all->count * sizeof *all->entries);
    }
    all->entries[place] = (struct set_aside_entry){*notice, until_ms};
}

static void drop_expired(struct set_asides *all, uint64_t now_ms)
{
    for (size_t i = all->count; i > 0; i--) {
        if (all->entries[i - 1].until_ms <= now_ms) {
            all->entries[i - 1] = all->entries[--all->count];
        }
    }
}

static void send_notice(struct control *control, const struct set_aside *notice)
{
    uint8_t bytes[SET_ASIDE_ENCODED_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    set_aside_write(&w, notice);
    Q_CHECK(!w.failed);
    const struct bytes body = bytes_of(bytes, writer_size(&w));
    const struct removal *removal = control->removal;
    if (!control->ctx->booted) {
        for (size_t i = 0; removal != NULL && i < removal->member_count; i++) {
            nonmembers_send(control->links, &removal->members[i], PEER_SET_ASIDE, body);
        }
        return;
    }
    if (node_is_active(control->groups)) {
        links_send_to_all(control->links, PEER_SET_ASIDE, body);
    }
}

void set_aside_write(struct writer *w, const struct set_aside *notice)
{
    const struct bytes path = bytes_of_text(notice->path);
    write_u32(w, notice->count);
    map_write_address(w, &notice->holder);
    write_u16(w, (uint16_t)path.size);
    write_bytes(w, path);
    if (notice->is_redundant) {
        write_u8(w, 1);
    }
}

bool set_aside_read(struct reader *r, struct set_aside *out_notice)
{
    *out_notice = (struct set_aside){.count = read_u32(r)};
    map_read_address(r, &out_notice->holder);
    const struct bytes path = read_bytes(r, read_u16(r));
    out_notice->is_redundant = reader_left(r) == 1;
    bool is_valid = (!out_notice->is_redundant || read_u8(r) == 1) && reader_is_done(r) &&
                    out_notice->count > 0 && path.size < SET_ASIDE_PATH_SIZE;
    for (size_t i = 0; i < path.size && is_valid; i++) {
        out_notice->path[i] = (char)path.data[i];
        is_valid = !is_control(path.data[i]);
    }
    return is_valid;
}

void node_note_set_aside(struct control *control,
                         uint32_t count,
                         const char *newest_path,
                         bool is_redundant)
{
    struct set_aside notice = {.count = count, .is_redundant = is_redundant};
    notice.holder = membership_own_address(control->ctx);
    for (size_t i = 0; i + 1 < sizeof notice.path && newest_path[i] != '\0'; i++) {
        notice.path[i] = (char)(is_control((uint8_t)newest_path[i]) ? '?' : newest_path[i]);
    }
    put_entry(&control->membership->set_asides, &notice, count > 0 ? OWN_NOTICE : 0);
    drop_expired(&control->membership->set_asides, control->ctx->now_ms);
}

const struct set_aside *node_set_aside_at(const struct control *control, size_t place)
{
    const struct set_asides *all = &control->membership->set_asides;
    return place < all->count ? &all->entries[place].notice : NULL;
}

void set_aside_receive(struct control *control, uint64_t cluster_id, struct reader *r)
{
    const struct node_context *ctx = control->ctx;
    struct set_aside notice;
    if (!ctx->booted || (cluster_id != 0 && cluster_id != node_cluster_id(ctx)) ||
        !set_aside_read(r, &notice) || strcmp(notice.holder.text, ctx->options.self) == 0) {
        return;
    }
    put_entry(&control->membership->set_asides, &notice, ctx->now_ms + SET_ASIDE_VALID_MS);
    if (cluster_id == 0) {
        send_notice(control, &notice);
    }
}

void set_aside_tick(struct control *control)
{
    struct set_asides *all = &control->membership->set_asides;
    if (control->ctx->now_ms < set_aside_deadline(control)) {
        return;
    }
    all->due_at_ms = control->ctx->now_ms + SET_ASIDE_EVERY_MS;
    drop_expired(all, control->ctx->now_ms);
    for (size_t i = 0; i < all->count; i++) {
        if (all->entries[i].until_ms == OWN_NOTICE) {
            send_notice(control, &all->entries[i].notice);
        }
    }
}

uint64_t set_aside_deadline(const struct control *control)
{
    const struct set_asides *all = &control->membership->set_asides;
    return all->count > 0 ? all->due_at_ms : UINT64_MAX;
}
