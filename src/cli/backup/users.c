#include "cli/backup/users.h"

#define RECORDS_PATH "/v1/cluster/user-records"

static bool is_default(const json_t *user)
{
    return cluster_field_is(user, "name", "default");
}

bool backup_users_fetch(const struct cluster_client *client, json_t **out_users)
{
    json_t *answer = NULL;
    const int status = cluster_ask(client, "GET", RECORDS_PATH, NULL, &answer);
    *out_users = json_incref(json_object_get(answer, "users"));
    if (!json_is_array(*out_users)) {
        (void)cluster_error_of(client, status, answer);
        cluster_error(client, "the users could not be read; --no-users leaves them out");
    }
    json_decref(answer);
    return json_is_array(*out_users);
}

static bool add(const struct cluster_client *client,
                const json_t *user,
                struct restored_users *restored)
{
    const char *name = cluster_text(user, "name");
    json_t *answer = NULL;
    json_t *body = json_deep_copy(user);
    bool was_in_doubt = false;
    const int status =
        cluster_ask_until_served(client, "POST", RECORDS_PATH, body, &answer, &was_in_doubt);
    json_decref(body);
    if (status != 200) {
        (void)cluster_error_of(client, status, answer);
        cluster_error(client,
                      "user %s is not restored, nor are those after it, and the cluster may be "
                      "open to all; --users-only repeats this step",
                      name);
    } else if (cluster_truth(answer, "added")) {
        restored->added_count++;
    } else {
        restored->kept_count++;
        cluster_error(client, "user %s exists here, and keeps its passwords and rules", name);
    }
    json_decref(answer);
    return status == 200;
}

bool backup_users_restore(const struct cluster_client *client,
                          const json_t *users,
                          struct restored_users *out_restored)
{
    const json_t *last = NULL; /* `default` goes last: it may be disabled, and be our login. */
    *out_restored = (struct restored_users){0};
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        if (is_default(user)) {
            last = user;
        } else if (!add(client, user, out_restored)) {
            return false;
        }
    }
    return last == NULL || add(client, last, out_restored);
}
