#include "front/acl/http_users.h"

#include "base/err.h"
#include "base/os/binary_text.h"
#include "base/os/heap.h"
#include "front/acl/rules.h"
#include "front/acl/user_change.h"
#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"

struct change_task {
    struct http_task base;
    struct http_session *http;
    struct user_change *change;
};

/* Returns false after answering 404 if the server has no user directory. */
static bool has_directory(struct http_session *http)
{
    if (http->session->front->directory == NULL) {
        http_answer_error(http, 404, "not_found", "this server has no users", bytes_of(NULL, 0));
        return false;
    }
    return true;
}

/* Returns the names of the user's rules with that sign (rules.h). */
static json_t *make_names(const struct cluster_user *user, char sign)
{
    json_t *names = json_array();
    const char *rest = user->keys;
    struct bytes name;
    while (rules_take_pattern(&rest, sign, &name)) {
        if (name.size > 0) {
            http_json_append(names, json_text_of(name));
        }
    }
    return names;
}

static void set_permissions(json_t *json, const struct cluster_user *user)
{
    char patterns[USER_RULES_SIZE];
    rules_print_patterns(user, '~', patterns);
    http_json_set(json, "keys", json_text_of(bytes_of_text(patterns)));
    rules_print_patterns(user, '&', patterns);
    http_json_set(json, "channels", json_text_of(bytes_of_text(patterns)));
    http_json_set(json, "commands", http_json_of_bytes(bytes_of_text(user->commands)));
}

static json_t *make_selectors(const struct cluster_user *user)
{
    json_t *selectors = json_array();
    const char *rest = user->keys;
    struct cluster_user selector;
    while (rules_take_selector(user, &rest, &selector)) {
        json_t *json = json_object();
        set_permissions(json, &selector);
        http_json_append(selectors, json);
    }
    return selectors;
}

static json_t *make_user(const struct cluster_user *user)
{
    json_t *json = json_object();
    http_json_set(json, "name", json_string(user->name));
    http_json_set(json, "enabled", json_boolean(user->is_enabled));
    http_json_set(json, "nopass", json_boolean(user->takes_any_password));
    http_json_set(json, "passwords", json_integer(user->password_count));
    http_json_set(json, "level",
                  json_string(user->level != 0 ? cluster_level_text(user->level) : "default"));
    set_permissions(json, user);
    http_json_set(json, "selectors", make_selectors(user));
    http_json_set(json, "keyspaces",
                  rules_limit_keyspaces(user) ? make_names(user, '=') : json_null());
    if (rules_have_certificates(user)) {
        http_json_set(json, "certificates", make_names(user, '@'));
    }
    if (rules_keep_cluster_commands(user)) {
        http_json_set(json, "cluster_commands", json_true());
    }
    for (enum maximum i = 0; i < MAXIMUM_COUNT; i++) {
        if (rules_maximum(user, i) > 0) {
            http_json_set_count(json, rules_maximum_name(i), rules_maximum(user, i));
        }
    }
    return json;
}

static void answer(struct http_session *http, const struct user_change_outcome *outcome)
{
    const struct bytes none = {0};
    if (outcome->result == Q_EINVAL) {
        http_answer_error(http, 409, "refused", "nothing was done", bytes_of_text(outcome->text));
    } else if (outcome->result == Q_EUNKNOWN) {
        http_answer_error(http, 504, "outcome_unknown", outcome->text, none);
    } else if (outcome->result != Q_OK) {
        http_answer_error(http, 503, "no_quorum", outcome->text, none);
    } else if (http->request.method == HTTP_METHOD_DELETE && outcome->deleted_count == 0) {
        http_answer_error(http, 404, "not_found", "there is no such user: see quorate user list",
                          none);
    } else {
        json_t *json = json_object();
        http_json_set_count(json, "version", outcome->version);
        if (outcome->user != NULL) {
            http_json_set(json, "user", make_user(&outcome->user->record));
        }
        if (http->request.method == HTTP_METHOD_POST) {
            http_json_set(json, "added", json_boolean(!outcome->is_kept));
        }
        http_answer_json(http, 200, json);
    }
}

