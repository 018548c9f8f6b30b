#include "node/links/strangers.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"

static struct stranger *find_address(const struct links *links,
                                     const struct cluster_address *address)
{
    for (size_t i = 0; i < links->strangers.count; i++) {
        if (cluster_address_compare(&links->strangers.all[i].address, address) == 0) {
            return &links->strangers.all[i];
        }
    }
    return NULL;
}

static void drop(struct links *links, size_t place)
{
    struct strangers *strangers = &links->strangers;
    buf_deinit(&strangers->all[place].message);
    strangers->count--;
    memmove(strangers->all + place, strangers->all + place + 1,
            (strangers->count - place) * sizeof *strangers->all);
    links->peers_version++;
}

/* Of those who do not stay for good, the one that was told something first. */
static void make_room(struct links *links)
{
    const struct strangers *strangers = &links->strangers;
    if (strangers->count < STRANGERS_MAX) {
        return;
    }
    Q_CHECK(strangers->all != NULL);
    size_t oldest = 0;
    for (size_t i = 1; i < strangers->count; i++) {
        oldest = strangers->all[i].until_ms < strangers->all[oldest].until_ms ? i : oldest;
    }
    drop(links, oldest);
}

static struct stranger *get(struct links *links, const struct cluster_address *address)
{
    struct strangers *strangers = &links->strangers;
    struct stranger *found = find_address(links, address);
    if (found != NULL) {
        return found;
    }
    make_room(links);
    strangers->all = heap_realloc(strangers->all, (strangers->count + 1) * sizeof *strangers->all);
    struct stranger *added = &strangers->all[strangers->count++];
    *added = (struct stranger){.id = LINK_STRANGER_FIRST + strangers->given++, .address = *address};
    Q_CHECK(added->id >= LINK_STRANGER_FIRST);
    links->peers_version++;
    return added;
}

static void send_waiting(struct links *links, struct stranger *stranger)
{
    if (!stranger->connected || !stranger->has_message) {
        return;
    }
    struct buf *out = links->ctx->env->peer_begin(links->ctx->env->context, stranger->id);
    if (out == NULL) {
        return;
    }
    links_write_header(links, out, stranger->type, 0);
    buf_append(out, buf_bytes(&stranger->message));
    links_send_end(links, stranger->id);
    stranger->has_message = false;
    buf_deinit(&stranger->message);
}

void strangers_keep(struct links *links, const struct cluster_address *address)
{
    get(links, address)->until_ms = UINT64_MAX;
}

void strangers_tell(struct links *links,
                    const struct cluster_address *address,
                    enum peer_message_type type,
                    struct bytes body)
{
    struct stranger *stranger = get(links, address);
    if (stranger->until_ms != UINT64_MAX) {
        stranger->until_ms = links->ctx->now_ms + STRANGER_STAYS_MS;
    }
    stranger->type = type;
    stranger->has_message = true;
    buf_clear(&stranger->message);
    buf_append(&stranger->message, body);
    send_waiting(links, stranger);
}

void strangers_unsay(struct links *links,
                     const struct cluster_address *address,
                     enum peer_message_type type)
{
    struct stranger *stranger = find_address(links, address);
    if (stranger != NULL && stranger->has_message && stranger->type == type) {
        stranger->has_message = false;
        buf_deinit(&stranger->message);
    }
}

void strangers_changed(struct links *links, node_id id, bool connected)
{
    for (size_t i = 0; i < links->strangers.count; i++) {
        struct stranger *stranger = &links->strangers.all[i];
        if (stranger->id == id) {
            stranger->connected = connected;
            send_waiting(links, stranger);
        }
    }
}

void strangers_tick(struct links *links)
{
    for (size_t i = links->strangers.count; i > 0; i--) {
        if (links->strangers.all[i - 1].until_ms <= links->ctx->now_ms) {
            drop(links, i - 1);
        }
    }
}

uint64_t strangers_deadline(const struct links *links)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < links->strangers.count; i++) {
        at = links->strangers.all[i].until_ms < at ? links->strangers.all[i].until_ms : at;
    }
    return at;
}

void strangers_forget(struct links *links)
{
    while (links->strangers.count > 0) {
        drop(links, links->strangers.count - 1);
    }
    heap_free(links->strangers.all);
    links->strangers.all = NULL;
}
