#include "cli/shell/shell.h"

#include "base/err.h"
#include "base/limits.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/text/glob.h"
#include "base/text/text.h"
#include "cli/connect/cluster_session.h"
#include "cli/connect/credentials.h"
#include "cli/text/terminal.h"
#include "cli/text/text_file.h"

#include <string.h>
#include <strings.h>

#define PROMPT_SIZE 400
/* Enough for the largest value with every byte escaped. */
#define LINE_SIZE_MAX (5 * (size_t)VALUE_SIZE_MAX)

struct talk {
    const struct shell *shell;
    struct cluster_session session;
    char number[8]; /* The number of a keyspace that was given by name; `words` may borrow it. */
    bool tells_time;
    bool is_in_multi; /* This and `is_watching` stay set even if the connection is gone. */
    bool is_watching;
    bool is_cancelled;         /* The transaction lacks a line, so none of it may run. */
    struct text_reader script; /* The input, when it is not a terminal. */
    size_t line_number;        /* Where the current command begins in the script. */
    const char *mistake;       /* Why the current command cannot be split into words, or NULL. */
    struct shell_words words;
};

static bool is_word(struct bytes word, const char *text)
{
    return word.size == strlen(text) && strncasecmp((const char *)word.data, text, word.size) == 0;
}

/* Returns the command's name, which may follow Q.WITH and its options. */
static struct bytes name_of(const struct shell_words *words)
{
    static const char *const WITH_VALUE[] = {"LEVEL", "MAXSTALE", "REQID", "AFTER", "STAMP"};
    size_t at = is_word(words->words[0], "Q.WITH") ? 1 : 0;
    for (size_t width = at; width > 0 && at < words->count; at += width) {
        width = is_word(words->words[at], "WITHMETA") ? 1 : 0;
        for (size_t i = 0; i < sizeof WITH_VALUE / sizeof WITH_VALUE[0]; i++) {
            width = is_word(words->words[at], WITH_VALUE[i]) ? 2 : width;
        }
    }
    return words->words[at < words->count ? at : 0];
}

/* ---- failures ---- */

/* The output of a script may be long or redirected, so its failures go to stderr as well. */
static void name_line(const struct talk *talk, struct bytes reason)
{
    if (!talk->shell->is_terminal) {
        (void)fflush(talk->shell->out);
        (void)fprintf(stderr, "line %zu: ", talk->line_number);
        terminal_print(stderr, reason, TERMINAL_MESSAGE);
        (void)fputc('\n', stderr);
    }
}

static void print_error(const struct talk *talk, const char *reason)
{
    (void)fprintf(talk->shell->out, "%s\n", reason);
    name_line(talk, bytes_of_text(reason));
}

/* Prints the last reply. Returns false if it is an error or contains one, as the reply of EXEC
 * may. */
static bool show_reply(const struct talk *talk, bool is_page)
{
    const struct resp_connection *connection = talk->session.connection;
    shell_print(connection, talk->shell->is_terminal, is_page, talk->shell->out);
    for (size_t i = 0; i < connection->item_count; i++) {
        if (connection->items[i].type == RESP_TYPE_ERROR) {
            name_line(talk, connection->items[i].bytes);
            return false;
        }
    }
    return true;
}

/* ---- sending commands ---- */

static bool is_in_transaction(const struct talk *talk)
{
    return talk->is_in_multi || talk->is_watching;
}

static void end_transaction(struct talk *talk)
{
    talk->is_in_multi = false;
    talk->is_watching = false;
    talk->is_cancelled = false;
}

/* Tracks the transaction after a command. A MULTI or WATCH that failed begins a cancelled one,
 * since the lines that follow rely on it. */
static void note_transaction(struct talk *talk, bool has_succeeded)
{
    const struct bytes name = name_of(&talk->words);
    const bool ends = is_word(name, "DISCARD") || is_word(name, "RESET") ||
                      (is_word(name, "UNWATCH") && !talk->is_in_multi);
    if ((ends && has_succeeded) || (is_word(name, "EXEC") && talk->is_in_multi)) {
        end_transaction(talk);
    }
    talk->is_watching |= is_word(name, "WATCH");
    talk->is_in_multi |= is_word(name, "MULTI");
    talk->is_cancelled |= !has_succeeded && (is_word(name, "MULTI") || is_word(name, "WATCH"));
}

