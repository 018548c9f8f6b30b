/* The front end's cached copy of the catalog of function libraries, so that FCALL seldom asks group
 * 0.
 *
 * The copy is leased: it is valid for FUNCTION_LEASE_MS from the time at which a linearizable read
 * of the catalog was sent. A change is acknowledged only after FUNCTION_LEASE_WAIT_MS, when every
 * lease on the old catalog has ended. So an FCALL that begins after that reply sees the change, on
 * any node. The wait ends early if all nodes confirm a revocation of their leases
 * (script_caches.h).
 */
#ifndef Q_FRONT_RESP_SCRIPTS_FUNCTION_CACHE_H
#define Q_FRONT_RESP_SCRIPTS_FUNCTION_CACHE_H

#include "db/request.h"
#include "db/script/catalog.h"

/* A lease must outlast two reads of the catalog, of up to three round trips each, so that it can be
 * renewed before it ends. */
#define FUNCTION_LEASE_MS 1200
/* The difference allows for clocks that run at different rates. */
#define FUNCTION_LEASE_WAIT_MS 1500
/* How often calls at LEVEL local compare the copy with the nearest replica. */
#define FUNCTION_LOCAL_CHECK_MS 100

/* Zeroed at first. */
struct function_cache {
    struct buf catalog;
    struct function_index index;
    uint64_t generation;
    /* This front end has waited out all leases on older generations. */
    uint64_t settled_generation;
    uint64_t leased_until_ms;
    uint64_t leases_from_ms;    /* A read that was sent earlier grants no lease. */
    uint64_t local_check_at_ms; /* When a local read next asks the nearest replica. */
};

struct front;

/* The result is valid while the front end has a session. Defined in script_caches.c. */
struct function_cache *front_function_cache(struct front *front);

void function_cache_deinit(struct function_cache *cache);
/* Returns whether a call can use the copy without a refresh. A call at LEVEL local (`is_local`)
 * needs no lease. */
bool function_cache_is_fresh(const struct function_cache *cache, bool is_local, uint64_t now_ms);
/* Returns the request that refreshes the copy. Send it at once. */
struct request function_cache_ask(struct function_cache *cache, bool is_local, uint64_t now_ms);
/* Ends the lease, and those that reads in flight would grant. */
void function_cache_revoke(struct function_cache *cache, uint64_t now_ms);
/* Takes the reply to function_cache_ask, unless it is an error. */
void function_cache_answer(struct function_cache *cache,
                           const struct request *asked,
                           uint64_t asked_ms,
                           struct bytes reply);

#endif
