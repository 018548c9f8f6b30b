#include "front/http/admin/readiness.h"

#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/http/answer.h"
#include "front/stats/metrics.h"
#include "node/control/health/probe.h"
#include "node/control/health/readiness.h"
#include "node/control/membership/split_brain.h"
#include "node/router/request/keyspaces.h"

struct readiness_check {
    struct http_task task;
    struct http_session *http;
    struct node_probe probe;
    uint64_t began_us;
};

static void answer_not_ready(struct http_session *http, const char *message, struct bytes detail)
{
    http_answer_error(http, 503, "not_ready", message, detail);
}

static void on_probed(struct node_probe *probe, struct bytes failure)
{
    struct readiness_check *check = probe->owner;
    struct http_session *http = check->http;
    const bool is_local = probe->level == LEVEL_LOCAL;
    const struct request timed = {.op = OP_NOTHING, .level = probe->level};
    char reason[READINESS_TEXT_SIZE];
    http_task_ended(http);
    (void)http_note_time(http, &timed, check->began_us);
    if (failure.size > 0) {
        answer_not_ready(http, "this level cannot be served here now", failure);
    } else if (probe->keyspace == KEYSPACE_NONE &&
               !node_is_ready(http->session->front->node->control, is_local, reason)) {
        answer_not_ready(http, "catching up", bytes_of_text(reason));
    } else {
        http_answer(http, 200,
                    bytes_of_text(is_local ? "{\"ready\":true,\"level\":\"local\"}\n"
                                           : "{\"ready\":true,\"level\":\"linearizable\"}\n"));
    }
    heap_free(check);
    session_wake(http->session);
}

static void abandon(struct http_task *task)
{
    struct readiness_check *check = LIST_ITEM(task, struct readiness_check, task);
    node_probe_cancel(check->http->session->front->node->control, &check->probe);
    heap_free(check);
}

/* Returns false after answering with an error: the level is unknown, or the node is not ready to be
 * probed. */
static bool may_probe(struct http_session *http, enum level *out_level)
{
    struct bytes level = bytes_of_text("linearizable");
    (void)http_query_find(http->request.query, "level", &level);
    const bool is_local = bytes_equal_word(level, "LOCAL");
    if (!is_local && !bytes_equal_word(level, "LINEARIZABLE")) {
        http_answer_error(http, 400, "bad_level", "possible levels are: linearizable, local",
                          level);
        return false;
    }
    struct node_status status;
    node_status(http->session->front->node, &status);
    if (!status.booted) {
        answer_not_ready(http, "starting", bytes_of_text(status.waiting_for));
        return false;
    }
    if (node_refuses_writes(http->session->front->node->ctx)) {
        answer_not_ready(http, "split brain",
                         bytes_of_text("writes are refused: see quorate split-brain status"));
        return false;
    }
    if (front_awaits_users(http->session->front)) {
        answer_not_ready(http, "starting", bytes_of_text("the administrator is being created"));
        return false;
    }
    *out_level = is_local ? LEVEL_LOCAL : LEVEL_LINEARIZABLE;
    return true;
}

static void start_probe(struct http_session *http, enum level level, keyspace_id keyspace)
{
    struct front *front = http->session->front;
    struct readiness_check *check = heap_alloc(sizeof *check);
    *check = (struct readiness_check){
        .task = {.abandon = abandon},
        .http = http,
        .probe = {.level = level, .keyspace = keyspace, .done = on_probed, .owner = check},
        .began_us = metrics_begin(front->metrics),
    };
    http_await(http, &check->task);
    node_probe_start(front->node->control, &check->probe);
}

void http_readiness_of_node(struct http_session *http, const struct http_words *words)
{
    (void)words;
    enum level level = LEVEL_LINEARIZABLE;
    if (may_probe(http, &level)) {
        start_probe(http, level, KEYSPACE_NONE);
    }
}

void http_readiness_of_keyspace(struct http_session *http, const struct http_words *words)
{
    enum level level = LEVEL_LINEARIZABLE;
    if (!may_probe(http, &level)) {
        return;
    }
    const struct cluster_keyspace *keyspace =
        node_keyspace_by_name(http->session->front->node->ctx, words->at[0]);
    if (keyspace == NULL) {
        http_answer_error(http, 404, "no_keyspace", "there is no such keyspace", words->at[0]);
        return;
    }
    char unfinished[RESTORE_MARK_TEXT_SIZE];
    if (restore_mark_explain(node_map(http->session->front->node->ctx), keyspace, unfinished)) {
        answer_not_ready(http, "being restored", bytes_of_text(unfinished));
        return;
    }
    start_probe(http, level, keyspace->id);
}
