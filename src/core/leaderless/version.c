#include "core/leaderless/version.h"

#include "core/leaderless/empty_copy.h"

bool version_replaces(const struct version *current,
                      const struct version *incoming,
                      const struct vector *applied)
{
    const bool was_applied = version_exists(current) ? vector_covers(applied, incoming->dot)
                                                     : version_was_applied(incoming, applied);
    if (was_applied) {
        return false;
    }
    return version_compare(incoming, current) > 0;
}

bool version_is_gone(const struct version *version, hlc_time now)
{
    return !version_exists(version) || version->is_tombstone ||
           (version->expires != 0 && version->expires <= now);
}

bool version_may_be_purged(const struct version *version, hlc_time stable, bool is_moving)
{
    return version_exists(version) && version->dot.hlc <= stable && !is_moving &&
           version_is_gone(version, stable);
}

int version_compare(const struct version *a, const struct version *b)
{
    const int order = dot_compare(version_stamp(a), version_stamp(b));
    return order != 0 ? order : dot_compare(a->dot, b->dot);
}
