#include "compat/replicas/cli/replicas_shell.h"

#include "base/os/buf.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/cluster_client.h"
#include "cli/text/terminal.h"
#include "cli/text/text_file.h"

#include <string.h>

#define WORDS_MAX 3
#define LINE_SIZE 65536 /* Long enough for a pasted value. */

#define NUMBER_SIZE       24
#define DEMO_FIRST_VALUE  "written before the failure"
#define DEMO_SECOND_VALUE "updated during the failure"

struct shell {
    const struct replicas_client *client;
    struct text_reader in;
    FILE *out;
    bool has_prompts;
    char line[LINE_SIZE];   /* The current command; its words point into this. */
    char answer[LINE_SIZE]; /* The last line read for a missing argument. */
};

/* False at the end of the input, and at a line that is too long. */
static bool read_line(struct text_reader *in, char line[LINE_SIZE])
{
    struct buf text = {0};
    const bool is_read = text_reader_line(in, LINE_SIZE - 1, &text);
    (void)snprintf(line, LINE_SIZE, "%.*s", (int)buf_size(&text),
                   (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
    return is_read;
}

/* Returns `word`, or if that is NULL, prompts for a line and returns it. Returns NULL at the end of
 * the input. */
static const char *read_argument(struct shell *shell, const char *word, const char *question)
{
    if (word != NULL) {
        return word;
    }
    if (shell->has_prompts) {
        (void)fprintf(shell->out, "%s: ", question);
        (void)fflush(shell->out);
    }
    return read_line(&shell->in, shell->answer) ? shell->answer : NULL;
}

/* Prints a string as it is, and any other value as JSON. */
static void print_value(FILE *out, const json_t *value)
{
    struct buf text = {0};
    if (json_is_string(value)) {
        buf_append(&text, bytes_of(json_string_value(value), json_string_length(value)));
    } else {
        (void)json_dump_callback(value, cluster_append_json, &text, JSON_ENCODE_ANY);
    }
    terminal_write(out, buf_bytes(&text), TERMINAL_VALUE);
    (void)fputc('\n', out);
    buf_deinit(&text);
}

/* Prints the answer and releases it. */
static enum cli_exit print_answer(const struct shell *shell, int status, json_t *answer)
{
    const json_t *value = json_object_get(answer, "value");
    const json_t *nodes = json_object_get(answer, "nodes");
    if (status == 200 && value != NULL) {
        print_value(shell->out, value);
    }
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        (void)fprintf(shell->out, "node %lld: %s\n",
                      (long long)json_integer_value(json_object_get(node, "node_id")),
                      json_string_value(json_object_get(node, "status")));
    }
    if (nodes == NULL) {
        (void)fputs(status == 200 ? "" : "error: ", shell->out);
        terminal_write(shell->out, bytes_of_text(replicas_message(answer)), TERMINAL_MESSAGE);
        (void)fputc('\n', shell->out);
    }
    json_decref(answer);
    return status == 200 ? CLI_OK : CLI_ERROR;
}

static enum cli_exit call_manager(
    const struct shell *shell, const char *method, const char *path, const char *rest, json_t *body)
{
    json_t *answer = NULL;
    const int status =
        replicas_call(shell->client, method, path, bytes_of_text(rest), body, &answer);
    return print_answer(shell, status, answer);
}

static enum cli_exit set_strategy(struct shell *shell, char *const *words)
{
    const char *strategy = read_argument(shell, words[0], "strategy (full or consistent)");
    if (strategy == NULL) {
        return CLI_USAGE;
    }
    json_t *body = json_object();
    (void)json_object_set_new(body, "strategy", json_string(strategy));
    if (strcmp(strategy, "consistent") == 0) {
        const char *factor = read_argument(shell, words[1], "replicas of each key");
        int64_t number = 0; /* A non-number stays 0, which the server refuses. */
        if (factor != NULL) {
            (void)bytes_to_int64(bytes_of_text(factor), &number);
            (void)json_object_set_new(body, "replication_factor", json_integer(number));
        }
    }
    return call_manager(shell, "POST", "/set_replication_strategy", "", body);
}

static json_t *get_key_and_value(struct shell *shell, char *const *words)
{
    json_t *body = json_object();
    const char *key = read_argument(shell, words[0], "key");
    (void)json_object_set_new(body, "key", json_string(key));
    const char *value = key != NULL ? read_argument(shell, words[1], "value") : NULL;
    (void)json_object_set_new(body, "value", json_string(value));
    return body;
}

static enum cli_exit write_key(struct shell *shell, char *const *words)
{
    return call_manager(shell, "POST", "/write", "", get_key_and_value(shell, words));
}

static enum cli_exit update_key(struct shell *shell, char *const *words)
{
    return call_manager(shell, "PUT", "/update", "", get_key_and_value(shell, words));
}

static enum cli_exit read_key(struct shell *shell, char *const *words)
{
    const char *key = read_argument(shell, words[0], "key");
    return key != NULL ? call_manager(shell, "GET", "/read/", key, NULL) : CLI_USAGE;
}

static enum cli_exit delete_key(struct shell *shell, char *const *words)
{
    const char *key = read_argument(shell, words[0], "key");
    return key != NULL ? call_manager(shell, "DELETE", "/delete/", key, NULL) : CLI_USAGE;
}

static enum cli_exit fail_node(struct shell *shell, char *const *words)
{
    const char *node = read_argument(shell, words[0], "node");
    return node != NULL ? call_manager(shell, "POST", "/fail/", node, NULL) : CLI_USAGE;
}

static enum cli_exit show_nodes(struct shell *shell, char *const *words)
{
    (void)words;
    return call_manager(shell, "GET", "/nodes", "", NULL);
}

static enum cli_exit recover_all(struct shell *shell, char *const *words)
{
    (void)words;
    json_t *answer = NULL;
    const int status =
        replicas_call(shell->client, "GET", "/nodes", bytes_of_text(""), NULL, &answer);
    const json_t *nodes = json_object_get(answer, "nodes");
    if (status != 200) {
        return print_answer(shell, status, answer);
    }
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        char number[NUMBER_SIZE];
        (void)snprintf(number, sizeof number, "%zu", i);
        if (call_manager(shell, "POST", "/recover/", number, NULL) != CLI_OK) {
            result = CLI_ERROR;
        }
    }
    json_decref(answer);
    return result;
}

