/* Turns a command line into a request.
 *
 * Parsing needs no connection, so any code that has the words of a command can run it: call
 * command_parse, then machine_operate, then apply `adapt` to the reply.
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
    const struct command *command; /* A data command; its arity has been checked. */
    struct bytes *args;            /* args[0] is the name. Words other than keys may be moved. */
    size_t arg_count;
    uint64_t seed;           /* For COMMAND_RANDOM. */
    struct request *request; /* Receives the operation and operands; borrows `args`. */
    struct buf *error;       /* Empty on entry; receives the error reply. */
    /* For COPY ... DB and the patterns of SORT, which are refused if these are left zero. */
    const struct cluster_keyspace *keyspace;
    bool may_read_any_key;
    bool may_cross_shards;    /* The keyspace has transactions across shards. */
    bool is_run_at_once;      /* The caller runs the request at once, so skip the argument check. */
    uint64_t value_size_max;  /* Limit for the values in a RESTORE payload; 0 = the maximum. */
    bool has_newer_replies;   /* XINFO has the fields that Redis 7.2 added. */
    uint16_t cluster_version; /* The options of later versions are refused; 0 = none is. */
    uint32_t bitmap_size_max; /* 0 = VALUE_SIZE_MAX. */
    /* Results. */
    bool reads_any_key;     /* The command may read keys that it does not name. */
    reply_adapter_fn adapt; /* To be applied to the reply; NULL = the reply needs no change. */
    uint64_t value_size;    /* Size of the value that the operands would build; 0 = none. */
};

/* Returns false after appending an error reply to parse->error. */
bool command_parse(struct parse *parse);
/* Whether the word at index `place` is a single value. Only the payload of RESTORE is not: it holds
 * many values. */
bool command_word_is_value(const struct command *command, size_t place);
/* Whether the command is refused, with OUT_OF_MEMORY_TEXT, above `maxmemory`. False for scripts,
 * whose calls are checked one by one. */
bool command_adds_data(const struct command *command);
#define OUT_OF_MEMORY_TEXT "command not allowed when used memory > 'maxmemory'."
/* The request flags that a command has whatever its arguments. */
uint32_t command_request_flags(const struct command *command);

/* Helpers for functions that parse arguments. They return false after appending an error reply. */
bool parse_integer(struct bytes text, int64_t *out_value, struct buf *error);
/* Parses a non-negative integer; anything else is refused with the message `refusal`. */
bool parse_count(struct bytes text, const char *refusal, int64_t *out_value, struct buf *error);
struct multi_pop {
    const struct bytes *keys; /* Borrowed from the request. */
    size_t key_count;
    int64_t count;
    bool is_from_back;
};
/* Parses the arguments of LMPOP, ZMPOP and their blocking forms. `front` and `back` are the words
 * for the two ends: [timeout] numkeys key [key ...] front | back [COUNT count] */
bool parse_multi_pop(const struct request *request,
                     const char *front,
                     const char *back,
                     struct multi_pop *out_pop,
                     struct buf *error);
/* The version gate of an option that is newer than CLUSTER_VERSION_MIN. Call it before the command
 * reads a key. */
bool parse_needs_version(const struct request *request,
                         uint16_t version,
                         const char *option,
                         struct buf *error);
bool parse_refuse(struct buf *error, const char *text);
bool parse_syntax_error(struct buf *error);

#endif
