#include "cli/load/load.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/load/mix.h"
#include "cli/load/print.h"
#include "cli/load/schedule.h"
#include "cli/load/targets.h"

#include <errno.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define EVENTS_MAX 256
#define READ_SIZE  ((size_t)128 * 1024)
#define TICK_US    100000 /* How often timeouts are checked, unless the plan has intervals. */
#define NEVER      (UINT64_MAX / 2)

struct load_connection {
    struct load_link link;
    size_t client;
    bool awaits_room; /* The socket's send buffer is full. */
    bool is_dirty;
    struct load_connection *next_dirty;
};

struct run {
    const struct load_plan *plan;
    struct load_result *result;
    bool has_failed;
    struct mix mix;
    struct schedule schedule;
    struct targets targets;

    struct load_connection *connections; /* Owned. The connections of one client are adjacent. */
    size_t connection_count;             /* The number of open connections. */
    size_t connections_per_client;
    struct load_connection *dirty; /* A list of the connections that may have something to send. */
    /* A queue of free places for requests, each the size_t index of its client. */
    struct buf places;
    uint64_t place_since_us; /* Since when there has been a free place. */
    size_t in_flight;

    int poll;
    int timer;
    int signals;
    uint64_t timer_us; /* The time to which `timer` is set. */
    uint64_t from_us;  /* The end of the warm-up. */
    uint64_t end_us;
    uint64_t silent_since_us;
    uint64_t ticked_us;
    struct latencies interval; /* Latencies since `ticked_us`. */
};

static void fail_run(struct run *run, const char *what, const char *why)
{
    if (!run->has_failed) {
        (void)snprintf(run->result->error, LOAD_ERROR_SIZE, "%.280s: %.100s", what, why);
    }
    run->has_failed = true;
}

static void update_epoll(struct run *run, int change, int fd, uint32_t events, void *owner)
{
    struct epoll_event event = {.events = events, .data.ptr = owner};
    if (fd < 0 || epoll_ctl(run->poll, change, fd, &event) != 0) {
        fail_run(run, "cannot wait for events", strerror(errno));
    }
}

/* --- Requests --------------------------------------------------------------------------------- */

static void mark_dirty(struct run *run, struct load_connection *connection)
{
    if (!connection->is_dirty) {
        connection->is_dirty = true;
        connection->next_dirty = run->dirty;
        run->dirty = connection;
    }
}

static void flush(struct run *run, struct load_connection *connection)
{
    struct load_link *link = &connection->link;
    const ssize_t sent = transport_write(&link->transport, buf_bytes(&link->out));
    if (sent < 0) {
        fail_run(run, link->address, strerror(errno));
    }
    buf_trim(&link->out, sent > 0 ? (size_t)sent : 0);
    const bool awaits_room = buf_size(&link->out) > 0;
    if (awaits_room != connection->awaits_room) {
        connection->awaits_room = awaits_room;
        update_epoll(run, EPOLL_CTL_MOD, link->transport.fd,
                     awaits_room ? EPOLLIN | EPOLLOUT : EPOLLIN, connection);
    }
}

/* Returns when the next request is due, or NEVER if no more are to be sent. An open loop that is
 * behind may catch up for one timeout after the end. */
static uint64_t next_due_us(const struct run *run, uint64_t now_us)
{
    const uint64_t due_us = run->plan->rate > 0 ? schedule_due_us(&run->schedule) : now_us;
    const bool is_over = due_us >= run->end_us || mix_is_done(&run->mix) ||
                         now_us >= run->end_us + (uint64_t)run->plan->timeout_ms * 1000;
    return is_over ? NEVER : due_us;
}

static void append_request(struct run *run, uint64_t due_us, uint64_t now_us)
{
    const struct load_plan *plan = run->plan;
    const struct load_request request = mix_next(&run->mix, due_us);
    size_t client = 0;
    memcpy(&client, buf_bytes(&run->places).data, sizeof client);
    buf_trim(&run->places, sizeof client);
    struct load_connection *connection = &run->connections[client * run->connections_per_client];
    if (plan->slot_of != NULL) {
        connection += run->targets.of_slot[plan->slot_of(bytes_of(request.key, LOAD_KEY_SIZE))];
    }
    plan->protocol->append(&connection->link, &request);
    mark_dirty(run, connection);
    run->schedule.next++;
    if (run->in_flight++ == 0) {
        run->silent_since_us = now_us;
    }
    if (plan->rate > 0 && now_us >= run->from_us) {
        const uint64_t could_us = due_us > run->place_since_us ? due_us : run->place_since_us;
        latencies_add(&run->result->lag, now_us - could_us, 1);
    }
}

