/* Decides when a running cluster may be closed.
 *
 * The members then send each other the cluster's secret (server/gate/gate.h). Without TLS they know
 * each other only by address, and anybody on the machine of a stopped member can listen at its
 * address. So all members must be up. Finalizing an upgrade demands that anyway.
 */
#ifndef Q_FRONT_ACL_CLOSING_H
#define Q_FRONT_ACL_CLOSING_H

#include "front/acl/directory.h"

#define CLOSING_WHY_SIZE 160

/* A wait for all members to answer a ping. Zero-initialise. */
struct closing_check {
    uint64_t since_ms; /* 0 = it has not begun. */
    uint64_t ping_at_ms;
};

/* Whether `default`, with these rules, lets anybody change users. */
bool closing_leaves_open(const struct user *of_default);
/* Call in each turn, on a node with a map. Returns Q_OK if the cluster may be closed now, Q_EAGAIN
 * while it waits, or Q_EUNAVAILABLE with a message that names the member that is down. The next
 * call then begins anew. */
int closing_check(struct closing_check *check,
                  const struct directory *directory,
                  char out_why[CLOSING_WHY_SIZE]);

#endif