static enum cli_exit recover_node(struct shell *shell, char *const *words)
{
    const char *node = read_argument(shell, words[0], "node");
    if (node != NULL && strcmp(node, "all") == 0) {
        return recover_all(shell, words);
    }
    return node != NULL ? call_manager(shell, "POST", "/recover/", node, NULL) : CLI_USAGE;
}

/* The demonstration fails a node, which must not hold the last live replica of any key. */
static bool can_spare_a_node(const struct shell *shell)
{
    json_t *answer = NULL;
    const int status =
        replicas_call(shell->client, "GET", "/nodes", bytes_of_text(""), NULL, &answer);
    const json_t *nodes = json_object_get(answer, "nodes");
    bool can_spare = json_array_size(nodes) > 1;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const char *state = json_string_value(json_object_get(json_array_get(nodes, i), "status"));
        can_spare = can_spare && state != NULL && strcmp(state, "alive") == 0;
    }
    if (print_answer(shell, status, answer) == CLI_OK && !can_spare) {
        (void)fputs("error: the demonstration needs two or more nodes, all alive\n", shell->out);
    }
    return can_spare;
}

static void announce_step(const struct shell *shell, const char *step)
{
    (void)fprintf(shell->out, "\n# %s\n", step);
    (void)fflush(shell->out);
}

/* Reads a key, and checks its value. `out_node` gets the replica that answered; it may be NULL. */
static bool read_back(const struct shell *shell,
                      const char *key,
                      const char *expected,
                      char out_node[NUMBER_SIZE])
{
    json_t *answer = NULL;
    const int status =
        replicas_call(shell->client, "GET", "/read/", bytes_of_text(key), NULL, &answer);
    const char *value = json_string_value(json_object_get(answer, "value"));
    const char *last_word = strrchr(replicas_message(answer), ' ');
    const bool matches = value != NULL && strcmp(value, expected) == 0 && last_word != NULL;
    if (matches && out_node != NULL) {
        (void)snprintf(out_node, NUMBER_SIZE, "%s", last_word + 1);
    }
    if (print_answer(shell, status, answer) == CLI_OK && !matches) {
        (void)fprintf(shell->out, "error: the value should be '%s'\n", expected);
    }
    return matches;
}

/* Recovers the node even if an earlier step fails. */
static bool demonstrate_outage(struct shell *shell, char *key, char *node)
{
    char value[] = DEMO_SECOND_VALUE;
    announce_step(shell, "Fail the replica that answered. Another one serves the key.");
    bool works = fail_node(shell, &node) == CLI_OK && show_nodes(shell, NULL) == CLI_OK &&
                 read_back(shell, key, DEMO_FIRST_VALUE, NULL);
    if (works) {
        announce_step(shell, "Update the key while that node is down.");
        works = update_key(shell, (char *[]){key, value}) == CLI_OK;
    }
    announce_step(shell, "Recover the node. It receives the writes that it missed.");
    return recover_node(shell, &node) == CLI_OK && works && read_back(shell, key, value, NULL);
}

