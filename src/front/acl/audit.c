#include "front/acl/audit.h"

#include "base/inline.h"
#include "base/os/log.h"
#include "front/acl/directory.h"
#include "front/http/session.h"
#include "front/resp/session.h"
#include "front/subcommand.h"

#define LINE_MS   (1000 / AUDIT_PER_SECOND)
#define REPORT_MS 1000

static const char *const event_names[AUDIT_EVENT_COUNT] = {"login_failed",  "admin_denied",
                                                           "user_changed",  "admin_request",
                                                           "admin_command", "backup_request"};

/* ---- lines ---- */

void audit_append_actor(struct buf *line, const struct session *session)
{
    const struct user *user = session_user(session);
    buf_append_format(line, "user=%s client=%s", user != NULL ? user->record.name : "-",
                      session->peer);
}

void audit_append_text(struct buf *line, const char *name, struct bytes text)
{
    buf_append_format(line, " %s=\"", name);
    const size_t end = buf_size(line) + AUDIT_TEXT_MAX;
    size_t i = 0;
    for (; i < text.size && buf_size(line) < end; i++) {
        const uint8_t byte = text.data[i];
        if (byte < ' ' || byte > '~') {
            buf_append_format(line, "\\u%04x", byte);
        } else {
            buf_append_format(line, "%s%c", byte == '"' || byte == '\\' ? "\\" : "", byte);
        }
    }
    buf_append_text(line, i < text.size ? "...\"" : "\"");
}

static void log_line(enum audit_event event, const char *fields)
{
    switch (event) {
    case AUDIT_LOGIN_FAILED: log_event(LOG_WARN, "login_failed", "%s", fields); break;
    case AUDIT_ADMIN_DENIED: log_event(LOG_WARN, "admin_denied", "%s", fields); break;
    case AUDIT_USER_CHANGED: log_event(LOG_INFO, "user_changed", "%s", fields); break;
    case AUDIT_ADMIN_REQUEST: log_event(LOG_INFO, "admin_request", "%s", fields); break;
    case AUDIT_ADMIN_COMMAND: log_event(LOG_INFO, "admin_command", "%s", fields); break;
    case AUDIT_BACKUP_REQUEST: log_event(LOG_INFO, "backup_request", "%s", fields); break;
    case AUDIT_EVENT_COUNT: break;
    }
}

void audit_write(struct directory *directory, enum audit_event event, struct buf *line)
{
    struct audit_limit *limit = &directory->audit_limits[event];
    const uint64_t now_ms = directory_now_ms(directory);
    const uint64_t paid_until_ms = limit->paid_until_ms > now_ms ? limit->paid_until_ms : now_ms;
    if (paid_until_ms - now_ms <= (uint64_t)(AUDIT_BURST - 1) * LINE_MS) {
        limit->paid_until_ms = paid_until_ms + LINE_MS;
        buf_append(line, bytes_of("", 1));
        log_line(event, (const char *)buf_bytes(line).data);
    } else if (limit->dropped_count++ == 0) {
        limit->report_at_ms = now_ms + REPORT_MS;
    }
    buf_deinit(line);
}

void audit_turn(struct directory *directory)
{
    for (size_t i = 0; i < AUDIT_EVENT_COUNT; i++) {
        struct audit_limit *limit = &directory->audit_limits[i];
        if (limit->dropped_count > 0 && directory_now_ms(directory) >= limit->report_at_ms) {
            log_event(LOG_WARN, "audit_dropped", "of=%s count=%llu", event_names[i],
                      (unsigned long long)limit->dropped_count);
            limit->dropped_count = 0;
        }
    }
}

/* ---- commands ---- */

/* Returns whether the command changes a node or a whole keyspace, or watches other clients. Changes
 * of users have their own event. */
static bool is_audited(const struct call *call)
{
    static const bool audited[CMD_LIMIT] = {
        [CMD_ACL_LOG] = true,          [CMD_CLIENT_KILL] = true,    [CMD_CLIENT_PAUSE] = true,
        [CMD_CLIENT_UNBLOCK] = true,   [CMD_CLIENT_UNPAUSE] = true, [CMD_CONFIG_RESETSTAT] = true,
        [CMD_CONFIG_SET] = true,       [CMD_FLUSHALL] = true,       [CMD_FLUSHDB] = true,
        [CMD_FUNCTION_DELETE] = true,  [CMD_FUNCTION_FLUSH] = true, [CMD_FUNCTION_LOAD] = true,
        [CMD_FUNCTION_RESTORE] = true, [CMD_LATENCY_RESET] = true,  [CMD_MONITOR] = true,
        [CMD_Q_HOLDEXPIRY] = true,     [CMD_Q_RESUMEEXPIRY] = true, [CMD_SCRIPT_FLUSH] = true,
        [CMD_SLOWLOG_RESET] = true,    [CMD_SWAPDB] = true,
    };
    const enum command_id id = call_row(call)->id;
    return audited[id] && (id != CMD_ACL_LOG ||
                           (call->arg_count == 3 && bytes_equal_word(call->args[2], "RESET")));
}

