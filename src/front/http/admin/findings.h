/* The findings of /status: what is wrong with the cluster, each with a code and a severity. Clients
 * show the first one as their headline, so they need to know no code.
 *
 * A new kind of finding needs a value here, a row in findings.c, a call in verdict.c, and a row in
 * docs/reference/http.md.
 */
#ifndef Q_FRONT_HTTP_ADMIN_FINDINGS_H
#define Q_FRONT_HTTP_ADMIN_FINDINGS_H

#include "base/os/buf.h"

#include <jansson.h>

/* The worst comes first. */
enum status_finding {
    /* Critical: requests fail, or acknowledged writes may be lost. */
    STATUS_SPLIT_BRAIN,
    STATUS_NO_QUORUM,
    STATUS_CUT_LOG,
    STATUS_UNAVAILABLE,
    STATUS_DISK_FULL,
    STATUS_MEMORY_FULL,
    STATUS_KEYSPACE_FULL,
    STATUS_CACHE_FULL,
    STATUS_RESTORING,
    /* Warnings. */
    STATUS_STARTING,
    STATUS_LIMITED,
    STATUS_NODES_DOWN,
    STATUS_MAP_FROZEN,
    STATUS_DISK_LOW,
    STATUS_ZONES_NOT_SPANNED,
    STATUS_NO_LEADER,
    STATUS_CATCHING_UP,
    STATUS_BROKEN_LINKS,
    STATUS_FOREIGN_CLUSTER,
    STATUS_MEMBERSHIP,
    STATUS_LACKS_NODES,
    STATUS_FINDING_COUNT
};

/* Starts zeroed. */
struct status_findings {
    struct buf verdict;
    struct buf texts[STATUS_FINDING_COUNT]; /* Empty = not found. */
};

/* Begins a clause of the finding's text. The caller appends the clause to the returned buffer. */
struct buf *status_findings_add(struct status_findings *findings, enum status_finding finding);
/* Adds `verdict` and `findings` to the answer of /status, and releases the contents. The verdict
 * gains the text of each finding that its summary does not cover. */
void status_findings_finish(struct status_findings *findings, json_t *status);

#endif
