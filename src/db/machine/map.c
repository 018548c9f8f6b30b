/* The state of group 0: the cluster map, stored as one row, and the operations that change it. */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/change/change.h"
#include "db/machine/machine_private.h"
#include "db/map_buf.h"

int map_load(struct machine *machine)
{
    struct cluster_map *map = map_new();
    struct storage_key key;
    storage_key_map(&key, machine->group);
    struct engine_value value;
    int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err == Q_OK) {
        err = map_merge(map, value.bytes) == Q_OK ? Q_OK : Q_ECORRUPT;
        engine_value_release(machine->engine, &value);
    }
    if (err != Q_OK && err != Q_ENOTFOUND) {
        heap_free(map); /* machine_deinit is not called after a failed load. */
        return err;
    }
    machine->map = map;
    return Q_OK;
}

static void store_map(struct machine *machine)
{
    struct storage_key key;
    storage_key_map(&key, machine->group);
    buf_clear(&machine->value);
    map_append(&machine->value, machine->map, 0);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(&machine->value));
}

static bool takes_founding(const struct machine *machine, const struct request *request)
{
    return machine->map->version == 0 || request->a == MAP_FOUND_REPLACES;
}

bool map_can_apply(const struct machine *machine, const struct request *request)
{
    if (request->op == OP_MAP_FOUND && takes_founding(machine, request)) {
        struct cluster_map *map = map_new();
        const int err = map_merge(map, request->args[0]);
        heap_free(map);
        return err == Q_OK;
    }
    struct cluster_command command;
    if (request->op != OP_MAP_CHANGE || cluster_command_read(request->args[0], &command) == Q_OK) {
        return true;
    }
    /* Release 0.1.0 proposed its commands unchecked, and refused malformed ones when applying, so
     * those are not an obstacle. */
    return machine->map->cluster_version <= CLUSTER_VERSION_1 &&
           cluster_command_is_of_version_1(request->args[0]);
}

int map_found(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (machine->map == NULL || request->arg_count != 1) {
        reply_error(reply, "ERR", "only the group of the cluster map takes this");
        return Q_OK;
    }
    if (takes_founding(machine, request)) {
        struct cluster_map *map = map_new();
        const int err = map_merge(map, request->args[0]);
        Q_CHECK(err == Q_OK); /* map_can_apply has decoded it. */
        cluster_map_copy(machine->map, map);
        heap_free(map);
        store_map(machine);
    }
    reply_status(reply, "OK");
    return Q_OK;
}

int map_change(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct cluster_command command;
    if (machine->map == NULL || request->arg_count != 1 ||
        cluster_command_read(request->args[0], &command) != Q_OK) {
        reply_error(reply, "ERR", "this is no command for the cluster map");
        return Q_OK;
    }
    if (machine->map->version == 0) {
        reply_error(reply, "TRYAGAIN", "the cluster map is not there yet; nothing was done");
        return Q_OK;
    }
    struct cluster_answer answer;
    const int err = cluster_map_apply(machine->map, &command, &answer);
    if (err == Q_ESTALE) {
        reply_error(reply, "STALE", "%s", answer.text);
        return Q_OK;
    }
    if (err != Q_OK) {
        reply_error(reply, "REFUSED", "%s", answer.text);
        return Q_OK;
    }
    if (answer.changed) {
        store_map(machine);
    }
    reply_array(reply, 2);
    reply_integer(reply, (int64_t)answer.id);
    reply_integer(reply, (int64_t)machine->map->version);
    return Q_OK;
}

int map_version(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)request;
    if (machine->map == NULL) {
        reply_error(reply, "ERR", "only the group of the cluster map takes this");
    } else {
        reply_integer(reply, (int64_t)machine->map->version);
    }
    return Q_OK;
}
