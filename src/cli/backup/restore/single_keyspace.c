/* Restores one keyspace of a backup into a running cluster.
 *
 * The keyspace is created under a temporary name and number, and gets the real ones once it is
 * verified, so clients never see it partly filled. Keyspace 0 cannot be dropped or created, so it
 * is filled in place, if it is empty. Its clients get errors meanwhile, so that requires
 * --in-place.
 */
#include "base/hash.h"
#include "cli/backup/restore/restore.h"
#include "cli/backup/unfinished.h"

/* Lower numbers are left free for clients that send SELECT. */
#define FREE_NUMBER_MIN 16

static json_t *chosen_keyspace(const struct restore *restore)
{
    return json_array_get(json_object_get(restore->manifest, "keyspaces"), 0);
}

const json_t *restore_single_find(const json_t *keyspaces, const char *asked)
{
    if (asked == NULL) {
        return json_array_size(keyspaces) == 1 ? json_array_get(keyspaces, 0) : NULL;
    }
    int64_t number = 0;
    const json_t *named = cluster_find_text(keyspaces, "name", asked);
    return named == NULL && bytes_to_int64(bytes_of_text(asked), &number)
               ? cluster_find_number(keyspaces, "number", number)
               : named;
}

static void list_choices(const struct restore *restore, const json_t *keyspaces)
{
    const struct restore_request *request = restore->request;
    struct buf names = {0};
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        buf_append_format(&names, "%s%s", i > 0 ? ", " : "",
                          cluster_text(json_array_get(keyspaces, i), "name"));
    }
    buf_append(&names, bytes_of("", 1));
    cluster_error(&request->client, "%s; %s has: %s",
                  request->keyspace != NULL ? "--keyspace: the backup has no such keyspace"
                                            : "--as needs --keyspace",
                  request->directory, (const char *)buf_bytes(&names).data);
    buf_deinit(&names);
}

bool restore_single_choose(struct restore *restore)
{
    const struct restore_request *request = restore->request;
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    const json_t *keyspace = restore_single_find(keyspaces, request->keyspace);
    if (keyspace == NULL) {
        list_choices(restore, keyspaces);
        return false;
    }
    if (!unfinished_check(&request->client, keyspaces, keyspace)) {
        return false;
    }
    const char *own = cluster_text(keyspace, "name");
    const json_t *number = json_object_get(keyspace, "number");
    (void)snprintf(restore->name, sizeof restore->name, "%s",
                   request->name != NULL ? request->name : own);
    restore->number = json_is_integer(number) ? json_integer_value(number) : -1;
    /* Mix the names and the prefix into the id, so that the temporary name identifies exactly this
     * restore. */
    restore->id = hash_bytes_seeded(bytes_of_text(own), restore->id);
    restore->id = hash_bytes_seeded(bytes_of_text(restore->name), restore->id);
    if (request->prefix != NULL) {
        restore->id = hash_bytes_seeded(bytes_of_text(request->prefix), restore->id);
    }
    (void)json_object_set_new(restore->manifest, "keyspaces",
                              json_pack("[o]", json_deep_copy(keyspace)));
    return true;
}

static bool may_fill_first(struct restore *restore)
{
    json_t *keyspace = chosen_keyspace(restore);
    if (cluster_field_is(keyspace, "engine", "leaderless")) {
        cluster_error(&restore->request->client,
                      "%s is keyspace 0, which cannot become leaderless. Nothing was changed: "
                      "choose another name with --as",
                      restore->name);
        return false;
    }
    if (!restore->request->is_in_place) {
        cluster_error(&restore->request->client,
                      "%s is keyspace 0, whose clients would get errors until it is filled. "
                      "Nothing was changed: restore a copy with --as NAME, or add --in-place",
                      restore->is_repeated ? restore->marker : restore->name);
        return false;
    }
    (void)json_object_set_new(keyspace, "name", json_string(restore->name));
    (void)json_object_set_new(keyspace, "number", json_integer(0));
    return restore->is_repeated || restore_first_is_empty(restore, restore->name);
}

bool restore_single_name_is_free(const struct restore *restore)
{
    const struct restore_request *request = restore->request;
    const char *name = request->name != NULL ? request->name : request->keyspace;
    const bool is_free =
        request->is_in_place ||
        cluster_find_text(json_object_get(restore->cluster, "keyspaces"), "name", name) == NULL;
    if (!is_free) {
        cluster_error(&request->client,
                      "keyspace %s exists. Nothing was changed: choose another name with --as",
                      name);
    }
    return is_free;
}

