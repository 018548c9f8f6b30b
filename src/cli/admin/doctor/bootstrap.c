/* Checks of `quorate doctor` for bootstrap errors: other clusters that have the same nodes, and a
 * --cluster list that is ignored. Every finding is an error, never a mere note. */
#include "cli/admin/doctor/checks.h"
#include "cli/admin/split_brain.h"
#include "cli/connect/metrics_page.h"

bool doctor_bootstrap_is_suspect(const char *metrics)
{
    return metrics_value(metrics, "quorate_foreign_clusters", 0) > 0 ||
           metrics_value(metrics, "quorate_cluster_list_ignored", 0) > 0;
}

void doctor_bootstrap_check(struct doctor *doctor, int64_t node, const json_t *status)
{
    char text[SPLIT_BRAIN_TEXT_SIZE];
    const json_t *foreign = json_object_get(status, "foreign_clusters");
    for (size_t i = 0; i < json_array_size(foreign); i++) {
        split_brain_explain(status, json_array_get(foreign, i), text);
        doctor_find(doctor, node, "cluster", DOCTOR_WRONG, "%s", text);
    }
    const json_t *ignored = json_object_get(status, "ignored_list");
    if (json_is_object(ignored)) {
        doctor_find(doctor, node, "list", DOCTOR_WRONG,
                    cluster_truth(ignored, "own")
                        ? "--cluster names %.70s, but is ignored: %.130s already belongs to a "
                          "cluster without it. Start that node with --join, or stop all listed "
                          "nodes and empty their data directories, this one too"
                        : "%.70s wants to found a cluster with this node, but %.130s already "
                          "belongs to one without it. Start that node with --join, or stop all "
                          "listed nodes and empty their data directories, this one too",
                    cluster_text(ignored, "address"), cluster_text(ignored, "data_directory"));
    }
}
