/* The dialect `raft-keys`: keys that hold lists of strings, in one Raft group of all nodes.
 *
 *   GET  /keys/KEY       200 ["cat", "dog"], or 404
 *   POST /keys/KEY       {"type": "PUT", "value": ["cat"]}: the list is this now; 204
 *                        {"type": "APPEND", "value": "dog"}: one string more, at the end; 204
 *   GET  /admin/status   the node's Raft state, as Python writes a dict
 *
 * Whatever else is asked for is 405, and any other method 501. docs/reference/dialects.md has the
 * whole contract and where it differs from the system that had it first.
 */
#ifndef Q_COMPAT_RAFT_KEYS_FRONT_RAFT_KEYS_H
#define Q_COMPAT_RAFT_KEYS_FRONT_RAFT_KEYS_H

#include "front/http/dialect.h"

/* How long a request may wait for a majority before it is answered 503. */
#define RAFT_KEYS_TIMEOUT_MS 2000

extern const struct http_dialect raft_keys_dialect;

#endif
