#include "cli/admin/doctor/bootstrap.h"

#include "cli/admin/split_brain.h"

#include <string.h>

static bool is_raised(const char *metrics, const char *line_start)
{
    const char *line = strstr(metrics, line_start);
    return line != NULL && line[strlen(line_start)] != '0';
}

bool doctor_bootstrap_is_suspect(const char *metrics)
{
    return is_raised(metrics, "\nquorate_foreign_clusters ") ||
           is_raised(metrics, "\nquorate_cluster_list_ignored ");
}

void doctor_bootstrap_check(const json_t *status, doctor_bootstrap_fn found, void *context)
{
    char text[SPLIT_BRAIN_TEXT_SIZE];
    const json_t *foreign = json_object_get(status, "foreign_clusters");
    for (size_t i = 0; i < json_array_size(foreign); i++) {
        split_brain_explain(status, json_array_get(foreign, i), text);
        found(context, "cluster", text);
    }
    const json_t *ignored = json_object_get(status, "ignored_list");
    if (json_is_object(ignored)) {
        char scratch[2][24];
        (void)snprintf(text, sizeof text,
                       cluster_truth(ignored, "own")
                           ? "--cluster names %.70s, but is ignored: %.130s already belongs to a "
                             "cluster without it. Start that node with --join, or stop all listed "
                             "nodes and empty their data directories, this one too"
                           : "%.70s wants to found a cluster with this node, but %.130s already "
                             "belongs to one without it. Start that node with --join, or stop all "
                             "listed nodes and empty their data directories, this one too",
                       cluster_field(ignored, "address", scratch[0]),
                       cluster_field(ignored, "data_directory", scratch[1]));
        found(context, "list", text);
    }
}
