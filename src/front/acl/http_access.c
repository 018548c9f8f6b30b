#include "front/acl/http_access.h"

#include "base/err.h"
#include "base/os/binary_text.h"
#include "front/acl/certificate_login.h"
#include "front/acl/directory.h"
#include "front/acl/selectors.h"
#include "front/http/answer.h"
#include "front/http/keys/options.h"

#define CHALLENGE "WWW-Authenticate: Basic realm=\"quorate\"\r\n"

static const char scheme[] = "BASIC ";

static bool refuse_login(struct http_session *http, const char *message)
{
    buf_append_text(&http->headers, CHALLENGE);
    http_turn_away(http, 401, "unauthorized", message, bytes_of(NULL, 0));
    return false;
}

static bool forbid(struct http_session *http, const char *message, struct bytes detail)
{
    http_turn_away(http, 403, "forbidden", message, detail);
    return false;
}

/* Answers 403, and adds an entry to the ACL log. */
static bool deny(struct http_session *http,
                 enum acl_reason reason,
                 const char *message,
                 struct bytes object)
{
    acl_log_add(http->session, session_user(http->session)->record.name, reason, object);
    return forbid(http, message, object);
}

static bool log_in(struct http_session *http, struct bytes header)
{
    uint8_t text[HTTP_HEAD_SIZE_MAX];
    size_t size = 0;
    const size_t skip = sizeof scheme - 1;
    const bool is_basic =
        header.size > skip && bytes_equal_word(bytes_of(header.data, skip), scheme) &&
        base64_decode(bytes_of(header.data + skip, header.size - skip), text, &size);
    const uint8_t *colon = is_basic ? memchr(text, ':', size) : NULL;
    if (colon == NULL) {
        struct buf line = {0};
        buf_append_format(&line, "user=- client=%s protocol=http reason=malformed",
                          http->session->peer);
        audit_write(http->session->front->directory, AUDIT_LOGIN_FAILED, &line);
        return refuse_login(http, "Authorization must be Basic, with user:password in base64");
    }
    const size_t name_size = (size_t)(colon - text);
    const struct bytes name =
        name_size > 0 ? bytes_of(text, name_size) : bytes_of_text(USER_DEFAULT);
    if (!login_prepare(http->session, name, bytes_of(colon + 1, size - name_size - 1))) {
        return false;
    }
    const int err = login_finish(http->session, name);
    if (err == Q_EBUSY) {
        http_turn_away(http, 503, "busy", LOGIN_BUSY_TEXT, bytes_of(NULL, 0));
        return false;
    }
    return err == Q_OK || refuse_login(http, "invalid username-password pair or user is disabled");
}

static bool refuse_anonymous(struct http_session *http)
{
    struct buf reason = {0};
    certificate_login_explain(http->session, &reason);
    buf_trim(&reason, buf_size(&reason) > 0 ? 1 : 0);
    buf_append_text(&http->headers, CHALLENGE);
    http_turn_away(http, 401, "unauthorized",
                   "authentication required: send user and password (Basic)", buf_bytes(&reason));
    buf_deinit(&reason);
    return false;
}

/* A node without a map has no keys and no users. It shows its status only to its initial
 * administrator, or to anybody if it has none. */
static bool admits_without_map(struct http_session *http, enum http_need need)
{
    const bool is_closed = front_awaits_users(http->session->front);
    struct bytes header = {0};
    const bool lacks_login =
        is_closed && !http_header_find(&http->request, "AUTHORIZATION", &header);
    if (lacks_login && http->session->login.certificate == NULL) {
        return refuse_anonymous(http);
    }
    if (need == HTTP_NEED_INFO && !lacks_login) {
        return !is_closed || log_in(http, header);
    }
    if ((need != HTTP_NEED_KEYS && !is_closed) || !session_awaits_map(http->session)) {
        struct node_status status;
        node_status(http->session->front->node, &status);
        http_turn_away(http, 503, "not_ready", "this node does not know its cluster yet",
                       bytes_of_text(status.waiting_for));
    }
    return false;
}

static bool may_run(struct http_session *http, const char *command)
{
    return selectors_may_run(session_user(http->session), command) ||
           deny(http, ACL_REASON_COMMAND,
                "this user has no permissions to run the command that this stands for",
                bytes_of_text(command));
}

/* Returns the Redis command whose permission the operation needs. An unlisted operation needs
 * @all. */