static void on_done(void *owner, const struct user_change_outcome *outcome)
{
    struct change_task *task = owner;
    http_task_ended(task->http);
    answer(task->http, outcome);
    session_wake(task->http->session);
    heap_free(task);
}

static void abandon(struct http_task *base)
{
    struct change_task *task = LIST_ITEM(base, struct change_task, base);
    user_change_cancel(task->change);
    heap_free(task);
}

static void start(struct http_session *http, struct user_change *change)
{
    struct change_task *task = heap_alloc(sizeof *task);
    *task = (struct change_task){.base.abandon = abandon, .http = http, .change = change};
    http_await(http, &task->base);
    user_change_start(change, on_done, task);
}

void http_users_list(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!has_directory(http)) {
        return;
    }
    const struct directory *directory = http->session->front->directory;
    json_t *users = json_array();
    for (size_t i = 0; i < directory->user_count; i++) {
        http_json_append(users, make_user(&directory->users[i]->record));
    }
    http_answer_json(http, 200, json_pack("{s:o}", "users", users));
}

void http_users_set(struct http_session *http, const struct http_words *words)
{
    if (!has_directory(http) || !http_cluster_may_change(http)) {
        return;
    }
    json_t *json = json_text_load(http->request.body, JSON_REJECT_DUPLICATES);
    const json_t *list = json_object_get(json, "rules");
    struct bytes rules[USER_CHANGE_WORDS_MAX] = {{0}};
    size_t count = 0;
    while (count < USER_CHANGE_WORDS_MAX && json_is_string(json_array_get(list, count))) {
        rules[count] = bytes_of_text(json_string_value(json_array_get(list, count)));
        count++;
    }
    if (json_object_size(json) == 1 && json_is_array(list) && json_array_size(list) == count) {
        start(http, user_change_new_set(http->session, words->at[0], rules, count));
    } else {
        http_answer_error(http, 400, "bad_field",
                          "the body must be {\"rules\": [...]}: at most 1024 rules of ACL SETUSER",
                          bytes_of_text("rules"));
    }
    json_decref(json);
}

void http_users_delete(struct http_session *http, const struct http_words *words)
{
    if (has_directory(http)) {
        start(http, user_change_new_delete(http->session, words->at, 1));
    }
}

json_t *http_users_records(const struct cluster_map *map)
{
    json_t *users = json_array();
    for (size_t i = 0; i < map->user_count; i++) {
        http_json_append(users,
                         json_pack("{s:o, s:o}", "name",
                                   http_json_of_bytes(cluster_map_user_name(map, i)), "record",
                                   json_text_base64(cluster_map_user_records(map, i, i + 1))));
    }
    return users;
}

void http_users_export(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!has_directory(http)) {
        return;
    }
    const struct cluster_map *map = node_map(http->session->front->node->ctx);
    json_t *users = http_users_records(map);
    audit_request_begin(http, AUDIT_BACKUP_REQUEST);
    http_answer_json(http, 200, json_pack("{s:o}", "users", users));
}

static bool read_record(const json_t *json, struct cluster_user *out_user)
{
    const char *name = json_string_value(json_object_get(json, "name"));
    const char *text = json_string_value(json_object_get(json, "record"));
    uint8_t record[2 * USER_RECORD_SIZE_MAX];
    size_t size = 0;
    if (name == NULL || text == NULL || json_object_size(json) != 2 ||
        strlen(text) > sizeof record || !base64_decode(bytes_of_text(text), record, &size)) {
        return false;
    }
    struct reader r = reader_of(bytes_of(record, size));
    cluster_user_read(&r, out_user);
    return reader_is_done(&r) && strcmp(out_user->name, name) == 0;
}

void http_users_import(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!has_directory(http) || !http_cluster_may_change(http)) {
        return;
    }
    json_t *json = json_text_load(http->request.body, JSON_REJECT_DUPLICATES);
    struct cluster_user record;
    if (read_record(json, &record)) {
        start(http, user_change_new_add(http->session, &record));
    } else {
        http_answer_error(http, 400, "bad_field",
                          "the body must be one element of what GET /v1/cluster/user-records lists",
                          bytes_of_text("record"));
    }
    json_decref(json);
}
