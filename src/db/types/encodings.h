/* The parsers and reply adapters that the ENCODED rows of db/commands.def refer to. New commands
 * need none of this.
 *
 * A parser completes parse->request, and is defined beside the function that executes the
 * operation. An adapter gives an operation's reply the type that the command has in RESP. The
 * operations cannot do that themselves, because their replies are stored with request ids and
 * compared between replicas.
 */
#ifndef Q_DB_TYPES_ENCODINGS_H
#define Q_DB_TYPES_ENCODINGS_H

#include "db/parse.h"

#define NOT_POSITIVE "value is out of range, must be positive"

bool parse_decrby(struct parse *parse);
bool parse_delex(struct parse *parse);
bool parse_fcall(struct parse *parse);
bool parse_float(struct parse *parse); /* The last argument is a decimal number. */
bool parse_getex(struct parse *parse);
bool parse_memory_usage(struct parse *parse);
bool parse_eval(struct parse *parse);
bool parse_outcome(struct parse *parse);
bool parse_pairs(struct parse *parse);
bool parse_pick(struct parse *parse);
bool parse_pop(struct parse *parse);
bool parse_replace(struct parse *parse);
bool parse_restore(struct parse *parse);
bool parse_scan(struct parse *parse);
bool parse_scan_fields(struct parse *parse);
bool parse_set(struct parse *parse);
bool parse_setrange(struct parse *parse);
bool parse_slot(struct parse *parse);
/* These two find the unit of their time, in ms, in request->a. */
bool parse_expire(struct parse *parse);
bool parse_setex(struct parse *parse);

/* These two are for COMMAND rows, whose arguments are logged unchanged. They make the checks that
 * only the node that parses the command can make. */
bool parse_copy(struct parse *parse);
bool parse_sort(struct parse *parse);

/* Returns the CONDITION_* bits of IFEQ, IFNE, IFDEQ or IFDNE; -1 for any other word. */
int64_t condition_named(struct bytes word);
/* Appends the error for a wrong number of arguments, and returns false. */
bool parse_wrong_arity(struct parse *parse);

struct expiry_option;
/* The expiry option of a SET or GETEX; all zero at first. */
struct parsed_expiry {
    const struct expiry_option *option;
    struct bytes time;
};
/* Takes the option at args[*at] and advances *at past it. Returns false, without an error, if the
 * word is not an expiry option, or is not allowed here. */
bool parse_expiry_option(struct parse *parse, size_t *at, struct parsed_expiry *expiry);
/* Puts the parsed option into the request. */
bool parse_expiry_finish(struct parse *parse, const struct parsed_expiry *expiry);

/* `a` of OP_EXISTS for TOUCH and OBJECT; only shards with an eviction policy heed it. For OBJECT,
 * the reply is EXISTS_NUMBER_BASE plus the number that was asked for, if that is recorded. */
#define EXISTS_TOUCH       1
#define EXISTS_IDLE_TIME   2
#define EXISTS_FREQUENCY   3
#define EXISTS_NUMBER_BASE 2

void adapt_nil_to_nil_array(struct reply_item *head, struct reader *rest);
void adapt_ok_to_one(struct reply_item *head, struct reader *rest);  /* Also turns nil into 0. */
void adapt_to_element(struct reply_item *head, struct reader *rest); /* Unwraps an array of one. */
void adapt_to_frequency(struct reply_item *head, struct reader *rest);
void adapt_to_idle_time(struct reply_item *head, struct reader *rest);
void adapt_to_map(struct reply_item *head, struct reader *rest);
void adapt_to_ok(struct reply_item *head, struct reader *rest);
void adapt_to_set(struct reply_item *head, struct reader *rest);
void adapt_type_to_encoding(struct reply_item *head, struct reader *rest);
void adapt_zero_to_nil(struct reply_item *head, struct reader *rest);

#endif
