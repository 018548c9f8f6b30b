/* What the kernel knows of the TCP connections of a link: round trip, segments and losses. */
#ifndef Q_NET_PEER_TCP_USAGE_H
#define Q_NET_PEER_TCP_USAGE_H

#include <stdint.h>

/* Summed over all connections that a link has had. */
struct tcp_usage {
    uint64_t segments;      /* That carried data, retransmissions included. */
    uint64_t retransmitted; /* Segments. */
    uint32_t round_trip_us; /* Smoothed, of the connection that has sent last; 0 = unknown. */
};

/* The counters of one socket at its last sample. Zeroed for a new socket. */
struct tcp_baseline {
    uint32_t segments;
    uint32_t retransmitted;
};

/* Adds what the socket has sent since `baseline`, and advances that. Nothing happens if the kernel
 * does not tell. */
void tcp_usage_sample(struct tcp_usage *usage, int fd, struct tcp_baseline *baseline);

#endif
