/* The handle's event loop: quorate_poll, and the single descriptor that a program's own event loop
 * can watch. One iteration of the loop is called a turn. */
#include "base/os/clock.h"
#include "client/handle.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define EVENTS_MAX 64
/* Polling interval while requests wait for something that no descriptor signals, such as a backoff
 * or an avoided node. */
#define WAIT_STEP_MS 10
#define WAIT_MAX_MS  60000
/* If the sockets have not been polled for this long, they are polled before anything is sent. */
#define STALE_MS 50

void poll_register(struct quorate *db, struct node_connection *connection)
{
    const bool writes = connection->transport.is_connected
                            ? byte_queue_bytes(&connection->out).size > 0
                            : !connection->transport.awaits_input;
    const uint32_t wanted = EPOLLIN | (writes ? (uint32_t)EPOLLOUT : 0);
    if (connection->is_dead || connection->transport.fd < 0 || connection->watched == wanted) {
        return;
    }
    struct epoll_event event = {.events = wanted, .data = {.ptr = connection}};
    const int how = connection->watched == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
    if (epoll_ctl(db->poller, how, connection->transport.fd, &event) != 0) {
        on_connection_broken(db, connection);
        return;
    }
    connection->watched = wanted;
}

void poll_forget(struct quorate *db, struct node_connection *connection)
{
    if (connection->watched != 0) {
        (void)epoll_ctl(db->poller, EPOLL_CTL_DEL, connection->transport.fd,
                        NULL); /* Cannot fail: it is in the set. */
        connection->watched = 0;
    }
}

/* ---- time ---- */

/* Returns when the next turn is due even without input; UINT64_MAX = never. */
static uint64_t next_time(const struct quorate *db)
{
    const uint64_t step_ms = clock_monotonic_ms() + WAIT_STEP_MS;
    if (!list_is_empty(&db->done)) {
        return 0;
    }
    return list_is_empty(&db->waiting) || db->look_at_ms < step_ms ? db->look_at_ms : step_ms;
}

static void set_timer(struct quorate *db, uint64_t at_ms)
{
    if (db->timer < 0 || db->timer_ms == at_ms) {
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t in_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    struct itimerspec time = {0};
    if (at_ms != UINT64_MAX) { /* Zero disarms the timer, so "now" is one nanosecond. */
        time.it_value.tv_sec = (time_t)(in_ms / 1000);
        time.it_value.tv_nsec = (long)(in_ms % 1000 * 1000000) + (in_ms == 0 ? 1 : 0);
    }
    (void)timerfd_settime(db->timer, 0, &time, NULL); /* Cannot fail: the arguments are valid. */
    db->timer_ms = at_ms;
}

void poll_wake(struct quorate *db)
{
    if (!db->is_calling) { /* Otherwise the current turn sets the timer when it ends. */
        set_timer(db, 0);
    }
}

void poll_deinit(struct quorate *db)
{
    if (db->timer >= 0) {
        (void)close(db->timer);
    }
    (void)close(db->poller);
}

int quorate_descriptor(struct quorate *db)
{
    if (db->timer < 0) {
        db->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
        struct epoll_event event = {.events = EPOLLIN, .data = {.ptr = NULL}};
        if (db->timer < 0 || epoll_ctl(db->poller, EPOLL_CTL_ADD, db->timer, &event) != 0) {
            if (db->timer >= 0) {
                (void)close(db->timer);
            }
            db->timer = -1;
            return handle_fail(db, QUORATE_NO_MEMORY,
                               "no descriptor is left; `ulimit -n` allows for more");
        }
        set_timer(db, next_time(db));
    }
    return db->poller;
}

/* ---- a turn ---- */

static void serve_connection(struct quorate *db,
                             struct node_connection *connection,
                             uint32_t events)
{
    if (connection->is_dead) {
        return;
    }
    if (!connection->transport.is_connected) {
        poll_forget(db, connection); /* The socket may be replaced. */
        if (!transport_advance(&connection->transport, db->trouble, sizeof db->trouble)) {
            on_connection_failed(db, connection, db->trouble);
            return;
        }
    }
    if (connection->transport.is_connected && (events & ~(uint32_t)EPOLLOUT) != 0) {
        const bool is_open = connection_receive(connection);
        const int reason = errno;
        connection->quiet_since_ms = clock_monotonic_ms();
        connection->is_silent = false;
        receive_replies(db, connection); /* Replies received before a failure still count. */
        errno = reason;
        if (!is_open) {
            on_connection_broken(db, connection);
        }
    }
}

static void receive(struct quorate *db, int wait_ms)
{
    struct epoll_event events[EVENTS_MAX];
    const int count = epoll_wait(db->poller, events, EVENTS_MAX, wait_ms);
    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr != NULL) {
            serve_connection(db, events[i].data.ptr, events[i].events);
            continue;
        }
        uint64_t times = 0;
        (void)!read(db->timer, &times, sizeof times); /* Only to clear its readiness. */
        db->timer_ms = UINT64_MAX;
    }
}

/* Frees dead connections. This is safe here because no pointers to them are held between turns. */
static void free_closed_connections(struct quorate *db)
{
    struct list *link = db->connections.next;
    while (link != &db->connections) {
        struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        link = link->next;
        if (connection->is_dead) {
            list_remove(&connection->link);
            poll_forget(db, connection);
            connection_free(connection);
        }
    }
}

/* Does all work that needs no waiting. */
static void advance_handle(struct quorate *db)
{
    check_timeouts(db);
    discover_cluster(db);
    dispatch(db);
    free_closed_connections(db);
}

/* Runs turns until a callback has run, nothing is in flight, or `until_ms` is reached. */
static void poll_for(struct quorate *db, uint64_t until_ms)
{
    bool is_last = false;
    /* Notice connections that nodes have closed meanwhile: a request sent on one could be lost. */
    if (clock_monotonic_ms() - db->polled_at_ms > STALE_MS) {
        receive(db, 0);
    }
    advance_handle(db);
    size_t called = requests_call_back(db);
    while (called == 0 && !is_last) {
        const uint64_t now_ms = clock_monotonic_ms();
        const uint64_t next_ms = next_time(db) < until_ms ? next_time(db) : until_ms;
        const uint64_t wait_ms = next_ms > now_ms ? next_ms - now_ms : 0;
        is_last = now_ms >= until_ms || db->request_count == 0;
        receive(db, is_last ? 0 : (int)(wait_ms < WAIT_MAX_MS ? wait_ms : WAIT_MAX_MS));
        advance_handle(db);
        called = requests_call_back(db);
    }
    if (called > 0) { /* Callbacks may have started requests. */
        advance_handle(db);
    }
    set_timer(db, next_time(db));
    db->polled_at_ms = clock_monotonic_ms();
}

void poll_until(struct quorate *db, const bool *is_over)
{
    while (!*is_over) {
        poll_for(db, UINT64_MAX);
    }
}

int quorate_poll(struct quorate *db, int timeout_ms)
{
    if (db->is_calling) {
        return handle_fail(db, QUORATE_MISUSE, "quorate_poll cannot be called in a callback");
    }
    poll_for(db, timeout_ms < 0 ? UINT64_MAX : clock_monotonic_ms() + (uint64_t)timeout_ms);
    return (int)db->request_count;
}
