#include "cli/import/redis/traits.h"

#include "base/err.h"
#include "cli/follow/masters.h"
#include "core/cluster/eviction_policy.h"

#include <stdio.h>

bool redis_is_among(struct bytes name, const char *list)
{
    for (struct bytes rest = bytes_of_text(list); rest.size > 0;) {
        if (bytes_equal(resp_info_take(&rest, ' '), name)) {
            return true;
        }
    }
    return false;
}

int64_t redis_info_number(struct bytes info, const char *name)
{
    int64_t number = 0;
    return bytes_to_int64(resp_info_field(info, name), &number) ? number : 0;
}

int64_t redis_release(struct bytes info, const char *field)
{
    struct bytes rest = resp_info_field(info, field);
    int64_t release = 0;
    for (int i = 0; i < 3; i++) {
        int64_t part = 0;
        const bool is_number =
            rest.size > 0 && bytes_to_int64(resp_info_take(&rest, '.'), &part) && part > 0;
        release *= 100;
        if (is_number) {
            release += part < 99 ? part : 99;
        }
    }
    return release;
}

bool redis_scripts_ignore_min_replicas(struct bytes info)
{
    const int64_t release = redis_release(info, "redis_version");
    return release < 60017 || (release >= 60100 && release < 60207);
}

bool redis_has_run(struct bytes commandstats, const char *command)
{
    char name[48];
    (void)snprintf(name, sizeof name, "cmdstat_%s", command);
    return redis_statistic(resp_info_field(commandstats, name), "calls") > 0;
}

bool redis_has_run_scripts(struct bytes commandstats)
{
    return redis_has_run(commandstats, "eval") || redis_has_run(commandstats, "evalsha");
}

struct redis_counts redis_counts_of(struct bytes info, int64_t database)
{
    /* A hash disappears when its last field expires. Redis and Valkey count such hashes under
     * different names. */
    static const char *const EXPIRING[] = {"expires", "subexpiry", "keys_with_volatile_items"};
    char name[24];
    (void)snprintf(name, sizeof name, "db%lld", (long long)database);
    const struct bytes statistics = resp_info_field(info, name);
    const int64_t keys = redis_statistic(statistics, "keys");
    int64_t lasting = keys;
    for (size_t i = 0; i < sizeof EXPIRING / sizeof EXPIRING[0] && lasting > 0; i++) {
        const int64_t count = redis_statistic(statistics, EXPIRING[i]);
        lasting -= count > 0 ? count : 0;
    }
    return (struct redis_counts){keys > 0 ? keys : 0, lasting > 0 ? lasting : 0};
}

int redis_find_sentinels(struct redis *redis, enum redis_sentinels *out_sentinels)
{
    int result = redis_query(redis, "INFO");
    if (result != Q_OK) {
        return result;
    }
    struct bytes info = redis_reply(redis)->bytes;
    *out_sentinels = REDIS_SENTINELS_NONE;
    if (redis_info_number(info, "cluster_enabled") == 1 ||
        bytes_equal(resp_info_field(info, "pubsub_channels"), bytes_of_text("0"))) {
        return Q_OK;
    }
    char address[IMPORT_NAME_SIZE];
    while (masters_next_replica(&info, address)) {
        *out_sentinels = address[0] != '\0' ? REDIS_SENTINELS_POSSIBLE : *out_sentinels;
    }
    result = redis_try(redis, "PUBSUB NUMSUB __sentinel__:hello");
    if (result == Q_OK && redis->connection->item_count == 3) {
        *out_sentinels =
            redis->connection->items[2].number > 0 ? REDIS_SENTINELS_FOUND : REDIS_SENTINELS_NONE;
    }
    return result;
}

bool redis_describe_eviction(struct bytes info, char out[IMPORT_ERROR_SIZE])
{
    const struct bytes name = resp_info_field(info, "maxmemory_policy");
    /* A keyspace of Quorate has a limit and a count of its own. */
    const bool is_quorate = resp_info_field(info, "quorate_version").size > 0;
    const int64_t limit = redis_info_number(info, is_quorate ? "keyspace_quota" : "maxmemory");
    const int64_t evicted =
        redis_info_number(info, is_quorate ? "keyspace_evicted_keys" : "evicted_keys");
    enum eviction_policy policy = EVICTION_NONE;
    const bool is_known = eviction_policy_parse(name, &policy);
    const bool evicts = limit > 0 && name.size > 0 && (!is_known || policy != EVICTION_NONE);
    if (!evicts && evicted <= 0) {
        return false;
    }
    char printed[IMPORT_EXAMPLE_SIZE];
    char quota[24] = "SIZE";
    import_print_key(name, printed);
    /* Only a Quorate source's limit is advised as the quota. That of Redis also counts its
     * overhead, which is most of the memory if keys are small. */
    if (is_quorate && limit > 0) {
        (void)snprintf(quota, sizeof quota, "%lld", (long long)limit);
    }
    (void)snprintf(out, IMPORT_ERROR_SIZE,
                   "the source's eviction policy is %s, and %lld keys were evicted. The policy is "
                   "not imported: if a keyspace holds only a cache, run `quorate keyspace alter "
                   "NAME --quota %s --eviction %s` after the import%s",
                   printed, (long long)(evicted > 0 ? evicted : 0), quota,
                   policy != EVICTION_NONE ? eviction_policy_name(policy) : "POLICY",
                   is_quorate ? "" : ". SIZE counts only keys and values, unlike maxmemory");
    return true;
}
