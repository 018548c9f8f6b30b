/* CLIENT and its subcommands. */
#include "front/resp/resp_client.h"

#include "front/acl/directory.h"
#include "front/pubsub/channels.h"
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_observe.h"

/* Of CLIENT LIST ID: each is compared with each connection. */
#define CLIENT_IDS_MAX 1000

static void print_ok(struct call *call)
{
    resp_print_status(call->out, bytes_of_text("OK"));
}

bool client_name_set(char name[CLIENT_NAME_SIZE], struct bytes value)
{
    if (value.size >= CLIENT_NAME_SIZE) {
        return false;
    }
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] < '!' || value.data[i] > '~') {
            return false;
        }
    }
    memcpy(name, value.data, value.size);
    name[value.size] = '\0';
    return true;
}

static void print_bad_name(struct call *call)
{
    resp_print_error_format(call->out, "ERR",
                            "Client names cannot contain spaces, newlines or special characters, "
                            "and have at most 64 bytes");
}

void answer_client_id(struct call *call)
{
    resp_print_integer(call->out, (int64_t)call->resp->session->id);
}

void answer_client_getname(struct call *call)
{
    if (call->resp->name[0] == '\0') {
        resp_print_nil(call->out, call->protocol);
        return;
    }
    resp_print_text(call->out, call->resp->name);
}

void answer_client_setname(struct call *call)
{
    if (!client_name_set(call->resp->name, call->args[2])) {
        print_bad_name(call);
        return;
    }
    print_ok(call);
}

void answer_client_setinfo(struct call *call)
{
    char *field = NULL;
    if (bytes_equal_word(call->args[2], "LIB-NAME")) {
        field = call->resp->library_name;
    } else if (bytes_equal_word(call->args[2], "LIB-VER")) {
        field = call->resp->library_version;
    } else {
        const struct bytes option = call->args[2];
        resp_print_error_format(call->out, "ERR", "Unrecognized option '%.*s'",
                                (int)(option.size < 32 ? option.size : 32),
                                (const char *)option.data);
        return;
    }
    if (!client_name_set(field, call->args[3])) {
        print_bad_name(call);
        return;
    }
    print_ok(call);
}

static bool is_on_or_off(struct bytes word)
{
    return bytes_equal_word(word, "ON") || bytes_equal_word(word, "OFF");
}

void answer_client_no_effect(struct call *call)
{
    if (!is_on_or_off(call->args[2])) {
        (void)call_syntax_error(call);
        return;
    }
    print_ok(call);
}

void answer_client_on_error(struct call *call)
{
    const bool halts = bytes_equal_word(call->args[2], "HALT");
    if (!halts && !bytes_equal_word(call->args[2], "CONTINUE")) {
        (void)call_syntax_error(call);
        return;
    }
    pipeline_resume(&call->resp->session->pipeline, halts);
    print_ok(call);
}

void answer_client_tracking(struct call *call)
{
    if (!bytes_equal_word(call->args[2], "OFF")) {
        resp_print_error_format(call->out, "ERR", "client tracking is not supported");
        return;
    }
    print_ok(call);
}

/* OFF and SKIP have no reply themselves: OFF's is taken back by the session, SKIP prints none. */
void answer_client_reply(struct call *call)
{
    struct resp_session *resp = call->resp;
    if (bytes_equal_word(call->args[2], "ON")) {
        resp->replies_off = false;
        print_ok(call);
    } else if (bytes_equal_word(call->args[2], "OFF")) {
        resp->replies_off = true;
    } else if (bytes_equal_word(call->args[2], "SKIP")) {
        resp->skip_next = !resp->replies_off;
    } else {
        (void)call_syntax_error(call);
    }
}

static const char *user_name_of(const struct session *session)
{
    return session->login.user != NULL ? session->login.user->record.name : USER_DEFAULT;
}

