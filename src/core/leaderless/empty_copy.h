/* The rule by which a leaderless replica accepts an empty copy: a write without a value that
 * replaces an expired string (node/leaderless/storage/expired_values.h).
 *
 * Every write has an id, its dot (version.h). An empty copy also carries the expired string's dot,
 * as its stamp. Its own dot is much later, so it can arrive after the string was deleted and that
 * tombstone was purged. If the copy were stored then, its past expiry time would also remove the
 * increments made to the key after the deletion.
 *
 * So a replica that holds no string for the key tests both the copy's stamp and its dot against its
 * version vector V. The copy is then refused wherever a late duplicate of the string would be.
 */
#ifndef Q_CORE_LEADERLESS_EMPTY_COPY_H
#define Q_CORE_LEADERLESS_EMPTY_COPY_H

#include "core/leaderless/version.h"

/* Tells an empty copy from the copies of a retried write (version.h), which have stamps too: an
 * empty copy had already expired when it was written. */
static inline bool version_is_empty_copy(const struct version *version)
{
    return version->stamp.hlc != 0 && version->expires != 0 && version->expires < version->dot.hlc;
}

/* Whether a replica whose V is `applied`, and which holds no string for the key, has already
 * applied this version. */
static inline bool version_was_applied(const struct version *version, const struct vector *applied)
{
    return vector_covers(applied, version->dot) ||
           (version_is_empty_copy(version) && vector_covers(applied, version->stamp));
}

#endif
