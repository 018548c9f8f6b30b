/* The front end's copy of the cluster's users, and the user that each session acts as.
 *
 * DESIGN
 *
 * Users are stored in the cluster map. The directory is a compiled copy. It is updated once per
 * turn of the loop, for the users that have changed, and then rechecks every session. So a change
 * applies to open connections, and a request finds its user through a pointer, without a lookup.
 * While the map has no users, front->checks_access is false and nothing is checked. Until the node
 * has a map, it is unknown whether users exist, so requests for keys wait here: the node would
 * otherwise run them unchecked as soon as it found its cluster.
 *
 * Permissions are checked where a request arrives, never where it is applied, because replicas with
 * maps of different ages must not diverge (decision 0030).
 *
 * A node of the replica manager ignores the map's users. It has `default` and `admin`, whose
 * password is the manager's token. Nothing is stored, so a new token applies at once to an old data
 * directory, needs no quorum, and leaves data that any release can open.
 */
#ifndef Q_FRONT_ACL_DIRECTORY_H
#define Q_FRONT_ACL_DIRECTORY_H

#include "front/acl/acl_log.h"
#include "front/acl/known_passwords.h"
#include "front/acl/script_rights.h"
#include "front/session/session_private.h"

#define WRONG_PASSWORDS_MAX 256

/* A cached wrong password. Zeroed = unused. */
struct wrong_password {
    struct password_hash fingerprint;
    struct password_hash hash;
    char user[USER_NAME_SIZE]; /* Empty for a name that cannot log in. */
    uint64_t last_use;
};

struct directory {
    struct front *front;
    struct password_hasher hasher;
    bool has_map; /* The node has a map and, with an initial administrator, the map has users. */
    struct initial_admin *initial; /* Owned; NULL = the node has no --admin-password-file. */
    uint64_t version;              /* The map's users_changed. */
    /* Owned. The users sorted by name, including `default`. Each is followed by its selectors. */
    struct user **users;
    size_t user_count;
    struct script_rights *script_rights; /* Owned; one for each user. */
    struct user unrestricted;            /* The anonymous user with is_open_to_all. */
    /* The user of sessions that have not logged in; NULL = they must log in. */
    const struct user *anonymous;
    /* Sessions that have not logged in are unrestricted, whatever the map says. */
    bool is_open_to_all;
    bool has_token; /* The users come from the replica manager's token, which `initial` hashes. */
    /* The gate sets these two (closing.h). Peers may be dialled without TLS; `initial` must not
     * close the running cluster before all members are up. */
    bool has_plain_peers;
    bool awaits_members;

    /* login.c */
    struct list attempts_hashing; /* At most one for each user. */
    struct list attempts_waiting;
    struct known_passwords known;
    /* Separate from `known`, so that guesses cannot evict correct passwords. */
    struct wrong_password wrong[WRONG_PASSWORDS_MAX];
    uint64_t wrong_uses;

    struct certificate_tie *ties; /* Owned; sorted by name (certificate_login.c). */
    size_t tie_count;
    size_t tie_capacity;

    struct list throttled; /* The usages that have waiting sessions (usage.c). */
    struct list changes;   /* The changes in progress (user_change.c). */
    struct audit_limit audit_limits[AUDIT_EVENT_COUNT];
    struct acl_log acl_log;
};

/* Creates the directory and stores it in front->directory. `admin_password` is the initial
 * administrator's password, or empty. The caller owns the result. */
struct directory *directory_new(struct front *front,
                                const struct password_hasher *hasher,
                                bool is_open_to_all,
                                struct bytes admin_password);
/* Like directory_new, for a node of the replica manager. `token` is not empty. */
struct directory *directory_new_with_token(struct front *front,
                                           const struct password_hasher *hasher,
                                           struct bytes token);
/* Call only when no session and no hasher job is left. `directory` may be NULL. */
void directory_free(struct directory *directory);
/* Call after each turn of the node. */
void directory_turn(struct directory *directory);
/* Returns the user with that name, or NULL. The result is valid until the next turn. */
const struct user *directory_find(const struct directory *directory, struct bytes name);
/* Monotonic. */
uint64_t directory_now_ms(const struct directory *directory);
/* True while a node with an initial administrator waits for the users of its cluster. */
bool front_awaits_users(const struct front *front);
/* Returns whether the dialects' ports check users: whenever there are any. A node that knows no
 * cluster has no keys, so the dialect answers by itself unless the node has an initial
 * administrator. The node refuses the requests that are still waiting when it joins a cluster. */
bool front_guards_dialects(const struct front *front);

/* Returns the user whose permissions the session has, or NULL if it must log in. The result is
 * valid until the next turn. The front end must have a directory. */
const struct user *session_user(const struct session *session);
/* Gets the permissions that are sent with the session's scripts, valid until the next turn. */
void session_script_rights(const struct session *session,
                           struct bytes out_parts[SCRIPT_RIGHTS_PARTS]);
/* Makes the request's id that of the session's user, so that no other user's request matches it.
 * Call it just before the request is submitted. The id then borrows from `room`, which has
 * REQUEST_ID_OWNED_SIZE_MAX bytes. Ids have no owner while the cluster has no users. */
void session_own_request_id(const struct session *session, struct request *request, uint8_t *room);
/* Returns the consistency level set for the session's user; 0 = none. */
enum cluster_level session_user_level(const struct session *session);
/* Returns whether the session may use the keyspace. Safe to call whether or not access is
 * checked. */
bool session_has_keyspace(const struct session *session, const struct cluster_keyspace *keyspace);
/* Returns whether the session may read, or write, every key of a dialect's keyspace. A NULL
 * `keyspace` means keyspace 0. */
bool session_has_dialect(const struct session *session, const char *keyspace, bool writes);
/* Call while the node has no map. Returns true if the command should be held until the session is
 * woken, and false if it should be refused. */
bool session_awaits_map(struct session *session);

#endif
