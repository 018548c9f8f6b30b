/* Decides whether a user may run a RESP command, and if not, which command, keyspace, key or
 * channel it lacks. */
#ifndef Q_FRONT_ACL_RESP_PERMISSION_H
#define Q_FRONT_ACL_RESP_PERMISSION_H

#include "front/acl/user.h"
#include "front/resp/session.h"

/* If all of a user's selectors deny a command, the reason latest in this list is reported, because
 * that selector came closest. */
enum denial_reason {
    DENIED_NOTHING,
    DENIED_COMMAND,
    DENIED_KEYSPACE,
    DENIED_LISTING, /* The command could reveal keys that it does not name. */
    DENIED_KEY,
    DENIED_CHANNEL,
    DENIED_NOTIFIED_KEYS /* The user has the channel, but not all keys that it tells of. */
};

struct denial {
    enum denial_reason reason;
    struct bytes object; /* Borrowed from the call: the key or the channel. */
    /* Argument index of `object`. For DENIED_KEYSPACE: 1 if it is the destination. */
    size_t position;
};

/* Returns whether the command becomes a request, whose keys are known only after its options have
 * been removed. */
bool permission_defers_keys(const struct call *call);
/* `checks_keys` means that the command is a request whose options have been removed, so its keys
 * are checked too. */
struct denial permission_check(const struct call *call, const struct user *user, bool checks_keys);

/* Prints the NOPERM error, and adds it to the ACL log. */
void permission_refuse(const struct call *call,
                       const struct user *user,
                       const struct denial *denial);
/* The reply of ACL DRYRUN, which names the key or the channel. */
void permission_print_verdict(const struct call *call,
                              const struct user *user,
                              const struct denial *denial);

#endif
