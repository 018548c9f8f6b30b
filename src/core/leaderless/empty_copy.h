/* The rule by which a replica accepts an empty copy (node/leaderless/storage/expired_values.h).
 *
 * An empty copy stands for an expired string, whose dot is its stamp. Its own dot is much later, so
 * it can arrive after the tombstone of a deletion of that string was purged. If it were stored,
 * the increments that followed the deletion would expire with it.
 *
 * So a replica that holds no string of the key tests the copy's stamp against V as well as its dot
 * (version.h). The copy is then refused wherever a late duplicate of the string would be.
 */
#ifndef Q_CORE_LEADERLESS_EMPTY_COPY_H
#define Q_CORE_LEADERLESS_EMPTY_COPY_H

#include "core/leaderless/version.h"

/* The copies of a retried write have stamps too, but no expiry. */
static inline bool version_is_empty_copy(const struct version *version)
{
    return version->stamp.hlc != 0 && version->expires != 0 && version->expires < version->dot.hlc;
}

/* Whether a replica with that V, which holds no string of the key, has had this version. */
static inline bool version_was_applied(const struct version *version, const struct vector *applied)
{
    return vector_covers(applied, version->dot) ||
           (version_is_empty_copy(version) && vector_covers(applied, version->stamp));
}

#endif
