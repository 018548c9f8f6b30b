/* The users of the cluster as this front knows them, and which of them a session acts as.
 *
 * DESIGN
 *
 * Users are in the cluster map. The directory is a compiled copy, which follows the map once in a
 * turn of the loop and then looks at every session: so a change holds for open connections, and a
 * request only follows a pointer. While the map has no users, front->checks_access is false and
 * nobody asks anything. Before there is a map nobody knows whether there are any: requests for keys
 * wait here, because the node would carry them out as soon as it has found its cluster.
 *
 * Rights are checked where a request comes in, never where it is applied: replicas whose maps are
 * of different age must not come to different states (decision 0030).
 */
#ifndef Q_FRONT_ACL_DIRECTORY_H
#define Q_FRONT_ACL_DIRECTORY_H

#include "front/acl/acl_log.h"
#include "front/acl/script_rights.h"
#include "front/session/session_private.h"

#define KNOWN_PASSWORDS_MAX ((size_t)CLUSTER_USERS_MAX * USER_PASSWORDS_MAX)

struct known_password {
    struct password_hash fingerprint;
    struct password_hash hash;
};

#define WRONG_PASSWORDS_MAX 256

/* Zeroed = unused. */
struct wrong_password {
    struct known_password password;
    char user[USER_NAME_SIZE]; /* Empty for a name that cannot log in. */
    uint64_t last_use;
};

struct directory {
    struct front *front;
    struct password_hasher hasher;
    bool has_map; /* And, if there is an initial administrator, the map has its users. */
    struct initial_admin *initial; /* Owned; NULL = the node has no --admin-password-file. */
    uint64_t version;              /* The map's users_changed. */
    struct user *users;            /* Owned; by name, `default` among them; then selectors. */
    size_t user_count;
    struct script_rights *script_rights; /* Owned; one for each user. */
    struct user unrestricted;            /* `default` while the map says nothing of it. */
    const struct user *anonymous; /* Of sessions that have not logged in; NULL = they must. */
    bool is_open_to_all;          /* These are unrestricted whatever the map says. */

    /* login.c */
    struct list attempts_hashing; /* At most one for each user. */
    struct list attempts_waiting;
    struct known_password known[KNOWN_PASSWORDS_MAX]; /* A ring. */
    size_t known_count;                               /* Ever. */
    /* Apart from the right ones, so that guesses cannot evict those. */
    struct wrong_password wrong[WRONG_PASSWORDS_MAX];
    uint64_t wrong_uses;

    struct list changes; /* user_change.c: all that are under way. */
    struct audit_limit audit_limits[AUDIT_EVENT_COUNT];
    struct acl_log acl_log;
};

/* Becomes front->directory. `admin_password` is that of the initial administrator, or empty. The
 * caller owns the result. */
struct directory *directory_new(struct front *front,
                                const struct password_hasher *hasher,
                                bool is_open_to_all,
                                struct bytes admin_password);
/* When no session and no job of the hasher is left. NULL is fine. */
void directory_free(struct directory *directory);
/* After each turn of the node. */
void directory_turn(struct directory *directory);
/* NULL when there is none. Borrowed until the next turn, as the next one. */
const struct user *directory_find(const struct directory *directory, struct bytes name);
/* Monotonic. */
uint64_t directory_now_ms(const struct directory *directory);
/* True while a node with an initial administrator waits for the users of its cluster. */
bool front_awaits_users(const struct front *front);
/* The ports of dialects ask for users only on a node with an initial administrator, or once
 * `default` is limited to keyspaces: in release 0.1.0 they are open whatever the users are. */
bool front_guards_dialects(const struct front *front);

/* Whose rights it has; NULL = nobody's. Its front has a directory. */
const struct user *session_user(const struct session *session);
/* The permissions that the session's scripts carry. Borrowed until the next turn. Returns false
 * if they leave out the databases that its user is limited to. */
bool session_script_rights(const struct session *session,
                           struct bytes out_parts[SCRIPT_RIGHTS_PARTS]);
/* Its user's; 0 = none. */
enum cluster_level session_user_level(const struct session *session);
/* Its user is not limited to other keyspaces. This one whether access is checked or not. */
bool session_has_keyspace(const struct session *session, const struct cluster_keyspace *keyspace);
/* It may read, or write, every key of a dialect's keyspace; NULL names that of number 0. */
bool session_has_dialect(const struct session *session, const char *keyspace, bool writes);
/* There is no map. True: hold the command, the session will be woken. False: refuse it. */
bool session_awaits_map(struct session *session);

#endif
