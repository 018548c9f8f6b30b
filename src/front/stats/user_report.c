#include "front/stats/user_report.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/stats/metrics.h"

#include <stdlib.h>

static const struct {
    const char *metric;
    const char *help;
    const char *field; /* For the rate. */
} KINDS[USAGE_KIND_COUNT] = {
    [USAGE_REQUESTS] = {"quorate_user_requests_total", "Requests of the user, on all ports.",
                        "requests_per_second"},
    [USAGE_INPUT_BYTES] = {"quorate_user_input_bytes_total", "Received from the user.",
                           "input_bytes_per_second"},
    [USAGE_OUTPUT_BYTES] = {"quorate_user_output_bytes_total", "Sent to the user.",
                            "output_bytes_per_second"},
    [USAGE_TIME_US] = {"quorate_user_request_seconds_total",
                       "The times from the start of the user's requests until their replies.",
                       "time_us_per_second"},
    [USAGE_DELAYS] = {"quorate_user_delays_total",
                      "Times that a connection waited for the user's maxrate.",
                      "delays_per_second"},
    [USAGE_REFUSALS] = {"quorate_user_refusals_total", "Connections refused for the user's limits.",
                        "refusals_per_second"},
};

struct ranked {
    const char *name;
    const struct usage *usage;
    double weight;
};

static int compare_ranked(const void *a, const void *b)
{
    const struct ranked *left = a;
    const struct ranked *right = b;
    if (left->weight != right->weight) {
        return left->weight > right->weight ? -1 : 1;
    }
    return strcmp(left->name, right->name);
}

/* A user's weight is the sum of its shares of the node's connections and of each rate, so that a
 * user who stands out in any of them ranks high. The caller owns the result. */
static struct ranked *rank_users(const struct front *front, size_t *out_count)
{
    const size_t user_count = front->directory != NULL ? front->directory->user_count : 0;
    struct ranked *ranked = heap_alloc(user_count * sizeof *ranked);
    uint64_t sums[USAGE_KIND_COUNT] = {0};
    size_t count = 0;
    usage_collect(front);
    for (size_t i = 0; i < user_count; i++) {
        const struct user *user = front->directory->users[i];
        if (user->usage->connections > 0 || user->usage->totals[USAGE_REQUESTS] > 0) {
            ranked[count++] = (struct ranked){.name = user->record.name, .usage = user->usage};
        }
        for (size_t k = 0; k < USAGE_KIND_COUNT; k++) {
            sums[k] += user->usage->per_second[k];
        }
    }
    for (struct ranked *one = ranked; one < ranked + count; one++) {
        one->weight = (one->usage->is_refusing ? 1 : 0) +
                      (double)one->usage->connections / (double)max_u64(front->session_count, 1);
        for (size_t k = 0; k < USAGE_KIND_COUNT; k++) {
            one->weight += (double)one->usage->per_second[k] / (double)max_u64(sums[k], 1);
        }
    }
    qsort(ranked, count, sizeof *ranked, compare_ranked);
    *out_count = count;
    return ranked;
}

/* A user's name needs no escaping in a label. */
static void print_value(struct buf *out, const char *metric, const char *user, double value)
{
    buf_append_format(out, "%s{user=\"%s\"} %.15g\n", metric, user, value);
}

void user_report_print_metrics(struct buf *out, const struct front *front)
{
    size_t count = 0;
    struct ranked *ranked = rank_users(front, &count);
    const struct ranked *end = ranked + min_u64(count, USER_METRICS_MAX);
    metrics_family(out, "quorate_user_connections", "gauge", "Connections of the user.");
    for (const struct ranked *one = ranked; one < end; one++) {
        print_value(out, "quorate_user_connections", one->name, (double)one->usage->connections);
    }
    metrics_family(out, "quorate_user_refusing", "gauge",
                   "1 while the user's new connections are being refused for its limits.");
    for (const struct ranked *one = ranked; one < end; one++) {
        print_value(out, "quorate_user_refusing", one->name, one->usage->is_refusing ? 1 : 0);
    }
    for (size_t k = 0; k < USAGE_KIND_COUNT; k++) {
        metrics_family(out, KINDS[k].metric, "counter", KINDS[k].help);
        for (const struct ranked *one = ranked; one < end; one++) {
            print_value(out, KINDS[k].metric, one->name,
                        (double)one->usage->totals[k] / (k == USAGE_TIME_US ? 1e6 : 1));
        }
    }
    heap_free(ranked);
}

json_t *user_report_json(const struct front *front)
{
    size_t count = 0;
    struct ranked *ranked = rank_users(front, &count);
    json_t *users = json_array();
    for (const struct ranked *one = ranked; one < ranked + count; one++) {
        json_t *json = json_pack("{s:s,s:I}", "user", one->name, "connections",
                                 (json_int_t)one->usage->connections);
        for (size_t k = 0; k < USAGE_KIND_COUNT; k++) {
            (void)json_object_set_new(json, KINDS[k].field,
                                      json_integer((json_int_t)one->usage->per_second[k]));
        }
        (void)json_array_append_new(users, json);
    }
    heap_free(ranked);
    return users;
}
