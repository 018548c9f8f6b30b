/* `quorate shell`: runs Redis commands typed at a prompt or read from a script, one per line, and
 * has a few commands of its own.
 *
 * Words are quoted as in redis-cli. Double quotes allow backslash escapes for newline, tab, hex
 * bytes, the quote and the backslash, and single quotes are literal. A quote that is not closed
 * continues on the next line, so that text of several lines can be pasted.
 */
#ifndef Q_CLI_SHELL_SHELL_H
#define Q_CLI_SHELL_SHELL_H

#include "base/os/buf.h"
#include "cli/text/output.h"

#include <stdbool.h>
#include <stdint.h>

struct locator;

struct shell {
    struct locator *locator; /* Borrowed. */
    const char *keyspace;    /* The keyspace's name or number. */
    const char *level;       /* Consistency level. Empty means the keyspace's default. */
    int timeout_ms;          /* The timeout of each command. */
    bool is_terminal;        /* If false, there is no prompt, and values are printed raw. */
    FILE *in;                /* The input, when it is not a terminal. */
    FILE *out;
    /* Command names for completion, ending with NULL. */
    const char *const *names;
    /* Prints help for a command. Returns false if there is none of that name. */
    bool (*explain)(const char *name, FILE *out);
};

/* Runs until `exit` or the end of the input. At a terminal, returns the result of the last command.
 * For a script, returns that of the last failed command, reports each failure on stderr, and stops
 * if a command that selects the keyspace, level or user fails. */
enum cli_exit shell_run(const struct shell *shell);

/* ---- internals, shared by the files of this folder ---- */

#define SHELL_WORDS_MAX 1024

/* A line split into words, whose bytes are in `memory`. */
struct shell_words {
    struct buf memory; /* Owned. */
    struct bytes words[SHELL_WORDS_MAX];
    size_t count;
};

enum shell_cut {
    SHELL_WHOLE,
    SHELL_OPEN,  /* A quote is not closed, so another line is needed. */
    SHELL_WRONG, /* A closing quote is not followed by a blank. */
    SHELL_STRAY, /* A quote that opens inside a word is not closed. */
    SHELL_TOO_MANY
};

/* Splits a line into words. A line that begins with # has no words. */
enum shell_cut shell_cut(struct bytes line, struct shell_words *out);

/* Consumes the next line such as "db1:name=carts,..." from the text of INFO keyspace. Both outputs
 * borrow from that text. Returns false at the end. */
bool shell_next_keyspace(struct bytes *info, struct bytes *out_number, struct bytes *out_name);

/* Appends the completions that may follow the word `before`, each NUL-terminated. */
typedef void (*shell_choices_fn)(void *context, struct bytes before, struct buf *out);

/* Reads a line at the terminal, with editing, history and completion. Returns NULL at the end of
 * the input. The caller owns the result. */
char *shell_line_read(const char *prompt);
/* Adds the typed lines to the history. */
void shell_line_remember(struct bytes lines);
void shell_line_begin(shell_choices_fn choices, void *context);
void shell_line_end(void);

struct resp_connection;
/* Prints the last reply, formatted for people or raw. `is_page` marks multi-line text from the
 * node, such as that of INFO, which is not quoted. */
void shell_print(const struct resp_connection *connection,
                 bool for_people,
                 bool is_page,
                 FILE *out);
/* Prints messages until Ctrl-C. Returns false if the connection broke. */
bool shell_listen(const struct shell *shell, struct resp_connection *connection);

#endif
