#include "cli/admin/user.h"

#include "cli/connect/credentials.h"
#include "cli/table.h"
#include "cli/text/terminal.h"
#include "cli/text/text_file.h"

#include <string.h>
#include <unistd.h>

#define USERS_PATH "/v1/cluster/users"

static bool has_no_keyspace(const json_t *user)
{
    const json_t *keyspaces = json_object_get(user, "keyspaces");
    return json_is_array(keyspaces) && json_array_size(keyspaces) == 0;
}

/* Appends the user's command rules, its selectors and its limits. */
static void append_commands(struct buf *out, const json_t *user)
{
    static const char *const parts[] = {"keys", "channels", "commands"};
    buf_append_text(out, cluster_text(user, "commands"));
    const json_t *selectors = json_object_get(user, "selectors");
    for (size_t i = 0; i < json_array_size(selectors); i++) {
        buf_append_text(out, " (");
        for (size_t k = 0; k < 3; k++) {
            const char *rules = cluster_text(json_array_get(selectors, i), parts[k]);
            buf_append_format(out, "%s%s", rules, k == 2 ? ")" : rules[0] != '\0' ? " " : "");
        }
    }
    static const char *const limits[] = {"maxconnections", "maxrate"};
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        if (cluster_number(user, limits[i]) > 0) {
            buf_append_format(out, " %s=%lld", limits[i],
                              (long long)cluster_number(user, limits[i]));
        }
    }
}

static void append_rules(struct buf *out, const char *rule, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        buf_append_format(out, " %s=%s", rule, name != NULL ? name : "");
    }
}

static void append_keys(struct buf *out, const json_t *user, bool is_plain)
{
    const char *patterns = cluster_text(user, "keys");
    buf_append_text(out, patterns[0] != '\0' ? patterns : "-");
    append_rules(out, "keyspace", json_object_get(user, "keyspaces"));
    buf_append_text(out, has_no_keyspace(user) ? " resetkeyspaces" : "");
    buf_append_text(out, cluster_truth(user, "cluster_commands") ? " clustercommands" : "");
    const char *channels = cluster_text(user, "channels");
    if (!is_plain && channels[0] != '\0') {
        buf_append_format(out, " %s", channels);
    }
}

static void append_cell(struct buf *out, const json_t *user, const char *field, bool is_plain)
{
    if (strcmp(field, "enabled") == 0) {
        buf_append_text(out, cluster_truth(user, field) ? "on" : "off");
    } else if (strcmp(field, "passwords") == 0 && cluster_truth(user, "nopass")) {
        buf_append_text(out, "nopass");
    } else if (strcmp(field, "keys") == 0) {
        append_keys(out, user, is_plain);
    } else if (strcmp(field, "commands") == 0) {
        append_commands(out, user);
    } else {
        table_append_field(out, user, field);
    }
    if (strcmp(field, "passwords") == 0) {
        append_rules(out, "cert", json_object_get(user, "certificates"));
    }
}

/* Prints the row of `user`, or the column titles if it is NULL. */
static void print_user(const struct cluster_client *client, const json_t *user)
{
    static const struct table_column columns[] = {{"name", "NAME", -16},
                                                  {"enabled", "STATE", -5},
                                                  {"passwords", "PASSWORDS", -9},
                                                  {"level", "LEVEL", -12},
                                                  {"keys", "KEYS", -20},
                                                  {"commands", "COMMANDS", 0},
                                                  {0}};
    struct buf row = {0};
    table_append_row(&row, &(struct table){columns, append_cell, NULL}, user,
                     client->output == CLI_PLAIN);
    terminal_write(client->out, buf_bytes(&row), TERMINAL_MESSAGE);
    buf_deinit(&row);
}

/* Appends the space-separated rules in `text` to `rules`. Returns an error message, or NULL on
 * success. */
static const char *add_rules(json_t *rules, const char *text)
{
    for (text += strspn(text, " "); *text != '\0'; text += strspn(text, " ")) {
        const size_t size = strcspn(text, " ");
        if (text[0] == '>' || text[0] == '<') {
            return "everybody on this machine can read a command line: choose another password, "
                   "and give it with --password-stdin";
        }
        if (json_array_append_new(rules, json_stringn(text, size)) != 0) {
            return "rules must be UTF-8";
        }
        text += size;
    }
    return NULL;
}

/* Returns an error message, or NULL on success. */
static const char *add_password(json_t *rules, struct bytes password)
{
    json_t *rule = json_sprintf(">%.*s", (int)password.size, (const char *)password.data);
    return json_array_append_new(rules, rule) == 0 ? NULL : "a password must be UTF-8 or UTF-16";
}

/* Appends rules that replace the user's passwords by those read from `in`. Returns an error
 * message, or NULL on success. */
