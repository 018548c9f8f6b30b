/* A front's copy of the catalog of function libraries, so that FCALL seldom asks group 0.
 *
 * The copy is leased: it is good for FUNCTION_LEASE_MS from the moment at which a linearizable read
 * of it was sent. A change is acknowledged only after FUNCTION_LEASE_WAIT_MS, when every lease on
 * the old catalog has ended. So an FCALL that begins after that reply sees the change, on any node.
 * From cluster version 4 on the long times apply, unless all nodes confirm a revocation
 * (script_caches.h).
 */
#ifndef Q_FRONT_RESP_SCRIPTS_FUNCTION_CACHE_H
#define Q_FRONT_RESP_SCRIPTS_FUNCTION_CACHE_H

#include "db/request.h"
#include "db/script/catalog.h"

#define FUNCTION_LEASE_MS 200
/* The difference allows for clocks that run at different rates. */
#define FUNCTION_LEASE_WAIT_MS 250
/* A lease must outlast two reads, of up to three round trips each. */
#define FUNCTION_LONG_LEASE_MS      1200
#define FUNCTION_LONG_LEASE_WAIT_MS 1500

/* Zeroed at first. */
struct function_cache {
    struct buf catalog;
    struct function_index index;
    uint64_t generation;
    uint64_t settled_generation; /* This front has waited for all leases on older ones to end. */
    uint64_t leased_until_ms;
    uint64_t leases_from_ms;    /* A read that was sent earlier grants no lease. */
    uint32_t lease_ms;          /* What a later read grants. */
    uint64_t local_check_at_ms; /* When a local read next asks the nearest replica. */
};

struct front;

/* Borrowed while the front has a session. It is kept with the scripts, in script_caches.c. */
struct function_cache *front_function_cache(struct front *front);

void function_cache_deinit(struct function_cache *cache);
/* Whether a call that needs no lease (LEVEL local), or one that does, can use the copy as it is. */
bool function_cache_is_fresh(const struct function_cache *cache, bool is_local, uint64_t now_ms);
/* The request that refreshes the copy, to be sent at once. */
struct request function_cache_ask(struct function_cache *cache,
                                  bool is_local,
                                  uint64_t now_ms,
                                  uint32_t lease_ms);
/* Ends the lease, and those that reads in flight would grant. */
void function_cache_revoke(struct function_cache *cache, uint64_t now_ms);
/* Takes the reply to function_cache_ask, unless it is an error. */
void function_cache_answer(struct function_cache *cache,
                           const struct request *asked,
                           uint64_t asked_ms,
                           struct bytes reply);

#endif
