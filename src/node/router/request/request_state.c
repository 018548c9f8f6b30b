#include "node/router/request/request_state.h"

#include "base/check.h"
#include "node/groups/groups.h"
#include "node/router/request/origin.h"
#include "node/router/request/router_state.h"

#define IN(state) (1U << REQUEST_##state)

#define IDLE      (IN(NEW) | IN(DONE))
#define WHOLE     (IN(BLOCKED) | IN(SCATTERED) | IN(TRANSACTING))
#define IN_FLIGHT (~(IDLE | WHOLE))
/* The states in which a read is served. */
#define SERVING (IN(SUBMITTED) | IN(READY) | IN(DUE))

/* For each state, the states from which a request may enter it. */
static const uint32_t SOURCES[] = {
    [REQUEST_NEW] = 0,
    [REQUEST_SUBMITTED] = IDLE | IN_FLIGHT,
    [REQUEST_HELD] = IN(SUBMITTED) | IN(TRANSACTING),
    [REQUEST_ANSWERED] = IN(SUBMITTED),
    [REQUEST_ATTACHED] = IN(HELD),
    [REQUEST_ROUTING] = IN(SUBMITTED),
    [REQUEST_PARKED] = IN(SUBMITTED),
    [REQUEST_UNSETTLED] = IN(SUBMITTED),
    [REQUEST_FORWARDED] = IN(SUBMITTED),
    [REQUEST_PROPOSED] = IN(SUBMITTED),
    [REQUEST_RESOLVING] = IN(FORWARDED) | IN(PROPOSED),
    [REQUEST_COMPLETING] = IN(PROPOSED) | IN(ATTACHED),
    [REQUEST_READING] = IN(SUBMITTED),
    [REQUEST_READY] = IN(SUBMITTED) | IN(READING) | IN(DUE) | IN(RUNNING),
    [REQUEST_DUE] = SERVING | IN(RUNNING),
    [REQUEST_RUNNING] = SERVING | IN(ATTACHED),
    [REQUEST_FETCHING] = SERVING,
    [REQUEST_COUNTING] = SERVING,
    [REQUEST_COORDINATED] = IN(SUBMITTED),
    [REQUEST_BLOCKED] = IDLE,
    [REQUEST_SCATTERED] = IDLE,
    [REQUEST_TRANSACTING] = IN(SUBMITTED),
    [REQUEST_DONE] = IDLE | WHOLE | IN(SUBMITTED),
};

static bool is_in(const struct node_request *request, uint32_t states)
{
    return (states >> request->state & 1) != 0;
}

bool request_move_is_legal(enum request_state from, enum request_state to)
{
    return (SOURCES[to] >> from & 1) != 0;
}

void request_move(struct node_request *request, enum request_state to)
{
    Q_CHECK(request_move_is_legal(request->state, to));
    request->state = to;
}

void request_wait(struct node_request *request, enum request_state to, struct list *place)
{
    request_move(request, to);
    list_remove(&request->link);
    list_append(place, &request->link);
}

void request_begin_work(struct node_request *request,
                        enum request_state to,
                        void *state,
                        request_stop_fn stop)
{
    request_move(request, to);
    request->work.state = state;
    request->work.stop = stop;
}

bool request_may_be_logged(const struct node_request *request)
{
    return request_is_write(request) &&
           is_in(request,
                 IN(FORWARDED) | IN(PROPOSED) | IN(RESOLVING) | IN(COMPLETING) | IN(RUNNING));
}

/* ---- invariants ---- */

static void check_lists(const struct node_request *request)
{
    const bool is_listed = !list_is_empty(&request->link);
    Q_CHECK(is_in(request, IN(HELD) | IN(ANSWERED)) ||
            is_listed == (request->state != REQUEST_COORDINATED));
    Q_CHECK(request->id_link.table == NULL ||
            is_in(request, IN(FORWARDED) | IN(RESOLVING) | IN(ATTACHED)));
    Q_CHECK(request->id_link.table != NULL || !is_in(request, IN(FORWARDED) | IN(ATTACHED)));
}

static void check_request(const struct groups *groups, const struct node_request *request)
{
    Q_CHECK(is_in(request, IN_FLIGHT & ~(IN(SUBMITTED) | IN(COMPLETING))));
    check_lists(request);
    const uint32_t of_reads = IN(ANSWERED) | IN(ATTACHED) | IN(READING) | IN(READY) | IN(DUE) |
                              IN(FETCHING) | IN(COUNTING);
    const uint32_t of_writes = IN(PROPOSED) | IN(RESOLVING);
    const uint32_t of_unlogged = request->is_unlogged ? IN(READING) | IN(READY) | IN(DUE) : 0;
    Q_CHECK(!is_in(request, request_is_write(request) ? of_reads & ~of_unlogged : of_writes));
    Q_CHECK(!is_in(request, of_unlogged) || !request->order.is_chainable);
    Q_CHECK(!request->is_unlogged || request->held_reply == NULL ||
            request->held_reply->size == request->of_request.result_size);
    const uint32_t at_replica = IN(ATTACHED) | IN(PROPOSED) | IN(READING) | IN(READY);
    Q_CHECK(!is_in(request, at_replica) || groups_replica(groups, request->group) != NULL);
    /* Only the client's node orders a request, forwards it and looks for its keys. */
    const uint32_t at_origin =
        IN(HELD) | IN(ANSWERED) | IN(ATTACHED) | IN(UNSETTLED) | IN(FORWARDED) | IN(RESOLVING);
    Q_CHECK(!is_in(request, at_origin) || !request_is_remote(request));
    Q_CHECK(request->state != REQUEST_RESOLVING || request_has_origin(request));
    Q_CHECK(request->state != REQUEST_FORWARDED || request->forwarded_to != NODE_NONE);
    Q_CHECK(request->state != REQUEST_COORDINATED || request->round != NULL);
    Q_CHECK(request->state != REQUEST_COUNTING || request->work.state != NULL);
}

void request_states_check(const struct router *router)
{
    size_t count = 0;
    size_t bytes = 0;
    size_t result_bytes = 0;
    size_t parked_count = 0;
    size_t poll_count = 0;
    uint64_t deadline_ms = 0;
    for (struct list *link = router->deadlines.next; link != &router->deadlines;
         link = link->next) {
        const struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        check_request(router->groups, request);
        Q_CHECK(request->deadline_ms >= deadline_ms);
        deadline_ms = request->deadline_ms;
        count++;
        bytes += request->body_size;
        result_bytes += request->of_request.result_size;
        parked_count += request->state == REQUEST_PARKED;
        poll_count += is_long_poll(request);
    }
    Q_CHECK(count == router->request_count && bytes == router->request_bytes);
    Q_CHECK(result_bytes == router->result_bytes);
    Q_CHECK(parked_count == router->parked_count && poll_count == router->poll_count);
}