/* Refuses a command of a transaction that can no longer run as written. */
static void refuse_in_transaction(struct talk *talk)
{
    const struct bytes name = name_of(&talk->words);
    const char *reason = talk->is_cancelled ? "a line of the transaction failed"
                                            : "the connection broke after WATCH or MULTI";
    const bool ends = is_word(name, "EXEC") || is_word(name, "DISCARD");
    char text[160];
    (void)snprintf(text, sizeof text, "nothing was done: %s; %s", reason,
                   ends ? "the transaction has ended" : "end the transaction with DISCARD");
    print_error(talk, text);
    if (!ends) {
        return;
    }
    /* If MULTI itself failed, DISCARD does too and leaves the watches. */
    const struct bytes commands[] = {bytes_of_text("DISCARD"), bytes_of_text("UNWATCH")};
    for (size_t i = 0; i < 2 && talk->session.connection != NULL; i++) {
        if (resp_connection_ask(talk->session.connection, &commands[i], 1,
                                talk->shell->timeout_ms) != Q_OK) {
            cluster_session_close(&talk->session);
        }
    }
    end_transaction(talk);
}

/* Prints an error and returns false on failure. A transaction's connection is never replaced. */
static bool open_session(struct talk *talk)
{
    if (is_in_transaction(talk) || cluster_session_open(&talk->session) == Q_OK) {
        return true;
    }
    print_error(talk, talk->session.error);
    return false;
}

/* Tracks the keyspace, level and login after a command, for the prompt and the next connection. */
static void note_choice(struct talk *talk)
{
    const struct shell_words *words = &talk->words;
    if (talk->session.connection->items[0].type != RESP_TYPE_STATUS) {
        return;
    }
    if (is_word(words->words[0], "RESET")) {
        (void)snprintf(talk->session.label, sizeof talk->session.label, "0");
        talk->session.level[0] = '\0';
        credentials_replace(bytes_of(NULL, 0), bytes_of(NULL, 0));
    }
    if (is_word(words->words[0], "AUTH")) {
        credentials_replace(words->count == 3 ? words->words[1] : bytes_of(NULL, 0),
                            words->words[words->count - 1]);
    }
    if (words->count == 2 && is_word(words->words[0], "SELECT") && !talk->is_in_multi) {
        bytes_to_text(words->words[1], talk->session.label, sizeof talk->session.label);
    }
    if (words->count == 3 && is_word(words->words[0], "CLIENT") &&
        is_word(words->words[1], "LEVEL")) {
        const struct bytes level =
            is_word(words->words[2], "default") ? bytes_of_text("") : words->words[2];
        bytes_to_text(level, talk->session.level, sizeof talk->session.level);
    }
}

/* INFO, CLIENT INFO and LIST, CLUSTER INFO and NODES are answered by lines of text. */
static bool asks_for_page(const struct shell_words *words)
{
    const struct bytes name = words->words[0];
    const struct bytes sub = words->count > 1 ? words->words[1] : bytes_of_text("");
    return is_word(name, "INFO") ||
           ((is_word(name, "CLIENT") || is_word(name, "CLUSTER")) &&
            (is_word(sub, "INFO") || is_word(sub, "LIST") || is_word(sub, "NODES")));
}

static bool subscribes(const struct talk *talk)
{
    const struct bytes name = talk->words.words[0];
    return !talk->is_in_multi && (is_word(name, "SUBSCRIBE") || is_word(name, "PSUBSCRIBE") ||
                                  is_word(name, "SSUBSCRIBE"));
}

/* Like resp_connection_ask, but allows for a subscription, which has more than one reply. */
static int send_words(struct talk *talk)
{
    const int timeout_ms = talk->shell->timeout_ms;
    if (!subscribes(talk)) {
        return resp_connection_ask(talk->session.connection, talk->words.words, talk->words.count,
                                   timeout_ms);
    }
    struct buf command = {0};
    resp_command(&command, talk->words.words, talk->words.count);
    const int result =
        resp_connection_send(talk->session.connection, buf_bytes(&command), timeout_ms);
    buf_deinit(&command);
    return result == Q_OK ? resp_connection_next(talk->session.connection, timeout_ms) : result;
}

/* Closing the connection ends the subscriptions; the next command opens another. */
static enum cli_exit listen_until_interrupted(struct talk *talk)
{
    const bool was_interrupted = shell_listen(talk->shell, talk->session.connection);
    cluster_session_close(&talk->session);
    if (!was_interrupted) {
        print_error(talk, "the connection broke, and the subscription has ended");
    }
    return was_interrupted ? CLI_OK : CLI_ERROR;
}