static void send_due(struct run *run, uint64_t now_us)
{
    while (buf_size(&run->places) > 0) {
        const uint64_t due_us = next_due_us(run, now_us);
        if (due_us > now_us) {
            break;
        }
        append_request(run, due_us, now_us);
    }
    for (; run->dirty != NULL; run->dirty = run->dirty->next_dirty) {
        run->dirty->is_dirty = false;
        flush(run, run->dirty);
    }
}

/* --- Replies ---------------------------------------------------------------------------------- */

static void free_place(struct run *run, size_t client, uint64_t now_us)
{
    if (buf_size(&run->places) == 0) {
        run->place_since_us = now_us;
    }
    buf_append(&run->places, bytes_of(&client, sizeof client));
}

static void count_reply(struct run *run, const struct load_reply *reply, uint64_t now_us)
{
    struct load_result *result = run->result;
    run->in_flight--;
    run->silent_since_us = now_us;
    if (reply->outcome == LOAD_ERROR) {
        if (result->errors++ == 0) {
            bytes_to_text(reply->error, result->error, LOAD_ERROR_SIZE);
        }
        return;
    }
    result->all_operations++;
    result->misses += reply->outcome == LOAD_MISS;
    if (run->plan->interval_us > 0) {
        latencies_add(&run->interval, now_us - reply->due_us, 1);
    }
    /* Latencies also count after the end, or a stall that lasts past it would be omitted. */
    if (now_us >= run->from_us) {
        latencies_add(&result->latencies, now_us - reply->due_us, 1);
        result->operations += now_us < run->end_us;
    }
}

static void serve_connection(struct run *run, struct load_connection *connection)
{
    struct load_link *link = &connection->link;
    const ssize_t size =
        transport_read(&link->transport, buf_reserve(&link->in, READ_SIZE), READ_SIZE);
    if (size < 0) {
        fail_run(run, link->address,
                 errno == 0 ? "the node closed the connection" : strerror(errno));
        return;
    }
    buf_added(&link->in, (size_t)size);
    const uint64_t now_us = clock_monotonic_us();
    struct load_reply reply;
    int err = run->plan->protocol->take(link, &reply);
    for (; err == Q_OK; err = run->plan->protocol->take(link, &reply)) {
        count_reply(run, &reply, now_us);
        free_place(run, connection->client, now_us);
    }
    if (err != Q_EAGAIN) {
        fail_run(run, link->address,
                 "its answer is not a valid reply; is this the port for clients?");
    }
    mark_dirty(run, connection);
    send_due(run, now_us);
}

/* --- The loop --------------------------------------------------------------------------------- */

static uint64_t next_tick_us(const struct run *run)
{
    return run->ticked_us + (run->plan->interval_us > 0 ? run->plan->interval_us : TICK_US);
}

static void tick(struct run *run, uint64_t now_us)
{
    if (run->plan->interval_us > 0) {
        load_print_interval(run->plan, &run->interval, run->ticked_us, now_us);
        memset(&run->interval, 0, sizeof run->interval);
    }
    run->ticked_us = now_us;
    if (run->in_flight > 0 &&
        now_us - run->silent_since_us > (uint64_t)run->plan->timeout_ms * 1000) {
        fail_run(run, run->plan->nodes, "no reply within --timeout-ms");
    }
}

static void set_timer(struct run *run, uint64_t at_us)
{
    const struct itimerspec when = {.it_value = {.tv_sec = (time_t)(at_us / 1000000),
                                                 .tv_nsec = (long)(at_us % 1000000 * 1000)}};
    if (at_us != run->timer_us &&
        timerfd_settime(run->timer, TFD_TIMER_ABSTIME, &when, NULL) != 0) {
        fail_run(run, "cannot set a timer", strerror(errno));
    }
    run->timer_us = at_us;
}

/* The first SIGINT ends the run now. A SIGINT after the end stops waiting for the requests in
 * flight. */
static void interrupt(struct run *run)
{
    struct signalfd_siginfo taken;
    const uint64_t now_us = clock_monotonic_us();
    if (read(run->signals, &taken, sizeof taken) < 0 || now_us >= run->end_us) {
        fail_run(run, "interrupted", "requests were still in flight");
    }
    run->end_us = min_u64(run->end_us, now_us);
}

