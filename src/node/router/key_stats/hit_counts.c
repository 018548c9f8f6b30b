#include "node/router/key_stats/hit_counts.h"

#include "base/check.h"
#include "base/inline.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/router/key_stats/hit_report.h"
#include "node/router/request/keyspaces.h"
#include "node/router/request/router_state.h"

#define REPORT_AFTER_MS 1000

/* Returns `keyspace_count` if the keyspace has no counts. */
static size_t place_of(const struct hit_counts *counts, keyspace_id id)
{
    size_t place = 0;
    while (place < counts->keyspace_count && counts->keyspaces[place].id != id) {
        place++;
    }
    return place;
}

/* Adds a keyspace of the map, after removing those that have left it. */
Q_NOINLINE static struct keyspace_hits *add_keyspace(struct router *router, keyspace_id id)
{
    struct hit_counts *counts = router->hit_counts;
    size_t kept = 0;
    for (size_t i = 0; i < counts->keyspace_count; i++) {
        if (cluster_map_keyspace(router->ctx->view.map, counts->keyspaces[i].id) != NULL) {
            counts->keyspaces[kept++] = counts->keyspaces[i];
        }
    }
    Q_CHECK(kept < CLUSTER_KEYSPACES_MAX);
    counts->keyspace_count = kept + 1;
    counts->keyspaces[kept] = (struct keyspace_hits){.id = id};
    return &counts->keyspaces[kept];
}

/* Returns NULL if the map lacks the keyspace. */
static struct keyspace_hits *find_or_add(struct router *router, keyspace_id id)
{
    struct hit_counts *counts = router->hit_counts;
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, id);
    if (keyspace == NULL) {
        return NULL;
    }
    const size_t place = place_of(counts, keyspace->id);
    return place < counts->keyspace_count ? &counts->keyspaces[place]
                                          : add_keyspace(router, keyspace->id);
}

void hit_counts_add(struct router *router, keyspace_id id, struct hit_count more)
{
    struct keyspace_hits *keyspace = more.hits + more.misses > 0 ? find_or_add(router, id) : NULL;
    if (keyspace == NULL) {
        return;
    }
    keyspace->own.hits += more.hits;
    keyspace->own.misses += more.misses;
    if (router->hit_counts->report_at_ms == 0) {
        router->hit_counts->report_at_ms = router->ctx->now_ms + REPORT_AFTER_MS;
    }
}

struct keyspace_hits hit_counts_of(const struct router *router, keyspace_id id)
{
    const struct hit_counts *counts = router->hit_counts;
    const size_t place = place_of(counts, id);
    return place < counts->keyspace_count ? counts->keyspaces[place] : (struct keyspace_hits){0};
}

Q_NOINLINE static void send_report(struct router *router)
{
    struct hit_counts *counts = router->hit_counts;
    struct buf *body = &router->ctx->scratch;
    buf_clear(body);
    buf_append_uint(body, router->ctx->now_ms, 8);
    for (size_t i = 0; i < counts->keyspace_count; i++) {
        struct keyspace_hits *keyspace = &counts->keyspaces[i];
        const uint32_t hits = (uint32_t)(keyspace->own.hits - keyspace->reported.hits);
        const uint32_t misses = (uint32_t)(keyspace->own.misses - keyspace->reported.misses);
        keyspace->reported = keyspace->own;
        if (hits > 0 || misses > 0) {
            hit_row_write(body, (struct hit_row){keyspace->id, hits, misses});
        }
    }
    counts->report_at_ms = 0;
    links_send_to_all(router->links, PEER_HITS, buf_bytes(body));
}

void hit_counts_tick(struct router *router)
{
    if (router->ctx->now_ms >= hit_counts_deadline(router)) {
        send_report(router);
    }
}

uint64_t hit_counts_deadline(const struct router *router)
{
    return router->hit_counts->report_at_ms != 0 ? router->hit_counts->report_at_ms : UINT64_MAX;
}

void hit_counts_receive(struct router *router, node_id from, uint64_t incarnation, struct reader *r)
{
    uint64_t sent_ms = 0;
    const struct peer *peer = links_peer(router->links, from);
    if (!hit_report_open(r, &sent_ms) || peer == NULL) {
        return;
    }
    struct router_peer *last = peer->router;
    /* A repeated report must not count twice. */
    if (incarnation < last->hits_incarnation ||
        (incarnation == last->hits_incarnation && sent_ms <= last->hits_sent_ms)) {
        return;
    }
    last->hits_incarnation = incarnation;
    last->hits_sent_ms = sent_ms;
    while (reader_left(r) > 0) {
        const struct hit_row row = hit_row_read(r);
        struct keyspace_hits *keyspace = find_or_add(router, row.keyspace);
        if (keyspace != NULL) {
            keyspace->others.hits += row.hits;
            keyspace->others.misses += row.misses;
        }
    }
}