static const char *add_passwords(const struct cluster_client *client, json_t *rules, FILE *in)
{
    const char *const none = "--password-stdin wants a password on each line, and at least one";
    (void)json_array_append_new(rules, json_string("resetpass"));
    if (isatty(fileno(in)) != 0) {
        const char *typed = getpass("New password: ");
        return typed != NULL && typed[0] != '\0' ? add_password(rules, bytes_of_text(typed)) : none;
    }
    struct text_reader reader = {.file = in};
    struct buf password = {0};
    const char *mistake = none;
    while ((mistake == NULL || mistake == none) && text_reader_secret(&reader, &password)) {
        mistake = add_password(rules, buf_bytes(&password));
        const char *doubt = text_secret_warning(buf_bytes(&password));
        if (doubt != NULL) {
            cluster_error(client, "warning: line %zu: %s", reader.line_number, doubt);
        }
    }
    buf_deinit(&password);
    return reader.problem != NULL ? reader.problem : mistake;
}

/* Prints a note if the user cannot log in, or has no commands or no keyspace. */
static void explain_limits(const struct cluster_client *client, const json_t *user)
{
    const char *name = cluster_text(user, "name");
    if (!cluster_truth(user, "enabled")) {
        cluster_error(client, "note: %s cannot log in: it is off; the rule `on` enables it", name);
    } else if (!cluster_truth(user, "nopass") && cluster_number(user, "passwords") == 0 &&
               json_object_get(user, "certificates") == NULL) {
        cluster_error(client, "note: %s cannot log in: it has no password; see --password-stdin",
                      name);
    }
    if (strchr(cluster_text(user, "commands"), '+') == NULL &&
        json_array_size(json_object_get(user, "selectors")) == 0) {
        cluster_error(client, "note: %s has no commands; grant some, as with `~* +@read`", name);
    } else if (has_no_keyspace(user)) {
        cluster_error(client, "note: %s has no keyspace; grant one with `keyspace=NAME`", name);
    }
}

static bool switches_off(const json_t *body)
{
    const json_t *rules = json_object_get(body, "rules");
    bool is_off = false;
    for (size_t i = 0; i < json_array_size(rules); i++) {
        is_off |=
            bytes_equal_word(bytes_of_text(json_string_value(json_array_get(rules, i))), "OFF");
    }
    return is_off;
}

/* Changes the user, taking ownership of `body`, or deletes the user if `body` is NULL. */
static enum cli_exit change(const struct cluster_client *client, const char *name, json_t *body)
{
    const bool deletes = body == NULL;
    char path[128];
    const bool is_meant_off = switches_off(body);
    (void)snprintf(path, sizeof path, USERS_PATH "/%s", name);
    json_t *answer = NULL;
    const int status = cluster_ask(client, deletes ? "DELETE" : "PATCH", path, body, &answer);
    const enum cli_exit code = status == 200 ? CLI_OK : cluster_error_of(client, status, answer);
    const int64_t version = cluster_number(answer, "version");
    const json_t *user = json_object_get(answer, "user"); /* Absent after a deletion. */
    if (code == CLI_OK && client->output == CLI_JSON) {
        (void)fprintf(client->out, "{\"name\": \"%s\", \"version\": %llu}\n", name,
                      (unsigned long long)version);
    } else if (code == CLI_OK && client->output == CLI_TABLE) {
        (void)fprintf(client->out, "user %s is %s\n", name, deletes ? "deleted" : "set");
    }
    if (user != NULL && !is_meant_off) {
        explain_limits(client, user);
    }
    json_decref(answer);
    return code;
}

enum cli_exit user_list(const struct cluster_client *client)
{
    json_t *json = cluster_get(client, USERS_PATH, "users");
    if (json == NULL) {
        return CLI_ERROR;
    }
    const json_t *users = json_object_get(json, "users");
    if (client->output == CLI_JSON) {
        cluster_print_json(json, client->out);
    } else {
        print_user(client, NULL);
    }
    for (size_t i = 0; client->output != CLI_JSON && i < json_array_size(users); i++) {
        print_user(client, json_array_get(users, i));
    }
    json_decref(json);
    return CLI_OK;
}

enum cli_exit user_set(const struct cluster_client *client,
                       const char *name,
                       const char *const *texts,
                       size_t count,
                       FILE *passwords)
{
    json_t *rules = json_array();
    const char *mistake = NULL;
    for (size_t i = 0; i < count && mistake == NULL; i++) {
        mistake = add_rules(rules, texts[i]);
    }
    if (mistake == NULL && passwords != NULL) {
        mistake = add_passwords(client, rules, passwords);
    }
    json_t *body = json_object();
    if (json_object_set_new(body, "rules", rules) != 0 || mistake != NULL) {
        cluster_error(client, "%s", mistake != NULL ? mistake : "out of memory");
        json_decref(body);
        return CLI_USAGE;
    }
    return change(client, name, body);
}

enum cli_exit user_delete(const struct cluster_client *client, const char *name)
{
    return change(client, name, NULL);
}

bool user_default_is_open(const struct cluster_client *client)
{
    json_t *answer = NULL;
    credentials_go_anonymous(true);
    const int status = cluster_ask(client, "GET", "/status", NULL, &answer);
    credentials_go_anonymous(false);
    json_decref(answer);
    if (status != 200 && status != 401 && status != 403) { /* 403: admitted, but without INFO. */
        cluster_error(client, "no node says whether it needs a login, so it counts as open");
    }
    return status != 401;
}
