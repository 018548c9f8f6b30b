/* The body of PEER_LINKS: the members with which the sender's links do not work.
 *
 *   count u8, then for each, in order of id: node u32, faults u8 (LINK_* below, at least one)
 */
#ifndef Q_NODE_CONTROL_HEALTH_LINK_REPORT_H
#define Q_NODE_CONTROL_HEALTH_LINK_REPORT_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"

#define LINK_NO_CONNECTION 1U /* The sender cannot connect to the member. */
#define LINK_SILENT        2U /* The member does not answer the sender's pings. */
/* The member has reported the sender as silent. The sender repeats that,
 * because others may not hear the member. */
#define LINK_UNHEARD 4U

#define LINK_REPORT_SIZE_MAX (1 + (size_t)5 * CLUSTER_NODES_MAX)

struct link_report {
    size_t count;
    struct link_fault {
        node_id node;
        uint8_t faults;
    } rows[CLUSTER_NODES_MAX];
};

void link_report_write(struct writer *w, const struct link_report *report);
/* Reads to the end of the input. Sets r->failed on malformed input. */
void link_report_read(struct reader *r, struct link_report *out_report);
/* Returns the LINK_* flags that the report has for node `id`; 0 = none. */
uint8_t link_report_faults(const struct link_report *report, node_id id);

#endif
