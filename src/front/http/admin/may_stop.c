#include "front/http/admin/may_stop.h"

#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/stop_check.h"

/* The API requires `unverified`. It is empty, because every node reports its replicas' health. */
static void answer_yes(struct http_session *http, node_id id)
{
    http_answer_json(
        http, 200,
        json_pack("{s:I,s:b,s:[]}", "node", (json_int_t)id, "may_stop", true, "unverified"));
}

void http_may_stop(struct http_session *http, const struct http_words *words)
{
    if (!http_cluster_is_known(http)) {
        return;
    }
    const struct node *node = http->session->front->node;
    int64_t number = 0;
    if (!bytes_to_int64(words->at[0], &number) || number < 1 || number > UINT32_MAX ||
        cluster_map_node(node_map(node->ctx), (node_id)number) == NULL) {
        http_answer_error(http, 404, "no_node",
                          "no member has this number: see quorate member list", words->at[0]);
        return;
    }
    struct buf reason = {0};
    const enum stop_check verdict = stop_check_node(node, (node_id)number, &reason);
    buf_append(&reason, bytes_of("", 1));
    const char *message = (const char *)buf_bytes(&reason).data;
    switch (verdict) {
    case STOP_ALLOWED: answer_yes(http, (node_id)number); break;
    case STOP_NOT_YET:
        http_answer_error(http, 503, "node_needed", message, bytes_of(NULL, 0));
        break;
    case STOP_NO_SPARE:
        http_answer_error(http, 409, "no_spare_replica", message, bytes_of(NULL, 0));
        break;
    }
    buf_deinit(&reason);
}
