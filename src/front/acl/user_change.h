/* Setting and deleting users, for RESP and HTTP alike.
 *
 * Passwords are hashed here, so that none reaches a log or another node. The rules are applied to
 * the user as this node knows it, and the whole record is proposed for that version of the users;
 * when somebody else was faster, it is done again with the newer map. The end comes when this
 * node's directory has the change: the next command finds it.
 */
#ifndef Q_FRONT_ACL_USER_CHANGE_H
#define Q_FRONT_ACL_USER_CHANGE_H

#include "front/acl/directory.h"

/* Rules, or names, of one change. */
#define USER_CHANGE_WORDS_MAX 1024

struct user_change_outcome {
    int result;       /* Q_OK, Q_EINVAL, Q_EUNAVAILABLE or Q_EUNKNOWN, as of a struct map_change. */
    const char *text; /* Why not. */
    size_t deleted_count;
    const struct user *user; /* That was set, as this node knows it; else NULL. Borrowed. */
    bool is_kept;            /* The user to be added was there, and stays as it is. */
    uint64_t version;        /* Of the map that has it. */
};

typedef void (*user_change_done_fn)(void *owner, const struct user_change_outcome *outcome);

/* These copy what they are given. The directory has a map. */
struct user_change *user_change_new_set(struct session *session,
                                        struct bytes name,
                                        const struct bytes *rules,
                                        size_t count);
/* Adds a user of a backup, unless the map has one of that name. */
struct user_change *user_change_new_add(struct session *session, const struct cluster_user *record);
struct user_change *user_change_new_delete(struct session *session,
                                           const struct bytes *names,
                                           size_t count);
/* `done` is called once, maybe from within; then the change frees itself. */
void user_change_start(struct user_change *change, user_change_done_fn done, void *owner);
/* The client is gone: `done` will not be called. The change may still be made. */
void user_change_cancel(struct user_change *change);

/* Goes on with those that wait for a newer map. */
void user_changes_turn(struct directory *directory);

#endif
