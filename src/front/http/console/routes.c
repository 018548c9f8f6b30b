#include "front/http/console/routes.h"

#include "db/command.h"
#include "front/acl/directory.h"
#include "front/acl/selectors.h"
#include "front/http/answer.h"
#include "front/http/console/profile.h"
#include "front/http/origin.h"
#include "node/node_status.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>

static const char without_console[] =
    "<!doctype html><html lang=\"en\"><title>Quorate</title>"
    "<p>This binary was built with QUORATE_CONSOLE=OFF. See <a href=\"status\">/status</a>.\n";

/* --- Files --- */

/* Whether a header such as Accept lists the word, in any letter case. */
static bool lists(const struct http_request *request, const char *header, const char *upper_word)
{
    struct bytes value = {0};
    (void)http_header_find(request, header, &value); /* If absent, `value` stays empty. */
    size_t start = 0;
    for (size_t i = 0; value.size > 0 && i <= value.size; i++) {
        if (i == value.size || strchr(", ;\t", value.data[i]) != NULL) {
            if (bytes_equal_word(bytes_of(value.data + start, i - start), upper_word)) {
                return true;
            }
            start = i + 1;
        }
    }
    return false;
}

/* A Content-Security-Policy cannot name an IPv6 address, and anything but a plain host name could
 * inject directives. */
static bool fits_policy(const char *host)
{
    return host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-")] ==
           '\0';
}

/* The page talks to every member. Once there are users the members' hosts are not public, and the
 * policy names only their ports. */
static void append_members(struct buf *out, const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    const size_t start = buf_size(out);
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        struct client_address addresses[LISTENERS_MAX];
        const size_t count =
            http_origins_of_member(front->node->control, map->nodes[i].id, addresses);
        for (size_t k = 0; k < count; k++) {
            char source[CLIENT_HOST_SIZE + 16];
            const bool is_named = !front->checks_access && fits_policy(addresses[k].host);
            (void)snprintf(source, sizeof source, "%s:%u ", is_named ? addresses[k].host : "*",
                           (unsigned)addresses[k].port);
            const struct bytes all = buf_bytes(out);
            if (memmem(all.data + start, all.size - start, source, strlen(source)) == NULL) {
                buf_append_text(out, source);
            }
        }
    }
}

static void append_policy(struct buf *out, const struct front *front)
{
    buf_append_text(out, "Content-Security-Policy: default-src 'none'; script-src 'self'; "
                         "style-src 'self'; img-src 'self'; connect-src ");
    append_members(out, front);
    if (front->console.lab_port != 0) {
        buf_append_format(out, "http://127.0.0.1:%u ", (unsigned)front->console.lab_port);
    }
    buf_append_text(out, "'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                         "require-trusted-types-for 'script'; trusted-types 'none'\r\n"
                         "Referrer-Policy: strict-origin\r\n"
                         "Cross-Origin-Opener-Policy: same-origin\r\n");
}

bool http_console_serve_file(struct http_session *http)
{
    const struct http_request *request = &http->request;
    const struct front *front = http->session->front;
    const bool is_page = bytes_equal(request->path, bytes_of_text("/"));
    const struct console_file *file = front->console.files;
    if (file == NULL || (request->method != HTTP_METHOD_GET && !http->is_head) ||
        (is_page && !lists(request, "ACCEPT", "TEXT/HTML"))) {
        return false;
    }
    while (file->path != NULL && !bytes_equal(request->path, bytes_of_text(file->path))) {
        file++;
    }
    if (is_page) {
        append_policy(&http->headers, front);
    }
    if (file->path == NULL && is_page) {
        http_answer_as(http, 200, "text/html; charset=utf-8", bytes_of_text(without_console));
    } else if (file->path != NULL && lists(request, "ACCEPT-ENCODING", "GZIP")) {
        buf_append_text(&http->headers, "Content-Encoding: gzip\r\n");
        http_answer_as(http, 200, file->type, bytes_of(file->gzip, file->gzip_size));
    } else if (file->path != NULL) {
        http_answer_as(http, 200, file->type, bytes_of(file->data, file->size));
    }
    return is_page || file->path != NULL;
}

/* --- The session --- */

static bool may_write(const struct user *user)
{
    size_t count = 0;
    const struct command *commands = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        if ((commands[i].flags & COMMAND_WRITE) != 0 && selectors_may_run(user, commands[i].name)) {
            return true;
        }
    }
    return false;
}

static json_t *make_keyspaces(const struct http_session *http)
{
    const struct node_context *ctx = http->session->front->node->ctx;
    json_t *keyspaces = json_array();
    for (size_t i = 0; i < node_keyspace_count(ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(ctx, i);
        if (!keyspace->is_provisional && session_has_keyspace(http->session, keyspace)) {
            http_json_append(keyspaces,
                             json_pack("{s:o,s:s,s:s,s:b,s:o}", "name",
                                       http_json_of_bytes(cluster_name_bytes(&keyspace->name)),
                                       "engine", cluster_engine_text(keyspace->engine), "floor",
                                       cluster_level_text(keyspace->floor), "siblings",
                                       keyspace->keeps_siblings, "number",
                                       keyspace->number != CLUSTER_NUMBER_NONE
                                           ? json_integer(keyspace->number)
                                           : json_null()));
        }
    }
    return keyspaces;
}

void http_console_session(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct front *front = http->session->front;
    const struct user *user = front->checks_access ? session_user(http->session) : NULL;
    const bool is_admin = user == NULL || user->is_admin;
    const char *name = user != NULL ? user->record.name : USER_DEFAULT;
    const char *keys = user != NULL ? user->record.keys : "~*";
    json_t *json = json_object();
    http_json_set(json, "user", http_json_of_bytes(bytes_of_text(name)));
    http_json_set(json, "has_users", json_boolean(user != NULL));
    http_json_set(json, "admin", json_boolean(is_admin));
    http_json_set(
        json, "info",
        json_boolean(user == NULL || user->may_back_up || selectors_may_run(user, "info")));
    http_json_set(json, "write", json_boolean(user == NULL || may_write(user)));
    http_json_set(json, "keys", http_json_of_bytes(bytes_of_text(keys)));
    http_json_set(json, "keyspaces", make_keyspaces(http));
    http_json_set(json, "lab", json_boolean(front->console.lab_port != 0));
    struct node_clock_status clock;
    node_clock_status(front->node, &clock);
    http_json_set_count(json, "unix_ms", clock.now_ms);
    console_profile_add_terms(json, front);
    http_answer_json(http, 200, json);
}

void http_console_lab(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct front_console *console = &http->session->front->console;
    if (console->lab_port == 0) {
        http_answer_error(http, 404, "not_found", "there is a lab only under `quorate dev`",
                          http->request.path);
        return;
    }
    http_answer_json(http, 200,
                     json_pack("{s:o,s:s}", "url",
                               json_sprintf("http://127.0.0.1:%u", (unsigned)console->lab_port),
                               "token", console->lab_token));
}
