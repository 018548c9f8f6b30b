#include "cli/import/users.h"

#include "base/err.h"
#include "base/os/percent.h"
#include "cli/admin/user.h"
#include "cli/connect/credentials.h"
#include "cli/import/redis/connection.h"
#include "cli/text/plural.h"
#include "cli/text/terminal.h"
#include "cli/text/text_file.h"

#define USERS_PATH       "/v1/cluster/users"
#define CLUSTER_COMMANDS "clustercommands"
#define FILE_SIZE_MAX    ((size_t)4 * 1024 * 1024)

static const char GAINS_TEXT[] =
    "a selector has other databases than the user, and keyspace rules apply to both";

/* ---- reading ---- */

/* Returns the next word, or empty bytes at the end of the line. */
static struct bytes take_word(struct bytes *line)
{
    size_t start = 0;
    while (start < line->size && (line->data[start] == ' ' || line->data[start] == '\t')) {
        start++;
    }
    size_t end = start;
    while (end < line->size && line->data[end] != ' ' && line->data[end] != '\t') {
        end++;
    }
    const struct bytes word = bytes_of(line->data + start, end - start);
    *line = bytes_of(line->data + end, line->size - end);
    return word;
}

/* Returns false if the rule is not UTF-8. */
static bool add_rule(json_t *rules, const char *prefix, struct bytes rule)
{
    return json_array_append_new(
               rules, json_sprintf("%s%.*s", prefix, (int)rule.size, (const char *)rule.data)) == 0;
}

static void add_text(json_t *rules, const char *rule)
{
    (void)json_array_append_new(rules, json_string(rule));
}

