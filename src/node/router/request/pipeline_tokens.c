/* Carries a connection's acknowledged writes into the causal tokens of its later requests.
 *
 * HTTP clients bring a token of their own with each request, so the pipeline adds its earlier
 * writes: a causal read of a Raft shard waits for them, and a leaderless write is stamped above
 * them on whichever replica takes it. */
#include "base/inline.h"
#include "base/os/heap.h"
#include "node/router/request/pipeline_private.h"

void pipeline_update_token(struct router *router, struct node_request *request, bool was_held)
{
    struct token *token = request->token;
    const struct token *written = request->pipeline->raft_writes;
    if (token == NULL) {
        return;
    }
    if (!lanes_is_leaderless(router->ctx, request)) {
        const hlc_time time = written != NULL ? token_raft_time(written, request->group) : 0;
        if (time != 0 && !request_is_write(request)) {
            token_need(token, request->group, (struct dot){time, ORIGIN_RAFT});
        }
        return;
    }
    const hlc_time newest = request->pipeline->newest_write;
    const bool is_behind = request_is_write(request) && token->seen < newest;
    if (is_behind) {
        token->seen = newest;
    }
    if ((is_behind || was_held) && request->request.token.size > 0) {
        request_encode_token(router, request);
    }
}

Q_NOINLINE void pipeline_note_write(struct pipeline *pipeline, const struct node_request *request)
{
    struct dot version = request->version;
    if (version.hlc == 0 && request->may_skip_log && request->token != NULL) {
        /* Later reads must see what an unlogged write has seen. */
        version = (struct dot){token_raft_time(request->token, request->group), ORIGIN_RAFT};
    }
    if (version.hlc == 0) {
        return;
    }
    if (version.origin != ORIGIN_RAFT) {
        pipeline->newest_write =
            version.hlc > pipeline->newest_write ? version.hlc : pipeline->newest_write;
        return;
    }
    if (pipeline->raft_writes == NULL) {
        pipeline->raft_writes = heap_alloc(sizeof *pipeline->raft_writes);
    }
    token_need(pipeline->raft_writes, request->group, version);
}
