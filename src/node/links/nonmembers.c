#include "node/links/nonmembers.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"

static struct nonmember *find_address(const struct links *links,
                                      const struct cluster_address *address)
{
    for (size_t i = 0; i < links->nonmembers.count; i++) {
        if (cluster_address_compare(&links->nonmembers.all[i].address, address) == 0) {
            return &links->nonmembers.all[i];
        }
    }
    return NULL;
}

static void drop_link(struct links *links, size_t place)
{
    struct nonmembers *nonmembers = &links->nonmembers;
    buf_deinit(&nonmembers->all[place].message);
    ARRAY_REMOVE(nonmembers->all, nonmembers->count, place, 1);
    links->peers_version++;
}

/* If the table is full, drops the link that would expire first. */
static void make_room(struct links *links)
{
    const struct nonmembers *nonmembers = &links->nonmembers;
    if (nonmembers->count < NONMEMBERS_MAX) {
        return;
    }
    Q_CHECK(nonmembers->all != NULL);
    size_t oldest = 0;
    for (size_t i = 1; i < nonmembers->count; i++) {
        oldest = nonmembers->all[i].until_ms < nonmembers->all[oldest].until_ms ? i : oldest;
    }
    drop_link(links, oldest);
}

static struct nonmember *find_or_add_link(struct links *links,
                                          const struct cluster_address *address)
{
    struct nonmembers *nonmembers = &links->nonmembers;
    struct nonmember *found = find_address(links, address);
    if (found != NULL) {
        return found;
    }
    make_room(links);
    ARRAY_RESIZE(nonmembers->all, nonmembers->count + 1);
    struct nonmember *added = &nonmembers->all[nonmembers->count++];
    *added =
        (struct nonmember){.id = LINK_NONMEMBER_FIRST + nonmembers->given++, .address = *address};
    Q_CHECK(added->id >= LINK_NONMEMBER_FIRST);
    links->peers_version++;
    return added;
}

static void send_waiting(struct links *links, struct nonmember *nonmember)
{
    if (!nonmember->connected || !nonmember->has_message) {
        return;
    }
    struct buf *out = links->ctx->env->peer_begin(links->ctx->env->context, nonmember->id);
    if (out == NULL) {
        return;
    }
    links_write_header(links, out, nonmember->type, 0);
    buf_append(out, buf_bytes(&nonmember->message));
    links_send_end(links, nonmember->id);
    nonmember->has_message = false;
    buf_deinit(&nonmember->message);
}

void nonmembers_keep(struct links *links, const struct cluster_address *address)
{
    find_or_add_link(links, address)->until_ms = UINT64_MAX;
}

void nonmembers_send(struct links *links,
                     const struct cluster_address *address,
                     enum peer_message_type type,
                     struct bytes body)
{
    struct nonmember *nonmember = find_or_add_link(links, address);
    if (nonmember->until_ms != UINT64_MAX) {
        nonmember->until_ms = links->ctx->now_ms + NONMEMBER_STAYS_MS;
    }
    nonmember->type = type;
    nonmember->has_message = true;
    buf_clear(&nonmember->message);
    buf_append(&nonmember->message, body);
    send_waiting(links, nonmember);
}

bool nonmembers_has_unsent(const struct links *links, const struct cluster_address *address)
{
    const struct nonmember *nonmember = find_address(links, address);
    return nonmember != NULL && nonmember->has_message;
}

void nonmembers_cancel_send(struct links *links,
                            const struct cluster_address *address,
                            enum peer_message_type type)
{
    struct nonmember *nonmember = find_address(links, address);
    if (nonmember != NULL && nonmember->has_message && nonmember->type == type) {
        nonmember->has_message = false;
        buf_deinit(&nonmember->message);
    }
}

void nonmembers_changed(struct links *links, node_id id, bool connected)
{
    for (size_t i = 0; i < links->nonmembers.count; i++) {
        struct nonmember *nonmember = &links->nonmembers.all[i];
        if (nonmember->id == id) {
            nonmember->connected = connected;
            send_waiting(links, nonmember);
        }
    }
}

void nonmembers_tick(struct links *links)
{
    for (size_t i = links->nonmembers.count; i > 0; i--) {
        if (links->nonmembers.all[i - 1].until_ms <= links->ctx->now_ms) {
            drop_link(links, i - 1);
        }
    }
}

uint64_t nonmembers_deadline(const struct links *links)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < links->nonmembers.count; i++) {
        at = links->nonmembers.all[i].until_ms < at ? links->nonmembers.all[i].until_ms : at;
    }
    return at;
}

void nonmembers_forget(struct links *links)
{
    while (links->nonmembers.count > 0) {
        drop_link(links, links->nonmembers.count - 1);
    }
    heap_free(links->nonmembers.all);
    links->nonmembers.all = NULL;
}
