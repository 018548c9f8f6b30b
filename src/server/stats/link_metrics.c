/* Metrics of the TCP connections to each peer. Its data and control connections are summed. */
#include "front/stats/metrics.h"
#include "server/server_private.h"

/* The recent ratio covers one to two such periods. */
#define PERIOD_MS 30000
/* Fewer retransmitted segments are reported as a ratio of 0, because a short stall or a peer's
 * restart causes a few. */
#define RETRANSMITTED_MIN 10

static double recent_ratio(const struct link_usage *usage)
{
    const uint64_t segments = usage->total.segments - usage->older.segments;
    const uint64_t retransmitted = usage->total.retransmitted - usage->older.retransmitted;
    return retransmitted >= RETRANSMITTED_MIN && segments > 0
               ? (double)retransmitted / (double)segments
               : 0;
}

void server_sample_links(struct server *server, uint64_t now_ms)
{
    for (size_t i = 0; i < server->link_count; i++) {
        struct server_link *link = &server->links[i];
        struct link_usage *usage = &link->usage;
        /* The data connection comes last, so its round trip counts if both have sent. */
        if (link->control.link != NULL) {
            peer_link_sample(link->control.link, &usage->total);
        }
        if (link->link != NULL) {
            peer_link_sample(link->link, &usage->total);
        }
        if (now_ms >= usage->newer_at_ms + PERIOD_MS) {
            usage->older = usage->newer;
            usage->newer = usage->total;
            usage->newer_at_ms = now_ms;
        }
    }
}

void server_print_links(const struct server *server, struct buf *out)
{
    static const char *const FAMILIES[][3] = {
        {"quorate_peer_segments_total", "counter", "TCP segments with data sent to the node."},
        {"quorate_peer_retransmitted_segments_total", "counter", "Those that were sent again."},
        {"quorate_peer_round_trip_seconds", "gauge", "TCP's smoothed round trip to the node."},
        {"quorate_peer_recent_retransmitted_ratio", "gauge",
         "Share of the last minute's segments that were sent again; 0 for fewer than ten."},
    };
    for (size_t family = 0; family < sizeof FAMILIES / sizeof FAMILIES[0]; family++) {
        metrics_family(out, FAMILIES[family][0], FAMILIES[family][1], FAMILIES[family][2]);
        for (size_t i = 0; i < server->link_count; i++) {
            const struct server_link *link = &server->links[i];
            if (link->link == NULL || link->id >= LINK_NONMEMBER_FIRST) {
                continue;
            }
            const struct tcp_usage *total = &link->usage.total;
            const double values[] = {(double)total->segments, (double)total->retransmitted,
                                     total->round_trip_us / 1e6, recent_ratio(&link->usage)};
            const bool is_counter = FAMILIES[family][1][0] == 'c';
            if (is_counter || (peer_link_is_connected(link->link) && total->segments > 0)) {
                buf_append_format(out, "%s{node=\"%u\"} %.15g\n", FAMILIES[family][0], link->id,
                                  values[family]);
            }
        }
    }
}
