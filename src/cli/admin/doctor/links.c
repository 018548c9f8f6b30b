/* A node's lossy links to its peers, for the doctor's check `links`. */
#include "cli/admin/doctor/checks.h"
#include "cli/connect/metrics_page.h"

/* As in packaging/alerts.yml. */
#define LOSSY_RATIO 0.05

void doctor_links_check(struct doctor *doctor, int64_t node, const char *metrics)
{
    size_t count = 0; /* Connected links. */
    size_t lossy_count = 0;
    int64_t worst_peer = 0;
    double worst_ratio = 0; /* Of the segments to that peer, the share that was sent again. */
    struct bytes page = bytes_of_text(metrics);
    struct metrics_line line;
    while (metrics_next(&page, &line)) {
        if (!bytes_equal(line.name, bytes_of_text("quorate_peer_recent_retransmitted_ratio"))) {
            continue;
        }
        count++;
        lossy_count += line.value > LOSSY_RATIO;
        if (line.value > worst_ratio) {
            worst_ratio = line.value;
            worst_peer = (int64_t)metrics_label_number(&line, "node");
        }
    }
    /* Loss delays writes if the node leads groups, and its links without loss do not reach a
     * majority. */
    if (metrics_value(metrics, "quorate_shards_led", 0) > 0 && 2 * lossy_count > count) {
        doctor_find(
            doctor, node, "links", DOCTOR_WRONG,
            "it leads over lossy links, so writes wait: %zu of %zu links retransmit, %.0f %% of "
            "the segments to node %lld. Check its network, and meanwhile run `quorate leader "
            "evict %lld`",
            lossy_count, count, 100 * worst_ratio, (long long)worst_peer, (long long)node);
    } else if (lossy_count > 0) {
        doctor_find(doctor, node, "links", DOCTOR_WORTH_KNOWING,
                    "it has lately retransmitted %.0f %% of its TCP segments to node %lld",
                    100 * worst_ratio, (long long)worst_peer);
    }
}
