/* Applies the map commands that set and delete users. Their `made_for` is the version in which any
 * user last changed, because the sender's checks, such as that an administrator remains, concern
 * all users. */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/change_private.h"

static int refuse_stale(struct change *change)
{
    text_word(&change->text, "the users were changed meanwhile: nothing was done; try again");
    return Q_ESTALE;
}

int change_set_user(struct change *change)
{
    struct cluster_map *map = change->map;
    uint8_t memory[USER_RECORD_SIZE_MAX];
    struct writer w = writer_of(memory, sizeof memory);
    cluster_user_write(&w, &change->command->user);
    Q_CHECK(!w.failed);
    const struct bytes record = bytes_of(memory, writer_size(&w));
    size_t index = 0;
    const bool is_there = cluster_map_find_user(map, change->command->user.name, &index);
    const size_t end = is_there ? index + 1 : index;
    if (bytes_equal(cluster_map_user_records(map, index, end), record)) {
        return change_none(change, 0);
    }
    if (change->command->made_for != map->users_changed) {
        return refuse_stale(change);
    }
    if (!is_there && map->user_count == CLUSTER_USERS_MAX_7 &&
        map->cluster_version < CLUSTER_VERSION_8) {
        return change_refuse_about(change, "a cluster has at most ", CLUSTER_USERS_MAX_7,
                                   " users until `quorate upgrade finalize`");
    }
    if (!is_there && map->user_count == CLUSTER_USERS_MAX) {
        return change_refuse_about(change, "a cluster has at most ", CLUSTER_USERS_MAX,
                                   " users: delete one first");
    }
    if (!cluster_map_splice_users(map, index, end, record)) {
        return change_refuse_about(change, "all users together may take ", CLUSTER_USERS_SIZE_MAX,
                                   " bytes: delete one, or use wider patterns and categories");
    }
    map->users_changed = change_begin(change, 0);
    return Q_OK;
}

int change_delete_user(struct change *change)
{
    struct cluster_map *map = change->map;
    size_t index = 0;
    if (!cluster_map_find_user(map, change->command->user.name, &index)) {
        return change_none(change, 0);
    }
    if (change->command->made_for != map->users_changed) {
        return refuse_stale(change);
    }
    (void)cluster_map_splice_users(map, index, index + 1, bytes_of(NULL, 0)); /* It shrinks. */
    map->users_changed = change_begin(change, 0);
    return Q_OK;
}
