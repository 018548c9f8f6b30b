#include "cli/backup/restore/once.h"

#include "base/hash.h"
#include "cli/backup/folder.h"

#include <string.h>

#define ID_FIELD "restore_id"
#define COMPLETE UINT64_C(1)
/* Ids have 53 bits, which JSON keeps exact. The highest is set, so that none is 0. */
#define ID_TOP_BIT (UINT64_C(1) << 52)

static uint64_t make_id(const char *source, const char *at)
{
    struct bytes path = bytes_of_text(source);
    while (path.size > 1 && path.data[path.size - 1] == '/') {
        path.size--;
    }
    const uint64_t hash = hash_bytes_seeded(bytes_of_text(at), hash_bytes(path));
    return ((hash % ID_TOP_BIT) | ID_TOP_BIT) & ~COMPLETE;
}

/* Returns the keyspace that records the restore id. Any keyspace may, because SWAPDB can give the
 * first one another number. */
static const json_t *find_recorded(const json_t *cluster, uint64_t id)
{
    return cluster_find_number(json_object_get(cluster, "keyspaces"), ID_FIELD, (int64_t)id);
}

static uint64_t read_begun_id(const json_t *cluster)
{
    const json_t *first = restore_find_first(json_object_get(cluster, "keyspaces"));
    uint64_t id = 0;
    (void)restore_mark_parse(bytes_of_text(cluster_text(first, "name")), &id);
    return id; /* Still 0 without a mark. */
}

static void print_complete(const struct restore_request *request)
{
    const struct cluster_client *client = &request->client;
    if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{so* sb}", "directory", json_string(request->directory),
                                         "already_restored", true),
                               client->out);
    } else {
        (void)fprintf(client->out,
                      client->output == CLI_PLAIN
                          ? "%s\t0\t0\talready restored\n"
                          : "this cluster was already restored from %s; nothing was changed\n",
                      request->directory);
    }
}

bool restore_once_begin(struct restore_request *request, const char *at, enum cli_exit *out_code)
{
    const struct cluster_client *client = &request->client;
    struct restore restore = {.request = request};
    json_t *cluster = restore_connect(&restore) ? restore_fetch_cluster(client) : NULL;
    *out_code = CLI_ERROR;
    if (cluster == NULL) {
        return false;
    }
    request->once_id = make_id(request->directory, at);
    request->begun_id = read_begun_id(cluster);
    bool goes_on = false;
    if (request->begun_id == 0 && find_recorded(cluster, request->once_id | COMPLETE) != NULL) {
        print_complete(request);
        *out_code = CLI_OK;
    } else {
        request->only_users =
            request->begun_id == 0 && find_recorded(cluster, request->once_id) != NULL;
        goes_on = true;
    }
    json_decref(cluster);
    return goes_on;
}

static bool is_begun(const struct restore_request *request, struct object_store *backup)
{
    char error[OBJECT_ERROR_SIZE];
    uint64_t id = 0;
    json_t *manifest = manifest_load(backup, &id, error, sizeof error);
    const bool is_same = manifest != NULL && id + request->shifts_deadlines == request->begun_id;
    json_decref(manifest);
    return is_same;
}

struct object_store *restore_once_find_begun(const struct restore_request *request,
                                             struct object_store *store)
{
    if (store == NULL || request->begun_id == 0 ||
        strstr(request->directory, SERIES_LATEST) == NULL || is_begun(request, store)) {
        return store;
    }
    struct object_store *series = object_store_at(store, "..");
    json_t *names = backup_folders_list(series, SERIES_PATTERN);
    for (size_t i = json_array_size(names); i > 0; i--) {
        const char *name = json_string_value(json_array_get(names, i - 1));
        struct object_store *backup = object_store_at(series, name);
        if (is_begun(request, backup)) {
            cluster_error(&request->client, "%s has moved on; the restore continues from %s",
                          request->directory, name);
            object_store_close(store);
            store = backup;
            break;
        }
        object_store_close(backup);
    }
    json_decref(names);
    object_store_close(series);
    return store;
}

static bool adds_users(const struct restore *restore)
{
    return !restore->request->skips_users &&
           json_array_size(json_object_get(restore->manifest, "users")) > 0;
}

void restore_once_record_keys(const struct restore *restore, json_t *change)
{
    const uint64_t id = restore->request->once_id;
    if (id != 0) {
        (void)json_object_set_new(
            change, ID_FIELD, json_integer((json_int_t)(adds_users(restore) ? id : id | COMPLETE)));
    }
}

bool restore_once_record_users(const struct restore *restore)
{
    const struct restore_request *request = restore->request;
    if (request->once_id == 0 || (!request->only_users && !adds_users(restore))) {
        return true;
    }
    json_t *cluster = restore_fetch_cluster(&request->client);
    const json_t *keyspace = find_recorded(cluster, request->once_id);
    const bool is_recorded =
        keyspace != NULL &&
        restore_alter(restore, cluster_text(keyspace, "name"),
                      json_pack("{sI}", ID_FIELD, (json_int_t)(request->once_id | COMPLETE)));
    json_decref(cluster);
    if (!is_recorded) {
        cluster_error(&request->client,
                      "the keys and users are restored, but that is not recorded yet: repeat "
                      "the command as an administrator");
    }
    return is_recorded;
}
