/* The check of `quorate doctor` for replicas that are catching up, which /status lists as
 * `refills`. */
#include "cli/admin/doctor/checks.h"

/* A restart or a change of leader leaves replicas behind for less time. */
#define LASTING_S 3

void doctor_check_lagging_replicas(struct doctor *doctor, const json_t *status)
{
    const json_t *refills = json_object_get(status, "refills");
    for (size_t i = 0; i < json_array_size(refills); i++) {
        const json_t *refill = json_array_get(refills, i);
        const bool has_failed = json_is_string(json_object_get(refill, "failure"));
        const bool is_lasting = cluster_number(refill, "seconds") >= LASTING_S;
        const bool is_counted_on = !cluster_truth(refill, "new");
        /* The check of a node's space reports a low disk once, and not for each shard. */
        if ((!has_failed && !is_lasting) || cluster_field_is(refill, "state", "disk_low")) {
            continue;
        }
        doctor_find(doctor, cluster_number(refill, "node"), "refill",
                    has_failed || is_counted_on ? DOCTOR_WRONG : DOCTOR_WORTH_KNOWING,
                    "shard %lld: %.250s%s", (long long)cluster_number(refill, "shard"),
                    cluster_text(refill, "text"),
                    is_counted_on ? "; run quorate member may-stop before you stop another node"
                                  : "");
    }
}
