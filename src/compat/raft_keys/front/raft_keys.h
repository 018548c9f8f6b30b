/* The dialect `raft-keys`: keys that hold lists of strings, in one Raft group of all nodes.
 *
 *   GET  /keys/KEY       200 ["cat", "dog"], or 404
 *   POST /keys/KEY       {"type": "PUT", "value": ["cat"]}: replaces the list; 204
 *                        {"type": "APPEND", "value": "dog"}: appends a string; 204
 *   GET  /admin/status   the node's Raft state, printed like a Python dict
 *
 * Any other GET or POST is answered 405, and any other method 501. docs/reference/dialects.md has
 * the whole contract and the differences from the original system.
 */
#ifndef Q_COMPAT_RAFT_KEYS_FRONT_RAFT_KEYS_H
#define Q_COMPAT_RAFT_KEYS_FRONT_RAFT_KEYS_H

#include "front/http/dialect.h"

/* How long a request may wait for a majority before it is answered 503. */
#define RAFT_KEYS_TIMEOUT_MS 2000

extern const struct http_dialect raft_keys_dialect;

#endif
