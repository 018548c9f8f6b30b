#include "net/peer/tcp_usage.h"

/* The C library's struct tcp_info ends before the count of segments. */
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

void tcp_usage_sample(struct tcp_usage *usage, int fd, struct tcp_baseline *baseline)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return;
    }
    /* The kernel's counters wrap around. */
    const uint32_t segments = info.tcpi_data_segs_out - baseline->segments;
    usage->segments += segments;
    usage->retransmitted += (uint32_t)(info.tcpi_total_retrans - baseline->retransmitted);
    usage->round_trip_us = segments > 0 ? info.tcpi_rtt : usage->round_trip_us;
    *baseline = (struct tcp_baseline){info.tcpi_data_segs_out, info.tcpi_total_retrans};
}
