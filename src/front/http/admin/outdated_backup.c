#include "front/http/admin/outdated_backup.h"

#include "base/text/glob.h"
#include "db/reply.h"
#include "db/script/function_store.h"
#include "front/http/answer.h"
#include "front/stats/metrics.h"
#include "node/links/upgrade.h"
#include "node/router/request/keyspaces.h"

#define METRIC "quorate_backup_incomplete_timestamp_seconds"
/* Shorter than the tool's own timeout. */
#define FETCH_TIMEOUT_MS 2000

static bool is_sent_by(const struct http_session *http, const char *pattern)
{
    struct bytes agent;
    return http_header_find(&http->request, "USER-AGENT", &agent) &&
           glob_matches(bytes_of_text(pattern), agent, GLOB_EXACT);
}

/* A restore also reads backup snapshots, to verify what it has written. */
static bool is_restoring(const struct node_context *ctx)
{
    for (size_t i = 0; i < node_keyspace_count(ctx); i++) {
        const struct bytes name = cluster_name_bytes(&node_keyspace_at(ctx, i)->name);
        if (glob_matches(bytes_of_text("restoring-*"), name, GLOB_EXACT)) {
            return true;
        }
    }
    return false;
}

static void answer_closed(struct http_session *http)
{
    http_answer(http, 200, bytes_of_text("{\"closed\":true}\n"));
}

static void on_functions(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    const struct front *front = http->session->front;
    struct reader r = reader_of(reply);
    struct reply_item item;
    for (size_t i = 0; i < 3; i++) {
        (void)reply_read(&r, &item); /* The array, the generation and the catalog. */
    }
    /* After an error, assume that libraries exist. */
    if (reply_error_text(reply).size > 0 || reader_left(&r) > 0) {
        front->metrics->backup_lacked_functions_ms = front->env->wall_ms(front->env->context);
    }
    answer_closed(http);
    session_wake(http->session);
}

void outdated_backup_answer_close(struct http_session *http)
{
    const struct front *front = http->session->front;
    const struct node_context *ctx = front->node->ctx;
    const bool is_outdated =
        is_sent_by(http, "quorate/0.[12].*") && front->metrics != NULL && !is_restoring(ctx);
    if (is_outdated && is_sent_by(http, "quorate/0.1.*") && node_map(ctx)->user_count > 0) {
        front->metrics->backup_lacked_users_ms = front->env->wall_ms(front->env->context);
    }
    if (!is_outdated || !node_has_version(ctx, CLUSTER_VERSION_3)) {
        answer_closed(http);
        return;
    }
    http->node_request = (struct node_request){
        .request = {.op = OP_FUNCTION_FETCH, .b = FUNCTION_WITH_TEXTS, .level = LEVEL_LOCAL},
        .timeout_ms = FETCH_TIMEOUT_MS};
    http_ask_node(http, on_functions);
}

void outdated_backup_print_metrics(struct buf *out, const struct metrics *metrics)
{
    metrics_family(
        out, METRIC, "gauge",
        "When an older tool last took a backup from this node that lacks existing data.");
    buf_append_format(out, METRIC "{lacks=\"functions\"} %.3f\n" METRIC "{lacks=\"users\"} %.3f\n",
                      (double)metrics->backup_lacked_functions_ms / 1000,
                      (double)metrics->backup_lacked_users_ms / 1000);
}
