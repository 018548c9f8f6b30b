/* Examines what a Redis source reports about itself: whether its data is complete, and which data
 * exists besides the requested database. */
#include "base/err.h"
#include "base/hash.h"
#include "cli/import/redis/connection.h"
#include "cli/import/redis/traits.h"
#include "cli/text/plural.h"
#include "core/cluster/slot.h"

#include <stdio.h>

/* ---- replication ---- */

static int check_replication(struct redis *redis, struct bytes info)
{
    const struct bytes link = resp_info_field(info, "master_link_status");
    if (link.size == 0 || resp_info_equals(link, "up")) {
        return Q_OK;
    }
    (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                   "%.200s is a replica that is not in sync with its master, so its data may be "
                   "incomplete. Import from the master, or wait for master_link_status:up; if the "
                   "master is lost, promote the replica with REPLICAOF NO ONE",
                   redis->options.address);
    return Q_EUNAVAILABLE;
}

/* Every user may run HELLO, which reports the role but not the state of replication. */
static int survey_without_info(struct redis *redis)
{
    const struct resp_connection *connection = redis->connection;
    bool is_replica = false;
    int result = redis_try(redis, "HELLO 2");
    for (size_t i = 1; result == Q_OK && i < connection->item_count; i++) {
        is_replica = is_replica || (resp_info_equals(connection->items[i - 1].bytes, "role") &&
                                    resp_info_equals(connection->items[i].bytes, "replica"));
        redis->is_in_cluster |= resp_info_equals(connection->items[i].bytes, "cluster");
    }
    result = result == Q_OK ? redis_try(redis, "DBSIZE") : result;
    if (result == Q_OK && is_replica && redis_reply(redis)->type == RESP_TYPE_INTEGER &&
        redis_reply(redis)->number == 0) {
        (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                       "%.200s is an empty replica and refuses INFO, which would tell whether it "
                       "is in sync with its master. Allow +info, or import from the master",
                       redis->options.address);
        return Q_EUNAVAILABLE;
    }
    (void)snprintf(redis->source.note, IMPORT_ERROR_SIZE,
                   "the source refuses INFO, so it is unknown whether %sother databases have keys",
                   is_replica ? "this replica is in sync with its master, and whether " : "");
    return result;
}

/* ---- other databases ---- */

int64_t redis_statistic(struct bytes list, const char *name)
{
    int64_t number = -1;
    while (list.size > 0) {
        struct bytes item = resp_info_take(&list, ',');
        if (resp_info_equals(resp_info_take(&item, '='), name)) {
            (void)bytes_to_int64(item, &number);
        }
    }
    return number;
}

static void survey_database(struct redis *redis, int64_t number, struct bytes statistics)
{
    const int64_t keys = redis_statistic(statistics, "keys"); /* A Quorate node reports no count. */
    if (number != redis->options.database && keys != 0) {
        json_t *other = json_pack("{s:I}", "database", (json_int_t)number);
        if (keys > 0) {
            (void)json_object_set_new(other, "keys", json_integer(keys));
        }
        (void)json_array_append_new(redis->source.not_imported, other);
    } else if (number == redis->options.database) {
        /* The first name is Redis's, the second Valkey's. Without either count, any hash may have
         * such fields if the server has their commands. */
        const int64_t in_redis = redis_statistic(statistics, "subexpiry");
        const int64_t in_valkey = redis_statistic(statistics, "keys_with_volatile_items");
        if (in_redis >= 0 || in_valkey >= 0) {
            redis->has_expiring_fields = in_redis > 0 || in_valkey > 0;
        }
    }
}

bool redis_next_database(struct bytes *info, int64_t *out_number, struct bytes *out_statistics)
{
    while (info->size > 0) {
        struct bytes line = resp_info_take(info, '\n');
        const struct bytes name = resp_info_take(&line, ':');
        if (name.size > 2 && memcmp(name.data, "db", 2) == 0 &&
            bytes_to_int64(bytes_of(name.data + 2, name.size - 2), out_number)) {
            *out_statistics = resp_info_take(&line, '\r');
            return true;
        }
    }
    return false;
}

static void survey_databases(struct redis *redis, struct bytes info)
{
    int64_t number = 0;
    struct bytes statistics;
    while (redis_next_database(&info, &number, &statistics)) {
        survey_database(redis, number, statistics);
    }
}

/* ---- other masters ---- */

