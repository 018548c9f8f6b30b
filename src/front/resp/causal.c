#include "front/resp/causal.h"

#include "base/inline.h"
#include "base/os/heap.h"
#include "db/text/version_text.h"
#include "front/request_level.h"
#include "front/resp/handlers.h"
#include "node/context/causal.h"

struct token *resp_causal_token(struct resp_session *resp)
{
    if (resp->token == NULL) {
        resp->token = heap_alloc(sizeof *resp->token);
    }
    return resp->token;
}

static bool take(struct call *call, struct bytes text)
{
    if (causal_take(session_cluster(call->resp->session), text, resp_causal_token(call->resp))) {
        return true;
    }
    return call_refuse(call, "that is no token of this cluster: Q.TOKEN returns one");
}

bool resp_causal_after(struct call *call, struct bytes text)
{
    return take(call, text);
}

/* Returns whether the command supports WITHMETA in its keyspace. */
static bool has_meta(const struct call *call)
{
    const enum op op = call->command->op;
    const bool has_more = call->keyspace->engine == CLUSTER_ENGINE_LEADERLESS &&
                          (op == OP_INCRBY || request_merges_as_set(op) ||
                           request_merges_as_hash(op) || request_is_about_siblings(op));
    return op == OP_GET || op == OP_SET || op == OP_DEL || has_more;
}

bool resp_causal_may_have_meta(struct call *call)
{
    if (has_meta(call) && call->arg_count >= 2) {
        call->resp->session->pipeline.shows_versions = true;
        return true;
    }
    return call_refuse(call, "WITHMETA is for GET, SET and DEL, and in leaderless keyspaces for "
                             "commands on one key");
}

Q_NOINLINE void resp_causal_print_meta(const struct slot *slot, struct buf *out)
{
    const struct resp_session *resp = slot->resp;
    const struct dot version = slot->node_request.version;
    const uint64_t now_ms = front_wall_ms(resp->session->front);
    const uint64_t then_ms = version.hlc >> HLC_COUNTER_BITS;
    char text[CAUSAL_TEXT_MAX];
    if (version.hlc == 0) {
        resp_print_nil(out, slot->protocol);
    } else {
        version_print(version, text);
        resp_print_text(out, text);
    }
    causal_print(session_cluster(resp->session), resp->token, text);
    resp_print_text(out, text);
    /* A write with STAMP may have fallen back to a weaker level. */
    const struct request *served = &slot->node_request.request;
    const bool is_retried = slot->node_request.retry != NULL && served->level != LEVEL_DEFAULT;
    resp_print_text(out, cluster_level_text(is_retried ? request_level_named(NULL, served->level)
                                                       : slot->level));
    resp_print_integer(out, version.hlc == 0 || now_ms < then_ms ? 0 : (int64_t)(now_ms - then_ms));
}

/* ---- commands ---- */

void answer_q_token(struct call *call)
{
    char text[CAUSAL_TEXT_MAX];
    causal_print(session_cluster(call->resp->session), resp_causal_token(call->resp), text);
    resp_print_text(call->out, text);
}

void answer_q_after(struct call *call)
{
    if (take(call, call->args[1])) {
        resp_print_ok(call->out);
    }
}

void answer_client_level(struct call *call)
{
    enum cluster_level level = 0;
    if (!bytes_equal_word(call->args[2], "DEFAULT") &&
        !cluster_level_parse(call->args[2], &level)) {
        resp_print_error_format(call->out, "LEVEL",
                                "a connection's level can be: linearizable, local, one, causal, "
                                "quorum, all, default");
        return;
    }
    call->resp->level = level;
    resp_print_ok(call->out);
}

/* A level may also be set through the client's name, as in "app;level=quorum". */
enum cluster_level resp_session_level(const struct resp_session *resp)
{
    static const char SUFFIX[] = ";level=";
    enum cluster_level level = 0;
    const char *found = resp->level == 0 && resp->name.size > 0
                            ? strstr(client_name_text(&resp->name), SUFFIX)
                            : NULL;
    if (found != NULL) {
        (void)cluster_level_parse(bytes_of_text(found + sizeof SUFFIX - 1), &level);
    }
    return resp->level != 0 ? resp->level : level;
}