static enum cli_exit run_command(struct talk *talk)
{
    const struct shell *shell = talk->shell;
    if (talk->is_cancelled || (talk->session.connection == NULL && is_in_transaction(talk))) {
        refuse_in_transaction(talk);
        return CLI_ERROR;
    }
    if (!open_session(talk)) {
        return CLI_ERROR;
    }
    const uint64_t began_us = clock_monotonic_us();
    const int result = send_words(talk);
    if (result != Q_OK) {
        cluster_session_close(&talk->session);
        char reason[200];
        (void)snprintf(reason, sizeof reason,
                       "no answer (%s): if that was a write, it may have been done",
                       err_text(result));
        print_error(talk, reason);
        return CLI_OUTCOME_UNKNOWN;
    }
    const uint64_t took_us = clock_monotonic_us() - began_us;
    const bool has_succeeded = show_reply(talk, asks_for_page(&talk->words));
    if (talk->tells_time) {
        (void)fprintf(shell->out, "(%.2f ms)\n", (double)took_us / 1000);
    }
    note_choice(talk);
    if (has_succeeded && subscribes(talk)) {
        return listen_until_interrupted(talk);
    }
    return has_succeeded ? CLI_OK : CLI_ERROR;
}

/* ---- names ---- */

/* Returns the text for shell_next_keyspace, valid until the next command, or empty bytes if the
 * node cannot be queried. */
static struct bytes ask_keyspaces(struct talk *talk)
{
    const struct bytes words[] = {bytes_of_text("INFO"), bytes_of_text("keyspace"),
                                  bytes_of_text("keyspaces")};
    if (talk->is_in_multi || !open_session(talk) || talk->session.connection == NULL) {
        return bytes_of(NULL, 0);
    }
    if (resp_connection_ask(talk->session.connection, words, 3, talk->shell->timeout_ms) != Q_OK) {
        cluster_session_close(&talk->session);
        return bytes_of(NULL, 0);
    }
    const struct resp_reply_item *answer = &talk->session.connection->items[0];
    return answer->type == RESP_TYPE_BULK ? answer->bytes : bytes_of(NULL, 0);
}

/* Replaces a keyspace's name in *word by its number. Prints an error and returns false if there is
 * no such keyspace. */
static bool resolve_keyspace(struct talk *talk, struct bytes *word)
{
    int64_t given = 0;
    if (bytes_to_int64(*word, &given)) {
        return true;
    }
    struct bytes info = ask_keyspaces(talk);
    struct bytes number;
    struct bytes name;
    while (shell_next_keyspace(&info, &number, &name)) {
        if (bytes_equal(name, *word)) {
            bytes_to_text(number, talk->number, sizeof talk->number);
            *word = bytes_of_text(talk->number);
            return true;
        }
    }
    /* A keyspace without a number is not listed, so try to select it by name. */
    const struct bytes words[] = {bytes_of_text("SELECT"), *word};
    if (talk->session.connection != NULL && !talk->is_in_multi && !talk->is_cancelled) {
        if (resp_connection_ask(talk->session.connection, words, 2, talk->shell->timeout_ms) !=
            Q_OK) {
            cluster_session_close(&talk->session);
        } else if (!resp_connection_failed(talk->session.connection, "ERR")) {
            return true;
        }
    }
    print_error(talk, "no keyspace of that name was found: `quorate keyspace list` shows them");
    return false;
}

/* A shell_choices_fn. */
static void list_choices(void *context, struct bytes before, struct buf *out)
{
    static const char *const LEVELS[] = {"linearizable", "local", "one", "causal",
                                         "quorum",       "all",   NULL};
    struct talk *talk = context;
    if (is_word(before, "keyspace")) {
        struct bytes info = ask_keyspaces(talk);
        struct bytes number;
        struct bytes name;
        while (shell_next_keyspace(&info, &number, &name)) {
            buf_append(out, name);
            buf_append_uint(out, 0, 1);
        }
        return;
    }
    const char *const *names = is_word(before, "level") ? LEVELS : talk->shell->names;
    for (size_t i = 0; names[i] != NULL; i++) {
        buf_append(out, bytes_of(names[i], strlen(names[i]) + 1));
    }
}

