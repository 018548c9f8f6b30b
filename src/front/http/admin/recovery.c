#include "front/http/admin/recovery.h"

#include "base/err.h"
#include "base/os/binary_text.h"
#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "node/offline/failover/survivor.h"

void http_recovery_report(struct http_session *http, const struct http_words *words)
{
    (void)words;
    struct buf report = {0};
    failover_report(http->session->front->node, &report);
    if (buf_size(&report) == 0) {
        http_answer_error(http, 503, "not_ready", "this node is starting or restarting",
                          bytes_of(NULL, 0));
        return;
    }
    http_answer_json(http, 200, json_pack("{s:o}", "report", json_text_base64(buf_bytes(&report))));
    buf_deinit(&report);
}

/* An order holds cluster maps, so it may exceed the limit of other administrative requests. */
static bool read_order(struct bytes body, struct buf *out_order)
{
    json_t *json = json_loadb((const char *)body.data, body.size, JSON_REJECT_DUPLICATES, NULL);
    const json_t *order = json_object_get(json, "order");
    const struct bytes text = json_text_bytes(order);
    size_t size = 0;
    const bool is_read = text.size > 0 && json_object_size(json) == 1 &&
                         base64_decode(text, buf_reserve(out_order, text.size), &size);
    buf_added(out_order, is_read ? size : 0);
    json_decref(json);
    return is_read;
}

void http_recovery_obey(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!http_cluster_has_json(http)) {
        return;
    }
    struct buf order = {0};
    char reason[1024] = "the body must have only the member order, in base64";
    const int err =
        read_order(http->request.body, &order)
            ? failover_obey(http->session->front->node, buf_bytes(&order), reason, sizeof reason)
            : Q_EPROTO;
    buf_deinit(&order);
    if (err == Q_OK) {
        http_answer(http, 200, bytes_of_text("{}\n"));
    } else if (err == Q_EPROTO) {
        http_answer_error(http, 400, "bad_field", reason, bytes_of_text("order"));
    } else if (err == Q_EAGAIN) {
        http_answer_error(http, 503, "not_ready", reason, bytes_of(NULL, 0));
    } else {
        http_answer_error(http, 409, "refused", reason, bytes_of(NULL, 0));
    }
}
