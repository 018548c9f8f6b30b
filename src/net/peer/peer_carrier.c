/* Takes and gives up a link's carrier: the connection that its peer has dialled (peer_link.h). */
#include "base/check.h"
#include "net/listener/connection.h"
#include "net/peer/peer_link_private.h"

void link_leave_carrier(struct peer_link *link, bool closes)
{
    struct peer_carrier *carrier = link->carrier;
    link->carrier = NULL;
    duplex_reset(&link->duplex);
    if (carrier != NULL) {
        carrier->link = NULL;
        if (closes) {
            connection_close(carrier->connection);
        }
    }
}

/* Gives up the carrier. If data frames may be lost, the owner is told of a disconnect and a
 * reconnect. The link's own connection stays open, because a peer that has no connection from this
 * node and cannot dial it concludes that this node has exited. */
static void lose_carrier(struct peer_link *link, bool closes)
{
    const bool loses_data = !link->is_control && duplex_has_returned_frames(&link->duplex);
    const bool has_timed_out = connection_has_timed_out(link->carrier->connection);
    link_leave_carrier(link, closes);
    if (!loses_data) {
        return;
    }
    Q_CHECK(!link->in_message);
    link->stats.timeouts += has_timed_out;
    link_log_loss(link, "the peer's own connection has ended");
    /* No queued frame is partly sent: frames are returned only after all were acknowledged. */
    buf_clear(&link->queue);
    link->options.changed(link->options.context, link->options.peer, false);
    if (link->state == LINK_CONNECTED) {
        link->options.changed(link->options.context, link->options.peer, true);
    }
}

void peer_link_note_frame(struct peer_link *link,
                          const struct frame *frame,
                          struct peer_carrier *carrier)
{
    /* A connection serves one link. Breaking another could close it while its input is read. */
    if (carrier->link != NULL && carrier->link != link) {
        return;
    }
    if (link->carrier != NULL && link->carrier->serial < carrier->serial) {
        /* The peer has abandoned the older connection. */
        lose_carrier(link, duplex_has_returned_frames(&link->duplex));
    }
    if (link->state != LINK_CONNECTED || frame->to == NODE_NONE) {
        return;
    }
    if (frame->from < frame->to && link->carrier != carrier) {
        const bool keeps_tls = link->tls == NULL || connection_is_encrypted(carrier->connection);
        if (link->carrier != NULL || !keeps_tls) {
            return;
        }
        link->carrier = carrier;
        carrier->link = link;
        link_set_socket_options(connection_descriptor(carrier->connection));
    }
    const bool is_stalled =
        link->is_control && duplex_detect_stall(&link->duplex, frame, carrier->serial);
    duplex_note(&link->duplex, frame, link_turn_ms(link));
    if (is_stalled) {
        link_break_off(link, "returned frames do not arrive");
    }
}

void peer_carrier_deinit(struct peer_carrier *carrier)
{
    if (carrier->link != NULL) {
        lose_carrier(carrier->link, false);
    }
    buf_deinit(&carrier->out);
}
