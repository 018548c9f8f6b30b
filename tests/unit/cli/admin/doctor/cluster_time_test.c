/* What the doctor makes of a node's metrics of time. */
#include "cli/admin/doctor/cluster_time.h"
#include "harness/test.h"

#include <string.h>

#define PAGE(clocks, confirmed)                                                                    \
    "\nquorate_cluster_time_seconds 1000\nquorate_cluster_time_clocks " clocks                     \
    "\nquorate_cluster_time_confirmed " confirmed "\n"

static bool says(const char *page, bool is_wrong, const char *part)
{
    struct doctor_time time;
    doctor_time_check(page, &time);
    return time.count == 1 && time.findings[0].is_wrong == is_wrong &&
           strstr(time.findings[0].text, part) != NULL;
}

TEST(a_node_that_is_well_has_no_findings)
{
    struct doctor_time time;
    doctor_time_check(PAGE("3", "1"), &time);
    EXPECT(time.count == 0);
    doctor_time_check(PAGE("0", "0"), &time);
    EXPECT(time.count == 0);
}

TEST(findings_name_the_shards_the_offset_and_the_remedy)
{
    static const char AHEAD[] = PAGE("0", "0") "quorate_shard_time_ahead_seconds{shard=\"2\"} 60\n"
                                               "quorate_shard_time_ahead_seconds{shard=\"7\"} 90\n";
    EXPECT(says(AHEAD, true, "shards 2, 7 are up to 90 s ahead"));
    EXPECT(says(AHEAD, true, "once a majority of clocks agree"));
    EXPECT(says(PAGE("3", "0"), true, "no majority"));
    EXPECT(says(PAGE("3", "1") "quorate_leaderless_time_ahead_seconds -50\n", true, "50 s behind"));
    EXPECT(says(PAGE("3", "1") "quorate_leaderless_time_lead_seconds 50\n", false, "by 50 s"));
}

TEST(refused_ids_are_wrong_only_while_they_are_current)
{
    EXPECT(says(PAGE("3", "1") "quorate_shard_ids_refused_from_seconds{shard=\"1\"} 1000\n"
                               "quorate_shard_ids_refused_until_seconds{shard=\"1\"} 1300\n",
                true, "from 0 s to 300 s"));
    EXPECT(says(PAGE("3", "1") "quorate_shard_ids_refused_from_seconds{shard=\"1\"} 1200\n"
                               "quorate_shard_ids_refused_until_seconds{shard=\"1\"} 1300\n",
                false, "from 200 s to 300 s"));
}
