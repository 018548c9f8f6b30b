/* Parses the expiry arguments that commands on keys and on the fields of hashes share. The results
 * go into `flags` and `a` of a request, as for OP_SET and OP_EXPIRE. Functions that take `error`
 * return false after appending an error reply. */
#ifndef Q_DB_TYPES_KEY_EXPIRE_H
#define Q_DB_TYPES_KEY_EXPIRE_H

#include "db/types/encodings.h"

struct machine;

/* What a time argument means. */
struct time_rule {
    const char *command; /* The command's name, for the error message. */
    int64_t unit_ms;
    int64_t lowest_ms;
};

/* Sets out_times->a. REQUEST_ABSOLUTE must already be set in out_times->flags if it applies. */
bool expiry_read_time(struct bytes text,
                      struct time_rule rule,
                      struct request *out_times,
                      struct buf *error);
/* As parse_expiry_option, among the arguments of `request`. Accepts the options of `like`, which is
 * OP_SET or OP_GETEX. */
bool expiry_take_option(const struct request *request,
                        enum op like,
                        size_t *at,
                        struct parsed_expiry *expiry);
/* As parse_expiry_finish. The option's own unit replaces that of `rule`. */
bool expiry_read_option(const struct parsed_expiry *expiry,
                        struct time_rule rule,
                        struct request *out_times,
                        struct buf *error);

/* The request flag of NX, XX, GT or LT; 0 for any other word. */
uint32_t expiry_condition_named(struct bytes word);
bool expiry_check_conditions(uint32_t flags, struct buf *error);
/* Whether the conditions in `flags` allow a change to `time`. An `old_ms` of 0 (never) counts as
 * later than any time. */
bool expiry_conditions_hold(uint32_t flags, uint64_t old_ms, int64_t time);

/* Whether a key or field that gets this expiry time is gone at once. */
bool expiry_has_passed(struct machine *machine, int64_t time);
/* Returns shard time, or in a read the leader's clock if that is later. */
uint64_t expiry_now_ms(const struct machine *machine);

#endif
