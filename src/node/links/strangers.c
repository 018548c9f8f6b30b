#include "node/links/strangers.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"

static struct stranger *find_address(const struct node *node, const struct cluster_address *address)
{
    for (size_t i = 0; i < node->peering->strangers.count; i++) {
        if (cluster_address_compare(&node->peering->strangers.all[i].address, address) == 0) {
            return &node->peering->strangers.all[i];
        }
    }
    return NULL;
}

static void drop(struct node *node, size_t place)
{
    struct strangers *strangers = &node->peering->strangers;
    buf_deinit(&strangers->all[place].message);
    strangers->count--;
    memmove(strangers->all + place, strangers->all + place + 1,
            (strangers->count - place) * sizeof *strangers->all);
    node->peering->peers_version++;
}

/* Of those who do not stay for good, the one that was told something first. */
static void make_room(struct node *node)
{
    const struct strangers *strangers = &node->peering->strangers;
    if (strangers->count < STRANGERS_MAX) {
        return;
    }
    Q_CHECK(strangers->all != NULL);
    size_t oldest = 0;
    for (size_t i = 1; i < strangers->count; i++) {
        oldest = strangers->all[i].until_ms < strangers->all[oldest].until_ms ? i : oldest;
    }
    drop(node, oldest);
}

static struct stranger *get(struct node *node, const struct cluster_address *address)
{
    struct strangers *strangers = &node->peering->strangers;
    struct stranger *found = find_address(node, address);
    if (found != NULL) {
        return found;
    }
    make_room(node);
    strangers->all = heap_realloc(strangers->all, (strangers->count + 1) * sizeof *strangers->all);
    struct stranger *added = &strangers->all[strangers->count++];
    *added = (struct stranger){.id = LINK_STRANGER_FIRST + strangers->given++, .address = *address};
    Q_CHECK(added->id >= LINK_STRANGER_FIRST);
    node->peering->peers_version++;
    return added;
}

static void send_waiting(struct node *node, struct stranger *stranger)
{
    if (!stranger->connected || !stranger->has_message) {
        return;
    }
    struct buf *out = node->env->peer_begin(node->env->context, stranger->id);
    if (out == NULL) {
        return;
    }
    node_write_header(node, out, stranger->type, 0);
    buf_append(out, buf_bytes(&stranger->message));
    node_send_end(node, stranger->id);
    stranger->has_message = false;
    buf_deinit(&stranger->message);
}

void strangers_keep(struct node *node, const struct cluster_address *address)
{
    get(node, address)->until_ms = UINT64_MAX;
}

void strangers_tell(struct node *node,
                    const struct cluster_address *address,
                    enum peer_message_type type,
                    struct bytes body)
{
    struct stranger *stranger = get(node, address);
    if (stranger->until_ms != UINT64_MAX) {
        stranger->until_ms = node->now_ms + STRANGER_STAYS_MS;
    }
    stranger->type = type;
    stranger->has_message = true;
    buf_clear(&stranger->message);
    buf_append(&stranger->message, body);
    send_waiting(node, stranger);
}

void strangers_unsay(struct node *node,
                     const struct cluster_address *address,
                     enum peer_message_type type)
{
    struct stranger *stranger = find_address(node, address);
    if (stranger != NULL && stranger->has_message && stranger->type == type) {
        stranger->has_message = false;
        buf_deinit(&stranger->message);
    }
}

void strangers_changed(struct node *node, node_id id, bool connected)
{
    for (size_t i = 0; i < node->peering->strangers.count; i++) {
        struct stranger *stranger = &node->peering->strangers.all[i];
        if (stranger->id == id) {
            stranger->connected = connected;
            send_waiting(node, stranger);
        }
    }
}

void strangers_tick(struct node *node)
{
    for (size_t i = node->peering->strangers.count; i > 0; i--) {
        if (node->peering->strangers.all[i - 1].until_ms <= node->now_ms) {
            drop(node, i - 1);
        }
    }
}

uint64_t strangers_deadline(const struct node *node)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < node->peering->strangers.count; i++) {
        at = node->peering->strangers.all[i].until_ms < at
                 ? node->peering->strangers.all[i].until_ms
                 : at;
    }
    return at;
}

void strangers_forget(struct node *node)
{
    while (node->peering->strangers.count > 0) {
        drop(node, node->peering->strangers.count - 1);
    }
    heap_free(node->peering->strangers.all);
    node->peering->strangers.all = NULL;
}
