/* Checks of `quorate doctor` on a node's cluster time and on the clocks of its shards. */
#include "cli/admin/doctor/checks.h"
#include "cli/connect/metrics_page.h"

#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SHARDS_NAMED_MAX 8
/* Leaderless time follows cluster time within half a second. */
#define LEADERLESS_OFF_S 2.0

/* A summary of the lines of one metric that has the label `shard`. */
struct shards {
    size_t count;
    double least;
    double most;
    char names[120]; /* The shards' numbers, as in "1, 2 and 9 more". */
};

#define REMEDY "this is corrected within seconds once a majority of clocks agree"

static struct shards shards_of(const char *page, const char *name)
{
    struct shards shards = {.least = HUGE_VAL};
    char line[80];
    (void)snprintf(line, sizeof line, "\n%s{shard=\"", name);
    size_t size = 0;
    for (const char *at = strstr(page, line); at != NULL; at = strstr(at + 1, line)) {
        char *end = NULL;
        const double shard = fmin(fabs(strtod(at + strlen(line), &end)), UINT32_MAX);
        const double value = strtod(end + strspn(end, "\"}"), NULL);
        shards.least = fmin(shards.least, value);
        shards.most = fmax(shards.most, value);
        if (shards.count++ < SHARDS_NAMED_MAX) {
            size += (size_t)snprintf(shards.names + size, sizeof shards.names - size, "%s%.0f",
                                     size > 0 ? ", " : "", shard);
        }
    }
    if (shards.count > SHARDS_NAMED_MAX) {
        (void)snprintf(shards.names + size, sizeof shards.names - size, " and %zu more",
                       shards.count - SHARDS_NAMED_MAX);
    }
    return shards;
}

static void check_shards(struct doctor *doctor, int64_t node, const char *page, double now_s)
{
    const struct shards ahead = shards_of(page, "quorate_shard_time_ahead_seconds");
    if (ahead.count > 0) {
        doctor_find(
            doctor, node, "time", DOCTOR_WRONG,
            "shards %s are up to %.0f s ahead of cluster time, so TTL, EXAT and REQID do not work "
            "there: %s",
            ahead.names, ahead.most, REMEDY);
    }
    const struct shards rewound = shards_of(page, "quorate_shard_time_rewound_seconds");
    if (rewound.count > 0) {
        doctor_find(
            doctor, node, "time", DOCTOR_WORTH_KNOWING,
            "shards %s were ahead and have been set back by %.0f s: keys may have expired early, "
            "and a TTL that was set meanwhile lasts that much longer",
            rewound.names, rewound.most);
    }
    const struct shards from = shards_of(page, "quorate_shard_ids_refused_from_seconds");
    const struct shards until = shards_of(page, "quorate_shard_ids_refused_until_seconds");
    if (from.count > 0) {
        const double from_s = fmax(from.least - now_s, 0);
        doctor_find(
            doctor, node, "time", from_s < 1 ? DOCTOR_WRONG : DOCTOR_WORTH_KNOWING,
            "shards %s refuse REQID from %.0f s to %.0f s from now: ids of those times were used "
            "and evicted while the clocks were ahead; write without REQID meanwhile",
            from.names, from_s, until.most - now_s);
    }
}

static void check_leaderless(struct doctor *doctor, int64_t node, const char *page)
{
    const double ahead_s =
        metrics_value(page, "quorate_leaderless_time_ahead_seconds", (double)NAN);
    const double lead_s = metrics_value(page, "quorate_leaderless_time_lead_seconds", (double)NAN);
    if (fabs(ahead_s) > LEADERLESS_OFF_S) {
        doctor_find(
            doctor, node, "time", DOCTOR_WRONG,
            "leaderless shards are %.0f s %s cluster time, so EXAT and backups are off by as "
            "much: %s",
            fabs(ahead_s), ahead_s > 0 ? "ahead of" : "behind", REMEDY);
    }
    if (lead_s > LEADERLESS_OFF_S) {
        doctor_find(
            doctor, node, "time", DOCTOR_WORTH_KNOWING,
            "the clocks have been set back by %.0f s: keys of leaderless shards kept the TTL that "
            "they had left, and their versions are that far ahead of real time",
            lead_s);
    }
}

void doctor_time_check(struct doctor *doctor, int64_t node, const char *page)
{
    const double now_s = metrics_value(page, "quorate_cluster_time_seconds", (double)NAN);
    const size_t count = json_array_size(doctor->findings);
    if (metrics_value(page, "quorate_cluster_time_clocks", (double)NAN) > 0 &&
        metrics_value(page, "quorate_cluster_time_confirmed", (double)NAN) < 1) {
        doctor_find(
            doctor, node, "time", DOCTOR_WRONG,
            "no majority of the nodes' clocks is known to agree within 250 ms: start the nodes "
            "that are down, and have all follow NTP");
    }
    check_shards(doctor, node, page, now_s);
    check_leaderless(doctor, node, page);
    if (json_array_size(doctor->findings) == count) {
        doctor_find(doctor, node, "time", DOCTOR_FINE, "its shards follow cluster time");
    }
}
