/* The findings of cli/admin/doctor/doctor that follow from /status alone. */
#include "cli/admin/doctor/doctor.h"
#include "harness/test.h"

#include <string.h>

/* Examines four members with one shard of three replicas. The fourth is in `state`. */
static bool suggests_sharding(const char *state)
{
    json_t *status =
        json_pack("{s:[], s:[{s:i, s:i}]}", "nodes", "keyspaces", "rf", 3, "shards", 1);
    for (int number = 1; number <= 4; number++) {
        json_t *node =
            json_pack("{s:i, s:s}", "number", number, "member", number < 4 ? "normal" : state);
        REQUIRE(json_array_append_new(json_object_get(status, "nodes"), node) == 0);
    }
    json_t *findings = doctor_examine(status, "", false);
    bool is_suggested = false;
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *check = json_object_get(json_array_get(findings, i), "check");
        is_suggested = is_suggested || strcmp(json_string_value(check), "sharding") == 0;
    }
    json_decref(findings);
    json_decref(status);
    return is_suggested;
}

TEST(a_node_that_is_being_emptied_is_no_reason_to_reshard)
{
    EXPECT(suggests_sharding("normal"));
    EXPECT(!suggests_sharding("removing"));
    EXPECT(!suggests_sharding("draining"));
}