bool restore_single_may_begin(struct restore *restore)
{
    const struct cluster_client *client = &restore->request->client;
    const json_t *keyspaces = json_object_get(restore->cluster, "keyspaces");
    const json_t *first = restore_find_first(keyspaces);
    const json_t *holder = cluster_find_text(keyspaces, "name", restore->name);
    const json_t *begun = cluster_find_text(keyspaces, "name", restore->marker);
    restore->is_repeated = begun != NULL;
    if (holder != NULL && (holder != first || begun != NULL)) {
        cluster_error(client,
                      "keyspace %s exists. Nothing was changed: drop it first, or choose "
                      "another name with --as",
                      restore->name);
        return false;
    }
    if (first == NULL || (holder != first && begun != first)) {
        (void)json_object_set_new(chosen_keyspace(restore), "name", json_string(restore->marker));
        (void)json_object_set_new(chosen_keyspace(restore), "number", json_null());
    } else if (!may_fill_first(restore)) {
        return false;
    }
    if (restore->is_repeated) {
        cluster_error(client, "an earlier run of this restore was interrupted: it is done again");
    }
    return true;
}

static bool fills_first(const struct restore *restore)
{
    return restore_find_first(json_object_get(restore->manifest, "keyspaces")) != NULL;
}

void restore_single_advise(const struct restore *restore)
{
    const struct cluster_client *client = &restore->request->client;
    if (!fills_first(restore)) {
        cluster_error(client, "run `quorate keyspace drop %s --force`, then repeat the command",
                      restore->marker);
        return;
    }
    cluster_error(client,
                  "clients may have written to keyspace 0. To start again, send Q.IDENTITY RESTORE "
                  "on a connection, save what they wrote, send FLUSHDB, and repeat the command. To "
                  "keep it as it is, run `quorate keyspace alter %s --rename %s`",
                  restore->marker, restore->name);
}

static json_t *final_settings(const struct restore *restore)
{
    json_t *body = restore_final_settings(restore, chosen_keyspace(restore));
    (void)json_object_set_new(body, "name", json_string(restore->name));
    if (restore->number >= 0) {
        (void)json_object_set_new(body, "number", json_integer(restore->number));
    }
    return body;
}

/* Tries to give the keyspace the number that it had in the backup. Only the cluster knows whether
 * the number is free, because a database that was selected and never written to gives way. Returns
 * the HTTP status, 409 if the number is taken. Prints other failures. */
static int try_own_number(const struct restore *restore)
{
    char path[100];
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s", restore->marker);
    return restore_change(restore, "PATCH", path, final_settings(restore), 409);
}

/* Warns that another keyspace has taken the original number. A client that reconnects after a drop
 * creates such a keyspace with SELECT and its next write. */
static void warn_of_other_number(const struct restore *restore, int64_t own)
{
    const struct cluster_client *client = &restore->request->client;
    json_t *cluster = cluster_fetch(client, NULL);
    const json_t *holder =
        cluster_find_number(json_object_get(cluster, "keyspaces"), "number", own);
    const char *name = holder != NULL ? cluster_text(holder, "name") : "NAME";
    cluster_error(client,
                  "warning: clients that SELECT %lld do not see the restored keys, because "
                  "keyspace %s has that number now. To give it back, stop them, save what they "
                  "wrote there, and run `quorate keyspace drop %s --force` and `quorate "
                  "keyspace alter %s --number %lld`",
                  (long long)own, name, name, restore->name, (long long)own);
    json_decref(cluster);
}

bool restore_single_name(struct restore *restore)
{
    if (fills_first(restore)) {
        restore->number = 0;
        return restore_name_keyspaces(restore);
    }
    /* A copy made with --as must not take the original's number, and with it its clients. */
    const int64_t own = restore->request->name == NULL ? restore->number : -1;
    const int status = own > 0 ? try_own_number(restore) : 409;
    if (status != 409) {
        return status == 200;
    }
    const json_t *keyspaces = json_object_get(restore->cluster, "keyspaces");
    if (restore->number >= 0) {
        restore->number = FREE_NUMBER_MIN;
        while (restore_number_is_used(restore, keyspaces, restore->number)) {
            restore->number++;
        }
    }
    const bool is_named = restore_alter(restore, restore->marker, final_settings(restore));
    if (is_named && own > 0) {
        warn_of_other_number(restore, own);
    }
    return is_named;
}
