#include "sim/check/progress.h"

#include "base/check.h"
#include "sim/check/raft/quorums.h"

#include <stdio.h>

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static bool set_has(uint32_t set, node_id id)
{
    return (set >> (id - 1) & 1) != 0;
}

static unsigned size_of(uint32_t set)
{
    unsigned size = 0;
    for (; set != 0; set &= set - 1) {
        size++;
    }
    return size;
}

/* Records which nodes and links are unhealthy or have changed, and which groups have committed. */
static void note_disturbances(struct progress *p, const struct progress_sample *look)
{
    for (node_id a = 1; a <= look->node_count; a++) {
        if (look->nodes[a] == 0 || look->nodes[a] != p->last.nodes[a]) {
            p->node_since_us[a] = look->now_us;
        }
        for (node_id b = 1; b <= look->node_count; b++) {
            if (look->links[a][b] == 0 || look->links[a][b] != p->last.links[a][b]) {
                p->link_since_us[a][b] = look->now_us;
            }
        }
    }
    for (group_id group = look->group_first; group < look->group_end; group++) {
        if (look->groups[group].committed > p->last.groups[group].committed ||
            look->groups[group].voters != p->last.groups[group].voters) {
            p->committed_at_us[group] = look->now_us;
        }
    }
}

/* Returns the time of the last disturbance of the set's nodes or of the links between them. */
static uint64_t calm_since(const struct progress *p, uint32_t set)
{
    uint64_t since_us = 0;
    for (uint32_t from = set; from != 0; from &= from - 1) {
        const node_id a = first_node(from);
        since_us = later(since_us, p->node_since_us[a]);
        for (uint32_t to = set & ~node_bit(a); to != 0; to &= to - 1) {
            since_us = later(since_us, p->link_since_us[a][first_node(to)]);
        }
    }
    return since_us;
}

/* A quorum of a group, the time of its last disturbance, and where to report a violation. */
struct subject {
    group_id group;
    uint32_t set;
    uint64_t calm_us;
    struct violation *violation;
};

static void report_stall(const struct progress_sample *look,
                         const struct progress_watch *watch,
                         const struct subject *subject)
{
    const uint32_t set = subject->set;
    char text[64] = "";
    size_t at = 0;
    for (node_id id = 1; id <= look->node_count; id++) {
        if (set_has(set, id)) {
            at += (size_t)snprintf(text + at, sizeof text - at, " %u", id);
        }
    }
    violation_report(
        subject->violation, "progress",
        "nodes%s are a majority of group %u, whole and connected for %llu ms, and have "
        "been asked to write %llu ms ago at the latest: nothing was committed since "
        "entry %llu",
        text, subject->group, (unsigned long long)(look->now_us - watch->since_us) / 1000,
        (unsigned long long)(look->now_us - watch->asked_at_us) / 1000,
        (unsigned long long)look->groups[subject->group].committed);
}

static void watch_set(struct progress *p,
                      const struct progress_sample *look,
                      const struct progress_limits *limits,
                      const struct subject *subject)
{
    const uint32_t set = subject->set;
    const struct progress_group *group = &look->groups[subject->group];
    struct progress_watch *watch = &p->watches[subject->group][set];
    uint64_t least_index = UINT64_MAX;
    uint64_t longest_index = 0;
    uint64_t writes = 0;
    for (node_id id = 1; id <= look->node_count; id++) {
        if (set_has(set, id)) {
            least_index = group->last_index[id] < least_index ? group->last_index[id] : least_index;
            longest_index = later(longest_index, group->last_index[id]);
            writes += group->writes[id];
        }
    }
    const uint64_t calm_us = later(subject->calm_us, p->committed_at_us[subject->group]);
    const bool catches_up =
        least_index > watch->least_index && watch->least_index < watch->goal_index;
    if (calm_us > watch->calm_us || catches_up) {
        *watch = (struct progress_watch){
            .calm_us = calm_us,
            .since_us = calm_us > watch->calm_us ? calm_us : look->now_us,
            .goal_index = calm_us > watch->calm_us ? longest_index : watch->goal_index};
    }
    watch->least_index = least_index;
    if (look->now_us < watch->since_us + limits->settle_us) {
        return;
    }
    if (!watch->is_settled) {
        watch->is_settled = true;
        watch->writes_before = writes;
    }
    if (watch->asked_at_us == 0 && writes >= watch->writes_before + PROGRESS_WRITES) {
        watch->asked_at_us = look->now_us;
    }
    if (watch->asked_at_us != 0 && look->now_us >= watch->asked_at_us + limits->answer_us) {
        report_stall(look, watch, subject);
    }
}

void progress_sample(struct progress *progress,
                     const struct progress_sample *look,
                     const struct progress_limits *limits,
                     struct violation *violation)
{
    Q_CHECK(look->node_count > 0 && look->node_count <= SIM_NODES_MAX);
    Q_CHECK(look->group_first <= look->group_end && look->group_end <= SIM_GROUPS_MAX);
    Q_CHECK(look->now_us >= progress->last.now_us);
    note_disturbances(progress, look);
    for (group_id group = look->group_first; group < look->group_end; group++) {
        const uint32_t voters =
            look->groups[group].voters & ((UINT32_C(1) << look->node_count) - 1);
        const unsigned majority = size_of(look->groups[group].voters) / 2 + 1;
        /* Visit each minimal quorum, in ascending order. */
        for (uint32_t set = -voters & voters; set != 0; set = (set - voters) & voters) {
            if (size_of(set) == majority) {
                const struct subject subject = {.group = group,
                                                .set = set,
                                                .calm_us = calm_since(progress, set),
                                                .violation = violation};
                watch_set(progress, look, limits, &subject);
            }
        }
    }
    progress->last = *look;
}
