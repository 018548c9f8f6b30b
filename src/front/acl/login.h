/* Who a session is, and how it proves that.
 *
 * DESIGN
 *
 * A hash takes a good part of a second, so a session holds its command until the hasher is done and
 * then serves it again. Passwords that were right are remembered by a fingerprint: a pool of
 * connections, or HTTP with its password in every request, pays once. Recent wrong ones are
 * remembered too, so a client that repeats an old password holds up nobody.
 *
 * That memory must not make guessing cheap: "no answer at once" means "wrong" to whoever hangs up
 * and tries the next one. So attempts for one user take turns, also those that would be recognised,
 * and a hash is finished though its client has gone. Each new guess costs a whole hash before the
 * next is looked at. Other users, and connections that have logged in, do not wait for that.
 */
#ifndef Q_FRONT_ACL_LOGIN_H
#define Q_FRONT_ACL_LOGIN_H

#include "front/acl/audit.h"
#include "front/acl/password.h"

struct directory;
struct session;

/* Part of a session. All zero: it has not logged in. */
struct login {
    const struct user *user;          /* Borrowed from the directory, which keeps it up to date. */
    struct password_hash proof;       /* Of its password: the login lasts while the user has it. */
    struct password_hash fingerprint; /* Likewise. */
    struct login_attempt *attempt;    /* Owned; NULL = none. */
    struct user_change *change;       /* Borrowed: that it waits for; NULL = none. */
    uint64_t map_until_ms;            /* So long it waits for a first map; 0 = it never did. */
    bool is_waiting;                  /* For a hash or the map; it will be woken. */
    struct buf audited; /* Owned: the fields of an HTTP request that is logged when it ends. */
    enum audit_event audited_as;
};

/* False: hold the command, and call again with the same when the session is woken. True:
 * login_finish or login_cancel is next. */
bool login_prepare(struct session *session, struct bytes name, struct bytes password);
/* Q_OK: the session is that user's now. Else it stays whose it was: Q_ENOTFOUND, no such user with
 * that password; Q_EBUSY, not looked at. Without login_prepare only a user that takes any password
 * gets in. */
int login_finish(struct session *session, struct bytes name);
#define LOGIN_BUSY_TEXT "a login from this address has just failed; this one was not looked at"
/* Forgets the attempt, if there is one. */
void login_cancel(struct session *session);
/* Call it when that user has changed or is deleted, so that its mistyped passwords do not stay in
 * memory. */
void login_forget_wrong_passwords(struct directory *directory, const char *user);

#endif