static void print_modes(struct buf *out, const struct resp_session *resp)
{
    static const size_t NONE[TOPIC_KIND_COUNT] = {0};
    const struct transaction *transaction = &resp->transaction;
    buf_append_text(out, "flags=");
    const size_t before = buf_size(out);
    buf_append_text(out, monitor_is_on(resp) ? "O" : "");
    buf_append_text(out, subscriptions_are_there(resp) ? "P" : "");
    buf_append_text(out, transaction->is_open ? "x" : "");
    buf_append_text(out, resp->blocking.is_blocked ? "b" : "");
    buf_append_text(out, buf_size(out) == before ? "N" : "");
    const size_t *counts = resp->subscriber != NULL ? resp->subscriber->counts : NONE;
    buf_append_format(out, " sub=%zu psub=%zu ssub=%zu multi=%lld\n", counts[TOPIC_CHANNEL],
                      counts[TOPIC_PATTERN], counts[TOPIC_SHARD_CHANNEL],
                      transaction->is_open ? (long long)transaction->queued_count : -1);
}

static void print_line(struct buf *out, const struct session *session, uint64_t now_ms)
{
    const struct resp_session *resp = session->resp;
    const struct command *last = resp->last_command;
    buf_append_format(out, "id=%llu addr=%s name=%s age=%llu ", (unsigned long long)session->id,
                      session->peer, resp->name,
                      (unsigned long long)((now_ms - session->started_at_ms) / 1000));
    buf_append_format(out, "db=%u qbuf=%zu obl=%zu in-flight=%zu resp=%d ",
                      (unsigned)resp->keyspace_number, buf_size(&session->input),
                      buf_size(&session->output), resp->in_flight, resp->protocol);
    buf_append_format(out, "user=%s ", user_name_of(session));
    buf_append_format(out, "cmd=%s lib-name=%s lib-ver=%s ", last == NULL ? "NULL" : last->name,
                      resp->library_name, resp->library_version);
    print_modes(out, resp);
}

static uint64_t now_of(const struct call *call)
{
    const struct env *env = call->resp->session->front->env;
    return env->monotonic_ms(env->context);
}

void answer_client_info(struct call *call)
{
    struct buf text = {0};
    print_line(&text, call->resp->session, now_of(call));
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
}

/* ---- CLIENT LIST and CLIENT KILL ---- */

enum client_type { CLIENT_ANY, CLIENT_NORMAL, CLIENT_PUBSUB, CLIENT_REPLICATION };

/* Zeroed = all connections. */
struct client_filter {
    const struct bytes *address;
    const struct bytes *user;
    const struct session *skipped;
    int64_t id;
    enum client_type type;
};

static bool is_wanted(const struct client_filter *filter, const struct session *session)
{
    if (session->kind != SESSION_RESP || session == filter->skipped) {
        return false;
    }
    const enum client_type type =
        subscriptions_are_there(session->resp) ? CLIENT_PUBSUB : CLIENT_NORMAL;
    return (filter->type == CLIENT_ANY || filter->type == type) &&
           (filter->id == 0 || (uint64_t)filter->id == session->id) &&
           (filter->address == NULL ||
            bytes_equal(*filter->address, bytes_of_text(session->peer))) &&
           (filter->user == NULL ||
            bytes_equal(*filter->user, bytes_of_text(user_name_of(session))));
}

static bool refuse_word(struct call *call, const char *text, struct bytes word)
{
    resp_print_error_format(call->out, "ERR", "%s '%.*s'", text,
                            (int)(word.size < 128 ? word.size : 128), (const char *)word.data);
    return false;
}

/* Other nodes are not clients, so none is a master or a replica. */
static bool take_type(struct call *call, struct bytes word, enum client_type *out_type)
{
    if (bytes_equal_word(word, "NORMAL") || bytes_equal_word(word, "PUBSUB")) {
        *out_type = bytes_equal_word(word, "NORMAL") ? CLIENT_NORMAL : CLIENT_PUBSUB;
        return true;
    }
    *out_type = CLIENT_REPLICATION;
    return bytes_equal_word(word, "MASTER") || bytes_equal_word(word, "REPLICA") ||
           bytes_equal_word(word, "SLAVE") || refuse_word(call, "Unknown client type", word);
}

/* Of CLIENT LIST ID, whose ids are integers. */
static bool is_listed(const struct call *call, const struct session *session)
{
    for (size_t i = 3; i < call->arg_count; i++) {
        int64_t id = 0;
        if (bytes_to_int64(call->args[i], &id) && (uint64_t)id == session->id) {
            return true;
        }
    }
    return false;
}

