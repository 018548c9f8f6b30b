/* From a command line to a request. It needs no connection, so anything that has the words of a
 * command can run it: command_parse, then machine_operate, then the adapter on the reply.
 *
 * A COMMAND row of db/commands.def keeps its arguments as they are. An ENCODED row is translated to
 * the operation that release 0.1.0 uses for it (docs/decisions/0055-command-table.md).
 */
#ifndef Q_DB_PARSE_H
#define Q_DB_PARSE_H

#include "db/command.h"
#include "db/reply.h"
#include "db/request.h"

struct parse {
    /* Filled by the caller. */
    const struct command *command; /* One that takes options, with an arity that fits. */
    struct bytes *args;            /* args[0] is the name. Words other than keys may be moved. */
    size_t arg_count;
    uint64_t seed;           /* For COMMAND_RANDOM. */
    struct request *request; /* Gets its operation and operands; borrows `args`. */
    struct buf *error;       /* Empty. */
    /* For COPY ... DB and the patterns of SORT, which are refused if these are left zero. */
    const struct cluster_keyspace *keyspace;
    bool may_read_any_key;
    bool may_cross_shards;    /* The keyspace has transactions across shards. */
    bool is_run_at_once;      /* So the errors that its function finds in the arguments can wait. */
    uint64_t value_size_max;  /* For the values in the payload of RESTORE; 0 = the largest. */
    bool has_newer_replies;   /* XINFO has the fields that Redis 7.2 added. Cluster version 3. */
    bool lacks_version_4;     /* The options that need cluster version 4 are refused. */
    bool lacks_version_5;     /* Likewise. */
    uint32_t bitmap_size_max; /* From cluster version 5 on; 0 = VALUE_SIZE_MAX. */
    /* Results. */
    bool reads_any_key;     /* Besides those that it names. */
    reply_adapter_fn adapt; /* To be applied to the reply; NULL = it is typed already. */
    uint64_t value_size;    /* Of the value it would build from its operands; 0 = none. */
};

/* False after appending an error reply to parse->error. */
bool command_parse(struct parse *parse);
/* Whether the word at that place is one value, and not the payload of RESTORE, which has many. */
bool command_word_is_value(const struct command *command, size_t place);
/* Whether `maxmemory` refuses it, with this text. Scripts are judged by their calls. */
bool command_adds_data(const struct command *command);
#define OUT_OF_MEMORY_TEXT "command not allowed when used memory > 'maxmemory'."
/* The request flags that a command has whatever its arguments. */
uint32_t command_request_flags(const struct command *command);

/* For functions that read arguments. They return false after appending an error reply. */
bool parse_integer(struct bytes text, int64_t *out_value, struct buf *error);
/* An integer that is not negative; anything else is refused with `refusal`. */
bool parse_count(struct bytes text, const char *refusal, int64_t *out_value, struct buf *error);
/* The count in request->args[at] of the keys that follow it. Below 1 it is refused with `refusal`.
 */
bool parse_key_count(const struct request *request,
                     size_t at,
                     const char *refusal,
                     size_t *out_count,
                     struct buf *error);
bool parse_refuse(struct buf *error, const char *text);
bool parse_syntax_error(struct buf *error);

#endif