struct cluster_line redis_take_cluster_line(struct bytes *nodes)
{
    struct bytes rest = resp_info_take(nodes, '\n');
    struct cluster_line line = {.id = resp_info_take(&rest, ' ')};
    struct bytes address = resp_info_take(&rest, ' ');
    line.address = resp_info_take(&address, '@');
    (void)resp_info_take(&address, ','); /* The port of the cluster bus. */
    line.hostname = resp_info_take(&address, ',');
    struct bytes flags = resp_info_take(&rest, ' ');
    line.is_myself = resp_info_equals(resp_info_take(&flags, ','), "myself");
    while (flags.size > 0) {
        const struct bytes flag = resp_info_take(&flags, ',');
        line.has_failed =
            line.has_failed || resp_info_equals(flag, "fail") || resp_info_equals(flag, "noaddr");
    }
    line.master = resp_info_take(&rest, ' ');
    for (int i = 0; i < 4; i++) { /* Ping, pong, epoch, link. */
        (void)resp_info_take(&rest, ' ');
    }
    line.slots = rest;
    return line;
}

struct address redis_split_address(struct bytes text)
{
    size_t colon = text.size;
    while (colon > 0 && text.data[colon - 1] != ':') {
        colon--;
    }
    int64_t port = 0;
    (void)bytes_to_int64(bytes_of(text.data + colon, text.size - colon), &port);
    struct address address = {.port = (uint16_t)port};
    (void)snprintf(address.host, sizeof address.host, "%.*s", colon > 0 ? (int)colon - 1 : 0,
                   (const char *)text.data);
    return address;
}

void redis_node_address(const struct cluster_line *line,
                        const struct import_redis_options *options,
                        char out[IMPORT_NAME_SIZE])
{
    struct address address = redis_split_address(line->address);
    if (options->tls != NULL && line->hostname.size > 0) {
        bytes_to_text(line->hostname, address.host, sizeof address.host);
    }
    address_format(&address, out);
    for (char *at = out; *at != '\0'; at++) { /* The address is printed in messages. */
        if (*at <= ' ' || *at > '~') {
            *at = '?';
        }
    }
}

struct cluster_line redis_own_master(struct bytes nodes)
{
    struct bytes id = {0};
    for (struct bytes rest = nodes; rest.size > 0;) {
        const struct cluster_line line = redis_take_cluster_line(&rest);
        if (line.is_myself) {
            id = resp_info_equals(line.master, "-") ? line.id : line.master;
        }
    }
    while (nodes.size > 0) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        if (bytes_equal(line.id, id)) {
            return line;
        }
    }
    return (struct cluster_line){.id = id, .slots = bytes_of_text("")};
}

/* Slots that are being migrated follow the ranges, in brackets, and end the iteration. */
bool redis_next_slots(struct bytes *ranges, int64_t *out_first, int64_t *out_last)
{
    struct bytes range = resp_info_take(ranges, ' ');
    const struct bytes first = resp_info_take(&range, '-');
    return bytes_to_int64(first, out_first) &&
           bytes_to_int64(range.size > 0 ? range : first, out_last) && *out_first <= *out_last &&
           *out_last < SLOT_COUNT;
}

struct redis_slots redis_slots_of(const struct cluster_line *line)
{
    struct bytes moving = line->slots;
    struct bytes ranges = resp_info_take(&moving, '[');
    struct redis_slots slots = {.digest = hash_bytes(ranges), .are_moving = moving.size > 0};
    int64_t first = 0;
    int64_t last = 0;
    while (redis_next_slots(&ranges, &first, &last)) {
        slots.count += (size_t)(last - first + 1);
    }
    return slots;
}

bool redis_has_all_slots(size_t count, char error[IMPORT_ERROR_SIZE])
{
    if (count != SLOT_COUNT) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "the known masters of the Redis Cluster have %zu of its 16384 slots, so "
                       "keys could be missed; see `redis-cli --cluster check`",
                       count);
    }
    return count == SLOT_COUNT;
}

static void survey_masters(struct redis *redis, struct bytes nodes)
{
    const struct cluster_line own = redis_own_master(nodes);
    redis->slots = redis_slots_of(&own);
    while (nodes.size > 0) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        if (line.slots.size > 0 && !bytes_equal(line.id, own.id)) {
            char address[IMPORT_NAME_SIZE];
            redis_node_address(&line, &redis->options, address);
            (void)json_array_append_new(redis->source.not_imported,
                                        json_pack("{s:s}", "master", address));
        }
    }
}

/* A server outside a Redis Cluster refuses both commands. */
static int survey_cluster(struct redis *redis)
{
    int result = redis_try(redis, "READONLY"); /* Otherwise a replica answers MOVED. */
    result = result == Q_OK ? redis_try(redis, "CLUSTER NODES") : result;
    if (result == Q_OK && redis_reply(redis)->type == RESP_TYPE_BULK) {
        survey_masters(redis, redis_reply(redis)->bytes);
    } else if (redis->is_in_cluster) {
        (void)snprintf(redis->source.note, IMPORT_ERROR_SIZE,
                       "the source is one node of a Redis Cluster and refuses CLUSTER NODES; the "
                       "keys of other masters were not read");
    }
    redis->source.lacks_slots = redis->is_in_cluster && redis->slots.count < SLOT_COUNT;
    return result;
}

