/* Sets the temporary name that keeps clients out of a restore's keyspaces
 * (core/cluster/restore_mark.h), and waits until they are let in again. */
#include "base/os/clock.h"
#include "cli/backup/restore/restore.h"
#include "cli/connect/deadline.h"

/* A node that needs longer to get the map answers LOADING until it has it. */
#define SPREAD_WAIT_MS 3000
#define SPREAD_POLL_MS 5

/* Waits until the map of the node that is asked has the restore's mark, or lacks it. Returns that
 * map's version. */
static int64_t await_mark(const struct restore *restore, bool is_wanted, uint64_t until_ms)
{
    int64_t version = 0;
    bool has_mark = false;
    do {
        json_t *cluster = cluster_fetch(&restore->request->client, NULL);
        version = cluster_number(cluster, "version");
        has_mark = cluster_find_text(json_object_get(cluster, "keyspaces"), "name",
                                     restore->marker) != NULL;
        json_decref(cluster);
    } while (has_mark != is_wanted && deadline_pause(until_ms, SPREAD_POLL_MS));
    return version;
}

void restore_choose_marker(struct restore *restore)
{
    const json_t *first = restore_find_first(json_object_get(restore->cluster, "keyspaces"));
    const char *name = cluster_text(first, "name");
    uint64_t id = 0;
    if (restore_mark_parse(bytes_of_text(name), &id) != RESTORE_MARK_NONE && id == restore->id) {
        (void)snprintf(restore->marker, sizeof restore->marker, "%s", name);
        return;
    }
    const char *suffix = restore->name[0] == '\0'           ? RESTORE_MARK_SUFFIX_ALL
                         : strcmp(restore->name, name) == 0 ? RESTORE_MARK_SUFFIX_ONE
                                                            : "";
    (void)snprintf(restore->marker, sizeof restore->marker, RESTORE_MARK_PREFIX "%016llx%s",
                   (unsigned long long)restore->id, suffix);
}

bool restore_close_first(struct restore *restore)
{
    const bool fills_first =
        restore->name[0] == '\0' ||
        restore_find_first(json_object_get(restore->manifest, "keyspaces")) != NULL;
    if (!fills_first || restore->is_repeated) {
        return true;
    }
    const char *name =
        cluster_text(restore_find_first(json_object_get(restore->cluster, "keyspaces")), "name");
    if (!restore_alter(restore, name, json_pack("{ss}", "name", restore->marker))) {
        return false;
    }
    (void)await_mark(restore, true, clock_monotonic_ms() + SPREAD_WAIT_MS);
    /* A client may have written between the first check and the mark. */
    if (!restore_first_is_empty(restore, name)) {
        /* This prints its own failure. */
        (void)restore_alter(restore, restore->marker, json_pack("{ss}", "name", name));
        return false;
    }
    return true;
}

void restore_await_nodes(const struct restore *restore)
{
    const uint64_t until_ms = clock_monotonic_ms() + SPREAD_WAIT_MS;
    const int64_t version = await_mark(restore, false, until_ms);
    bool has_spread = false;
    do {
        json_t *cluster = cluster_fetch(&restore->request->client, NULL);
        const json_t *common = json_object_get(cluster, "common_version");
        has_spread = common == NULL || json_integer_value(common) >= version;
        json_decref(cluster);
    } while (!has_spread && deadline_pause(until_ms, SPREAD_POLL_MS));
}
