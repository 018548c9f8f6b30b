#include "front/acl/usage.h"

#include "base/inline.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/resp/reply_queue.h"

#include <stdio.h>

#define NS_PER_MS ((uint64_t)1000000)
#define NS_PER_S  (1000 * NS_PER_MS)

/* An idle user saves up for this many requests, so that an ordinary pipeline does not wait. But it
 * saves at least a tenth of a second, and at most a second. */
#define BURST_REQUESTS 100

/* A quarter of the native HTTP port, and the least that any port allows. */
#define WAITING_HTTP_MAX  256
#define WAITING_MAX_LEAST 8

/* The time that a reserved connection has to begin its login, and to finish it. */
#define RESERVED_SILENT_MS 2000
#define RESERVED_LOGIN_MS  10000

struct usage *usage_new(void)
{
    struct usage *usage = heap_alloc(sizeof *usage);
    list_init(&usage->waiting);
    list_init(&usage->link);
    return usage;
}

void usage_set_limits(struct usage *usage, uint32_t connections_max, uint32_t rate_max)
{
    const uint64_t request_ns = rate_max > 0 ? NS_PER_S / rate_max : 0;
    if (request_ns != usage->request_ns) {
        usage->paid_until_ns = 0;
    }
    usage->request_ns = request_ns;
    usage->connections_max = connections_max;
}

/* ---- the rate ---- */

static struct session *session_of(struct usage_meter *meter)
{
    return LIST_ITEM(meter, struct session, meter);
}

/* Charges the user for the session's unpaid requests, or refunds those that it has not made. */
static void settle(struct usage_meter *meter)
{
    struct usage *usage = meter->usage;
    const uint64_t made = meter->counts[USAGE_REQUESTS];
    if (made >= meter->paid_requests) {
        usage->paid_until_ns += (made - meter->paid_requests) * usage->request_ns;
    } else if (meter->paid_requests != UINT64_MAX) {
        usage->paid_until_ns -=
            min_u64(usage->paid_until_ns, (meter->paid_requests - made) * usage->request_ns);
    }
    meter->paid_requests = made;
}

static void limit_savings(struct usage *usage, uint64_t now_ns)
{
    const uint64_t most_ns =
        min_u64(max_u64(BURST_REQUESTS * usage->request_ns, NS_PER_S / 10), NS_PER_S);
    if (usage->paid_until_ns + most_ns < now_ns) {
        usage->paid_until_ns = now_ns - most_ns;
    }
}

static void grant(struct usage_meter *meter, uint64_t count)
{
    meter->paid_requests += count;
    meter->usage->paid_until_ns += count * meter->usage->request_ns;
}

static void schedule(struct front *front, const struct usage *usage)
{
    const uint64_t due_ms = max_u64((usage->paid_until_ns + NS_PER_MS - 1) / NS_PER_MS, 1);
    front->usage_due_ms = front->usage_due_ms != 0 ? min_u64(front->usage_due_ms, due_ms) : due_ms;
}

static void begin_wait(struct usage_meter *meter)
{
    struct usage *usage = meter->usage;
    struct front *front = session_of(meter)->front;
    meter->is_waiting = true;
    meter->counts[USAGE_DELAYS]++;
    list_append(&usage->waiting, &meter->link);
    if (usage->waiting_count++ == 0) {
        list_append(&front->directory->throttled, &usage->link);
        schedule(front, usage);
    }
}

static void end_wait(struct usage_meter *meter)
{
    meter->is_waiting = false;
    list_remove(&meter->link);
    if (--meter->usage->waiting_count == 0) {
        list_remove(&meter->usage->link);
    }
}

Q_NOINLINE bool usage_pay(struct usage_meter *meter)
{
    struct usage *usage = meter->usage;
    if (usage == NULL || meter->is_waiting) {
        return usage == NULL;
    }
    if (usage->request_ns == 0) {
        meter->paid_requests = UINT64_MAX;
        return true;
    }
    settle(meter);
    /* The time of the last input is usually late enough, which saves reading the clock. */
    const struct session *session = session_of(meter);
    uint64_t now_ns = session->heard_at_ms * NS_PER_MS;
    if (usage->paid_until_ns > now_ns) {
        now_ns = front_now_ms(session->front) * NS_PER_MS;
    }
    if (usage->waiting_count > 0 || usage->paid_until_ns > now_ns) {
        begin_wait(meter);
        return false;
    }
    limit_savings(usage, now_ns);
    grant(meter, 1);
    return true;
}

