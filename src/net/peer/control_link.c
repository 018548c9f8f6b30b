#include "net/peer/control_link.h"

#include "base/os/clock.h"

/* A network path that drops only large packets makes the data connection time out repeatedly.
 * Heartbeats on their own connection would then keep a leader in office that cannot replicate. So
 * after two timeouts within this time, heartbeats use the data connection for this long. */
#define SUSPEND_MS 15000

/* The node is told only about the state of the data connection. */
static void ignore_change(void *context, node_id peer, bool connected)
{
    (void)context;
    (void)peer;
    (void)connected;
}

/* Returns NULL while the data connection is down. */
static struct peer_link *dial_control_link(struct loop *loop, const struct peer_link *data)
{
    struct sockaddr_storage remote;
    if (!peer_link_remote(data, &remote)) {
        return NULL;
    }
    char text[ADDRESS_TEXT_SIZE_MAX];
    address_print(&remote, text);
    struct address address;
    if (!address_parse(text, &address)) {
        return NULL;
    }
    struct peer_link_options options = *peer_link_options(data);
    options.control_address = &address;
    options.tls = peer_link_tls_host(data)[0] != '\0' ? options.tls : NULL;
    options.changed = ignore_change;
    options.refused = NULL;
    return peer_link_new(loop, &options);
}

struct peer_link *control_link_choose(struct control_link *control,
                                      struct loop *loop,
                                      struct peer_link *data)
{
    if (control->link == NULL && clock_monotonic_ms() >= control->suspended_until_ms) {
        control->link = dial_control_link(loop, data);
    }
    return control->link != NULL && peer_link_is_connected(control->link) ? control->link : data;
}

void control_link_follow_break(struct control_link *control, const struct peer_link *data)
{
    control_link_close(control);
    const uint64_t timeouts = peer_link_stats(data).timeouts;
    if (timeouts == control->data_timeouts) {
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    if (control->data_timeouts > 0 && now_ms < control->timed_out_at_ms + SUSPEND_MS) {
        control->suspended_until_ms = now_ms + SUSPEND_MS;
    }
    control->data_timeouts = timeouts;
    control->timed_out_at_ms = now_ms;
}

void control_link_close(struct control_link *control)
{
    peer_link_close(control->link);
    control->link = NULL;
}
