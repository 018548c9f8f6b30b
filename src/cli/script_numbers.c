#include "cli/script_numbers.h"

#include "cli/connect/cluster_client.h"

void script_numbers_print_notice(const json_t *keyspaces, FILE *out)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        char scratch[24];
        if (cluster_field_is(keyspace, "script_numbers", "legacy") &&
            cluster_field_is(keyspace, "engine", "raft")) {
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
