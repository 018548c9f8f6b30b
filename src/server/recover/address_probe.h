/* Finds out which process listens at a peer address (docs/formats/frame.md), using the TLS files of
 * cli/connect/cli_tls.h. */
#ifndef Q_SERVER_RECOVER_ADDRESS_PROBE_H
#define Q_SERVER_RECOVER_ADDRESS_PROBE_H

#include "base/ids.h"

enum address_probe_kind {
    ADDRESS_PROBE_NONE,          /* Nothing accepts a connection. */
    ADDRESS_PROBE_UNKNOWN,       /* Possibly a node that hangs, is older, or refuses this caller. */
    ADDRESS_PROBE_OTHER_PROGRAM, /* The answer was in another protocol. */
    ADDRESS_PROBE_EMPTY_NODE,
    ADDRESS_PROBE_MEMBER
};

struct address_probe {
    enum address_probe_kind kind;
    uint64_t cluster_id; /* Only for ADDRESS_PROBE_MEMBER. */
    node_id id;          /* Only for ADDRESS_PROBE_MEMBER. */
    char reason[300];    /* Explains ADDRESS_PROBE_NONE or _UNKNOWN. */
};

/* Waits up to `timeout_ms` for each step. Cannot fail. */
struct address_probe address_probe_run(const char *address, int timeout_ms);

#endif
