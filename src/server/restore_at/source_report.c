#include "server/restore_at/source_report.h"

#include "base/os/clock.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>

/* Rounded down, so that only a complete comparison shows as 100 %. */
static unsigned permille(double share)
{
    return (unsigned)(share * 1000);
}

json_t *source_report_json(const struct source_result *result)
{
    return json_pack(
        "{sfsIsIsIsI}", "share", result->share, "checksums", (json_int_t)result->checksum_count,
        "base_shards", (json_int_t)result->base_shard_count, "later_entries",
        (json_int_t)result->later_count, "mismatches", (json_int_t)result->mismatch_count);
}

void source_report_print(const struct cluster_client *client, const struct source_result *result)
{
    char text[240];
    const unsigned share = permille(result->share);
    if (result->mismatch_count > 0) {
        (void)snprintf(text, sizeof text,
                       "NOT verified: the replay differs from the source in %" PRIu64
                       " comparisons, which --ignore-mismatch has accepted",
                       result->mismatch_count);
    } else if (result->share > 0) {
        (void)snprintf(text, sizeof text,
                       "compared with the source: %u.%u %% of the replayed data matches its "
                       "checksums or bases; %" PRIu64 " later log entries were not compared",
                       share / 10, share % 10, result->later_count);
    } else {
        (void)snprintf(text, sizeof text,
                       "not compared with the source: the archive has no checksum of this data. "
                       "Nodes compute one for each shard every --checksum-every-ms");
    }
    if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "%s\n", text);
    } else if (client->output == CLI_PLAIN) {
        cluster_error(client, "%s", text);
    }
}

static void print_gauge(FILE *file, const char *name, const char *help, double value)
{
    (void)fprintf(file, "# HELP %s %s\n# TYPE %s gauge\n%s %.15g\n", name, help, name, name, value);
}

bool source_report_metrics(const struct cluster_client *client,
                           const char *path,
                           bool has_succeeded,
                           const struct source_result *result)
{
    char partial[PATH_MAX + 16];
    (void)snprintf(partial, sizeof partial, "%s.partial", path);
    FILE *file = fopen(partial, "we");
    bool is_written = file != NULL;
    if (is_written) {
        print_gauge(file, "quorate_rehearsal_success", "1 if the last rehearsal succeeded.",
                    has_succeeded && result->mismatch_count == 0 && !result->is_earlier);
        print_gauge(file, "quorate_rehearsal_timestamp_seconds", "When it ended.",
                    (double)clock_wall_ms() / 1000);
        print_gauge(file, "quorate_rehearsal_compared_ratio",
                    "The share of its data that was compared with the source.", result->share);
        is_written = ferror(file) == 0;
        is_written = fclose(file) == 0 && is_written && rename(partial, path) == 0;
    }
    if (!is_written) {
        cluster_error(client, "cannot write %s: %s", path, strerror(errno));
        (void)remove(partial); /* It may never have been created. */
    }
    return is_written;
}