/* ---- the shell's own commands ---- */

static void print_help(const struct shell *shell)
{
    (void)fputs("Any Redis command, e.g. SET greeting hello; `help SET` explains one. Besides:\n"
                "  level LEVEL    sets the level of later commands: linearizable, local, one, "
                "causal, quorum, all\n"
                "  keyspace NAME  selects a keyspace by name or number\n"
                "  timing         turns the display of each command's duration on or off\n"
                "  exit           or Ctrl-D\n",
                shell->out);
}

/* Returns true if the shell has handled the command itself. Otherwise translates `keyspace` and
 * `level` to the commands that a node understands. */
static bool serve_here(struct talk *talk, enum cli_exit *out_code)
{
    const struct shell *shell = talk->shell;
    struct shell_words *words = &talk->words;
    *out_code = CLI_OK;
    if (is_word(words->words[0], "help")) {
        char name[32] = "";
        if (words->count > 1) {
            bytes_to_text(words->words[1], name, sizeof name);
        }
        if (name[0] == '\0') {
            print_help(shell);
        } else if (!shell->explain(name, shell->out)) {
            char reason[64];
            (void)snprintf(reason, sizeof reason, "there is no command '%s'", name);
            print_error(talk, reason);
            *out_code = CLI_ERROR;
        }
        return true;
    }
    if (is_word(words->words[0], "timing")) {
        talk->tells_time = !talk->tells_time;
        return true;
    }
    if (is_word(words->words[0], "keyspace")) {
        words->words[0] = bytes_of_text("SELECT");
        if (words->count == 2 && !resolve_keyspace(talk, &words->words[1])) {
            *out_code = CLI_ERROR;
            return true;
        }
    }
    if (is_word(words->words[0], "level") && words->count == 2) {
        words->words[2] = words->words[1];
        words->words[1] = bytes_of_text("LEVEL");
        words->words[0] = bytes_of_text("CLIENT");
        words->count = 3;
    }
    return false;
}

/* ---- lines ---- */

static void print_prompt(const struct talk *talk, char out[PROMPT_SIZE])
{
    char number[48] = "";
    if (strcmp(talk->session.label, "0") != 0) {
        (void)snprintf(number, sizeof number, "[%.40s]", talk->session.label);
    }
    (void)snprintf(out, PROMPT_SIZE, "%.300s%s%s%s> ", talk->shell->locator->address, number,
                   talk->session.level[0] != '\0' ? " " : "", talk->session.level);
}

/* Appends one more line to `out`. Returns false at the end of the input. */
static bool read_line(struct talk *talk, const char *prompt, struct buf *out)
{
    if (talk->shell->is_terminal) {
        char *typed = shell_line_read(prompt);
        const bool is_typed = typed != NULL;
        buf_append_text(out, is_typed ? typed : "");
        heap_free(typed);
        return is_typed;
    }
    struct buf line = {0};
    const bool is_read = text_reader_line(&talk->script, LINE_SIZE_MAX, &line);
    if (is_read) {
        buf_append(out, buf_bytes(&line));
        buf_append_text(out, talk->script.line_end); /* Inside quotes, the line end is data. */
    }
    buf_deinit(&line);
    return is_read;
}

/* Checks the raw text and not its words, because a malformed command contains its password too. */
static bool may_have_password(struct bytes text)
{
    static const char *const patterns[] = {"auth*", "hello*auth*", "acl*[<>]*", "acl*setuser*"};
    while (text.size > 0 && strchr(" \t\"'", text.data[0]) != NULL) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    bool has_any = false;
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        has_any |= glob_matches(bytes_of_text(patterns[i]), text, GLOB_IGNORE_CASE);
    }
    return has_any;
}

/* Reads a whole command, which may be empty, into talk->words. Returns false at the end of the
 * input. */
