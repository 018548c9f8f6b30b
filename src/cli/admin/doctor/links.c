#include "cli/admin/doctor/links.h"

#include "cli/connect/metrics_page.h"

/* As in packaging/alerts.yml. */
#define LOSSY_RATIO 0.05

struct doctor_links doctor_links_of(const char *metrics)
{
    struct doctor_links links = {0};
    struct bytes page = bytes_of_text(metrics);
    struct metrics_line line;
    while (metrics_next(&page, &line)) {
        if (bytes_equal(line.name, bytes_of_text("quorate_shards_led"))) {
            links.led_count = line.value > 0 && line.value < UINT32_MAX ? (size_t)line.value : 0;
        }
        if (!bytes_equal(line.name, bytes_of_text("quorate_peer_recent_retransmitted_ratio"))) {
            continue;
        }
        links.count++;
        links.lossy_count += line.value > LOSSY_RATIO;
        if (line.value > links.worst_ratio) {
            links.worst_ratio = line.value;
            links.worst_peer = (int64_t)metrics_label_number(&line, "node");
        }
    }
    return links;
}

bool doctor_links_delay_writes(const struct doctor_links *links)
{
    return links->led_count > 0 && 2 * links->lossy_count > links->count;
}
