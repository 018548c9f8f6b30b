/* cli/admin/doctor/lagging_replicas: which refills are wrong, which are notes, and which are too
 * short. */
#include "base/os/buf.h"
#include "cli/admin/doctor/checks.h"
#include "harness/test.h"

TEST(a_failed_snapshot_is_wrong_at_once_and_a_voter_that_stays_behind_later)
{
    json_t *status =
        json_loads("{\"refills\":["
                   "{\"shard\":7,\"node\":1,\"seconds\":2,\"text\":\"a\"},"
                   "{\"shard\":7,\"node\":2,\"seconds\":3,\"text\":\"b\"},"
                   "{\"shard\":7,\"node\":3,\"seconds\":3,\"text\":\"c\",\"new\":true},"
                   "{\"shard\":7,\"node\":4,\"failure\":\"x\",\"text\":\"d\",\"new\":true}]}",
                   0, NULL);
    struct doctor doctor = {.findings = json_array()};
    doctor_check_lagging_replicas(&doctor, status);
    struct buf found = {0};
    for (size_t i = 0; i < json_array_size(doctor.findings); i++) {
        const json_t *finding = json_array_get(doctor.findings, i);
        buf_append_format(&found, "%d %s %.10s|", (int)cluster_number(finding, "node"),
                          cluster_text(finding, "result"), cluster_text(finding, "text"));
    }
    json_decref(doctor.findings);
    EXPECT(bytes_equal(buf_bytes(&found),
                       bytes_of_text("2 wrong shard 7: b|3 note shard 7: c|4 wrong shard 7: d|")));
    buf_deinit(&found);
    json_decref(status);
}
