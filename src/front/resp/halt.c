#include "front/resp/halt.h"

#include "front/resp/handlers.h"
#include "front/session/failed_writes.h"
#include "front/subcommand.h"

void halt_on_error(struct resp_session *resp,
                   const struct command *command,
                   struct bytes printed,
                   uint64_t ticket)
{
    if (printed.size == 0 || printed.data[0] != '-') {
        return;
    }
    const enum reply_outcome outcome =
        reply_outcome_of_error(bytes_of(printed.data + 1, printed.size - 1));
    pipeline_note_outcome_at(&resp->session->pipeline, outcome, ticket);
    const bool writes =
        command != NULL && ((command->flags & COMMAND_WRITE) != 0 || op_writes(command->op));
    if (writes && reply_outcome_is_transient(outcome) && outcome != REPLY_OUTCOME_REFUSED) {
        (void)failed_writes_note(resp->session, resp->keyspace, ERROR_TRYAGAIN); /* It is last. */
    }
}

bool halt_lets_pass(struct call *call)
{
    const struct session *session = call->resp->session;
    const struct command *row = call_row(call);
    const bool writes =
        (row->flags & COMMAND_WRITE) != 0 || row->id == CMD_PUBLISH || row->id == CMD_SPUBLISH;
    if (call->resp->transaction.is_open) {
        return true;
    }
    if (writes && session->write_error != ERROR_NONE) {
        resp_print_error_format(call->out, error_prefix(session->write_error),
                                PIPELINE_FAILED_WRITE_TEXT);
        return false;
    }
    if (session->pipeline.is_halted && (writes || key_spec_has_keys(&row->keys))) {
        resp_print_error_format(call->out, error_prefix(pipeline_halt_error(&session->pipeline)),
                                PIPELINE_HALTED_TEXT);
        return false;
    }
    return true;
}
