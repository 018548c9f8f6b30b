/* cli/admin/doctor/lagging_replicas: which refills are wrong, which are notes, and which are too
 * short. */
#include "base/os/buf.h"
#include "cli/admin/doctor/lagging_replicas.h"
#include "harness/test.h"

static void collect(void *context, int64_t node, bool is_wrong, const char *text)
{
    buf_append_format(context, "%d %s %.10s|", (int)node, is_wrong ? "wrong" : "note", text);
}

TEST(a_failed_snapshot_is_wrong_at_once_and_a_voter_that_stays_behind_later)
{
    json_t *status =
        json_loads("{\"refills\":["
                   "{\"shard\":7,\"node\":1,\"seconds\":2,\"text\":\"a\"},"
                   "{\"shard\":7,\"node\":2,\"seconds\":3,\"text\":\"b\"},"
                   "{\"shard\":7,\"node\":3,\"seconds\":3,\"text\":\"c\",\"new\":true},"
                   "{\"shard\":7,\"node\":4,\"failure\":\"x\",\"text\":\"d\",\"new\":true}]}",
                   0, NULL);
    struct buf found = {0};
    doctor_check_lagging_replicas(status, collect, &found);
    EXPECT(bytes_equal(buf_bytes(&found),
                       bytes_of_text("2 wrong shard 7: b|3 note shard 7: c|4 wrong shard 7: d|")));
    buf_deinit(&found);
    json_decref(status);
}
