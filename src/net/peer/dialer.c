#include "net/peer/dialer.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "net/lookup.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* Without this timeout, the kernel would retry a SYN that was lost in a partition after 1, 3 and 7
 * s, long after the partition has healed. */
#define CONNECT_TIMEOUT_MS 1000
/* How long an attempt waits for the name server when it has an earlier answer. */
#define LOOKUP_PATIENCE_MS 100
#define LOOKUP_REPEAT_MS   2000
/* Concurrent lookups. A resolver that has lost a query blocks for up to half a minute. */
#define LOOKUPS_MAX 16

enum dialer_state { DIALER_IDLE, DIALER_RESOLVING, DIALER_CONNECTING, DIALER_VERIFYING };

struct pending_lookup {
    struct dialer *dialer;
    struct lookup *lookup; /* NULL: the slot is free. */
};

/* One pass through the addresses of the name. */
struct attempt {
    struct lookup_answer addresses;
    size_t first;
    size_t tried_count;
    bool is_current; /* The addresses come from a new lookup. */
    bool was_refused;
    bool was_unanswered;
    char reason[DIALER_REASON_SIZE];
};

struct dialer {
    uv_timer_t timer;
    uv_poll_t *poll; /* Owned, as is `fd`; set while CONNECTING. */
    int fd;
    struct loop *loop;
    struct address address;
    struct dialer_owner owner;
    enum dialer_state state;
    struct pending_lookup lookups[LOOKUPS_MAX];
    uint64_t looked_up_at_ms;
    struct lookup_answer answer; /* The newest answer. */
    bool is_answer_unused;
    struct attempt attempt;
    union lookup_address last; /* The address of the last connection. */
    bool avoids_last;
};

static void try_next(struct dialer *dialer);
static void on_answer(void *context, const struct lookup_answer *answer, const char *error);

/* Returns the index of `address` in the answer, or answer->count if it is not there. */
static size_t place_in(const struct lookup_answer *answer, const union lookup_address *address)
{
    size_t place = 0;
    while (place < answer->count &&
           memcmp(answer->addresses[place].bytes, address->bytes, sizeof address->bytes) != 0) {
        place++;
    }
    return place;
}

/* ---- looking up ---- */