static const char *command_of(enum op op)
{
    static const struct {
        enum op op;
        const char *name;
    } commands[] = {{OP_GET, "get"},       {OP_SET, "set"},       {OP_DEL, "del"},
                    {OP_APPEND, "append"}, {OP_INCRBY, "incrby"}, {OP_INSPECT, "q.inspect"}};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (commands[i].op == op) {
            return commands[i].name;
        }
    }
    return "@all";
}

static bool forbid_administration(struct http_session *http, const struct user *user)
{
    audit_request_denied(http);
    return forbid(
        http,
        user->has_all_keyspaces
            ? "this user has no permissions for administration"
            : "this user has no permissions for administration: it is limited to keyspaces",
        bytes_of_text("@admin"));
}

/* Counts the request for its user, within the user's limits. */
static bool admits_usage(struct http_session *http)
{
    struct session *session = http->session;
    if (!usage_bind(session)) {
        char text[USAGE_REFUSAL_SIZE];
        http->close_after = true;
        http_turn_away(http, 503, "busy", usage_refusal(session, text), bytes_of(NULL, 0));
        return false;
    }
    if (!http->is_counted && usage_admits(&session->meter)) {
        http->is_counted = true;
        session->meter.counts[USAGE_REQUESTS]++;
    } else if (!http->is_counted && http->is_overflow) {
        /* These few connections must stay free for the other users. */
        usage_unbind(session);
        session->front->overflow_refused++;
        http_turn_away(http, 503, "busy", "the port is full, and this user is above its maxrate",
                       bytes_of(NULL, 0));
    }
    return http->is_counted;
}

static bool admits(struct http_session *http, enum http_need need)
{
    struct session *session = http->session;
    struct bytes header;
    /* A browser shows its certificate on behalf of any page. */
    session->login.ignores_certificate =
        session->login.certificate != NULL && http_header_find(&http->request, "ORIGIN", &header);
    certificate_login_resume(session); /* Each request logs in anew: a proxy may serve many. */
    if (!session->front->checks_access || need == HTTP_NEED_NOTHING) {
        /* The last user may have been deleted while this request was held. */
        login_cancel(session);
        return need == HTTP_NEED_NOTHING || admits_usage(http);
    }
    if (!session->front->directory->has_map) {
        return admits_without_map(http, need);
    }
    if (http_header_find(&http->request, "AUTHORIZATION", &header) && !log_in(http, header)) {
        return false;
    }
    const struct user *user = session_user(session);
    if (user == NULL) {
        return refuse_anonymous(http);
    }
    if (!admits_usage(http)) {
        return false;
    }
    if ((need == HTTP_NEED_ADMIN && !user->is_admin) ||
        (need == HTTP_NEED_BACKUP && !user->may_back_up) ||
        ((need == HTTP_NEED_FULL_BACKUP || need == HTTP_NEED_ARCHIVER) &&
         !(user->may_back_up && user->has_all_keyspaces))) {
        return forbid_administration(http, user);
    }
    return need != HTTP_NEED_INFO || user->may_back_up || may_run(http, "info");
}

static bool is_reading(const struct http_session *http)
{
    return http->is_head || http->request.method == HTTP_METHOD_GET;
}

/* These requests may contain passwords, so user_change.c logs them instead, with passwords
 * masked. */
static bool is_about_users(const struct http_session *http)
{
    return bytes_starts_with(http->request.path, "/v1/cluster/user");
}

bool http_access_admits(struct http_session *http, enum http_need need)
{
    if (!admits(http, need)) {
        return false;
    }
    if ((need == HTTP_NEED_ADMIN || need == HTTP_NEED_FULL_BACKUP) && !is_reading(http) &&
        !is_about_users(http)) {
        audit_request_begin(http, AUDIT_ADMIN_REQUEST);
    } else if (need == HTTP_NEED_BACKUP && http->request.method == HTTP_METHOD_POST) {
        audit_request_begin(http, AUDIT_BACKUP_REQUEST);
    }
    return true;
}

bool http_access_has_password(struct http_session *http,
                              const char *error,
                              const char *message,
                              struct bytes detail)
{
    struct session *session = http->session;
    const struct front *front = session->front;
    struct bytes header;
    if (front->checks_access && http_header_find(&http->request, "AUTHORIZATION", &header)) {
        /* Until it has users, a closed node accepts only its administrator's password anyway. */
        if (front_awaits_users(front)) {
            return true;
        }
        if (!admits(http, HTTP_NEED_KEYS)) {
            return false;
        }
        if (!session_user(session)->record.takes_any_password) {
            return true;
        }
    } else if (front->checks_access && front->directory->anonymous == NULL &&
               (front->directory->has_map || front_awaits_users(front))) {
        return refuse_login(http, message); /* Some clients log in only when challenged. */
    }
    login_cancel(session);
    http_turn_away(http, 403, error, message, detail);
    return false;
}

