#include "front/resp/scripts/function_cache.h"

#include "db/reply.h"

void function_cache_deinit(struct function_cache *cache)
{
    function_index_deinit(&cache->index);
    buf_deinit(&cache->catalog);
}

bool function_cache_is_fresh(const struct function_cache *cache, bool is_local, uint64_t now_ms)
{
    if (is_local) {
        return cache->generation != 0 && now_ms < cache->local_check_at_ms;
    }
    return now_ms < cache->leased_until_ms;
}

struct request function_cache_ask(struct function_cache *cache, bool is_local, uint64_t now_ms)
{
    if (is_local) {
        cache->local_check_at_ms = now_ms + FUNCTION_LOCAL_CHECK_MS;
    }
    return (struct request){.op = OP_FUNCTION_FETCH,
                            .level = is_local ? LEVEL_LOCAL : LEVEL_LINEARIZABLE,
                            .a = (int64_t)cache->generation};
}

void function_cache_revoke(struct function_cache *cache, uint64_t now_ms)
{
    cache->leased_until_ms = 0;
    cache->leases_from_ms = now_ms + 1;
}

void function_cache_answer(struct function_cache *cache,
                           const struct request *asked,
                           uint64_t asked_ms,
                           struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    if (!reply_read(&r, &item) || item.kind != REPLY_ARRAY || !reply_read(&r, &item)) {
        return;
    }
    const uint64_t generation = (uint64_t)item.integer;
    const bool is_leased = asked->level != LEVEL_LOCAL;
    /* Replies can overtake each other, so an older generation is normally ignored. The catalog's
     * generation really goes back only in a disaster recovery. */
    const bool has_gone_back = is_leased && generation < (uint64_t)asked->a;
    if ((generation > cache->generation || has_gone_back) && reply_read(&r, &item) &&
        item.kind == REPLY_BULK) {
        function_cache_deinit(cache);
        buf_append(&cache->catalog, item.bytes);
        function_index_init(&cache->index, buf_bytes(&cache->catalog));
        cache->generation = generation;
    }
    if (is_leased && asked_ms >= cache->leases_from_ms &&
        asked_ms + FUNCTION_LEASE_MS > cache->leased_until_ms) {
        cache->leased_until_ms = asked_ms + FUNCTION_LEASE_MS;
    }
}
