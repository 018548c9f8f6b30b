/* Sets and deletes users, for both RESP and HTTP.
 *
 * Passwords are hashed here, so that none reaches a log or another node. The rules are applied to
 * the user as this node knows it, and the whole record is proposed on condition that the users have
 * not changed. If another change came first, this is repeated with the newer map. A change
 * completes when this node's directory has it, so the client's next command sees it.
 *
 * A change of an existing user also waits until every node has it, or after a while until every
 * Raft shard enforces it (revocation.h).
 */
#ifndef Q_FRONT_ACL_USER_CHANGE_H
#define Q_FRONT_ACL_USER_CHANGE_H

#include "front/acl/directory.h"

/* Most rules or names in one change. */
#define USER_CHANGE_WORDS_MAX 1024

struct user_change_outcome {
    int result;       /* Q_OK, Q_EINVAL, Q_EUNAVAILABLE or Q_EUNKNOWN, as in struct map_change. */
    const char *text; /* The reason for a failure. */
    size_t deleted_count;
    const struct user *user; /* The user that was set, or NULL. Borrowed. */
    bool is_kept;            /* The user to be added already existed, and is unchanged. */
    uint64_t version;        /* Version of the map that has the change. */
};

typedef void (*user_change_done_fn)(void *owner, const struct user_change_outcome *outcome);

/* The three constructors copy their arguments. The directory must have a map. */
struct user_change *user_change_new_set(struct session *session,
                                        struct bytes name,
                                        const struct bytes *rules,
                                        size_t count);
/* Adds a user from a backup, unless the map has one of that name. */
struct user_change *user_change_new_add(struct session *session, const struct cluster_user *record);
struct user_change *user_change_new_delete(struct session *session,
                                           const struct bytes *names,
                                           size_t count);
/* `done` is called once, possibly before this returns. The change then frees itself. */
void user_change_start(struct user_change *change, user_change_done_fn done, void *owner);
/* The client is gone: `done` will not be called. The change may still be made. */
void user_change_cancel(struct user_change *change);

/* Resumes the changes that wait for a newer map. */
void user_changes_turn(struct directory *directory);

#endif
