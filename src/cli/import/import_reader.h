/* Questions to the keyspace that an import fills.
 *
 * They only read, and may be asked again: so an election, or a node that is started anew meanwhile,
 * costs time and nothing else.
 */
#ifndef Q_CLI_IMPORT_IMPORT_READER_H
#define Q_CLI_IMPORT_IMPORT_READER_H

#include "cli/resp_connection.h"

#define IMPORT_READER_ERROR_SIZE 600
#define IMPORT_UNNUMBERED        UINT16_MAX

struct locator;

struct import_reader {
    const char *address;     /* host:port */
    struct locator *locator; /* Borrowed; may be NULL. Moves `address` to another node. */
    uint16_t keyspace;       /* Its number, or IMPORT_UNNUMBERED. */
    char label[64];          /* For SELECT and messages: its number, or else its name. */
    int timeout_ms;          /* So long without an answer, and it is given up. */
    struct resp_connection *connection; /* Owned; NULL = it has to be opened. */
    bool has_option_prefix; /* The node knows Q.WITH, and trailing options are turned off. */
    char error[IMPORT_READER_ERROR_SIZE];
};

/* The answer to the question at `place`: connection->items. When all are asked again, they come
 * again from place 0 on. False: it answers nothing, and all are asked again while there is time. */
typedef bool (*import_answer_fn)(void *context,
                                 size_t place,
                                 const struct resp_connection *connection);

/* Once: to see whether it can be at all. Q_OK, or another result with `error`. */
int import_reader_open(struct import_reader *reader);
void import_reader_deinit(struct import_reader *reader);
/* Asks `count` questions, written by resp_command, together. Q_OK, or another result with `error`:
 * what the node said last. */
int import_reader_ask(struct import_reader *reader,
                      struct bytes commands,
                      size_t count,
                      import_answer_fn take,
                      void *context);

#endif
