/* Applies the map commands that set and delete users. Their `made_for` is the version in which any
 * user last changed, because the sender's checks, such as that an administrator remains, concern
 * all users. */
#include "base/array.h"
#include "base/err.h"
#include "core/cluster/change/change_private.h"

/* Returns the index at which the user of that name is, or would be inserted. */
static size_t place_of(const struct cluster_map *map, const char *name, bool *out_is_there)
{
    for (size_t i = 0; i < map->user_count; i++) {
        const int order = bytes_compare(bytes_of_text(map->users[i].name), bytes_of_text(name));
        if (order >= 0) {
            *out_is_there = order == 0;
            return i;
        }
    }
    *out_is_there = false;
    return map->user_count;
}

static int refuse_stale(struct change *change)
{
    text_word(&change->text, "the users were changed meanwhile: nothing was done; try again");
    return Q_ESTALE;
}

int change_set_user(struct change *change)
{
    struct cluster_map *map = change->map;
    const struct cluster_user *user = &change->command->user;
    bool is_there = false;
    const size_t place = place_of(map, user->name, &is_there);
    if (is_there && cluster_user_equal(&map->users[place], user)) {
        return change_none(change, 0);
    }
    if (change->command->made_for != map->users_changed) {
        return refuse_stale(change);
    }
    if (!is_there && map->user_count == CLUSTER_USERS_MAX) {
        return change_refuse_about(change, "a cluster has at most ", CLUSTER_USERS_MAX,
                                   " users: delete one first");
    }
    if (is_there) {
        map->users[place] = *user;
    } else {
        ARRAY_INSERT(map->users, map->user_count, place, *user);
    }
    map->users_changed = change_begin(change, 0);
    return Q_OK;
}

int change_delete_user(struct change *change)
{
    struct cluster_map *map = change->map;
    bool is_there = false;
    const size_t place = place_of(map, change->command->user.name, &is_there);
    if (!is_there) {
        return change_none(change, 0);
    }
    if (change->command->made_for != map->users_changed) {
        return refuse_stale(change);
    }
    ARRAY_REMOVE(map->users, map->user_count, place, 1);
    map->users_changed = change_begin(change, 0);
    return Q_OK;
}
