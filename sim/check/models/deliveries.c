#include "sim/check/models/deliveries.h"

#include "base/check.h"

#include <stddef.h>

uint32_t deliveries_push(struct deliveries *deliveries, uint32_t list)
{
    Q_CHECK(deliveries->count < DELIVERIES_MAX);
    deliveries->all[deliveries->count].list = list;
    return deliveries->count++;
}

void deliveries_acknowledged(struct deliveries *deliveries, uint32_t job, uint64_t now_us)
{
    deliveries->all[job].acknowledged_us = now_us;
}

void deliveries_refused(struct deliveries *deliveries, uint32_t job)
{
    deliveries->all[job].is_refused = true;
    if (deliveries->all[job].is_found) {
        violation_report(deliveries->violation, "deliveries",
                         "job %u was refused after it was taken", job);
    }
}

void deliveries_timed_out(struct deliveries *deliveries, struct pop_timeout timeout)
{
    if (deliveries->timeout_count < POP_TIMEOUTS_MAX) {
        deliveries->timeouts[deliveries->timeout_count++] = timeout;
    }
}

void deliveries_found(struct deliveries *deliveries, int64_t job, uint64_t began_us)
{
    struct delivery *found = job >= 0 && job < deliveries->count ? &deliveries->all[job] : NULL;
    if (found == NULL || found->is_refused || found->is_found) {
        violation_report(deliveries->violation, "deliveries", "job %lld was found %s",
                         (long long)job,
                         found != NULL && found->is_found ? "twice" : "but not pushed");
        return;
    }
    found->is_found = true;
    for (uint32_t i = 0; i < deliveries->timeout_count && found->acknowledged_us != 0; i++) {
        const struct pop_timeout *timeout = &deliveries->timeouts[i];
        if (found->list < timeout->list_count && found->acknowledged_us < timeout->began_us &&
            timeout->ended_us < began_us) {
            violation_report(deliveries->violation, "deliveries",
                             "a pop from %llu to %llu us timed out while job %lld was there",
                             (unsigned long long)timeout->began_us,
                             (unsigned long long)timeout->ended_us, (long long)job);
        }
    }
}

void deliveries_close(struct deliveries *deliveries)
{
    uint32_t missing = 0;
    uint32_t last = 0;
    for (uint32_t i = 0; i < deliveries->count; i++) {
        if (deliveries->all[i].acknowledged_us != 0 && !deliveries->all[i].is_found) {
            missing++;
            last = i;
        }
    }
    if (missing > deliveries->pops_in_doubt) {
        violation_report(deliveries->violation, "deliveries",
                         "%u acknowledged jobs are lost, the last is %u, and only %u pops are in "
                         "doubt",
                         missing, last, deliveries->pops_in_doubt);
    }
}
