#include "front/http/admin/findings.h"

#include "front/http/json_build.h"
#include "front/http/json_text.h"

#define CRITICAL "critical"
#define WARNING  "warning"

static const struct {
    const char *code;
    const char *severity;
    const char *title;
    bool extends_verdict;
    const char *detail; /* Ends the finding's text, but is left out of the verdict; may be NULL. */
} KINDS[STATUS_FINDING_COUNT] = {
    [STATUS_SPLIT_BRAIN] = {"split_brain", CRITICAL, "Split brain", true, NULL},
    [STATUS_NO_QUORUM] = {"no_quorum", CRITICAL, "No quorum", false, NULL},
    [STATUS_CUT_LOG] = {"cut_log", CRITICAL, "Log cut short", true, NULL},
    [STATUS_UNAVAILABLE] = {"unavailable", CRITICAL, "Unavailable", false, NULL},
    [STATUS_DISK_FULL] = {"disk_full", CRITICAL, "Disk full", true,
                          ": those that add data fail with NOSPACE"},
    [STATUS_MEMORY_FULL] = {"memory_full", CRITICAL, "Memory full", true,
                            ": those that add data fail with OOM"},
    [STATUS_KEYSPACE_FULL] = {"keyspace_full", CRITICAL, "Keyspace full", true,
                              ": those that add data fail with NOSPACE, as the quota is reached"},
    [STATUS_CACHE_FULL] = {"cache_full", CRITICAL, "Cache full", true,
                           ": those that add data fail with OOM, as no key may be evicted"},
    [STATUS_RESTORING] = {"restoring", CRITICAL, "Restore unfinished", true,
                          ": if it is not running, repeat the `quorate restore` command"},
    [STATUS_STARTING] = {"starting", WARNING, "Starting", false, NULL},
    [STATUS_LIMITED] = {"limited", WARNING, "Limited", false, NULL},
    [STATUS_NODES_DOWN] = {"nodes_down", WARNING, "Degraded", false, NULL},
    [STATUS_MAP_FROZEN] = {"map_frozen", WARNING, "Degraded", false, NULL},
    [STATUS_DISK_LOW] = {"disk_low", WARNING, "Low on disk", false, NULL},
    [STATUS_ZONES_NOT_SPANNED] = {"zones_not_spanned", WARNING, "Zones not spanned", false, NULL},
    [STATUS_NO_LEADER] = {"no_leader", WARNING, "Electing", false, NULL},
    [STATUS_CATCHING_UP] = {"catching_up", WARNING, "Catching up", false, NULL},
    [STATUS_BROKEN_LINKS] = {"broken_links", WARNING, "Broken link", true, NULL},
    [STATUS_FOREIGN_CLUSTER] = {"foreign_cluster", WARNING, "Another cluster", true, NULL},
    [STATUS_MEMBERSHIP] = {"membership", WARNING, "Waiting", true, NULL},
    [STATUS_LACKS_NODES] = {"lacks_nodes", WARNING, "Too few nodes", false, ": add nodes"},
};

struct buf *status_findings_add(struct status_findings *findings, enum status_finding finding)
{
    struct buf *text = &findings->texts[finding];
    buf_append_text(text, buf_size(text) > 0 ? "; " : "");
    return text;
}

void status_findings_finish(struct status_findings *findings, json_t *status)
{
    json_t *all = json_array();
    for (size_t i = 0; i < STATUS_FINDING_COUNT; i++) {
        struct buf *text = &findings->texts[i];
        if (buf_size(text) > 0) {
            if (KINDS[i].extends_verdict) {
                buf_append_text(&findings->verdict, "; ");
                buf_append(&findings->verdict, buf_bytes(text));
            }
            buf_append_text(text, KINDS[i].detail != NULL ? KINDS[i].detail : "");
            http_json_append(all, json_pack("{ss ss ss so}", "code", KINDS[i].code, "severity",
                                            KINDS[i].severity, "title", KINDS[i].title, "text",
                                            json_text_of(buf_bytes(text))));
        }
        buf_deinit(text);
    }
    http_json_set(status, "verdict", json_text_of(buf_bytes(&findings->verdict)));
    http_json_set(status, "findings", all);
    buf_deinit(&findings->verdict);
}
