#include "cli/backup/unfinished.h"

#include "cli/backup/restore/restore.h"

static enum restore_mark mark_of(const json_t *keyspace)
{
    return restore_mark_parse(bytes_of_text(cluster_text(keyspace, "name")), NULL);
}

/* A manifest does not tell the scope of a plain mark on keyspace 0, so the wider one is assumed. */
bool unfinished_covers(const json_t *keyspaces, const json_t *keyspace)
{
    const enum restore_mark of_first = mark_of(restore_find_first(keyspaces));
    return keyspace != NULL && (mark_of(keyspace) != RESTORE_MARK_NONE ||
                                of_first == RESTORE_MARK_ALL || of_first == RESTORE_MARK_PLAIN);
}

bool unfinished_check(const struct cluster_client *client,
                      const json_t *keyspaces,
                      const json_t *keyspace)
{
    if (!unfinished_covers(keyspaces, keyspace)) {
        return true;
    }
    const json_t *marked =
        mark_of(keyspace) != RESTORE_MARK_NONE ? keyspace : restore_find_first(keyspaces);
    cluster_error(client,
                  "the source is half restored (%s), and may lack keys. Use a backup or a time "
                  "from before or after that restore; `quorate status` says how to finish one",
                  cluster_text(marked, "name"));
    return false;
}

bool unfinished_report(const struct cluster_client *client, const json_t *keyspaces)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        count += unfinished_covers(keyspaces, json_array_get(keyspaces, i));
    }
    if (count == json_array_size(keyspaces)) {
        return unfinished_check(client, keyspaces, json_array_get(keyspaces, 0));
    }
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        if (unfinished_covers(keyspaces, json_array_get(keyspaces, i))) {
            cluster_error(client, "keyspace %s is left out, because its restore is unfinished",
                          cluster_text(json_array_get(keyspaces, i), "name"));
        }
    }
    return true;
}

bool unfinished_leave_out(const struct cluster_client *client, json_t *manifest)
{
    const json_t *keyspaces = json_object_get(manifest, "keyspaces");
    if (!unfinished_report(client, keyspaces)) {
        return false;
    }
    json_t *whole = json_array();
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        if (!unfinished_covers(keyspaces, json_array_get(keyspaces, i))) {
            (void)json_array_append(whole, json_array_get(keyspaces, i));
        }
    }
    (void)json_object_set_new(manifest, "keyspaces", whole);
    return true;
}
