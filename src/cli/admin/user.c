#include "cli/admin/user.h"

#include "cli/terminal.h"
#include "cli/text_file.h"

#include <string.h>
#include <unistd.h>

#define USERS_PATH "/v1/cluster/users"
#define ROW_FORMAT "%-16s %-5s %-9s %-12s %-20s %s\n"

static void print_user(const struct cluster_client *client, const json_t *user)
{
    char count[24];
    char unused[24];
    const char *keys = cluster_field(user, "keys", unused);
    struct buf row = {0};
    buf_append_format(
        &row, client->output == CLI_PLAIN ? "%s\t%s\t%s\t%s\t%s\t%s\n" : ROW_FORMAT,
        cluster_field(user, "name", unused), cluster_truth(user, "enabled") ? "on" : "off",
        cluster_truth(user, "nopass") ? "nopass" : cluster_field(user, "passwords", count),
        cluster_field(user, "level", unused), keys[0] != '\0' ? keys : "-",
        cluster_field(user, "commands", unused));
    terminal_write(client->out, buf_bytes(&row), TERMINAL_MESSAGE);
    buf_deinit(&row);
}

/* NULL, or what is wrong. */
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

/* NULL, or what is wrong. */
static const char *add_password(json_t *rules, struct bytes password)
{
    json_t *rule = json_sprintf(">%.*s", (int)password.size, (const char *)password.data);
    return json_array_append_new(rules, rule) == 0 ? NULL : "a password must be UTF-8 or UTF-16";
}

/* NULL, or what is wrong. */
static const char *add_passwords(json_t *rules, FILE *in)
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
    }
    buf_deinit(&password);
    return reader.problem != NULL ? reader.problem : mistake;
}

/* Takes over `body`; without one the user is deleted. */
static enum cli_exit change(const struct cluster_client *client, const char *name, json_t *body)
{
    const bool deletes = body == NULL;
    char path[128];
    uint64_t unused = 0;
    uint64_t version = 0;
    (void)snprintf(path, sizeof path, USERS_PATH "/%s", name);
    const enum cli_exit code =
        cluster_change(client, deletes ? "DELETE" : "PATCH", path, body, &unused, &version);
    if (code == CLI_OK && client->output == CLI_JSON) {
        (void)fprintf(client->out, "{\"name\": \"%s\", \"version\": %llu}\n", name,
                      (unsigned long long)version);
    } else if (code == CLI_OK && client->output == CLI_TABLE) {
        (void)fprintf(client->out, "user %s is %s\n", name, deletes ? "deleted" : "set");
    }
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
    } else if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, ROW_FORMAT, "NAME", "STATE", "PASSWORDS", "LEVEL", "KEYS",
                      "COMMANDS");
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
        mistake = add_passwords(rules, passwords);
    }
    json_t *body = json_object();
    if (json_object_set_new(body, "rules", rules) != 0 || mistake != NULL) {
        cluster_complain(client, "%s", mistake != NULL ? mistake : "out of memory");
        json_decref(body);
        return CLI_USAGE;
    }
    return change(client, name, body);
}

enum cli_exit user_delete(const struct cluster_client *client, const char *name)
{
    return change(client, name, NULL);
}