static bool take_list_options(struct call *call, bool has_ids, struct client_filter *filter)
{
    if (call->arg_count == 4 && bytes_equal_word(call->args[2], "TYPE")) {
        return take_type(call, call->args[3], &filter->type);
    }
    if (call->arg_count > 3 + CLIENT_IDS_MAX && has_ids) {
        resp_print_error_format(call->out, "ERR", "at most %d ids can be named", CLIENT_IDS_MAX);
        return false;
    }
    for (size_t i = 3; i < call->arg_count && has_ids; i++) {
        int64_t id = 0;
        if (!bytes_to_int64(call->args[i], &id)) {
            resp_print_error_format(call->out, "ERR", "Invalid client ID");
            return false;
        }
    }
    return call->arg_count == 2 || has_ids || call_syntax_error(call);
}

void answer_client_list(struct call *call)
{
    const bool has_ids = call->arg_count > 3 && bytes_equal_word(call->args[2], "ID");
    struct client_filter filter = {0};
    if (!take_list_options(call, has_ids, &filter)) {
        return;
    }
    struct buf text = {0};
    struct list *sessions = &call->resp->session->front->sessions;
    for (struct list *link = sessions->next; link != sessions; link = link->next) {
        const struct session *session = LIST_ITEM(link, struct session, link);
        if (is_wanted(&filter, session) && (!has_ids || is_listed(call, session))) {
            print_line(&text, session, now_of(call));
        }
    }
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
}

static int64_t kill_sessions(struct call *call, const struct client_filter *filter)
{
    int64_t killed = 0;
    struct list *sessions = &call->resp->session->front->sessions;
    for (struct list *link = sessions->next; link != sessions; link = link->next) {
        struct session *session = LIST_ITEM(link, struct session, link);
        if (!is_wanted(filter, session)) {
            continue;
        }
        killed++;
        if (session == call->resp->session) {
            call->resp->is_closing = true; /* It still gets this reply. */
        } else {
            session->is_killed = true;
            session_wake(session);
        }
    }
    return killed;
}

/* `pair` is a name and its value. */
static bool take_kill_option(struct call *call,
                             const struct bytes *pair,
                             struct client_filter *filter)
{
    if (bytes_equal_word(pair[0], "ID")) {
        if (!bytes_to_int64(pair[1], &filter->id) || filter->id <= 0) {
            resp_print_error_format(call->out, "ERR", "client-id should be greater than 0");
            return false;
        }
        return true;
    }
    if (bytes_equal_word(pair[0], "ADDR")) {
        filter->address = &pair[1];
        return true;
    }
    if (bytes_equal_word(pair[0], "USER")) {
        const struct directory *directory = call->resp->session->front->directory;
        filter->user = &pair[1];
        return bytes_equal(pair[1], bytes_of_text(USER_DEFAULT)) ||
               (directory != NULL && directory_find(directory, pair[1]) != NULL) ||
               refuse_word(call, "No such user", pair[1]);
    }
    if (bytes_equal_word(pair[0], "TYPE")) {
        return take_type(call, pair[1], &filter->type);
    }
    return (bytes_equal_word(pair[0], "SKIPME") &&
            (bytes_equal_word(pair[1], "YES") || bytes_equal_word(pair[1], "NO"))) ||
           call_syntax_error(call);
}

void answer_client_kill(struct call *call)
{
    struct client_filter filter = {0};
    if (call->arg_count == 3) {
        filter.address = &call->args[2];
        if (kill_sessions(call, &filter) == 0) {
            resp_print_error_format(call->out, "ERR", "No such client");
            return;
        }
        print_ok(call);
        return;
    }
    if (call->arg_count % 2 == 1) {
        (void)call_syntax_error(call);
        return;
    }
    const struct bytes *skipme = NULL;
    for (size_t i = 2; i < call->arg_count; i += 2) {
        if (!take_kill_option(call, &call->args[i], &filter)) {
            return;
        }
        skipme = bytes_equal_word(call->args[i], "SKIPME") ? &call->args[i + 1] : skipme;
    }
    /* A connection that names itself is closed, as in release 0.1.0. */
    const bool skips = skipme != NULL ? bytes_equal_word(*skipme, "YES")
                                      : filter.id == 0 && filter.address == NULL;
    filter.skipped = skips ? call->resp->session : NULL;
    resp_print_integer(call->out, kill_sessions(call, &filter));
}
