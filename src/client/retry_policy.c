#include "client/retry_policy.h"

#include "client/reply.h"

/* Returns whether the error is transient: nothing was done, and a retry may succeed. */
static bool is_passing(const struct tries *tries, const struct quorate_reply *reply)
{
    static const char *const prefixes[] = {"CLUSTERDOWN", "TRYAGAIN", "BUSY", "NOREPLICAS",
                                           "CAUSAL"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (reply_has_prefix(reply, prefixes[i])) {
            return true;
        }
    }
    /* A read that failed on one node's disk may succeed on another replica. */
    return !tries->writes && reply_has_prefix(reply, "ERR storage:");
}

/* Matches the message as well as the code HALTED, because a user's script may return its own error
 * with that code. */
static bool is_halted(const struct quorate_reply *reply)
{
    return reply_has_prefix(reply, "HALTED an earlier command of this connection");
}

bool retry_is_halted(const struct quorate_reply *reply)
{
    return is_passing(&(struct tries){.writes = true}, reply) || reply_has_prefix(reply, "MOVED") ||
           is_halted(reply) || reply_has_prefix(reply, "OUTCOMEUNKNOWN");
}

static bool mentions(const struct quorate_reply *reply, const char *word)
{
    const struct quorate_bytes text = quorate_reply_bytes(reply);
    return strstr(text.data, word) != NULL;
}

enum retry_action retry_after_reply(struct tries *tries, const struct quorate_reply *reply)
{
    if (quorate_reply_type(reply) != QUORATE_ERROR) {
        return RETRY_DONE;
    }
    if (reply_has_prefix(reply, "MOVED")) {
        return RETRY_MOVED;
    }
    if (is_halted(reply)) {
        return RETRY_HALTED;
    }
    if (is_passing(tries, reply)) {
        return RETRY_AGAIN;
    }
    if (reply_has_prefix(reply, "OUTCOMEUNKNOWN")) {
        tries->is_in_doubt = tries->writes;
        /* Once the id has expired, a retry with it would always get the same error. */
        return tries->is_repeatable && !mentions(reply, "REQIDEXPIRED") ? RETRY_AGAIN
                                                                        : RETRY_UNKNOWN;
    }
    /* These errors do not reveal whether an earlier attempt of the write was applied. Any other
     * error would have refused that attempt, too. */
    const bool is_blind = reply_has_prefix(reply, "REQIDEXPIRED") ||
                          reply_has_prefix(reply, "NOSPACE") || reply_has_prefix(reply, "OOM") ||
                          reply_has_prefix(reply, "NOPERM") || reply_has_prefix(reply, "NOAUTH") ||
                          reply_has_prefix(reply, "ERR the keyspace was dropped");
    return is_blind && tries->is_in_doubt ? RETRY_UNKNOWN : RETRY_DONE;
}

enum retry_action retry_after_loss(struct tries *tries, bool was_sent)
{
    tries->is_in_doubt = tries->is_in_doubt || (was_sent && tries->writes);
    return tries->is_repeatable || !was_sent ? RETRY_AGAIN : RETRY_UNKNOWN;
}

enum retry_action retry_after_deadline(const struct tries *tries, bool is_out)
{
    return tries->writes && (tries->is_in_doubt || is_out) ? RETRY_UNKNOWN : RETRY_GIVE_UP;
}