void usage_add_requests(struct usage_meter *meter, size_t count)
{
    meter->counts[USAGE_REQUESTS] += count;
    if (meter->usage != NULL) {
        settle(meter);
    }
}

static void serve_waiting(struct usage *usage, uint64_t now_ns)
{
    limit_savings(usage, now_ns);
    const uint64_t due_count = (now_ns - usage->paid_until_ns) / usage->request_ns + 1;
    /* Round up, or the first session to run would take the remainder, in every turn. */
    const uint64_t each = (due_count + usage->waiting_count - 1) / usage->waiting_count;
    while (usage->waiting_count > 0 && usage->paid_until_ns <= now_ns) {
        struct usage_meter *meter = LIST_ITEM(usage->waiting.next, struct usage_meter, link);
        end_wait(meter);
        grant(meter, each);
        session_wake(session_of(meter));
    }
}

void usage_turn(struct front *front, uint64_t now_ms)
{
    struct list *throttled = &front->directory->throttled;
    front->usage_due_ms = 0;
    for (struct list *link = throttled->next; link != throttled;) {
        struct usage *usage = LIST_ITEM(link, struct usage, link);
        link = link->next;
        if (usage->paid_until_ns <= now_ms * NS_PER_MS) {
            serve_waiting(usage, now_ms * NS_PER_MS);
        }
        if (usage->waiting_count > 0) {
            schedule(front, usage);
        }
    }
}

/* ---- connections ---- */

/* Input that has not been served yet is left out, because it may belong to the next user. */
static void add_to_totals(struct session *session)
{
    struct usage_meter *meter = &session->meter;
    for (size_t i = 0; i < USAGE_KIND_COUNT; i++) {
        const uint64_t count =
            meter->counts[i] - (i == USAGE_INPUT_BYTES ? buf_size(&session->input) : 0);
        if (count > meter->added[i] && !(meter->is_inner && i == USAGE_INPUT_BYTES)) {
            meter->usage->totals[i] += count - meter->added[i];
            meter->added[i] = count;
        }
    }
}

static bool is_resp_connection(struct usage_meter *meter)
{
    return !meter->is_inner && session_of(meter)->kind == SESSION_RESP;
}

static void join(struct usage_meter *meter, struct usage *usage)
{
    meter->usage = usage;
    meter->paid_requests = meter->counts[USAGE_REQUESTS];
    usage->connections += meter->is_inner ? 0 : 1;
    usage->resp_connections += is_resp_connection(meter) ? 1 : 0;
}

static bool is_full(const struct usage *usage)
{
    return usage->connections_max > 0 && usage->connections >= usage->connections_max;
}

static bool is_crowded(const struct usage *usage, const struct front *front, enum session_kind kind)
{
    const size_t quarter = max_u64(front->clients_max / 4, WAITING_MAX_LEAST);
    return usage->waiting_count >=
           (kind == SESSION_HTTP ? min_u64(quarter, WAITING_HTTP_MAX) : quarter);
}

/* Discards the held commands of one client that has gone. Returns false if there is none. */
static bool evict_gone(struct usage *usage)
{
    for (struct list *link = usage->waiting.next; link != &usage->waiting; link = link->next) {
        struct session *session = session_of(LIST_ITEM(link, struct usage_meter, link));
        if (session->is_gone && is_resp_connection(&session->meter)) {
            usage_unbind(session);
            reply_queue_abort(session->resp);
            return true;
        }
    }
    return false;
}

static bool may_use_reserve(const struct user *user)
{
    return user->is_admin && user->usage->resp_connections < RESERVED_CLIENTS_MAX / 2;
}

Q_NOINLINE bool usage_bind(struct session *session)
{
    struct usage_meter *meter = &session->meter;
    const struct user *user = session->front->directory != NULL ? session_user(session) : NULL;
    if (user == NULL || user->usage == NULL || user->usage == meter->usage) {
        return true;
    }
    usage_unbind(session);
    if (meter->is_reserved && !may_use_reserve(user)) {
        session->front->reserved_refused++;
        return false;
    }
    if (!meter->is_inner &&
        (is_full(user->usage) || is_crowded(user->usage, session->front, session->kind)) &&
        !evict_gone(user->usage)) {
        user->usage->totals[USAGE_REFUSALS]++;
        user->usage->is_refusing = true;
        return false;
    }
    join(meter, user->usage);
    return true;
}

