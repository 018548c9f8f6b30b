#include "core/leaderless/lifecycle/rollback.h"

/* Whether `time` is later than the log knew at startup, and not from this process. */
static bool is_forgotten(const struct life_view *view, hlc_time time, hlc_time at_start)
{
    return time > at_start && time > view->core->applied.floor &&
           (view->first_stamp == 0 || time < view->first_stamp);
}

struct rollback rollback_baseline(const struct leaderless *core)
{
    const struct leaderless_origin *own = leaderless_own(core);
    return (struct rollback){
        .is_recovered = true, .accepted = own->accepted, .logged = own->logged};
}

bool rollback_is_proven(const struct rollback *baseline,
                        const struct life_view *view,
                        bool has_state,
                        hlc_time earlier_until,
                        const struct leaderless_message *report)
{
    const struct leaderless_origin *own = leaderless_own(view->core);
    const hlc_time covered = vector_time(&report->applied, view->core->self);
    /* The floor covers every origin, so only a time above it has come from this node. */
    const hlc_time heard = covered > report->applied.floor ? covered : 0;
    const hlc_time written = report->written > earlier_until ? report->written : 0;
    if (heard > own->accepted || (has_state && written > own->logged)) {
        return true;
    }
    return baseline->is_recovered && (is_forgotten(view, heard, baseline->accepted) ||
                                      is_forgotten(view, written, baseline->logged));
}
