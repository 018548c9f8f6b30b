/* The front end's caches of scripts and functions. Both are stored in group 0, and the caches are
 * valid for a lease that is renewed in the background, so that a call need not wait for group 0.
 *
 * The leases are long enough for distant nodes, so the node that changes scripts or functions
 * broadcasts a revocation:
 *
 *   message   answer
 *   'F'       the version of the receiver's cluster map, u64
 */
#ifndef Q_FRONT_RESP_SCRIPTS_SCRIPT_CACHES_H
#define Q_FRONT_RESP_SCRIPTS_SCRIPT_CACHES_H

#include "db/script/cache.h"
#include "front/resp/scripts/function_cache.h"
#include "front/session/session.h"
#include "node/links/broadcast.h"

#define REVOCATION_TAG      'F'
#define RECENT_SCRIPT_COUNT 64

/* A read of group 0 that is repeated while its cache holds anything. */
struct renewal {
    struct node_request request;
    uint64_t due_ms;
    uint64_t asked_ms;
    uint64_t generation; /* The cache's generation when the request was sent. */
    bool is_pending;
};

struct front_scripts {
    struct script_cache bodies;
    /* SHA-1 digests of recent EVAL texts, indexed by a fast hash of the text. */
    struct script_sha recent[RECENT_SCRIPT_COUNT];
    uint64_t generation;
    /* After this, a call first asks whether the stored scripts were flushed. */
    uint64_t trusted_until_ms;
    struct function_cache functions;
    struct renewal script_renewal;
    struct renewal function_renewal;
    bool is_renewed; /* Between the first script_caches_turn and script_caches_stop. */
};

/* Returns the caches, creating them on first use. They are valid while the front end has a
 * session. */
struct front_scripts *script_caches_of(struct front *front);
void script_caches_turn(struct front *front, uint64_t now_ms);
uint64_t script_caches_deadline(const struct front *front);
/* Ends the renewals, before the node is freed. */
void script_caches_stop(struct front *front);
/* Frees the caches if the front has no session and does not renew them. */
void script_caches_release(struct front *front);

/* A broadcast that ends the leases of all nodes. Initially zeroed; it must not move until
 * revocation_end. */
struct revocation {
    struct broadcast broadcast;
    uint64_t began_ms;
    uint64_t map_version;
    size_t awaited_count; /* Nodes that have not confirmed it. */
    bool is_pending;
};

/* Call it after the change is committed. */
void revocation_begin(struct revocation *revocation, struct front *front);
/* Returns the time at which no lease from before the change is left. */
uint64_t revocation_deadline(const struct revocation *revocation);
/* Stops waiting for confirmations; the message is still delivered. */
void revocation_end(struct revocation *revocation, struct front *front);
void revocation_receive(struct front *front, struct buf *answer);

#endif
