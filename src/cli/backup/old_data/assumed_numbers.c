#include "cli/backup/old_data/assumed_numbers.h"

const char *assumed_numbers_of(const struct cluster_client *client,
                               const json_t *manifest,
                               const json_t *keyspace)
{
    /* The manifest lacks the cluster version, so the release of the tool that wrote it decides. */
    const bool is_legacy = cluster_field_is(manifest, "program", "0.1.0") ||
                           cluster_field_is(manifest, "program", "0.2.0") ||
                           cluster_field_is(manifest, "program", "0.3.0");
    const char *setting = is_legacy ? "legacy" : "shortest";
    /* An archive has no `program`, and its cluster had at least version 4. */
    if (json_object_get(manifest, "program") != NULL &&
        keyspace == json_array_get(json_object_get(manifest, "keyspaces"), 0)) {
        cluster_error(
            client,
            "the backup does not record how scripts wrote numbers, so `%s` is assumed. If its "
            "cluster was %s version 4, run `quorate keyspace alter NAME --script-numbers %s`",
            setting, is_legacy ? "at" : "below", is_legacy ? "shortest" : "legacy");
    }
    return setting;
}
