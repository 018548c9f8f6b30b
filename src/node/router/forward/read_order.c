#include "node/router/forward/read_order.h"

#include "node/links/peers.h"
#include "node/router/forward/forward_window.h"
#include "node/router/request/router_state.h"

bool read_order_follows_read(const struct router *router, const struct node_request *read)
{
    if (!forward_is_ordered(read)) {
        return read->order.previous != NULL;
    }
    const struct remote_request *own = (const struct remote_request *)read;
    const struct list *all = &router->deadlines;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        const struct remote_request *other = (const struct remote_request *)request;
        if (forward_is_ordered(request) && !request_is_write(request) &&
            request->group == read->group && other->origin == own->origin &&
            other->origin_incarnation == own->origin_incarnation && other->stream == own->stream &&
            other->origin_id < own->origin_id) {
            return true;
        }
    }
    return false;
}

bool read_order_admit_reply(struct router *router,
                            const struct remote_request *remote,
                            uint64_t predecessor)
{
    if (!remote->is_ordered || request_is_write(&remote->base)) {
        return true;
    }
    const struct peer *origin = links_peer(router->links, remote->origin);
    if (origin == NULL || origin->incarnation != remote->origin_incarnation) {
        return true; /* No reply is sent. */
    }
    struct forwards_taken *taken = &origin->router->forwards;
    if (predecessor != 0 && !forward_is_chainable(taken, predecessor)) {
        return false;
    }
    if (is_in_window(taken, remote->origin_id)) {
        bit_set(taken->chainable, remote->origin_id, true);
    }
    return true;
}
