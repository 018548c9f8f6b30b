#include "front/session/failed_writes.h"

#include "base/min_max.h"
#include "front/resp/session.h"

/* The input of a connection that many callers share may never run dry. */
#define REFUSING_MS_MAX 1000

static size_t size_in_socket(const struct session *session)
{
    const struct front *front = session->front;
    const bool has_socket = front->unread_size != NULL && !session->meter.is_inner;
    return has_socket ? front->unread_size(session->context) : 0;
}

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
        session->unread_size = size_in_socket(session);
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

void failed_writes_note_input(struct session *session, size_t size)
{
    const bool is_under_way = buf_size(&session->input) > 0 ||
                              (session->kind == SESSION_HTTP && session_is_busy(session));
    const bool is_recent = session->heard_at_ms < session->write_failed_ms + REFUSING_MS_MAX;
    /* The commands of an inner session have waited in the input of an HTTP connection. */
    if (session->unread_size == 0 && !(is_under_way && is_recent) && !session->meter.is_inner) {
        session->write_error = ERROR_NONE;
        return;
    }
    const size_t waiting = size_in_socket(session);
    session->unread_size =
        is_recent ? waiting : min_u64(waiting, minus_u64(session->unread_size, size));
}

void failed_writes_pass_on(struct session *from, struct session *to)
{
    pipeline_pass_doubts(&from->pipeline, &to->pipeline);
    to->write_error = from->write_error;
    to->write_failed_ms = from->write_failed_ms;
    to->unread_size = to->write_error != ERROR_NONE ? size_in_socket(to) : 0;
}
