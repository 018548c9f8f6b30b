#include "front/acl/http_access.h"

#include "base/base64.h"
#include "base/err.h"
#include "front/acl/directory.h"
#include "front/http/http_answer.h"
#include "front/http/keys/http_options.h"

static const char scheme[] = "BASIC ";

static bool refuse_login(struct http_session *http, const char *message)
{
    buf_append_text(&http->headers, "WWW-Authenticate: Basic realm=\"quorate\"\r\n");
    http_answer_error(http, 401, "unauthorized", message, bytes_of(NULL, 0));
    return false;
}

static bool forbid(struct http_session *http, const char *message, struct bytes detail)
{
    http_answer_error(http, 403, "forbidden", message, detail);
    return false;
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
        http_answer_error(http, 503, "busy", LOGIN_BUSY_TEXT, bytes_of(NULL, 0));
        return false;
    }
    return err == Q_OK || refuse_login(http, "invalid username-password pair or user is disabled");
}

/* A node without a map has no keys and no users; what it waits for it tells anybody. */
static bool admits_without_map(struct http_session *http, enum http_need need)
{
    if (need == HTTP_NEED_INFO) {
        return true;
    }
    if (need != HTTP_NEED_KEYS || !session_awaits_map(http->session)) {
        struct node_status status;
        node_status(http->session->front->node, &status);
        http_answer_error(http, 503, "not_ready", "this node does not know its cluster yet",
                          bytes_of_text(status.waiting_for));
    }
    return false;
}

static bool may_run(struct http_session *http, const char *command)
{
    return user_may_run(session_user(http->session), command) ||
           forbid(http, "this user has no permissions to run the command that this stands for",
                  bytes_of_text(command));
}

/* One that is not known here is for those who may do everything. */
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

bool http_access_admits(struct http_session *http, enum http_need need)
{
    struct session *session = http->session;
    session->login.user = NULL; /* Each request says whose it is: a proxy sends those of many. */
    if (!session->front->checks_access || need == HTTP_NEED_NOTHING) {
        login_cancel(session); /* The last user may have gone while this request was held. */
        return true;
    }
    if (!session->front->directory->has_map) {
        return admits_without_map(http, need);
    }
    struct bytes header;
    if (http_header_find(&http->request, "AUTHORIZATION", &header) && !log_in(http, header)) {
        return false;
    }
    const struct user *user = session_user(session);
    if (user == NULL) {
        return refuse_login(http, "authentication required: send user and password (Basic)");
    }
    if (need == HTTP_NEED_ADMIN && !user->is_admin) {
        return forbid(http, "this user has no permissions for administration",
                      bytes_of_text("@admin"));
    }
    return need != HTTP_NEED_INFO || user->is_admin || may_run(http, "info");
}

bool http_access_has_key(struct http_session *http, enum op op, struct bytes key)
{
    if (!http->session->front->checks_access) {
        return true;
    }
    return may_run(http, command_of(op)) &&
           (user_has_key(session_user(http->session), key) ||
            forbid(http, "this user has no permissions to access the key", key));
}

bool http_access_has_prefix(struct http_session *http, const char *command)
{
    if (!http->session->front->checks_access) {
        return true;
    }
    struct buf prefix = {0};
    (void)http_query_text(http, "prefix", &prefix); /* A malformed one stays empty: all keys. */
    const bool has_it =
        may_run(http, command) &&
        (user_has_prefix(session_user(http->session), buf_bytes(&prefix)) ||
         forbid(http, "this user has no permissions to access all keys of the prefix",
                buf_bytes(&prefix)));
    buf_deinit(&prefix);
    return has_it;
}

void http_access_revoke(struct http_session *http)
{
    struct http_errand *errand = http->errand;
    const bool reads = http->is_head || http->request.method == HTTP_METHOD_GET;
    if (http->dialect == &http_native && errand != NULL && reads) {
        http_errand_ended(http);
        errand->abandon(errand);
        http->is_closing = true;
        session_wake(http->session);
    }
}
