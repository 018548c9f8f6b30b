#include "front/resp/commands/pause.h"

#include "front/http/session.h"
#include "front/resp/session.h"

void pause_begin(struct front *front, uint64_t duration_ms, bool holds_all)
{
    const uint64_t until_ms = front_now_ms(front) + duration_ms;
    if (duration_ms > 0) {
        front->pause.until_ms = until_ms > front->pause.until_ms ? until_ms : front->pause.until_ms;
        front->pause.holds_all |= holds_all;
    }
}

void pause_end(struct front *front)
{
    front->pause = (struct client_pause){0};
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        if (s->kind == SESSION_RESP && s->resp->is_paused) {
            pause_release(s->resp);
            session_wake(s);
        } else if (s->kind == SESSION_HTTP && s->http->awaits_pause) {
            session_wake(s);
        }
    }
}

void pause_turn(struct front *front, uint64_t now_ms)
{
    if (front->pause.until_ms != 0 && now_ms >= front->pause.until_ms) {
        pause_end(front);
    }
}

bool pause_takes_for_write(const struct command *command)
{
    return command->id != CMD_EXEC &&
           ((command->flags & COMMAND_WRITE) != 0 || command->id == CMD_PUBLISH ||
            command->id == CMD_SPUBLISH || command->id == CMD_WAIT);
}

/* An operator must be able to log in and end the pause, and sentinels must go on answering. */
static bool is_exempt(const struct call *call)
{
    return (call->command->flags & COMMAND_NO_AUTH) != 0 ||
           call->resp->session->listener->mode == LISTENER_SENTINEL ||
           (call->command->id == CMD_CLIENT && call->arg_count > 1 &&
            bytes_equal_word(call->args[1], "UNPAUSE"));
}

bool pause_holds(const struct call *call)
{
    struct resp_session *resp = call->resp;
    struct front *front = resp->session->front;
    if (is_exempt(call)) {
        return false;
    }
    const bool holds = front->pause.holds_all || pause_takes_for_write(call->command) ||
                       (call->command->id == CMD_EXEC && resp->has_queued_write);
    if (holds && !resp->is_paused) {
        resp->is_paused = true;
        front->blocked_clients++;
    }
    return holds;
}

void pause_release(struct resp_session *resp)
{
    resp->session->front->blocked_clients -= resp->is_paused ? 1 : 0;
    resp->is_paused = false;
}
