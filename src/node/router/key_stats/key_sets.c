/* Keeps the key sets of the latest sampled requests that used several keys together. */
#include "base/os/heap.h"
#include "db/keys/same_point.h"
#include "db/script/evaluate.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/request/router_state.h"

#define WINDOW_MS ((uint64_t)10 * 60 * 1000)
/* Further keys of a request are left out. */
#define SET_KEYS_MAX 16
#define SET_SIZE_MAX ((size_t)4096)

struct sampled_set {
    uint64_t at_ms;
    keyspace_id keyspace;
    uint32_t count;
    struct buf keys; /* Owned; the keys, each preceded by its size. */
};

struct key_sets {
    size_t next; /* Index of the oldest set in the ring. */
    struct sampled_set ring[KEY_SETS_MAX];
    struct sampled_set open;
};

static struct sampled_set *open_set(struct router *router)
{
    struct key_stats *stats = router->key_stats;
    if (stats->sets == NULL) {
        stats->sets = heap_alloc(sizeof *stats->sets);
    }
    stats->sets->open.count = 0;
    buf_clear(&stats->sets->open.keys);
    return &stats->sets->open;
}

static bool add_key(void *context, struct bytes key)
{
    struct sampled_set *set = context;
    bool is_wanted = set->count < SET_KEYS_MAX &&
                     buf_size(&set->keys) + sizeof(uint32_t) + key.size <= SET_SIZE_MAX;
    for (struct reader r = reader_of(buf_bytes(&set->keys)); is_wanted && reader_left(&r) > 0;) {
        is_wanted = !bytes_equal(read_sized(&r), key);
    }
    if (is_wanted) {
        buf_append_sized(&set->keys, key);
        set->count++;
    }
    return set->count < SET_KEYS_MAX;
}

/* A script that declares keys of only one slot may use other keys too, so it is sampled where it
 * runs. */
static bool is_sampled_while_running(const struct request *request)
{
    struct same_point keys = {0};
    return request->op != OP_EXEC && request_has_script(request) &&
           request_all_keys(request, NULL, 0, same_point_visit, &keys);
}

void key_sets_free(struct key_sets *sets)
{
    if (sets == NULL) {
        return;
    }
    for (size_t i = 0; i < KEY_SETS_MAX; i++) {
        buf_deinit(&sets->ring[i].keys);
    }
    buf_deinit(&sets->open.keys);
    heap_free(sets);
}

void key_sets_sample_request(struct router *router,
                             keyspace_id keyspace,
                             const struct request *request)
{
    if (!is_sampled_while_running(request)) {
        (void)request_all_keys(request, router->ctx->args, REQUEST_ARGS_MAX, add_key,
                               open_set(router));
        key_sets_end_sample(router, keyspace);
    }
}

void key_sets_sample_script(struct router *router,
                            const struct request *request,
                            struct evaluation *evaluation)
{
    router->key_stats->scripts_left = key_stats_draw_distance(router->key_stats);
    if (is_sampled_while_running(request)) {
        evaluation->note_key = add_key;
        evaluation->note_context = open_set(router);
        (void)request_all_keys(request, NULL, 0, add_key, evaluation->note_context);
    }
}

void key_sets_end_sample(struct router *router, keyspace_id keyspace)
{
    struct key_sets *sets = router->key_stats->sets;
    const struct sampled_set oldest = sets->ring[sets->next];
    if (sets->open.count < 2) {
        return;
    }
    if (oldest.count > 0) {
        router->key_stats->sets_since_ms = oldest.at_ms;
    }
    sets->open.at_ms = router->ctx->now_ms;
    sets->open.keyspace = keyspace;
    sets->ring[sets->next] = sets->open;
    sets->open = (struct sampled_set){.keys = oldest.keys};
    sets->next = (sets->next + 1) % KEY_SETS_MAX;
}

void node_key_sets(const struct router *router, keyspace_id keyspace, struct key_set_samples *out)
{
    const struct key_stats *stats = router->key_stats;
    const uint64_t now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    const uint64_t known_ms = now_ms - stats->sets_since_ms;
    *out = (struct key_set_samples){.requests_each = SAMPLE_EVERY,
                                    .window_ms = known_ms < WINDOW_MS ? known_ms : WINDOW_MS};
    for (size_t i = 0; stats->sets != NULL && i < KEY_SETS_MAX; i++) {
        const struct sampled_set *set = &stats->sets->ring[i];
        if (set->count > 0 && set->keyspace == keyspace && set->at_ms + WINDOW_MS >= now_ms) {
            out->sets[out->count++] = buf_bytes(&set->keys);
        }
    }
}
