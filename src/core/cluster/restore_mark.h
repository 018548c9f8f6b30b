/* Tells which keyspaces have an unfinished restore, and so are closed to clients.
 *
 * A restore marks its work by a keyspace's temporary name: `restoring-`, 16 hex digits that
 * identify the restore, and for keyspace 0 a suffix that gives the mark's scope
 * (docs/formats/cluster-map.md). The restore ends with the change that gives the final name.
 */
#ifndef Q_CORE_CLUSTER_RESTORE_MARK_H
#define Q_CORE_CLUSTER_RESTORE_MARK_H

#include "core/cluster/map.h"

#define RESTORE_MARK_PREFIX     "restoring-"
#define RESTORE_MARK_SUFFIX_ALL "_all"
#define RESTORE_MARK_SUFFIX_ONE "_one"
#define RESTORE_MARK_TEXT_SIZE  384
/* The name of keyspace 0 in a cluster that was founded for a restore, until one begins. */
#define RESTORE_MARK_AWAITED RESTORE_MARK_PREFIX "0000000000000000" RESTORE_MARK_SUFFIX_ALL

enum restore_mark {
    RESTORE_MARK_NONE,
    /* No suffix. It covers its own keyspace. Release 0.7.0 gave it to keyspace 0 for either of the
     * scopes below. */
    RESTORE_MARK_PLAIN,
    RESTORE_MARK_ALL, /* On keyspace 0: a new cluster is filled, so it covers every keyspace. */
    RESTORE_MARK_ONE  /* On keyspace 0: only that keyspace is filled. */
};

/* Parses a keyspace's name. `out_id` may be NULL, and is written only for a mark. */
enum restore_mark restore_mark_parse(struct bytes name, uint64_t *out_id);

/* Returns the keyspace whose mark covers `keyspace`, or NULL if none does or an argument is NULL.
 * O(keyspaces). */
const struct cluster_keyspace *restore_mark_find(const struct cluster_map *map,
                                                 const struct cluster_keyspace *keyspace);
/* Like restore_mark_find, but writes sentences that name the restore and say how to finish or
 * abandon it. Returns false, and writes nothing, if no mark covers `keyspace`. */
bool restore_mark_explain(const struct cluster_map *map,
                          const struct cluster_keyspace *keyspace,
                          char out_text[RESTORE_MARK_TEXT_SIZE]);

#endif