Q_NOINLINE static void write_command(const struct call *call, enum audit_event event)
{
    const struct command *row = call_row(call);
    const struct session *session = call->resp->session;
    const bool is_sub = row != call->command;
    struct buf text = {0};
    buf_append_format(&text, "%s%s%s", call->command->name, is_sub ? " " : "",
                      is_sub ? row->name : "");
    /* For CONFIG SET, log only the names: Redis clients may send passwords as values. */
    const size_t step = row->id == CMD_CONFIG_SET ? 2 : 1;
    for (size_t i = is_sub ? 2 : 1;
         is_audited(call) && i < call->arg_count && buf_size(&text) < AUDIT_TEXT_MAX; i += step) {
        const struct bytes word = call->args[i];
        buf_append_text(&text, " ");
        buf_append(&text,
                   bytes_of(word.data, word.size < AUDIT_TEXT_MAX ? word.size : AUDIT_TEXT_MAX));
    }
    struct buf line = {0};
    audit_append_actor(&line, session);
    buf_append_format(&line, " db=%u", (unsigned)call->resp->keyspace_number);
    audit_append_text(&line, "command", buf_bytes(&text));
    if (row->id == CMD_CONFIG_SET && event == AUDIT_ADMIN_COMMAND) {
        buf_append_text(&line, " scope=\"only this node, until it restarts\"");
    }
    buf_deinit(&text);
    audit_write(session->front->directory, event, &line);
}

void audit_command(const struct call *call)
{
    if (call->command != NULL && is_audited(call) &&
        call->resp->session->front->directory != NULL) {
        write_command(call, AUDIT_ADMIN_COMMAND);
    }
}

void audit_command_denied(const struct call *call)
{
    const struct command *row = call_row(call);
    if (is_audited(call) || (row->flags & COMMAND_ADMIN) != 0) {
        write_command(call, AUDIT_ADMIN_DENIED);
    }
}

/* ---- requests ---- */

static const char *method_name(enum http_method method)
{
    static const char *const names[] = {
        [HTTP_METHOD_GET] = "GET",     [HTTP_METHOD_HEAD] = "HEAD",
        [HTTP_METHOD_PUT] = "PUT",     [HTTP_METHOD_POST] = "POST",
        [HTTP_METHOD_PATCH] = "PATCH", [HTTP_METHOD_DELETE] = "DELETE"};
    const bool is_named = method < sizeof names / sizeof names[0] && names[method] != NULL;
    return is_named ? names[method] : "-";
}

static void append_request(struct buf *line, const struct http_session *http, bool shows_body)
{
    const struct http_request *request = &http->request;
    const struct bytes parts[] = {request->path, request->query,
                                  shows_body ? request->body : bytes_of(NULL, 0)};
    struct buf text = {0};
    buf_append_format(&text, "%s ", method_name(request->method));
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        buf_append_text(&text, i == 0 || parts[i].size == 0 ? "" : i == 1 ? "?" : " ");
        buf_append(&text, bytes_of(parts[i].data, parts[i].size < AUDIT_TEXT_MAX ? parts[i].size
                                                                                 : AUDIT_TEXT_MAX));
    }
    audit_append_actor(line, http->session);
    audit_append_text(line, "request", buf_bytes(&text));
    buf_deinit(&text);
}

void audit_request_denied(const struct http_session *http)
{
    struct buf line = {0};
    append_request(&line, http, false);
    audit_write(http->session->front->directory, AUDIT_ADMIN_DENIED, &line);
}

void audit_request_begin(struct http_session *http, enum audit_event event)
{
    struct login *login = &http->session->login;
    if (http->session->front->directory != NULL) {
        buf_clear(&login->audited);
        /* An order of `quorate recover zone` holds cluster maps, with the users' password hashes.
         */
        append_request(&login->audited, http,
                       !bytes_starts_with(http->request.path, "/v1/cluster/recovery"));
        login->audited_as = event;
    }
}

void audit_request_end(struct http_session *http, int status)
{
    struct login *login = &http->session->login;
    if (buf_size(&login->audited) > 0) {
        buf_append_format(&login->audited, " status=%d", status);
        audit_write(http->session->front->directory, login->audited_as, &login->audited);
    }
}