int redis_survey(struct redis *redis)
{
    bool is_quorate = false;
    int result = redis_try(redis, "INFO");
    if (result == Q_OK && redis_reply(redis)->type == RESP_TYPE_BULK) {
        const struct bytes info = redis_reply(redis)->bytes;
        is_quorate = resp_info_cluster_id(info, redis->source.cluster_id);
        redis->is_surveyed = true;
        redis->is_in_cluster = !is_quorate && redis_info_number(info, "cluster_enabled") == 1;
        redis->run_digest = hash_bytes(resp_info_field(info, "run_id"));
        (void)redis_describe_eviction(info, redis->source.eviction); /* Else it stays empty. */
        result = check_replication(redis, info);
        if (result == Q_OK && is_quorate) {
            /* Plain INFO on a stand-alone port omits the keyspaces whose
             * keys it has not counted. */
            result = redis_try(redis, "INFO keyspaces");
        }
        survey_databases(redis, result == Q_OK ? redis_reply(redis)->bytes : bytes_of(NULL, 0));
    } else if (result == Q_OK && !resp_connection_failed(redis->connection, "NOAUTH")) {
        result = survey_without_info(redis);
    } else if (result == Q_OK) {
        result = redis_fail(redis, Q_OK, "INFO");
    }
    /* Every node of Quorate serves the whole keyspace. */
    return result == Q_OK && !is_quorate ? survey_cluster(redis) : result;
}

/* ---- whether a scan was complete ---- */

/* Returns a hash that is equal for two replies to INFO if no client has written between them, or 0
 * if INFO lacks the counter. */
static uint64_t digest_changes(struct bytes info)
{
    const struct bytes changes = resp_info_field(info, "rdb_changes_since_last_save");
    return changes.size > 0
               ? hash_bytes_seeded(changes, hash_bytes(resp_info_field(info, "rdb_last_save_time")))
               : 0;
}

/* Returns whether INFO has the counters that check a scan. A node of Quorate has neither these nor
 * a replication link. */
static bool has_counts(const struct redis *redis)
{
    return redis->is_surveyed && redis->source.cluster_id[0] == '\0';
}

int redis_begin_scan(struct redis *redis)
{
    if (!has_counts(redis)) {
        return Q_OK;
    }
    const int result = redis_query(redis, "INFO");
    redis->change_digest = result == Q_OK ? digest_changes(redis_reply(redis)->bytes) : 0;
    return result;
}

static int check_counts(struct redis *redis, struct bytes info, uint64_t seen)
{
    const int64_t wanted = redis_counts_of(info, redis->options.database).lasting;
    if (redis->change_digest != 0 && redis->change_digest == digest_changes(info) &&
        seen < (uint64_t)wanted) {
        (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                       "%s counts %lld %s without expiry, but SCAN has listed only %llu %s",
                       redis->source.name, (long long)wanted,
                       plural((uint64_t)wanted, "key", "keys"), (unsigned long long)seen,
                       plural(seen, "key", "keys"));
        return Q_EPROTO;
    }
    int64_t number = 0;
    struct bytes statistics;
    while (redis->all_databases != NULL && redis_next_database(&info, &number, &statistics)) {
        if (!cluster_list_has(redis->all_databases, number) &&
            redis_statistic(statistics, "keys") > 0) {
            (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                           "database %lld of %s has got keys meanwhile, and was not read",
                           (long long)number, redis->address);
            return Q_ESTALE;
        }
    }
    return Q_OK;
}

static int check_slots(struct redis *redis)
{
    const int result = redis_query(redis, "CLUSTER NODES");
    if (result != Q_OK) {
        return result;
    }
    const struct cluster_line own = redis_own_master(redis_reply(redis)->bytes);
    const struct redis_slots slots = redis_slots_of(&own);
    if (slots.digest == redis->slots.digest && !slots.are_moving) {
        return Q_OK;
    }
    (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                   "slots have moved to or from %s meanwhile, so keys may have been missed",
                   redis->address);
    return Q_ESTALE;
}

int redis_end_scan(struct redis *redis, uint64_t seen)
{
    if (!has_counts(redis)) {
        return Q_OK;
    }
    int result = redis_query(redis, "INFO");
    result = result == Q_OK ? check_replication(redis, redis_reply(redis)->bytes) : result;
    result = result == Q_OK ? check_counts(redis, redis_reply(redis)->bytes, seen) : result;
    return result == Q_OK && redis->is_in_cluster && redis->all_databases != NULL
               ? check_slots(redis)
               : result;
}
