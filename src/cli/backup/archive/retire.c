/* `quorate backup DEST --retire`: tells the cluster to stop retaining log for an archive. DEST may
 * also be the name that the cluster has for the archive, so that an archive whose destination is
 * gone can be retired. */
#include "base/err.h"
#include "cli/backup/archive/archiver/archiver.h"
#include "cli/backup/archive/archiver/log_client.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/backup/format/manifest.h"

#include <inttypes.h>

#define NAME_SIZE 64

static bool is_listed(const json_t *archives, const char *name)
{
    return cluster_find_text(archives, "name", name) != NULL;
}

static void suggest_names(const struct cluster_client *client, const json_t *archives)
{
    for (size_t i = 0; i < json_array_size(archives); i++) {
        const json_t *archive = json_array_get(archives, i);
        cluster_error(client,
                      "the cluster has not heard from archive %s for %" PRId64
                      " s; if its destination is gone, run `quorate backup %s --retire`",
                      cluster_text(archive, "name"), cluster_number(archive, "silent_ms") / 1000,
                      cluster_text(archive, "name"));
    }
}

/* Finds the cluster's name for the archive in `store`. `archives` lists those that the cluster
 * knows. Prints an error and returns false on failure. */
static bool find_name(const struct snapshot_client *snapshots,
                      struct object_store *store,
                      const json_t *archives,
                      char out_name[NAME_SIZE])
{
    const struct cluster_client *client = &snapshots->client;
    const char *location = object_store_location(store);
    char error[ARCHIVE_ERROR_SIZE];
    struct archive *archive = archive_open(store, error);
    if (archive == NULL && is_listed(archives, location)) {
        (void)snprintf(out_name, NAME_SIZE, "%s", location);
        return true;
    }
    if (archive == NULL) {
        cluster_error(client, "%s", error);
        if (!archive_exists(store)) {
            suggest_names(client, archives);
        }
        return false;
    }
    uint64_t cluster_id = 0;
    (void)snprintf(out_name, NAME_SIZE, "%016" PRIx64, archive->catalog.archive_id);
    /* `quorate recover` gives the cluster a new id, but keeps its archives. */
    const bool is_known =
        is_listed(archives, out_name) ||
        (manifest_read_hex(cluster_text(snapshots->cluster, "cluster"), &cluster_id) &&
         cluster_id == archive->catalog.cluster_id);
    archive_close(archive);
    if (!is_known) {
        cluster_error(client, "%s is the archive of another cluster: this one holds nothing for it",
                      location);
        return false;
    }
    if (object_store_lock(store) != Q_OK) {
        cluster_error(client, "%s", object_store_error(store));
        return false;
    }
    return true;
}

static bool release(struct snapshot_client *snapshots, const char *name)
{
    struct log_client log = {.snapshots = snapshots, .name = name};
    const int result = log_client_release(&log);
    if (result == Q_OK) {
        cluster_error(&snapshots->client,
                      "archive %s is retired; what it holds can still be restored", name);
    } else if (result != Q_EINVAL) {
        cluster_error(&snapshots->client, "the cluster has not answered: repeat the command");
    }
    return result == Q_OK;
}

enum cli_exit archiver_retire(const struct backup_request *request, struct object_store *store)
{
    struct snapshot_client snapshots = {0};
    char name[NAME_SIZE];
    json_t *answer = snapshot_client_init(&snapshots, &request->client)
                         ? cluster_get(&request->client, "/v1/cluster/archives", "archives")
                         : NULL;
    const bool is_retired =
        answer != NULL && find_name(&snapshots, store, json_object_get(answer, "archives"), name) &&
        release(&snapshots, name);
    json_decref(answer);
    snapshot_client_deinit(&snapshots);
    return is_retired ? CLI_OK : CLI_ERROR;
}