static void wait_and_serve(struct run *run, uint64_t until_us)
{
    struct epoll_event events[EVENTS_MAX];
    set_timer(run, until_us);
    const int count = run->has_failed ? 0 : epoll_wait(run->poll, events, EVENTS_MAX, -1);
    for (int i = 0; i < count && !run->has_failed; i++) {
        if (events[i].data.ptr == &run->signals) {
            interrupt(run);
        } else if (events[i].data.ptr != &run->timer) {
            serve_connection(run, events[i].data.ptr);
        }
    }
}

static void run_loop(struct run *run)
{
    const struct load_plan *plan = run->plan;
    uint64_t now_us = clock_monotonic_us();
    run->schedule = (struct schedule){.start_us = now_us, .rate = plan->rate};
    run->ticked_us = now_us;
    run->from_us = plan->fills ? now_us : now_us + plan->warm_up_us;
    run->end_us = plan->fills ? NEVER : run->from_us + plan->duration_us;
    while (!run->has_failed) {
        send_due(run, now_us);
        const uint64_t due_us = buf_size(&run->places) > 0 ? next_due_us(run, now_us) : NEVER;
        if (due_us == NEVER && run->in_flight == 0) {
            break;
        }
        wait_and_serve(run, min_u64(due_us, next_tick_us(run)));
        now_us = clock_monotonic_us();
        if (now_us >= next_tick_us(run)) {
            tick(run, now_us);
        }
    }
    const uint64_t end_us = run->end_us == NEVER ? now_us : run->end_us;
    run->result->measured_us = end_us - min_u64(run->from_us, end_us);
    if (plan->rate > 0 && !plan->fills && now_us >= end_us) {
        run->result->unsent =
            schedule_give_up(&run->schedule, end_us, now_us, &run->result->latencies);
    }
}

/* Plain clients are spread over the nodes round-robin. A cluster-aware client has a connection to
 * each node. */
static bool connect_clients(struct run *run)
{
    const struct load_plan *plan = run->plan;
    run->connections_per_client = plan->slot_of != NULL ? run->targets.count : 1;
    const size_t count = plan->client_count * run->connections_per_client;
    run->connections = heap_alloc(count * sizeof *run->connections);
    for (size_t i = 0; i < count; i++) {
        struct load_connection *connection = &run->connections[i];
        connection->client = i / run->connections_per_client;
        connection->link.address = run->targets.addresses[i % run->targets.count];
        if (!plan->protocol->open(&connection->link, plan, run->result->error)) {
            return false;
        }
        run->connection_count++;
        update_epoll(run, EPOLL_CTL_ADD, connection->link.transport.fd, EPOLLIN, connection);
    }
    for (size_t i = 0; i < plan->client_count * plan->pipeline; i++) {
        free_place(run, i % plan->client_count, 0);
    }
    return true;
}

static void free_run(struct run *run)
{
    for (size_t i = 0; i < run->connection_count; i++) {
        struct load_link *link = &run->connections[i].link;
        run->plan->protocol->free_state(link->state);
        buf_deinit(&link->in);
        buf_deinit(&link->out);
        transport_close(&link->transport);
    }
    (void)close(run->signals);
    (void)close(run->timer);
    (void)close(run->poll);
    heap_free(run->connections);
    buf_deinit(&run->places);
    mix_deinit(&run->mix);
    heap_free(run);
}

bool load_run(const struct load_plan *plan, struct load_result *result)
{
    sigset_t interrupts;
    (void)sigemptyset(&interrupts);
    (void)sigaddset(&interrupts, SIGINT);
    struct run *run = heap_alloc(sizeof *run);
    run->plan = plan;
    run->result = result;
    mix_init(&run->mix, plan, clock_monotonic_us());
    run->poll = epoll_create1(EPOLL_CLOEXEC);
    run->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    run->signals = signalfd(-1, &interrupts, SFD_CLOEXEC | SFD_NONBLOCK);
    update_epoll(run, EPOLL_CTL_ADD, run->timer, EPOLLIN,
                 &run->timer); /* Never read: setting the timer clears it. */
    update_epoll(run, EPOLL_CTL_ADD, run->signals, EPOLLIN, &run->signals);
    bool is_good = targets_find(&run->targets, plan, result->error) && connect_clients(run);
    if (is_good) {
        sigset_t before;
        (void)sigprocmask(SIG_BLOCK, &interrupts, &before);
        run_loop(run);
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        is_good = !run->has_failed;
    }
    free_run(run);
    return is_good;
}
