#include "sim/check/models/effects.h"

#include "base/check.h"

#include <string.h>

static bool require(const struct effects *effects, bool holds, uint32_t write, const char *problem)
{
    if (!holds) {
        violation_report(effects->violation, "effects", "write %u %s", write, problem);
    }
    return holds;
}

static bool check_refusal(const struct effects *effects, uint32_t write)
{
    const struct effect_write *record = &effects->writes[write];
    return require(effects, record->live_attempts > 0 || !record->is_observed, write,
                   "was refused, or must not have started, but has taken effect");
}

uint32_t effects_send(struct effects *effects, list_set lists, uint32_t connection)
{
    Q_CHECK(effects->write_count < EFFECT_WRITES_MAX);
    effects->writes[++effects->write_count] =
        (struct effect_write){.lists = lists, .connection = connection, .live_attempts = 1};
    return effects->write_count;
}

void effects_send_again(struct effects *effects, uint32_t write)
{
    effects->writes[write].live_attempts++;
    effects->writes[write].connection = 0;
}

void effects_refused(struct effects *effects, uint32_t write)
{
    Q_CHECK(effects->writes[write].live_attempts > 0);
    effects->writes[write].live_attempts--;
    check_refusal(effects, write);
}

void effects_acknowledged(struct effects *effects, uint32_t write, const uint32_t *positions)
{
    struct effect_write *record = &effects->writes[write];
    const bool is_same = memcmp(record->positions, positions, sizeof record->positions) == 0;
    require(effects, !record->is_acknowledged || is_same, write,
            "got another reply when its request id was repeated");
    memcpy(record->positions, positions, sizeof record->positions);
    record->is_acknowledged = true;
}

bool effects_observed(struct effects *effects, uint32_t write)
{
    if (!require(effects, write > 0 && write <= effects->write_count, write, "was never sent")) {
        return false;
    }
    effects->writes[write].is_observed = true;
    return check_refusal(effects, write);
}

void effects_send_pop(struct effects *effects, uint32_t bucket)
{
    effects->open_pops[bucket]++;
}

void effects_popped(struct effects *effects, uint32_t bucket, uint32_t job)
{
    Q_CHECK(effects->open_pops[bucket] > 0);
    effects->open_pops[bucket]--;
    if (job != 0 && effects_observed(effects, job)) {
        struct effect_write *record = &effects->writes[job];
        require(effects, (record->lists >> EFFECT_JOBS & 1) != 0, job, "was popped, but is no job");
        require(effects, !record->is_popped, job, "was popped twice");
        record->is_popped = true;
    }
}

/* ---- the final state ---- */

static void check_place(const struct effects *effects,
                        uint32_t list,
                        const uint32_t *elements,
                        uint32_t index)
{
    const uint32_t write = elements[index];
    const struct effect_write *record = &effects->writes[write];
    require(effects, !record->is_acknowledged || record->positions[list] == index + 1, write,
            "is not at the position that its reply gave");
    for (uint32_t i = 0; i < index && record->connection != 0; i++) {
        const struct effect_write *before = &effects->writes[elements[i]];
        require(effects,
                elements[i] < write || before->connection != record->connection ||
                    !before->is_acknowledged,
                write, "took effect after a later acknowledged write of its connection");
    }
}

void effects_read_final(struct effects *effects,
                        uint32_t list,
                        const uint32_t *elements,
                        uint32_t count)
{
    const list_set origin = 1U << (list < EFFECT_JOBS ? list : EFFECT_JOBS);
    uint32_t unclaimed = 0;
    for (uint32_t i = 0; i < count && effects_observed(effects, elements[i]); i++) {
        struct effect_write *record = &effects->writes[elements[i]];
        require(effects, (record->found_in & origin) == 0, elements[i], "took effect twice");
        record->found_in |= origin;
        if (list < EFFECT_JOBS) {
            check_place(effects, list, elements, i);
        } else if (list == EFFECT_JOBS) {
            require(effects, !record->is_popped, elements[i], "was popped, but is still queued");
        } else if (!record->is_popped) {
            unclaimed++;
            require(effects, unclaimed <= effects->open_pops[list - EFFECT_LISTS], elements[i],
                    "was taken by a pop that was refused or has timed out");
        }
    }
}

void effects_check(struct effects *effects)
{
    for (uint32_t write = 1; write <= effects->write_count; write++) {
        const struct effect_write *record = &effects->writes[write];
        const bool has_run = record->is_acknowledged || record->is_observed;
        require(effects, !has_run || record->found_in == record->lists, write,
                "was acknowledged or seen, but is not in exactly its lists");
    }
}