const char *usage_refusal(const struct session *session, char out[USAGE_REFUSAL_SIZE])
{
    const struct user *user = session_user(session);
    if (is_full(user->usage)) {
        (void)snprintf(out, USAGE_REFUSAL_SIZE,
                       CLIENTS_MAX_TEXT ": user %s has maxconnections=%zu on each node",
                       user->record.name, user->usage->connections_max);
    } else if (is_crowded(user->usage, session->front, session->kind)) {
        (void)snprintf(out, USAGE_REFUSAL_SIZE,
                       CLIENTS_MAX_TEXT ": user %s has %zu connections that wait for its maxrate",
                       user->record.name, user->usage->waiting_count);
    } else {
        return CLIENTS_MAX_TEXT;
    }
    return out;
}

void usage_unbind(struct session *session)
{
    struct usage_meter *meter = &session->meter;
    if (meter->usage == NULL) {
        return;
    }
    if (meter->is_waiting) {
        end_wait(meter);
    }
    settle(meter);
    add_to_totals(session);
    meter->usage->connections -= meter->is_inner ? 0 : 1;
    meter->usage->resp_connections -= is_resp_connection(meter) ? 1 : 0;
    meter->usage = NULL;
}

void usage_recheck(struct session *session)
{
    struct usage *before = session->meter.usage;
    const struct user *user = session_user(session);
    if (session->meter.is_waiting) {
        session_wake(session);
    }
    usage_unbind(session);
    if (before != NULL && user != NULL && user->usage == before) {
        join(&session->meter, before); /* A lowered limit closes no connection. */
    }
}

/* ---- the reserve ---- */

static bool is_unused(const struct session *session)
{
    return session->meter.usage == NULL && !session_wants_close(session);
}

static void refuse_reserved(struct session *session)
{
    session->front->reserved_refused++;
    session_refuse_input(session, bytes_of_text("-ERR " CLIENTS_MAX_TEXT "\r\n"));
}

bool usage_make_reserve(struct front *front)
{
    if (front->reserved_count < RESERVED_CLIENTS_MAX) {
        return true;
    }
    for (struct list *link = front->reserved.next; link != &front->reserved; link = link->next) {
        struct session *session = session_of(LIST_ITEM(link, struct usage_meter, reserved_link));
        if (is_unused(session) && !session->login.is_waiting) {
            refuse_reserved(session);
            return true;
        }
    }
    return false;
}

static void close_unused_reserve(struct front *front, uint64_t now_ms)
{
    struct list *link = front->reserved.next;
    for (size_t i = 0; i < front->reserved_count; i++, link = link->next) {
        struct session *session = session_of(LIST_ITEM(link, struct usage_meter, reserved_link));
        const uint64_t allowed_ms =
            session->login.is_waiting ? RESERVED_LOGIN_MS : RESERVED_SILENT_MS;
        if (is_unused(session) && now_ms >= session->started_at_ms + allowed_ms) {
            refuse_reserved(session);
        }
    }
}

/* ---- totals and rates ---- */

void usage_collect(const struct front *front)
{
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        if (s->meter.usage != NULL) {
            add_to_totals(s);
        }
    }
}

void usage_sample(struct front *front, uint64_t now_ms, uint64_t elapsed_ms)
{
    usage_collect(front);
    for (size_t i = 0; i < front->directory->user_count; i++) {
        struct usage *usage = front->directory->users[i]->usage;
        usage->is_refusing =
            usage->totals[USAGE_REFUSALS] > usage->sampled[USAGE_REFUSALS] ||
            (usage->is_refusing && (is_full(usage) || is_crowded(usage, front, SESSION_HTTP)));
        for (size_t k = 0; k < USAGE_KIND_COUNT; k++) {
            const uint64_t count = usage->totals[k] - usage->sampled[k];
            usage->per_second[k] = (count * 1000 + elapsed_ms / 2) / elapsed_ms;
            usage->sampled[k] = usage->totals[k];
        }
    }
    close_unused_reserve(front, now_ms);
}
