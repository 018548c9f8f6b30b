#include "front/http/keys/causal.h"

#include "base/os/heap.h"
#include "front/http/answer.h"
#include "front/request_level.h"
#include "node/context/causal.h"

bool http_causal_take(struct http_session *http,
                      const struct cluster_keyspace *keyspace,
                      enum level level)
{
    struct bytes text = {0};
    const bool has_token = http_header_find(&http->request, "QUORATE-TOKEN", &text);
    http->tells_token =
        has_token || keyspace->engine == CLUSTER_ENGINE_LEADERLESS || level == LEVEL_CAUSAL;
    if (!http->tells_token) {
        return true;
    }
    if (http->token == NULL) {
        http->token = heap_alloc(sizeof *http->token);
    }
    *http->token = (struct token){0};
    if (has_token && !causal_take(session_cluster(http->session), text, http->token)) {
        http_answer_error(http, 400, "bad_token",
                          "Quorate-Token is what an answer of this cluster had there", text);
        return false;
    }
    return true;
}

void http_causal_add_header(struct http_session *http, const struct node_request *request)
{
    const struct cluster_keyspace *keyspace =
        node_keyspace(http->session->front->node->ctx, request->request.keyspace);
    char token[CAUSAL_TEXT_MAX];
    if (request->token == NULL || keyspace == NULL) {
        return;
    }
    causal_print(session_cluster(http->session), request->token, token);
    buf_append_format(&http->headers, "Quorate-Token: %s\r\nQuorate-Level: %s\r\n", token,
                      cluster_level_text(request_level_named(keyspace, request->request.level)));
}
