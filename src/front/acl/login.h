/* Authenticates sessions by password, with caching and protection against guessing.
 *
 * DESIGN
 *
 * Hashing a password takes a good part of a second, so a session holds its command until the hasher
 * is done, and then serves it again. Correct passwords are cached by a fast fingerprint
 * (known_passwords.h), so a connection pool, or HTTP with a password in every request, pays for one
 * hash at most. Recent wrong passwords are cached too, so a client that repeats an old password
 * delays nobody.
 *
 * The cache must not make guessing cheap: an attacker could take the lack of an immediate answer to
 * mean "wrong", disconnect, and try the next password. So the attempts for one user are serialized,
 * even those that would hit the cache, and a hash is finished even if its client has gone. Each new
 * guess thus costs a whole hash before the next is examined. Other users, and connections that are
 * already logged in, do not wait.
 */
#ifndef Q_FRONT_ACL_LOGIN_H
#define Q_FRONT_ACL_LOGIN_H

#include "front/acl/audit.h"
#include "front/acl/password.h"

struct directory;
struct session;

/* A session's login state. All zero = not logged in. */
struct login {
    const struct user *user;    /* Borrowed from the directory, which keeps it up to date. */
    struct password_hash proof; /* Hash of the password; the login lasts while the user has it. */
    struct password_hash fingerprint; /* Fast fingerprint of that password. */
    char *certificate; /* Owned: the names of the client's certificate; NULL = it showed none. */
    const char *certificate_fault; /* Why that is not valid; NULL = it is. */
    const struct user *certified;  /* The user that is tied to it, or NULL. Borrowed like `user`. */
    struct login_attempt *attempt; /* Owned; NULL = none. */
    struct user_change *change; /* The user change that the session waits for; borrowed, or NULL. */
    uint64_t map_until_ms;      /* Deadline of the wait for the first map; 0 = it never waited. */
    bool is_waiting;            /* Waits for a hash or for the map, and will be woken. */
    bool is_by_certificate;     /* `user` is `certified`, and `proof` does not count. */
    bool ignores_certificate;   /* For the current HTTP request. */
    bool lacks_password;        /* The password of the last login_prepare was empty. */
    struct buf audited; /* Owned: the fields of an HTTP request that is logged when it ends. */
    enum audit_event audited_as;
};

/* Starts checking a password. Returns false if the caller must hold the command, and call again
 * with the same arguments when the session is woken. After true, call login_finish or
 * login_cancel. */
bool login_prepare(struct session *session, struct bytes name, struct bytes password);
/* Returns Q_OK if the session is now logged in as that user. Otherwise the session keeps its user,
 * and the result is Q_ENOTFOUND (wrong user or password) or Q_EBUSY (throttled, so not checked).
 * An empty password names the user of the session's certificate (certificate_login.h).
 * Without login_prepare, only a user that accepts any password can log in. */
int login_finish(struct session *session, struct bytes name);
#define LOGIN_BUSY_TEXT "a login from this address has just failed; this one was not looked at"
/* Forgets the attempt, if there is one. */
void login_cancel(struct session *session);
/* Call it when passwords have become known. Ends the attempts that wait for the hash of one. */
void login_use_known_passwords(struct directory *directory);
/* Call it when that user has changed or is deleted, so that its mistyped passwords do not stay in
 * memory. */
void login_forget_wrong_passwords(struct directory *directory, const char *user);

#endif
