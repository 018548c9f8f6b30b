#include "front/session/failed_writes.h"

#include "front/resp/session.h"

/* The input of a connection that many callers share may never run dry. */
#define REFUSING_MS_MAX 1000

bool failed_writes_note(struct session *session, keyspace_id keyspace, enum error_code error)
{
    const struct pipeline *pipeline = &session->pipeline;
    if (!reply_outcome_is_transient(error_outcome(error)) || error == ERROR_MOVED ||
        pipeline->on_error != ON_ERROR_CONTINUE ||
        !pipeline_spans_raft_shards(pipeline, node_keyspace(session->front->node->ctx, keyspace))) {
        return false;
    }
    if (session->write_error == ERROR_NONE) {
        session->write_failed_ms = front_now_ms(session->front);
    }
    session->write_error = error == ERROR_OUTCOMEUNKNOWN ? ERROR_TRYAGAIN : error;
    return true;
}

void failed_writes_note_slot(const struct slot *failed)
{
    struct resp_session *resp = failed->resp;
    const struct node_request *request = &failed->node_request;
    if (request->earlier_error != ERROR_NONE ||
        !failed_writes_note(resp->session, request->request.keyspace, request->error)) {
        return;
    }
    for (size_t i = resp->slot_count; slot_at(resp, i - 1) != failed; i--) {
        struct node_request *later = &slot_at(resp, i - 1)->node_request;
        later->earlier_error =
            op_writes(later->request.op) ? resp->session->write_error : ERROR_NONE;
    }
}

void failed_writes_note_input(struct session *session)
{
    const bool is_http = session->kind == SESSION_HTTP;
    /* These are the commands of an HTTP request that has waited in its connection's input. */
    const bool is_passed_on = !is_http && session->resp->served == 0;
    const bool has_run_dry =
        buf_size(&session->input) == 0 && !(is_http && session_is_busy(session));
    if (!is_passed_on &&
        (has_run_dry || session->heard_at_ms >= session->write_failed_ms + REFUSING_MS_MAX)) {
        session->write_error = ERROR_NONE;
    }
}

void failed_writes_pass_on(struct session *from, struct session *to)
{
    pipeline_pass_doubts(&from->pipeline, &to->pipeline);
    to->write_error = from->write_error;
    to->write_failed_ms = from->write_failed_ms;
}
