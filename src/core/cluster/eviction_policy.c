#include "core/cluster/eviction_policy.h"

#include "base/check.h"

#include <stddef.h>

static const struct {
    const char *name;
    const char *upper_case;
} policies[EVICTION_POLICY_MAX + 1] = {
    [EVICTION_NONE] = {"noeviction", "NOEVICTION"},
    [EVICTION_ALLKEYS_LRU] = {"allkeys-lru", "ALLKEYS-LRU"},
    [EVICTION_ALLKEYS_LFU] = {"allkeys-lfu", "ALLKEYS-LFU"},
    [EVICTION_ALLKEYS_RANDOM] = {"allkeys-random", "ALLKEYS-RANDOM"},
    [EVICTION_VOLATILE_LRU] = {"volatile-lru", "VOLATILE-LRU"},
    [EVICTION_VOLATILE_LFU] = {"volatile-lfu", "VOLATILE-LFU"},
    [EVICTION_VOLATILE_RANDOM] = {"volatile-random", "VOLATILE-RANDOM"},
    [EVICTION_VOLATILE_TTL] = {"volatile-ttl", "VOLATILE-TTL"},
};

const char *eviction_policy_name(enum eviction_policy policy)
{
    Q_CHECK(policy <= EVICTION_POLICY_MAX);
    return policies[policy].name;
}

bool eviction_policy_parse(struct bytes name, enum eviction_policy *out_policy)
{
    for (size_t i = 0; i <= EVICTION_POLICY_MAX; i++) {
        if (bytes_equal_word(name, policies[i].upper_case)) {
            *out_policy = (enum eviction_policy)i;
            return true;
        }
    }
    return false;
}