static bool has_rule(const json_t *rules, const char *rule)
{
    for (size_t i = 0; i < json_array_size(rules); i++) {
        if (strcmp(json_string_value(json_array_get(rules, i)), rule) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns whether the user may run SELECT after this rule. `before` is whether it could before. */
static bool may_select_after(struct bytes rule, bool before)
{
    static const char *const NAMES[] = {"SELECT", "@ALL", "@CONNECTION", "@FAST"};
    const bool is_signed = rule.data[0] == '+' || rule.data[0] == '-';
    for (size_t i = 0; is_signed && i < sizeof NAMES / sizeof NAMES[0]; i++) {
        if (bytes_equal_word(bytes_of(rule.data + 1, rule.size - 1), NAMES[i])) {
            return rule.data[0] == '+';
        }
    }
    const bool clears = bytes_equal_word(rule, "NOCOMMANDS") || bytes_equal_word(rule, "RESET");
    return bytes_equal_word(rule, "ALLCOMMANDS") || (before && !clears);
}

/* The user's own rules, or those of one selector. */
struct rule_set {
    json_t *databases; /* Owned: the translated rules for databases; empty = all. */
    bool may_select;
};

/* Returns false if the rule is not UTF-8. */
static bool take_rule(struct rule_set *set, json_t *rules, struct bytes rule)
{
    const bool lists_databases = rule.size > 3 && bytes_equal_word(bytes_of(rule.data, 3), "DB=");
    const bool limits = lists_databases || bytes_equal_word(rule, "RESETDBS");
    const bool resets = bytes_equal_word(rule, "RESET");
    set->may_select = may_select_after(rule, set->may_select);
    if (!limits && !resets && !bytes_equal_word(rule, "ALLDBS")) {
        return add_rule(rules, "", rule);
    }
    (void)json_array_clear(set->databases);
    if (resets) {
        add_text(rules, "reset");
        add_text(rules, "resetchannels");
    } else if (limits) {
        add_text(set->databases, "resetkeyspaces");
    }
    bool is_text = true;
    for (struct bytes list = bytes_of(rule.data + 3, rule.size - 3);
         lists_databases && list.size > 0;) {
        is_text = add_rule(set->databases, "keyspace=", resp_info_take(&list, ',')) && is_text;
    }
    return is_text;
}

/* Valkey denies these commands to a user who is limited to some databases. */
static void end_set(const struct rule_set *set, json_t *rules)
{
    if (json_array_size(set->databases) > 0) {
        add_text(rules, "-flushall");
        add_text(rules, "-swapdb");
    }
}

/* Consumes the selector that begins with `word` from the line. Returns false if it is not UTF-8. */
static bool take_selector(struct rule_set *set,
                          json_t *rules,
                          struct bytes word,
                          struct bytes *line)
{
    bool is_text = true;
    add_text(rules, "(");
    for (size_t start = 1; word.size > 0; start = 0, word = take_word(line)) {
        const bool is_last = word.data[word.size - 1] == ')';
        const struct bytes rule = bytes_of(word.data + start, word.size - start - is_last);
        is_text = (rule.size == 0 || take_rule(set, rules, rule)) && is_text;
        if (is_last) {
            end_set(set, rules);
            add_text(rules, ")");
            break;
        }
    }
    return is_text;
}

/* Fills user.rules. In Quorate, a user's keyspace rules also apply to its selectors; user.gains or
 * user.loses is set if that changes a selector's databases. Returns false if the line is not
 * UTF-8. */
static bool translate_rules(struct bytes line, json_t *user)
{
    json_t *rules = json_object_get(user, "rules");
    json_t *of_selectors = json_array();
    struct rule_set own = {.databases = json_array()};
    bool may_select = false;
    bool is_text = true;
    for (struct bytes word = take_word(&line); word.size > 0; word = take_word(&line)) {
        if (word.data[0] != '(') {
            is_text = take_rule(&own, rules, word) && is_text;
            continue;
        }
        struct rule_set selector = {.databases = json_array()};
        is_text = take_selector(&selector, rules, word, &line) && is_text;
        may_select = may_select || selector.may_select;
        (void)json_array_append_new(of_selectors, selector.databases);
    }
    for (size_t i = 0; i < json_array_size(of_selectors); i++) {
        const json_t *databases = json_array_get(of_selectors, i);
        if (!json_equal(databases, own.databases)) {
            (void)json_object_set_new(user, json_array_size(databases) > 0 ? "gains" : "loses",
                                      json_true());
        }
    }
    end_set(&own, rules);
    if (!may_select && !own.may_select) {
        /* Without SELECT, a Redis user reaches at most database 0. Quorate's HTTP API needs no
         * SELECT, so that limit is made explicit. */
        const bool has_zero =
            json_array_size(own.databases) == 0 || has_rule(own.databases, "keyspace=0");
        (void)take_rule(&own, rules, bytes_of_text(has_zero ? "db=0" : "resetdbs"));
    }
    if (json_array_size(own.databases) > 0) {
        (void)json_array_extend(rules, own.databases);
        add_text(rules, CLUSTER_COMMANDS);
    }
    json_decref(own.databases);
    json_decref(of_selectors);
    return is_text;
}

/* Adds {"rules": [...]} to `users` under the user's name. Returns NULL, or what is wrong with the
 * line. */
static const char *read_line(struct bytes line, json_t *users)
{
    const struct bytes first = take_word(&line);
    const struct bytes name = take_word(&line);
    if (first.size == 0 || first.data[0] == '#') {
        return NULL;
    }
    if (!bytes_equal_word(first, "USER") || name.size == 0) {
        return "it does not begin with `user` and a name";
    }
    if (json_object_getn(users, (const char *)name.data, name.size) != NULL) {
        return "an earlier line has the same user";
    }
    /* A node of release 0.7.0 leaves all channels to a user after `reset`. */
    json_t *user = json_pack("{s[ss]}", "rules", "reset", "resetchannels");
    const bool is_text = translate_rules(line, user) &&
                         json_object_setn(users, (const char *)name.data, name.size, user) == 0;
    json_decref(user);
    return is_text ? NULL : "it is not UTF-8";
}

/* On failure returns NULL, after printing an error that never quotes the text, which holds
 * passwords. */
static json_t *read_users(const struct cluster_client *client,
                          const char *source,
                          struct bytes text)
{
    json_t *users = json_object();
    for (size_t number = 1; text.size > 0; number++) {
        const char *problem = read_line(resp_info_take(&text, '\n'), users);
        if (problem != NULL) {
            cluster_error(client, "%s, line %zu: %s; nothing was imported", source, number,
                          problem);
            json_decref(users);
            return NULL;
        }
    }
    if (json_object_size(users) == 0) {
        cluster_error(client, "%s has no users", source);
        json_decref(users);
        return NULL;
    }
    return users;
}

/* ---- forecasting ---- */

static void add_name(json_t *sentences, const char *sentence, const char *name)
{
    if (json_object_get(sentences, sentence) == NULL) {
        (void)json_object_set_new(sentences, sentence, json_array());
    }
    char printed[IMPORT_EXAMPLE_SIZE];
    import_print_key(bytes_of_text(name), printed);
    add_text(json_object_get(sentences, sentence), printed);
}

static void add_losses(json_t *warnings,
                       const char *name,
                       const json_t *user,
                       const struct user_preview *preview)
{
    if (cluster_truth(user, "loses")) {
        add_name(warnings,
                 "the selectors of these users had all databases, and get only their user's", name);
    }
    if (preview->loses_commands) {
        add_name(warnings,
                 "these users lack some keys, so SCAN and KEYS need a prefix that they have, and "
                 "they lose RANDOMKEY, MONITOR and the flushes",
                 name);
    }
    if (preview->loses_notifications) {
        add_name(warnings,
                 "these users lack some keys, so they can subscribe to notifications only by "
                 "__keyspace@N__: and a prefix that they have, unless they get %R~*",
                 name);
    }
}

void import_users_forecast(struct users_forecast *forecast,
                           const struct import_preview *preview,
                           struct bytes line)
{
    json_t *users = json_object();
    const char *refusal = read_line(line, users);
    void *only = json_object_iter(users);
    const char *name = only != NULL ? json_object_iter_key(only) : "?";
    const json_t *user = json_object_iter_value(only);
    const json_t *rules = json_object_get(user, "rules");
    const struct user_preview seen =
        refusal == NULL ? preview->user(name, rules) : (struct user_preview){.refusal = refusal};
    refusal = cluster_truth(user, "gains") ? GAINS_TEXT : seen.refusal;
    forecast->count++;
    forecast->size += seen.size;
    if (refusal != NULL) {
        char sentence[IMPORT_ERROR_SIZE];
        (void)snprintf(sentence, sizeof sentence, "these users would be refused (%s)", refusal);
        add_name(forecast->blockers, sentence, name);
    } else if (strcmp(name, "default") != 0 || !has_rule(rules, "nopass")) {
        add_name(forecast->warnings,
                 "these users are not copied with the keys, but by `quorate import users`", name);
    }
    add_losses(forecast->warnings, name, user, &seen);
    json_decref(users);
}

void import_append_names(struct buf *out, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        buf_append_text(out, i > 0 ? ", " : "");
        if (json_is_string(name)) {
            buf_append_text(out, json_string_value(name));
        } else {
            buf_append_format(out, "%lld", (long long)json_integer_value(name));
        }
    }
}

/* ---- writing ---- */

struct importing {
    const struct cluster_client *client;
    const json_t *existing; /* The users as the cluster lists them. */
    const struct import_preview *preview;
    bool replaces;
    json_t *result;   /* Arrays of names: "imported", "kept" and "refused". */
    json_t *warnings; /* As in struct users_forecast. */
};

/* The user `default` counts as existing only if it has been restricted. */
static bool exists(const json_t *existing, const char *name)
{
    const json_t *user = cluster_find_text(existing, "name", name);
    return user != NULL &&
           (strcmp(name, "default") != 0 || !cluster_truth(user, "enabled") ||
            !cluster_truth(user, "nopass") || !cluster_field_is(user, "keys", "~*") ||
            !cluster_field_is(user, "commands", "+@all") ||
            !cluster_field_is(user, "channels", "&*") ||
            json_is_array(json_object_get(user, "keyspaces")));
}

static bool names_channels(const json_t *rules)
{
    for (size_t i = 2; i < json_array_size(rules); i++) {
        const char *rule = json_string_value(json_array_get(rules, i));
        if (rule[0] == '&' || strcasestr(rule, "channels") != NULL) {
            return true;
        }
    }
    return false;
}

/* Sends the user's rules, with the results of cluster_ask. */
static int send_rules(const struct cluster_client *client,
                      const char *path,
                      const json_t *user,
                      json_t **out_answer)
{
    if (cluster_truth(user, "gains")) {
        *out_answer = json_pack("{ss}", "message", GAINS_TEXT);
        return 400;
    }
    return cluster_ask(client, "PATCH", path,
                       json_pack("{sO}", "rules", json_object_get(user, "rules")), out_answer);
}

static bool set_user(const struct cluster_client *client, const char *name, json_t *body)
{
    struct buf path = {0};
    struct buf line = {0};
    char printed[IMPORT_EXAMPLE_SIZE];
    buf_append_text(&path, USERS_PATH "/");
    percent_encode(&path, bytes_of_text(name), "");
    buf_append_uint(&path, 0, 1);
    json_t *answer = NULL;
    import_print_key(bytes_of_text(name), printed);
    const int status = send_rules(client, (const char *)buf_bytes(&path).data, body, &answer);
    if (status != 200) {
        const bool has_detail = json_string_length(json_object_get(answer, "detail")) > 0;
        buf_append_format(&line, "quorate %s: user %s is not imported: %s%s\n", client->command,
                          printed,
                          cluster_text(answer, status == 409 && has_detail ? "detail" : "message"),
                          credentials_hint(status));
        terminal_write(client->errors, buf_bytes(&line), TERMINAL_MESSAGE);
    } else if (!names_channels(json_object_get(body, "rules"))) {
        cluster_error(client, "note: user %s has no rule for channels, and so gets none", printed);
    }
    json_decref(answer);
    buf_deinit(&path);
    buf_deinit(&line);
    return status == 200;
}

static void import_one(const struct importing *importing, const char *name, json_t *body)
{
    const char *outcome = "kept";
    if (importing->replaces || !exists(importing->existing, name)) {
        outcome = set_user(importing->client, name, body) ? "imported" : "refused";
    } else {
        cluster_error(importing->client, "user %s exists here, and is kept; see --replace", name);
    }
    if (strcmp(outcome, "imported") == 0) {
        const struct user_preview seen =
            importing->preview->user(name, json_object_get(body, "rules"));
        add_losses(importing->warnings, name, body, &seen);
    }
    (void)json_array_append_new(json_object_get(importing->result, outcome), json_string(name));
}

/* Returns the round, from 0 to 2, in which to import a user. `default` and the user that this
 * command logs in as come last, because changing them may end the command's access. */
static int turn_of(const char *name)
{
    struct bytes login[3];
    if (credentials_command(login) && bytes_equal(login[1], bytes_of_text(name))) {
        return 2;
    }
    return strcmp(name, "default") == 0 ? 1 : 0;
}

static void print_warnings(const struct cluster_client *client, json_t *warnings)
{
    for (void *at = json_object_iter(warnings); at != NULL;
         at = json_object_iter_next(warnings, at)) {
        struct buf line = {0};
        buf_append_format(&line, "quorate %s: warning: %s: ", client->command,
                          json_object_iter_key(at));
        import_append_names(&line, json_object_iter_value(at));
        buf_append_text(&line, "\n");
        terminal_write(client->errors, buf_bytes(&line), TERMINAL_MESSAGE);
        buf_deinit(&line);
    }
}

static enum cli_exit report(const struct cluster_client *client, const json_t *result)
{
    const size_t imported = json_array_size(json_object_get(result, "imported"));
    const size_t kept = json_array_size(json_object_get(result, "kept"));
    const size_t refused = json_array_size(json_object_get(result, "refused"));
    if (client->output == CLI_JSON) {
        cluster_print_json(result, client->out);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "imported\t%zu\nkept\t%zu\nrefused\t%zu\n", imported, kept,
                      refused);
    } else {
        (void)fprintf(client->out, "imported %zu %s; %zu %s there already, %zu %s refused\n",
                      imported, plural(imported, "user", "users"), kept,
                      plural(kept, "was", "were"), refused, plural(refused, "was", "were"));
    }
    if (user_default_is_open(client)) {
        cluster_error(client, "warning: the cluster is open to all: the user default needs no "
                              "password");
    }
    return refused == 0 ? CLI_OK : CLI_ERROR;
}

static enum cli_exit import_text(const struct cluster_client *client,
                                 const char *source,
                                 struct bytes text,
                                 const struct import_preview *preview,
                                 bool replaces)
{
    json_t *users = read_users(client, source, text);
    json_t *listing = users != NULL ? cluster_get(client, USERS_PATH, "users") : NULL;
    const struct importing importing = {
        .client = client,
        .existing = json_object_get(listing, "users"),
        .preview = preview,
        .replaces = replaces,
        .warnings = json_object(),
        .result = json_pack("{s[] s[] s[]}", "imported", "kept", "refused")};
    for (int turn = 0; turn <= 2 && listing != NULL; turn++) {
        for (void *at = json_object_iter(users); at != NULL;
             at = json_object_iter_next(users, at)) {
            if (turn_of(json_object_iter_key(at)) == turn) {
                import_one(&importing, json_object_iter_key(at), json_object_iter_value(at));
            }
        }
    }
    print_warnings(client, importing.warnings);
    json_decref(importing.warnings);
    const enum cli_exit code = listing != NULL ? report(client, importing.result) : CLI_ERROR;
    json_decref(importing.result);
    json_decref(listing);
    json_decref(users);
    return code;
}

/* ---- sources ---- */

enum cli_exit import_users_of_file(const struct cluster_client *client,
                                   const char *path,
                                   const struct import_preview *preview,
                                   bool replaces)
{
    struct buf text = {0};
    char error[600];
    enum cli_exit code = CLI_ERROR;
    if (text_file_read(path, FILE_SIZE_MAX, &text, error, sizeof error)) {
        code = import_text(client, path, buf_bytes(&text), preview, replaces);
    } else {
        cluster_error(client, "%s%s", error,
                      strchr(path, ':') != NULL ? "; a server is named as redis://HOST:PORT" : "");
    }
    buf_deinit(&text);
    return code;
}

/* Appends the lines of ACL LIST. Returns false on failure, with redis->source.error set. */
static bool list_users(struct redis *redis, struct buf *out)
{
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    if (redis_try(redis, "INFO") == Q_OK &&
        resp_info_cluster_id(redis_reply(redis)->bytes, cluster_id)) {
        (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                       "%.300s is a node of Quorate, whose hashes are salted; use a backup and "
                       "`quorate restore --users-only`",
                       redis->address);
        return false;
    }
    if (redis_query(redis, "ACL LIST") != Q_OK) {
        return false;
    }
    for (size_t i = 1; i < redis->connection->item_count; i++) {
        buf_append(out, redis->connection->items[i].bytes);
        buf_append_text(out, "\n");
    }
    return true;
}

enum cli_exit import_users_of_server(const struct cluster_client *client,
                                     const struct import_redis_options *server,
                                     const struct import_preview *preview,
                                     bool replaces)
{
    char error[IMPORT_ERROR_SIZE];
    struct buf text = {0};
    enum cli_exit code = CLI_ERROR;
    struct redis *redis = redis_connect(server, error);
    if (redis != NULL && list_users(redis, &text)) {
        code = import_text(client, server->address, buf_bytes(&text), preview, replaces);
    } else {
        cluster_error(client, "%s", redis != NULL ? redis->source.error : error);
    }
    redis_free(redis);
    buf_deinit(&text);
    return code;
}
