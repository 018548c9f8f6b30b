/* `quorate import redis --all`: opens a source for each database of each master. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/import/redis/connection.h"

#include <stdio.h>

/* On failure, the functions return false with a message in `error`. */
struct opening {
    const struct import_redis_options *options;
    uint16_t first_keyspace;
    struct import_job *jobs; /* Owned. The first jobs are database 0 of each master. */
    size_t count;
    json_t *databases; /* Owned: the numbers of the databases to open. */
    char error[IMPORT_ERROR_SIZE];
};

static struct redis *server_at(const struct opening *opening, size_t index)
{
    return (struct redis *)opening->jobs[index].source;
}

static bool open_job(struct opening *opening, const char *address, int64_t database)
{
    if (database != 0 &&
        (database == opening->first_keyspace || database < 0 || database >= UINT16_MAX)) {
        (void)snprintf(
            opening->error, IMPORT_ERROR_SIZE,
            "database %lld cannot have the keyspace of its number, and nothing was done: "
            "import it by itself, with --db and --keyspace",
            (long long)database);
        return false;
    }
    struct import_redis_options options = *opening->options;
    options.address = address;
    options.database = (unsigned)database;
    struct import_source *source = import_redis_open(&options, opening->error);
    if (source == NULL) {
        return false;
    }
    opening->jobs = heap_realloc(opening->jobs, (opening->count + 1) * sizeof *opening->jobs);
    opening->jobs[opening->count++] =
        (struct import_job){source, database != 0 ? (uint16_t)database : opening->first_keyspace};
    const struct redis *redis = (struct redis *)source;
    const char *problem = NULL;
    if (!redis->is_surveyed) {
        problem = "refuses INFO, which --all needs to find its databases: allow +info";
    } else if (redis->is_in_cluster && redis->slots.digest == 0) {
        problem = "refuses CLUSTER NODES, which --all needs to find the other masters of its Redis "
                  "Cluster: allow +cluster|nodes";
    } else if (redis->slots.are_moving) {
        problem = "is moving slots, so keys could be missed. Wait until that is over";
    }
    if (problem != NULL) {
        (void)snprintf(opening->error, IMPORT_ERROR_SIZE, "%.300s %s", address, problem);
    }
    return problem == NULL;
}

static bool open_masters(struct opening *opening)
{
    if (!open_job(opening, opening->options->address, 0)) {
        return false;
    }
    const json_t *others = opening->jobs->source->not_imported;
    for (size_t i = 0; i < json_array_size(others); i++) {
        const char *master = cluster_string(json_array_get(others, i), "master");
        if (master != NULL && !open_job(opening, master, 0)) {
            return false;
        }
    }
    size_t slot_count = 0;
    for (size_t i = 0; i < opening->count; i++) {
        slot_count += server_at(opening, i)->slots.count;
    }
    return !server_at(opening, 0)->is_in_cluster || redis_has_all_slots(slot_count, opening->error);
}

static void add_filled_databases(struct opening *opening)
{
    for (size_t i = 0; i < opening->count; i++) {
        const json_t *others = opening->jobs[i].source->not_imported;
        for (size_t k = 0; k < json_array_size(others); k++) {
            const int64_t number = cluster_number(json_array_get(others, k), "database");
            if (!cluster_list_has(opening->databases, number)) {
                (void)json_array_append_new(opening->databases, json_integer(number));
            }
        }
    }
}

/* Adds the databases among `numbers` that exist in the source, even if they are empty. */
static bool add_empty_databases(struct opening *opening, const json_t *numbers)
{
    struct redis *redis = server_at(opening, 0);
    int result = Q_OK;
    for (size_t i = 0; i < json_array_size(numbers) && result == Q_OK; i++) {
        const json_int_t number = json_integer_value(json_array_get(numbers, i));
        if (number == opening->first_keyspace || cluster_list_has(opening->databases, number)) {
            continue;
        }
        result = redis_select(redis, (uint64_t)number);
        if (result == Q_OK) {
            (void)json_array_append_new(opening->databases, json_integer(number));
        } else if (resp_connection_failed(redis->connection, "NOPERM")) {
            (void)snprintf(redis->source.note, IMPORT_ERROR_SIZE,
                           "keyspace %lld has keys and was not compared: its database is empty, "
                           "and the source refuses SELECT",
                           (long long)number);
        }
        result = result == Q_EINVAL ? Q_OK : result;
    }
    result = result == Q_OK ? redis_select(redis, 0) : result;
    memcpy(opening->error, redis->source.error, IMPORT_ERROR_SIZE);
    redis->source.error[0] = '\0';
    return result == Q_OK;
}

static bool open_databases(struct opening *opening, const json_t *also)
{
    const size_t master_count = opening->count;
    add_filled_databases(opening);
    bool is_open = add_empty_databases(opening, also);
    for (size_t i = 1; i < json_array_size(opening->databases); i++) {
        for (size_t k = 0; k < master_count && is_open; k++) {
            is_open = open_job(opening, server_at(opening, k)->address,
                               json_integer_value(json_array_get(opening->databases, i)));
        }
    }
    return is_open;
}

struct import_job *import_redis_open_all(const struct import_redis_options *options,
                                         uint16_t first_keyspace,
                                         const json_t *also,
                                         size_t *out_count,
                                         char error[IMPORT_ERROR_SIZE])
{
    struct opening opening = {
        .options = options, .first_keyspace = first_keyspace, .databases = json_pack("[i]", 0)};
    const bool is_open = open_masters(&opening) && open_databases(&opening, also);
    for (size_t i = 0; i < opening.count; i++) {
        struct redis *redis = server_at(&opening, i);
        (void)json_array_clear(redis->source.not_imported);
        redis->source.lacks_slots = false;
        redis->all_databases = json_incref(opening.databases);
        if (!is_open) {
            redis_free(redis);
        }
    }
    json_decref(opening.databases);
    if (!is_open) {
        memcpy(error, opening.error, IMPORT_ERROR_SIZE);
        heap_free(opening.jobs);
        return NULL;
    }
    *out_count = opening.count;
    return opening.jobs;
}
