/* What the doctor makes of a node's metrics of time. */
#include "cli/admin/doctor/checks.h"
#include "harness/test.h"

#include <string.h>

#define PAGE(clocks, confirmed)                                                                    \
    "\nquorate_cluster_time_seconds 1000\nquorate_cluster_time_clocks " clocks                     \
    "\nquorate_cluster_time_confirmed " confirmed "\n"

static bool says(const char *page, const char *result, const char *part)
{
    struct doctor doctor = {.findings = json_array()};
    doctor_time_check(&doctor, 1, page);
    const json_t *finding = json_array_get(doctor.findings, 0);
    const bool is_said = json_array_size(doctor.findings) == 1 &&
                         cluster_field_is(finding, "result", result) &&
                         strstr(cluster_text(finding, "text"), part) != NULL;
    json_decref(doctor.findings);
    return is_said;
}

TEST(a_node_that_is_well_is_called_fine)
{
    EXPECT(says(PAGE("3", "1"), "fine", "follow cluster time"));
    EXPECT(says(PAGE("0", "0"), "fine", "follow cluster time"));
}

TEST(findings_name_the_shards_the_offset_and_the_remedy)
{
    static const char AHEAD[] = PAGE("0", "0") "quorate_shard_time_ahead_seconds{shard=\"2\"} 60\n"
                                               "quorate_shard_time_ahead_seconds{shard=\"7\"} 90\n";
    EXPECT(says(AHEAD, "wrong", "shards 2, 7 are up to 90 s ahead"));
    EXPECT(says(AHEAD, "wrong", "once a majority of clocks agree"));
    EXPECT(says(PAGE("3", "0"), "wrong", "no majority"));
    EXPECT(
        says(PAGE("3", "1") "quorate_leaderless_time_ahead_seconds -50\n", "wrong", "50 s behind"));
    EXPECT(says(PAGE("3", "1") "quorate_leaderless_time_lead_seconds 50\n", "note", "by 50 s"));
}

TEST(refused_ids_are_wrong_only_while_they_are_current)
{
    EXPECT(says(PAGE("3", "1") "quorate_shard_ids_refused_from_seconds{shard=\"1\"} 1000\n"
                               "quorate_shard_ids_refused_until_seconds{shard=\"1\"} 1300\n",
                "wrong", "from 0 s to 300 s"));
    EXPECT(says(PAGE("3", "1") "quorate_shard_ids_refused_from_seconds{shard=\"1\"} 1200\n"
                               "quorate_shard_ids_refused_until_seconds{shard=\"1\"} 1300\n",
                "note", "from 200 s to 300 s"));
}