static enum cli_exit run_demo(struct shell *shell, char *const *words)
{
    (void)words;
    char key[32];
    char value[] = DEMO_FIRST_VALUE;
    char node[NUMBER_SIZE];
    if (!can_spare_a_node(shell)) {
        return CLI_ERROR;
    }
    (void)snprintf(key, sizeof key, "demo-%llu", (unsigned long long)clock_wall_ms());
    announce_step(shell, "Write a new key, and read it.");
    if (write_key(shell, (char *[]){key, value}) != CLI_OK) {
        return CLI_ERROR;
    }
    const bool works = read_back(shell, key, value, node) && demonstrate_outage(shell, key, node);
    announce_step(shell, "Delete the key.");
    return delete_key(shell, (char *[]){key}) == CLI_OK && works ? CLI_OK : CLI_ERROR;
}

/* Scripts choose commands by number, so new ones go at the end. */
static const struct {
    const char *name;
    const char *operands;
    enum cli_exit (*run)(struct shell *shell, char *const *words); /* NULL for `exit`. */
} commands[] = {
    {"strategy", "full | consistent N", set_strategy},
    {"write", "KEY VALUE", write_key},
    {"read", "KEY", read_key},
    {"delete", "KEY", delete_key},
    {"fail", "NODE", fail_node},
    {"recover", "NODE", recover_node},
    {"nodes", "", show_nodes},
    {"recover all", "", recover_all},
    {"exit", "", NULL},
    {"update", "KEY VALUE", update_key},
    {"demo", "(fails a node and recovers it)", run_demo},
};

#define COMMAND_COUNT (sizeof commands / sizeof commands[0])

static void print_menu(FILE *out)
{
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        (void)fprintf(out, "%-2zu %s %s\n", i + 1, commands[i].name, commands[i].operands);
    }
}

/* Returns the index of the command with that name or number, or COMMAND_COUNT. */
static size_t find_command(const char *word)
{
    int64_t number = 0;
    (void)bytes_to_int64(bytes_of_text(word), &number); /* A name leaves it 0. */
    size_t place = 0;
    while (place < COMMAND_COUNT && strcmp(word, commands[place].name) != 0 &&
           number != (int64_t)place + 1) {
        place++;
    }
    return place;
}

/* The last word goes on to the end of the line, so a value may have blanks. */
static void split_words(char *line, char *words[WORDS_MAX + 1])
{
    char *at = line;
    for (size_t i = 0; i <= WORDS_MAX; i++) {
        words[i] = NULL;
    }
    for (size_t i = 0; i < WORDS_MAX; i++) {
        at += strspn(at, " \t");
        if (*at == '\0') {
            return;
        }
        words[i] = at;
        at += i + 1 < WORDS_MAX ? strcspn(at, " \t") : strlen(at);
        if (*at != '\0') {
            *at++ = '\0';
        }
    }
}

/* Runs one line and stores its outcome in `result`. Returns false on `exit`. */
static bool run_line(struct shell *shell, enum cli_exit *result)
{
    char *words[WORDS_MAX + 1];
    split_words(shell->line, words);
    if (words[0] == NULL) {
        return true;
    }
    const size_t place = find_command(words[0]);
    if (place == COMMAND_COUNT) {
        print_menu(shell->out);
        *result = CLI_USAGE;
        return true;
    }
    if (commands[place].run == NULL) {
        return false;
    }
    *result = commands[place].run(shell, words + 1);
    return true;
}

enum cli_exit replicas_shell_run(const struct replicas_client *client,
                                 FILE *in,
                                 FILE *out,
                                 bool has_prompts)
{
    struct shell *shell = heap_alloc(sizeof *shell);
    shell->client = client;
    shell->in.file = in;
    shell->out = out;
    shell->has_prompts = has_prompts;
    enum cli_exit result = CLI_OK;
    if (has_prompts) {
        print_menu(out);
    }
    do {
        if (has_prompts) {
            (void)fprintf(out, "replicas> ");
            (void)fflush(out);
        }
    } while (read_line(&shell->in, shell->line) && run_line(shell, &result));
    if (shell->in.problem != NULL) {
        (void)fprintf(out, "line %zu: %s\n", shell->in.line_number, shell->in.problem);
        result = CLI_ERROR;
    }
    heap_free(shell);
    return result;
}
