/* cli/admin/reshard_forecast: the rates and the proposals that come of the nodes' samples. */
#include "cli/admin/reshard_forecast.h"
#include "harness/test.h"

#include <string.h>

/* Each of three nodes has the samples, and each sample stands for two requests a second. */
static bool proposes(const char *samples, const char *prefix, int64_t rate)
{
    json_t *answer = json_pack("{s:i,s:i,s:o}", "requests_per_sample", 64, "window_ms", 32000,
                               "crossing", json_loads(samples, 0, NULL));
    json_t *answers = json_pack("[O,O,o]", answer, answer, answer);
    json_t *forecast = reshard_forecast_merge(answers, true);
    const json_t *rows = json_object_get(forecast, "prefixes");
    char scratch[24];
    const bool agrees =
        cluster_number(forecast, "nodes") == 3 && json_array_size(rows) <= 1 &&
        strcmp(cluster_field(json_array_get(rows, 0), "prefix", scratch), prefix) == 0 &&
        cluster_number(json_array_get(rows, 0), "requests_per_second") == rate;
    json_decref(answers);
    json_decref(forecast);
    return agrees;
}

TEST(the_common_prefix_of_a_hot_key_and_its_partners_is_proposed)
{
    EXPECT(proposes("[[\"bull:a:meta\",\"bull:a:marker\"]]", "bull:a:", 6));
    EXPECT(proposes("[[\"queue:low\",\"queue:high\"],[\"queues\",\"queue:low\"]]", "queue", 12));
    EXPECT(proposes("[[\"item10\",\"item11\"]]", "item", 6));
    EXPECT(proposes("[[\"job:%FF:a\",\"job:%FF:b\"]]", "job:", 6));
}

TEST(nothing_is_proposed_for_cold_hidden_tagged_or_unrelated_keys)
{
    EXPECT(proposes("[[\"u:0\",\"u:1\"],[\"u:2\",\"u:3\"],[\"u:4\",\"u:5\"],[\"u:6\",\"u:7\"],"
                    "[\"u:8\",\"u:9\"]]",
                    "-", 0));
    EXPECT(proposes("[[\"job:a\",null],[null,\"job:a\"],[],7]", "-", 0));
    EXPECT(proposes("[[\"job:%7Ba%7D\",\"job:b\"]]", "-", 0));
    EXPECT(proposes("[[\"stock\",\"sales\"]]", "-", 0));
}
