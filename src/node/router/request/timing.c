#include "node/router/request/timing.h"

void timing_charge(const struct router *router, struct node_request *request, enum time_cause cause)
{
    const uint32_t now_ms = timing_wait_clock(router);
    const int32_t waited_ms = (int32_t)(now_ms - request->of_request.charged_at_ms);
    if (cause != TIME_CAUSE_COUNT && waited_ms > 0) {
        request->times.ms[cause] += (uint32_t)waited_ms;
    }
    request->of_request.charged_at_ms = now_ms;
}

enum time_cause timing_cause_of(const struct node_request *request)
{
    const enum request_state state = request->state;
    if (state == REQUEST_UNSETTLED || (state == REQUEST_PARKED && request->waits_for_script)) {
        return TIME_LOCK;
    }
    if (state == REQUEST_PARKED || state == REQUEST_RESOLVING) {
        return TIME_LEADER;
    }
    if (state == REQUEST_PROPOSED || state == REQUEST_COMPLETING || state == REQUEST_FETCHING ||
        (state == REQUEST_COORDINATED && request_is_write(request))) {
        return TIME_DISK;
    }
    return state == REQUEST_COUNTING ? TIME_EXECUTION : TIME_CAUSE_COUNT;
}

void timing_note_execution(struct router *router, struct node_request *request, uint64_t ms)
{
    if (ms == 0) {
        return;
    }
    router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    router->timing.executed_ms += ms;
    if (request != NULL) {
        request->times.ms[TIME_EXECUTION] += (uint32_t)ms;
    }
}

void timing_end_long_command(struct router *router, struct node_request *request)
{
    const uint64_t now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    timing_note_execution(router, request, now_ms - router->timing.began_ms);
    router->timing.began_ms = now_ms;
}
