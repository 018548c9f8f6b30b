/* GET /v1/cluster/doctor, the findings of `quorate doctor` for this node, and GET
 * /v1/cluster/history, its recent metrics. */
#include "front/acl/directory.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/answer.h"
#include "front/http/keys/options.h"
#include "front/stats/history.h"
#include "front/stats/metrics.h"

void http_inspect_doctor(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct front *front = http->session->front;
    if (front->console.doctor == NULL) {
        http_answer_error(http, 404, "not_found", "there is no such page", http->request.path);
        return;
    }
    if (!http_cluster_is_known(http)) {
        return;
    }
    json_t *status = http_status_json(front);
    struct buf text = {0};
    metrics_print(&text, front);
    buf_append(&text, bytes_of("", 1));
    const bool is_open = !front->checks_access || front->directory->anonymous != NULL;
    json_t *findings = front->console.doctor(status, (const char *)buf_bytes(&text).data, is_open);
    buf_deinit(&text);
    json_decref(status);
    http_answer_json(http, 200, json_pack("{s:o}", "findings", findings));
}

void http_inspect_history(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct front *front = http->session->front;
    int64_t cursor = 0;
    if (!http_query_number(http, "cursor", 0, INT64_MAX, &cursor)) {
        http_answer_error(http, 400, "bad_field", "cursor must be that of an earlier answer",
                          bytes_of_text("cursor"));
        return;
    }
    if (front->metrics == NULL || front->metrics->history == NULL) {
        http_answer_error(http, 404, "not_found", "there is no such page", http->request.path);
        return;
    }
    struct buf body = {0};
    front_history_print(&body, front->metrics->history, (uint64_t)cursor, front_wall_ms(front),
                        front_now_ms(front));
    http_answer(http, 200, buf_bytes(&body));
    buf_deinit(&body);
}
