/* Why a user may not run a RESP command: which command, keyspace, key or channel it lacks. */
#ifndef Q_FRONT_ACL_RESP_PERMISSION_H
#define Q_FRONT_ACL_RESP_PERMISSION_H

#include "front/acl/user.h"
#include "front/resp/session.h"

/* Of a user's selectors, the one with the last of these is reported: it came closest. */
enum denial_reason {
    DENIED_NOTHING,
    DENIED_COMMAND,
    DENIED_KEYSPACE,
    DENIED_LISTING, /* The command could tell of keys that it does not name. */
    DENIED_KEY,
    DENIED_CHANNEL
};

struct denial {
    enum denial_reason reason;
    struct bytes object; /* Borrowed from the call: the key or the channel. */
    size_t position;     /* Of that among the arguments; of a keyspace, 1 for a destination. */
};

/* The command becomes a request, whose keys are known only when its options have been taken off. */
bool permission_defers_keys(const struct call *call);
/* With `checks_keys` it is a request, and that has been done. */
struct denial permission_check(const struct call *call, const struct user *user, bool checks_keys);
/* Whether the user of the session may publish there. */
bool permission_has_channel(const struct session *session, struct bytes channel);

/* Prints the NOPERM error, and adds it to the ACL log. */
void permission_refuse(const struct call *call,
                       const struct user *user,
                       const struct denial *denial);
/* The reply of ACL DRYRUN, which names the key or the channel. */
void permission_print_verdict(const struct call *call,
                              const struct user *user,
                              const struct denial *denial);

#endif