static void look_up(struct dialer *dialer)
{
    struct pending_lookup *free_slot = NULL;
    bool is_any_pending = false;
    for (size_t i = 0; i < LOOKUPS_MAX; i++) {
        is_any_pending = is_any_pending || dialer->lookups[i].lookup != NULL;
        free_slot = dialer->lookups[i].lookup == NULL ? &dialer->lookups[i] : free_slot;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    /* Timers may fire a little early by this clock. */
    const bool is_due = now_ms >= dialer->looked_up_at_ms + LOOKUP_REPEAT_MS - LOOKUP_PATIENCE_MS;
    if (free_slot != NULL && (!is_any_pending || is_due)) {
        dialer->looked_up_at_ms = now_ms;
        free_slot->dialer = dialer;
        free_slot->lookup = lookup_start(dialer->loop, &dialer->address, on_answer, free_slot);
    }
}

static void cancel_lookups(struct dialer *dialer)
{
    for (size_t i = 0; i < LOOKUPS_MAX; i++) {
        if (dialer->lookups[i].lookup != NULL) {
            lookup_cancel(dialer->lookups[i].lookup);
            dialer->lookups[i].lookup = NULL;
        }
    }
}

/* ---- verifying a connection ---- */

static void become_idle(struct dialer *dialer)
{
    dialer->state = DIALER_IDLE;
    (void)uv_timer_stop(&dialer->timer);
}

static void compare_with_answer(struct dialer *dialer)
{
    if (place_in(&dialer->answer, &dialer->last) == dialer->answer.count) {
        become_idle(dialer);
        dialer->owner.moved(dialer->owner.context);
        return;
    }
    dialer->is_answer_unused = false;
    dialer->attempt.is_current = true;
}

static void verify_address(uv_timer_t *timer)
{
    struct dialer *dialer = timer->data;
    if (dialer->is_answer_unused) {
        compare_with_answer(dialer);
    } else if (!dialer->attempt.is_current || dialer->owner.is_in_doubt(dialer->owner.context)) {
        look_up(dialer);
    } else {
        become_idle(dialer);
        cancel_lookups(dialer);
    }
}

/* ---- connecting ---- */

static const union lookup_address *address_in_hand(const struct attempt *attempt)
{
    const size_t place = (attempt->first + attempt->tried_count - 1) % attempt->addresses.count;
    return &attempt->addresses.addresses[place];
}

static void note_failure(struct attempt *attempt, int error)
{
    attempt->was_refused = attempt->was_refused || error == ECONNREFUSED;
    /* The last three errors only mean that this machine lacks the address family. */
    attempt->was_unanswered =
        attempt->was_unanswered || (error != ECONNREFUSED && error != ENETUNREACH &&
                                    error != EADDRNOTAVAIL && error != EAFNOSUPPORT);
    const size_t used = strlen(attempt->reason);
    char where[ADDRESS_TEXT_SIZE_MAX] = "";
    if (!attempt->addresses.is_literal) {
        struct sockaddr_storage storage = {0};
        memcpy(&storage, address_in_hand(attempt), sizeof(union lookup_address));
        address_print(&storage, where);
    }
    (void)snprintf(attempt->reason + used, sizeof attempt->reason - used, "%s%s%s%s",
                   used > 0 ? ", " : "",
                   error == ETIMEDOUT ? "no answer" : uv_strerror(uv_translate_sys_error(error)),
                   where[0] != '\0' ? " at " : "", where);
}

static void free_handle(uv_handle_t *handle)
{
    heap_free(handle);
}

/* Stops polling the socket and returns its descriptor, which the caller then owns. */
static int release_socket(struct dialer *dialer)
{
    uv_close((uv_handle_t *)dialer->poll, free_handle);
    dialer->poll = NULL;
    return dialer->fd;
}

static void give_up_address(struct dialer *dialer, int error)
{
    (void)close(release_socket(dialer));
    note_failure(&dialer->attempt, error);
    try_next(dialer);
}

static void connect_timed_out(uv_timer_t *timer)
{
    give_up_address(timer->data, ETIMEDOUT);
}

/* Returns the result of a connect: 0 or an errno. A socket that dials an unused local port in the
 * ephemeral range may be assigned that very port and connect to itself; this counts as refused. */
static int outcome_of(int fd, const union lookup_address *to)
{
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        return errno;
    }
    union lookup_address own = {0};
    size = sizeof own;
    const bool is_itself = getsockname(fd, &own.any, &size) == 0 &&
                           memcmp(own.bytes, to->bytes, sizeof own.bytes) == 0;
    return error == 0 && is_itself ? ECONNREFUSED : error;
}

static void on_writable(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events; /* SO_ERROR is more precise. */
    struct dialer *dialer = poll->data;
    const int error = outcome_of(dialer->fd, address_in_hand(&dialer->attempt));
    if (error != 0) {
        give_up_address(dialer, error);
        return;
    }
    dialer->last = *address_in_hand(&dialer->attempt);
    become_idle(dialer);
    if (!dialer->attempt.addresses.is_literal) {
        dialer->state = DIALER_VERIFYING;
        (void)uv_timer_start(&dialer->timer, verify_address, LOOKUP_REPEAT_MS, LOOKUP_REPEAT_MS);
    }
    dialer->owner.connected(dialer->owner.context, release_socket(dialer));
}

