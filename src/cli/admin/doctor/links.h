/* A node's lossy links to its peers, for the doctor's check `links`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LINKS_H
#define Q_CLI_ADMIN_DOCTOR_LINKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct doctor_links {
    size_t count; /* Connected links. */
    size_t lossy_count;
    int64_t worst_peer;
    double worst_ratio; /* Of the segments to that peer, the share that was sent again. */
    size_t led_count;   /* Raft groups that the node leads. */
};

/* Computes the figures from the text of the node's /metrics. */
struct doctor_links doctor_links_of(const char *metrics);
/* Whether packet loss delays writes: the node leads groups, and its links without loss do not reach
 * a majority. */
bool doctor_links_delay_writes(const struct doctor_links *links);

#endif
