/* MSETEX: several SETs under one condition and one expiry time. */
#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/types/key/expire.h"

/* Parses the options into the flags and expiry time of `out_set`. *out_end is the index of the
 * first argument after the key-value pairs. */
static bool parse_arguments(const struct request *request,
                            struct request *out_set,
                            size_t *out_end,
                            struct buf *error)
{
    int64_t count = 0;
    if (!bytes_to_int64(request->args[0], &count) || count < 1 || count > INT32_MAX) {
        return parse_refuse(error, "invalid numkeys value or out of range");
    }
    *out_end = 1 + 2 * (size_t)count;
    struct parsed_expiry expiry = {0};
    for (size_t at = *out_end; at < request->arg_count;) {
        const uint32_t condition = expiry_condition_named(request->args[at]);
        if (condition == REQUEST_NX || condition == REQUEST_XX) {
            out_set->flags |= condition;
            at++;
        } else if (!expiry_take_option(request, OP_SET, &at, &expiry)) {
            return parse_syntax_error(error);
        }
    }
    if (*out_end > request->arg_count || out_set->flags == (REQUEST_NX | REQUEST_XX)) {
        return parse_syntax_error(error);
    }
    const struct time_rule rule = {.command = "msetex", .lowest_ms = 1};
    return expiry_read_option(&expiry, rule, out_set, error);
}

int string_set_many_expiring(struct machine *machine,
                             const struct request *request,
                             struct buf *reply)
{
    struct request set = {.op = OP_SET, .arg_count = 2};
    size_t end = 0;
    if (!parse_arguments(request, &set, &end, reply)) {
        return Q_OK;
    }
    bool holds = true;
    int err = Q_OK;
    for (size_t at = 1; at < end && holds && err == Q_OK; at += 2) {
        hlc_time version = 0;
        err = key_read_version(machine, request->args[at], &version);
        holds = (set.flags & (version != 0 ? REQUEST_NX : REQUEST_XX)) == 0;
    }
    set.flags &= ~(uint32_t)(REQUEST_NX | REQUEST_XX);
    const bool expires = (set.flags & REQUEST_EXPIRES) != 0;
    const bool removes = expires && expiry_has_passed(machine, expiry_of_request(machine, &set));
    const size_t start = buf_size(reply);
    for (size_t at = 1; at < end && holds && err == Q_OK; at += 2) {
        set.args = &request->args[at];
        err = string_set(machine, &set, reply);
        buf_chop_to(reply, start);
        if (!removes) {
            notify_event(machine, "set", request->args[at]);
        }
        if (expires && !removes) {
            notify_event(machine, "expire", request->args[at]);
        }
    }
    reply_integer(reply, holds);
    return err;
}