static bool read_command(struct talk *talk)
{
    char prompt[PROMPT_SIZE];
    struct buf text = {0};
    print_prompt(talk, prompt);
    talk->line_number = talk->script.line_number + 1;
    bool is_there = read_line(talk, prompt, &text);
    enum shell_cut cut = is_there ? shell_cut(buf_bytes(&text), &talk->words) : SHELL_WHOLE;
    while (cut == SHELL_OPEN && is_there) {
        if (talk->shell->is_terminal) {
            buf_append_text(&text, "\n"); /* The line editor has removed it. */
        }
        is_there = read_line(talk, "... ", &text);
        cut = shell_cut(buf_bytes(&text), &talk->words);
    }
    if (talk->shell->is_terminal && !may_have_password(buf_bytes(&text))) {
        shell_line_remember(buf_bytes(&text));
    }
    const struct bytes line = text_trim_start(buf_bytes(&text));
    talk->is_cancelled |=
        cut != SHELL_WHOLE && (glob_matches(bytes_of_text("watch*"), line, GLOB_IGNORE_CASE) ||
                               glob_matches(bytes_of_text("multi*"), line, GLOB_IGNORE_CASE));
    buf_deinit(&text);
    talk->mistake = talk->script.problem != NULL ? talk->script.problem
                    : cut == SHELL_OPEN          ? "a quote is not closed"
                    : cut == SHELL_WRONG         ? "a blank belongs behind a closing quote"
                    : cut == SHELL_STRAY
                        ? "a quote inside a word is not closed; quote the whole word"
                    : cut == SHELL_TOO_MANY ? "a command may have at most 1024 words"
                                            : NULL;
    return is_there;
}

_Static_assert(SHELL_WORDS_MAX == 1024, "read_command names the limit");

/* Returns whether the rest of a script must not run after the current command has failed: the node
 * did not get or know the command, or later ones rely on its keyspace, level, user or transaction.
 * Call this after serve_here, which translates the shell's own commands. */
static bool stops_script(const struct talk *talk)
{
    const struct resp_connection *reply = talk->session.connection;
    const struct shell_words *words = &talk->words;
    const struct bytes name = name_of(words);
    return reply == NULL || resp_connection_failed(reply, "ERR unknown command") ||
           resp_connection_failed(reply, "ERR unknown subcommand") || talk->is_in_multi ||
           is_word(name, "WATCH") || is_word(name, "SELECT") || is_word(name, "AUTH") ||
           is_word(name, "HELLO") ||
           (is_word(name, "CLIENT") && words->count > 1 && is_word(words->words[1], "LEVEL"));
}

/* Reads and runs one command. Returns false if the shell must end. */
static bool read_and_run(struct talk *talk, enum cli_exit *code)
{
    const struct shell *shell = talk->shell;
    const struct shell_words *words = &talk->words;
    const bool is_there = read_command(talk);
    enum cli_exit result = CLI_ERROR;
    bool is_skipped = true; /* The line is wrong, and the node does not know of it. */
    if (talk->mistake != NULL) {
        print_error(talk, talk->mistake);
    } else if (is_there && words->count == 0) {
        return true;
    } else if (!is_there || is_word(words->words[0], "exit") || is_word(words->words[0], "quit")) {
        if (!shell->is_terminal && talk->is_in_multi) {
            print_error(talk, "the script ends inside MULTI, so its transaction was not run");
            *code = CLI_ERROR;
        }
        return false;
    } else if (serve_here(talk, &result)) {
        is_skipped = result != CLI_OK;
    } else {
        is_skipped = false;
        result = run_command(talk);
        note_transaction(talk, result == CLI_OK);
    }
    (void)fflush(shell->out);
    talk->is_cancelled |= is_skipped && talk->is_in_multi;
    if (shell->is_terminal || result != CLI_OK) {
        *code = result;
    }
    if (!shell->is_terminal && result != CLI_OK && (is_skipped || stops_script(talk))) {
        name_line(talk, bytes_of_text("stopped here; the rest of the script was not run"));
        return false;
    }
    return is_there;
}

enum cli_exit shell_run(const struct shell *shell)
{
    struct talk talk = {.shell = shell,
                        .session = {.locator = shell->locator, .timeout_ms = shell->timeout_ms},
                        .script = {.file = shell->in}};
    enum cli_exit code = CLI_OK;
    (void)snprintf(talk.session.label, sizeof talk.session.label, "%s", shell->keyspace);
    (void)snprintf(talk.session.level, sizeof talk.session.level, "%s", shell->level);
    if (shell->is_terminal) {
        shell_line_begin(list_choices, &talk);
        (void)fputs("Type `help` for a list of commands.\n", shell->out);
    }
    bool goes_on = true;
    while (goes_on) {
        goes_on = read_and_run(&talk, &code);
    }
    if (shell->is_terminal) {
        shell_line_end();
    }
    cluster_session_close(&talk.session);
    buf_deinit(&talk.words.memory);
    return code;
}
