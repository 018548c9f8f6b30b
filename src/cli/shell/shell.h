/* `quorate shell`: Redis commands at a prompt, one a line, and a few words of its own.
 *
 * Words are as in redis-cli: "..." with \n, \t, \xHH, \" and \\, '...' as they are. A quote that is
 * not closed goes on in the next line, so that text of several lines can be pasted. */
#ifndef Q_CLI_SHELL_SHELL_H
#define Q_CLI_SHELL_SHELL_H

#include "base/os/buf.h"
#include "cli/text/output.h"

#include <stdbool.h>
#include <stdint.h>

struct locator;

struct shell {
    struct locator *locator; /* Borrowed. */
    const char *keyspace;    /* Its name or number. */
    const char *level;       /* Empty: the keyspace's. */
    int timeout_ms;          /* Of each command. */
    bool is_terminal;        /* Else there is no prompt, and values are printed as they are. */
    FILE *in;                /* When it is no terminal. */
    FILE *out;
    /* What can be typed, for completion; the last one is NULL. */
    const char *const *names;
    /* Explains a command; false: there is none of that name. */
    bool (*explain)(const char *name, FILE *out);
};

/* Until `exit` or the end of the input. At a terminal the result is that of the last command. A
 * script has that of its last failed command, names each on stderr, and stops when it fails to
 * choose its keyspace, level or user. */
enum cli_exit shell_run(const struct shell *shell);

/* ---- its parts ---- */

#define SHELL_WORDS_MAX 1024

/* A line cut into words, which are in `memory`. */
struct shell_words {
    struct buf memory; /* Owned. */
    struct bytes words[SHELL_WORDS_MAX];
    size_t count;
};

enum shell_cut {
    SHELL_WHOLE,
    SHELL_OPEN,  /* A quote is not closed: more has to come. */
    SHELL_WRONG, /* Something stands right behind a closing quote. */
    SHELL_STRAY, /* A quote that opens inside a word is not closed. */
    SHELL_TOO_MANY
};

/* A line that begins with # has no words. */
enum shell_cut shell_cut(struct bytes line, struct shell_words *out);

/* The next line "db1:name=carts,..." of what INFO keyspace says, from which both results borrow.
 * False at the end. */
bool shell_next_keyspace(struct bytes *info, struct bytes *out_number, struct bytes *out_name);

/* Appends the words that may be typed behind the word `before`, each with a zero byte. */
typedef void (*shell_choices_fn)(void *context, struct bytes before, struct buf *out);

/* At the terminal, with editing, history and completion. NULL at the end. The caller owns the
 * result. */
char *shell_line_read(const char *prompt);
/* Puts what was typed into the history. */
void shell_line_remember(struct bytes lines);
void shell_line_begin(shell_choices_fn choices, void *context);
void shell_line_end(void);

struct resp_connection;
/* The last answer, as people read it, or as it is. `is_page`: text of the node's own, as INFO's. */
void shell_print(const struct resp_connection *connection,
                 bool for_people,
                 bool is_page,
                 FILE *out);
/* Prints messages until Ctrl-C. False: the connection broke. */
bool shell_listen(const struct shell *shell, struct resp_connection *connection);

#endif