bool http_access_admits_body(struct http_session *http)
{
    if (http_parser_body_size(&http->parser) <= ANONYMOUS_INPUT_MAX ||
        !session_is_anonymous(http->session) || http->session->login.certified != NULL) {
        return true;
    }
    http_begin_early_answer(http);
    struct bytes header = {0};
    if (!http_parser_header(&http->parser, "AUTHORIZATION", &header)) {
        return refuse_anonymous(http);
    }
    if (!http->session->front->directory->has_map) {
        http_turn_away(http, 503, "not_ready", "this node does not know its cluster yet",
                       bytes_of(NULL, 0));
        return false;
    }
    return log_in(http, header);
}

bool http_access_admits_dialect(struct http_session *http)
{
    if (!front_guards_dialects(http->session->front)) {
        return admits(http, HTTP_NEED_NOTHING) && admits_usage(http);
    }
    return admits(http, HTTP_NEED_KEYS) &&
           (session_has_dialect(http->session, http->dialect->keyspace, !is_reading(http)) ||
            forbid(http,
                   is_reading(http)
                       ? "this user needs the keyspace of this port, all keys, and GET"
                       : "this user needs the keyspace of this port, all keys, SET and DEL",
                   bytes_of(NULL, 0)));
}

bool http_access_may_change_view(struct http_session *http)
{
    if (front_guards_dialects(http->session->front) && !session_user(http->session)->is_admin) {
        return forbid_administration(http, session_user(http->session));
    }
    audit_request_begin(http, AUDIT_ADMIN_REQUEST);
    return true;
}

bool http_access_has_keyspace(struct http_session *http,
                              const struct cluster_keyspace *keyspace,
                              struct bytes name)
{
    struct cluster_keyspace missing = {.number = CLUSTER_NUMBER_NONE};
    if (keyspace == NULL && name.size > 0 && cluster_name_set(&missing.name, name) == Q_OK) {
        keyspace = &missing; /* A user with access to that name may learn that it does not exist. */
    }
    return session_has_keyspace(http->session, keyspace) ||
           forbid(http, "this user has no permissions to access the keyspace", name);
}

bool http_access_has_shard(struct http_session *http, group_id group)
{
    if (!http->session->front->checks_access) {
        return true;
    }
    const struct cluster_map *map = node_map(http->session->front->node->ctx);
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    return session_has_keyspace(http->session, keyspace) ||
           forbid(http, "this user has no permissions to access the keyspace of the shard",
                  bytes_of(NULL, 0));
}

bool http_access_has_key(struct http_session *http, enum op op, struct bytes key)
{
    if (!http->session->front->checks_access) {
        return true;
    }
    const enum key_access access = op == OP_SET || op == OP_DEL || op == OP_APPEND
                                       ? KEY_ACCESS_WRITE
                                   : op_writes(op) ? KEY_ACCESS_BOTH
                                                   : KEY_ACCESS_READ;
    return may_run(http, command_of(op)) &&
           (selectors_allow_key(session_user(http->session), command_of(op), key, access) ||
            deny(http, ACL_REASON_KEY, "this user has no permissions to access the key", key));
}

bool http_access_has_prefix(struct http_session *http, const char *command)
{
    if (!http->session->front->checks_access) {
        return true;
    }
    struct buf prefix = {0};
    (void)http_query_text(http, "prefix", &prefix); /* A malformed prefix stays empty: all keys. */
    const bool has_it =
        may_run(http, command) &&
        (selectors_allow_prefix(session_user(http->session), command, buf_bytes(&prefix)) ||
         deny(http, ACL_REASON_KEY, "this user has no permissions to access all keys of the prefix",
              buf_bytes(&prefix)));
    buf_deinit(&prefix);
    return has_it;
}

void http_access_revoke(struct http_session *http)
{
    struct http_task *task = http->task;
    if (!http->is_waiting || http->session->login.change != NULL ||
        (task != NULL && task->outlasts_revocation)) {
        return;
    }
    if (task != NULL) {
        http_task_ended(http);
        task->abandon(task);
    } else {
        router_cancel(http->session->front->node->router, &http->node_request);
        http->is_waiting = false;
    }
    http->is_closing = true;
    session_wake(http->session);
}
