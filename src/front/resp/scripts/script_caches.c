#include "front/resp/scripts/script_caches.h"

#include "base/os/heap.h"
#include "db/reply.h"
#include "node/links/peers.h"

#define RENEWALS_PER_LEASE 3
/* The wait even if all nodes confirm. It outlasts the lease of 200 ms that a node of release 0.7.0
 * takes before it has a cluster map. */
#define REVOCATION_WAIT_MS_MIN 250

struct front_scripts *script_caches_of(struct front *front)
{
    if (front->scripts == NULL) {
        front->scripts = heap_alloc(sizeof *front->scripts);
        script_cache_init(&front->scripts->bodies);
    }
    return front->scripts;
}

struct function_cache *front_function_cache(struct front *front)
{
    return &script_caches_of(front)->functions;
}

/* ---- renewals ---- */

static void on_generation(struct node_request *request, struct bytes reply)
{
    struct front_scripts *scripts = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item;
    scripts->script_renewal.is_pending = false;
    const bool is_overtaken = scripts->generation != scripts->script_renewal.generation;
    if (!is_overtaken && reply_read(&r, &item) && item.kind == REPLY_ARRAY &&
        reply_read(&r, &item) && (uint64_t)item.integer != scripts->generation) {
        script_cache_clear(&scripts->bodies);
        scripts->generation = (uint64_t)item.integer;
    }
}

static void on_catalog(struct node_request *request, struct bytes reply)
{
    struct front_scripts *scripts = request->owner;
    scripts->function_renewal.is_pending = false;
    function_cache_answer(&scripts->functions, &request->request,
                          scripts->function_renewal.asked_ms, reply);
}

static uint64_t renewal_deadline(const struct renewal *renewal, size_t cached_count)
{
    return cached_count > 0 && !renewal->is_pending ? renewal->due_ms : UINT64_MAX;
}

static void renew(struct front *front, struct renewal *renewal, uint64_t now_ms)
{
    renewal->is_pending = true;
    renewal->asked_ms = now_ms;
    renewal->due_ms = now_ms + FUNCTION_LEASE_MS / RENEWALS_PER_LEASE;
    renewal->request.timeout_ms = FUNCTION_LEASE_MS;
    renewal->request.owner = front->scripts;
    router_submit(front->node->router, &renewal->request);
}

void script_caches_turn(struct front *front, uint64_t now_ms)
{
    struct front_scripts *scripts = front->scripts;
    if (scripts == NULL) {
        return;
    }
    scripts->is_renewed = true;
    if (now_ms >= renewal_deadline(&scripts->script_renewal, scripts->bodies.count)) {
        /* A cached script runs even if group 0 does not answer. */
        scripts->trusted_until_ms = now_ms + FUNCTION_LEASE_WAIT_MS;
        scripts->script_renewal.generation = scripts->generation;
        scripts->script_renewal.request =
            (struct node_request){.request = {.op = OP_SCRIPT_FETCH}, .done = on_generation};
        renew(front, &scripts->script_renewal, now_ms);
    }
    if (now_ms >= renewal_deadline(&scripts->function_renewal, scripts->functions.index.count)) {
        scripts->function_renewal.request = (struct node_request){
            .request = function_cache_ask(&scripts->functions, false, now_ms), .done = on_catalog};
        renew(front, &scripts->function_renewal, now_ms);
    }
}

uint64_t script_caches_deadline(const struct front *front)
{
    const struct front_scripts *scripts = front->scripts;
    if (scripts == NULL) {
        return UINT64_MAX;
    }
    const uint64_t scripts_ms = renewal_deadline(&scripts->script_renewal, scripts->bodies.count);
    const uint64_t functions_ms =
        renewal_deadline(&scripts->function_renewal, scripts->functions.index.count);
    return scripts_ms < functions_ms ? scripts_ms : functions_ms;
}

static void cancel_renewal(struct front *front, struct renewal *renewal)
{
    if (renewal->is_pending) {
        router_cancel(front->node->router, &renewal->request);
        renewal->is_pending = false;
    }
}

void script_caches_stop(struct front *front)
{
    if (front->scripts != NULL) {
        cancel_renewal(front, &front->scripts->script_renewal);
        cancel_renewal(front, &front->scripts->function_renewal);
        front->scripts->is_renewed = false;
        script_caches_release(front);
    }
}

void script_caches_release(struct front *front)
{
    if (front->scripts != NULL && !front->scripts->is_renewed && front->session_count == 0) {
        script_cache_clear(&front->scripts->bodies);
        function_cache_deinit(&front->scripts->functions);
        heap_free(front->scripts);
        front->scripts = NULL;
    }
}

/* ---- revocations ---- */

static uint64_t map_version(const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    return map != NULL ? map->version : 0;
}

/* Counts a confirmation unless the answering node has a newer cluster map, which may have members
 * that the broadcast did not reach. */
static void on_confirmed(struct broadcast *broadcast, struct bytes answer)
{
    struct revocation *revocation = LIST_ITEM(broadcast, struct revocation, broadcast);
    struct reader r = reader_of(answer);
    if (read_u64(&r) <= revocation->map_version && reader_is_done(&r)) {
        revocation->awaited_count--;
    }
}

static void on_broadcast_done(struct broadcast *broadcast)
{
    LIST_ITEM(broadcast, struct revocation, broadcast)->is_pending = false;
}

void revocation_begin(struct revocation *revocation, struct front *front)
{
    static const uint8_t message[] = {REVOCATION_TAG};
    revocation->began_ms = front->env->monotonic_ms(front->env->context);
    revocation->map_version = map_version(front);
    revocation->awaited_count = links_peer_count(front->node->links) + 1;
    revocation->is_pending = true;
    revocation->broadcast = (struct broadcast){
        .answered = on_confirmed, .done = on_broadcast_done, .is_advisory = true};
    links_broadcast(front->node->links, &revocation->broadcast, bytes_of(message, sizeof message));
}

uint64_t revocation_deadline(const struct revocation *revocation)
{
    return revocation->began_ms +
           (revocation->awaited_count > 0 ? FUNCTION_LEASE_WAIT_MS : REVOCATION_WAIT_MS_MIN);
}

void revocation_end(struct revocation *revocation, struct front *front)
{
    if (revocation->is_pending) {
        links_broadcast_cancel(front->node->links, &revocation->broadcast);
        revocation->is_pending = false;
    }
}

void revocation_receive(struct front *front, struct buf *answer)
{
    struct front_scripts *scripts = front->scripts;
    if (scripts != NULL) {
        const uint64_t now_ms = front->env->monotonic_ms(front->env->context);
        function_cache_revoke(&scripts->functions, now_ms);
        scripts->function_renewal.due_ms = now_ms + 1;
        scripts->script_renewal.due_ms = now_ms;
    }
    buf_append_uint(answer, map_version(front), 8);
}
