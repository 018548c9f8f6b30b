#include "cli/script_numbers.h"

#include "cli/connect/cluster_client.h"

#include <string.h>

static bool has_text(const json_t *object, const char *field, const char *text)
{
    const char *value = json_string_value(json_object_get(object, field));
    return value != NULL && strcmp(value, text) == 0;
}

bool script_numbers_are_legacy(const json_t *cluster, const json_t *keyspace)
{
    return cluster_number(cluster, "cluster_version") < 4 ||
           has_text(keyspace, "script_numbers", "legacy");
}

bool script_numbers_were_legacy(const json_t *manifest, const json_t *keyspace)
{
    if (json_object_get(keyspace, "script_numbers") != NULL) {
        return has_text(keyspace, "script_numbers", "legacy");
    }
    /* An older manifest lacks the cluster version, so the release of the tool that wrote it
     * decides. */
    return has_text(manifest, "program", "0.1.0") || has_text(manifest, "program", "0.2.0") ||
           has_text(manifest, "program", "0.3.0");
}

void script_numbers_print_notice(const json_t *keyspaces, FILE *out)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        char scratch[24];
        if (has_text(keyspace, "script_numbers", "legacy") &&
            has_text(keyspace, "engine", "raft")) {
            (void)fprintf(out, "%s%s",
                          count++ == 0 ? "scripts keep the 17-digit text of numbers in " : ", ",
                          cluster_field(keyspace, "name", scratch));
        }
    }
    if (count > 0) {
        (void)fputs("; if none puts a fraction in a name, run `quorate keyspace alter NAME "
                    "--script-numbers shortest`\n",
                    out);
    }
}
