/* What the kernel knows of the TCP connections of a link: round trip, segments and losses. */
#ifndef Q_NET_PEER_TCP_USAGE_H
#define Q_NET_PEER_TCP_USAGE_H

#include <stdint.h>

/* Summed over all connections that a link has had. */
struct tcp_usage {
    uint64_t segments;      /* Segments that carried data, retransmissions included. */
    uint64_t retransmitted; /* Retransmitted segments. */
    uint32_t round_trip_us; /* Smoothed round trip of the connection that sent last; 0 = unknown. */
};

/* The counters of one socket at its last sample. Zeroed for a new socket. */
struct tcp_baseline {
    uint32_t segments;
    uint32_t retransmitted;
};

/* Adds to `usage` what the socket has sent since `baseline`, and advances `baseline`. Does nothing
 * if the kernel does not report these counters. */
void tcp_usage_sample(struct tcp_usage *usage, int fd, struct tcp_baseline *baseline);

#endif