/* Returns 0 or an errno. */
static int begin_connect(struct dialer *dialer, const union lookup_address *to)
{
    const int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return errno;
    }
    const socklen_t size = to->any.sa_family == AF_INET ? sizeof to->v4 : sizeof to->v6;
    if (connect(fd, &to->any, size) != 0 && errno != EINPROGRESS) {
        const int error = errno;
        (void)close(fd);
        return error;
    }
    uv_poll_t *poll = heap_alloc(sizeof *poll);
    const int result = uv_poll_init(loop_uv(dialer->loop), poll, fd);
    if (result != 0) {
        heap_free(poll);
        (void)close(fd);
        return -result;
    }
    dialer->fd = fd;
    dialer->poll = poll;
    poll->data = dialer;
    (void)uv_poll_start(poll, UV_WRITABLE, on_writable); /* Cannot fail after the init. */
    (void)uv_timer_start(&dialer->timer, connect_timed_out, CONNECT_TIMEOUT_MS, 0);
    return 0;
}

static void try_next(struct dialer *dialer)
{
    struct attempt *attempt = &dialer->attempt;
    while (attempt->tried_count < attempt->addresses.count) {
        attempt->tried_count++;
        const int error = begin_connect(dialer, address_in_hand(attempt));
        if (error == 0) {
            return;
        }
        note_failure(attempt, error);
    }
    become_idle(dialer);
    dialer->owner.failed(dialer->owner.context, attempt->reason,
                         attempt->is_current && attempt->was_refused && !attempt->was_unanswered);
}

/* `lookup_error` says why there is no new answer; may be NULL. */
static void begin_attempt(struct dialer *dialer, const char *lookup_error)
{
    const size_t last = place_in(&dialer->answer, &dialer->last);
    dialer->attempt = (struct attempt){
        .addresses = dialer->answer,
        .first = last < dialer->answer.count ? last + (dialer->avoids_last ? 1 : 0) : 0,
        .is_current = dialer->is_answer_unused};
    if (!dialer->is_answer_unused && lookup_error != NULL) {
        (void)snprintf(dialer->attempt.reason, DIALER_REASON_SIZE, "%s", lookup_error);
    }
    dialer->is_answer_unused = false;
    dialer->state = DIALER_CONNECTING;
    try_next(dialer);
}

static void stop_waiting(uv_timer_t *timer)
{
    begin_attempt(timer->data, "no answer from the name server");
}

static void on_answer(void *context, const struct lookup_answer *answer, const char *error)
{
    struct pending_lookup *slot = context;
    struct dialer *dialer = slot->dialer;
    slot->lookup = NULL;
    if (answer != NULL) {
        dialer->answer = *answer;
        dialer->is_answer_unused = true;
        cancel_lookups(dialer);
    }
    if (dialer->state == DIALER_RESOLVING) {
        begin_attempt(dialer, error);
    } else if (dialer->state == DIALER_VERIFYING && answer != NULL) {
        compare_with_answer(dialer);
    }
}

struct dialer *dialer_new(struct loop *loop,
                          const struct address *address,
                          const struct dialer_owner *owner)
{
    struct dialer *dialer = heap_alloc(sizeof *dialer);
    dialer->loop = loop;
    dialer->address = *address;
    dialer->owner = *owner;
    (void)uv_timer_init(loop_uv(loop), &dialer->timer); /* Cannot fail. */
    dialer->timer.data = dialer;
    return dialer;
}

static void timer_closed(uv_handle_t *handle)
{
    heap_free(handle->data);
}

void dialer_close(struct dialer *dialer)
{
    cancel_lookups(dialer);
    if (dialer->poll != NULL) {
        (void)close(release_socket(dialer));
    }
    uv_close((uv_handle_t *)&dialer->timer, timer_closed);
}

void dialer_start(struct dialer *dialer, bool avoids_last)
{
    Q_CHECK(dialer->state == DIALER_IDLE || dialer->state == DIALER_VERIFYING);
    dialer->state = DIALER_RESOLVING;
    dialer->avoids_last = avoids_last;
    uint64_t wait_ms = 0;
    if (!dialer->is_answer_unused) {
        look_up(dialer);
        const bool can_go_on = dialer->answer.count > 0 && !dialer->answer.is_literal;
        wait_ms = can_go_on ? LOOKUP_PATIENCE_MS : LOOKUP_REPEAT_MS;
    }
    (void)uv_timer_start(&dialer->timer, stop_waiting, wait_ms, 0);
}
