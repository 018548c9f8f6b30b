#include "net/peer/keepalive.h"

#include "base/check.h"
#include "base/err.h"
#include "base/limits.h"
#include "base/os/clock.h"
#include "base/os/cpu_clock.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "net/peer/greeting.h"
#include "tls/stream.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* How long to wait for a connection that is being made. A slower one is used in the next round. */
#define CONNECT_WAIT_MS 5
/* How many such waits the handshakes get in one round. */
#define HANDSHAKE_ROUNDS 4
/* While the loop is running normally, how often the thread checks for new targets, and how often it
 * redials. */
#define REFRESH_MS 500
#define REDIAL_MS  5000
/* The least that tls_stream_read takes. */
#define READ_SIZE ((size_t)64 * 1024)

struct keepalive {
    pthread_t thread;
    pthread_t loop_thread;
    pthread_mutex_t lock; /* Guards the targets. */
    struct keepalive_target targets[CLUSTER_NODES_MAX];
    size_t target_count;
    struct tls_context *tls; /* One reference; NULL = none. */
    atomic_uint_fast64_t due_ms;
    uint32_t every_ms;
    uint64_t computing_ms;
    int stop_fd;
    atomic_bool has_spoken;
    bool has_new_targets; /* Under `lock`. */
};

/* The thread's connection to one peer. */
struct line {
    struct keepalive_target target;
    struct tls_stream *stream; /* Owned; NULL = plain, or closed. */
    uint64_t redial_at_ms;
    int fd;                /* Negative = closed. */
    bool is_shaking_hands; /* For TLS, or in a greeting. */
    struct greeting greeting;
    struct buf in; /* Owned. What the peer has sent in the greeting. */
};

struct lines {
    struct line *items; /* Owned. */
    size_t count;
};

/* Returns false if the thread must end. */
static bool sleep_for(const struct keepalive *keepalive, uint64_t ms)
{
    struct pollfd stop = {.fd = keepalive->stop_fd, .events = POLLIN};
    return poll(&stop, 1, (int)ms) <= 0;
}

static void hang_up(struct line *line)
{
    tls_stream_free(line->stream);
    if (line->fd >= 0) {
        (void)close(line->fd);
    }
    line->stream = NULL;
    line->fd = -1;
    line->is_shaking_hands = false;
    line->greeting = (struct greeting){0};
    buf_deinit(&line->in);
}

static void dial_line(struct line *line, struct tls_context *tls)
{
    const struct sockaddr_storage *address = &line->target.address;
    const socklen_t size =
        address->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    line->redial_at_ms = clock_monotonic_ms() + REDIAL_MS;
    line->fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (line->fd < 0 ||
        (connect(line->fd, (const struct sockaddr *)address, size) != 0 && errno != EINPROGRESS)) {
        hang_up(line);
        return;
    }
    const int on = 1;
    /* Only an optimisation. */
    (void)setsockopt(line->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (line->target.tls_host[0] != '\0') {
        line->stream = tls_stream_new_socket(tls, TLS_DIAL_NODE, line->target.tls_host, line->fd);
        Q_CHECK(line->stream != NULL); /* Out of memory, as in heap_alloc. */
    }
    line->is_shaking_hands = line->stream != NULL || line->target.has_secret;
}

/* Discards what the peer has sent. Returns false if the connection has ended. */
static bool drain_line(const struct line *line)
{
    uint8_t ignored[4096];
    const ssize_t size = recv(line->fd, ignored, sizeof ignored, 0);
    return size > 0 || (size < 0 && errno == EAGAIN);
}

/* Returns the line for `target`, reusing the connection that `old` has to the same address. */
static struct line take_line(struct lines *old, const struct keepalive_target *target)
{
    const struct bytes address = bytes_of(&target->address, sizeof target->address);
    struct line line = {.fd = -1};
    for (size_t i = 0; i < old->count; i++) {
        const struct keepalive_target *known = &old->items[i].target;
        if (bytes_equal(bytes_of(&known->address, sizeof known->address), address) &&
            strcmp(known->tls_host, target->tls_host) == 0 &&
            known->has_secret == target->has_secret) {
            line = old->items[i];
            old->items[i] = old->items[--old->count];
            break;
        }
    }
    line.target = *target;
    return line;
}

static void free_lines(struct lines *lines)
{
    for (size_t i = 0; i < lines->count; i++) {
        hang_up(&lines->items[i]);
    }
    heap_free(lines->items);
}

/* Updates the lines to match the targets. Connects to all targets while the loop is stalled, and
 * otherwise only to the standby ones. */
static void refresh_lines(struct keepalive *keepalive, struct lines *lines, bool is_held_up)
{
    struct lines old = {0};
    Q_CHECK(pthread_mutex_lock(&keepalive->lock) == 0);
    if (keepalive->has_new_targets) {
        keepalive->has_new_targets = false;
        old = *lines;
        lines->count = keepalive->target_count;
        lines->items = heap_alloc((lines->count + 1) * sizeof *lines->items);
        for (size_t i = 0; i < lines->count; i++) {
            lines->items[i] = take_line(&old, &keepalive->targets[i]);
        }
    }
    struct tls_context *tls = tls_context_share(keepalive->tls);
    Q_CHECK(pthread_mutex_unlock(&keepalive->lock) == 0);
    free_lines(&old);
    for (size_t i = 0; i < lines->count; i++) {
        struct line *line = &lines->items[i];
        const bool is_wanted = is_held_up || line->target.is_standby;
        if (!is_wanted || (line->fd >= 0 && !line->is_shaking_hands && !drain_line(line))) {
            hang_up(line);
        }
        if (is_wanted && line->fd < 0 &&
            (is_held_up || clock_monotonic_ms() >= line->redial_at_ms)) {
            dial_line(line, tls);
        }
    }
    tls_context_release(tls);
}

/* TLS_WANTS_WRITE: nothing was sent. A frame that is sent in part fails. */
static enum tls_step write_line(const struct line *line, struct bytes frame)
{
    const ssize_t sent = line->stream != NULL
                             ? tls_stream_write(line->stream, frame)
                             : send(line->fd, frame.data, frame.size, MSG_NOSIGNAL);
    if (sent < 0 && line->stream == NULL && errno == EAGAIN) {
        return TLS_WANTS_WRITE;
    }
    return sent == (ssize_t)frame.size ? TLS_DONE : TLS_FAILED;
}

/* Reads the peer's RESPONSE, and appends the PROOF to `out` if it returns TLS_DONE. */
static enum tls_step read_response(struct line *line, struct buf *out)
{
    uint8_t *room = buf_reserve(&line->in, READ_SIZE);
    const ssize_t size = line->stream != NULL ? tls_stream_read(line->stream, room, READ_SIZE)
                                              : recv(line->fd, room, READ_SIZE, 0);
    buf_added(&line->in, size > 0 ? (size_t)size : 0);
    struct frame frame;
    size_t frame_size = 0;
    const int result = frame_parse(buf_bytes(&line->in), &frame, &frame_size);
    if (result == Q_EAGAIN && buf_size(&line->in) < GREETING_SIZE_MAX) {
        const bool has_ended = line->stream != NULL ? tls_stream_has_ended(line->stream)
                                                    : size == 0 || (size < 0 && errno != EAGAIN);
        return has_ended ? TLS_FAILED : TLS_WANTS_READ;
    }
    struct greeting_message message;
    return result == Q_OK && greeting_read(frame.body, &message) &&
                   message.kind == GREETING_RESPONSE &&
                   greeting_prove(&line->greeting, &frame, &line->target.secret, out)
               ? TLS_DONE
               : TLS_FAILED;
}

static enum tls_step greet_line(struct line *line)
{
    struct buf out = {0};
    enum tls_step step = TLS_FAILED;
    if (line->greeting.is_waiting) {
        step = read_response(line, &out);
        if (step == TLS_DONE && write_line(line, buf_bytes(&out)) != TLS_DONE) {
            step = TLS_FAILED;
        }
        if (step == TLS_DONE) {
            buf_deinit(&line->in);
        }
    } else {
        struct greeting_sender sender = {.private_key = secret_draw()};
        Q_CHECK(frame_peek(bytes_of(line->target.frame, line->target.frame_size), &sender.header));
        greeting_challenge(&line->greeting, &sender, &out);
        step = write_line(line, buf_bytes(&out));
        line->greeting.is_waiting = step == TLS_DONE;
        step = step == TLS_DONE ? TLS_WANTS_READ : step;
    }
    buf_deinit(&out);
    return step;
}

static enum tls_step shake_hand(struct line *line)
{
    const bool needs_tls = line->stream != NULL && !line->greeting.is_waiting;
    const enum tls_step step = needs_tls ? tls_stream_handshake(line->stream) : TLS_DONE;
    return step == TLS_DONE && line->target.has_secret ? greet_line(line) : step;
}

/* Continues each handshake. Returns true if one of them can continue immediately. */
static bool shake_hands(struct lines *lines)
{
    struct pollfd waiting[CLUSTER_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < lines->count; i++) {
        struct line *line = &lines->items[i];
        const enum tls_step step = line->is_shaking_hands ? shake_hand(line) : TLS_DONE;
        line->is_shaking_hands = step != TLS_DONE;
        if (step == TLS_FAILED) {
            hang_up(line);
        } else if (step != TLS_DONE) {
            waiting[count++] =
                (struct pollfd){line->fd, step == TLS_WANTS_READ ? POLLIN : POLLOUT, 0};
        }
    }
    return count > 0 && poll(waiting, count, CONNECT_WAIT_MS) > 0;
}

/* Returns false if the connection has failed, or accepted only part of the frame. */
static bool send_frame(const struct line *line)
{
    const struct bytes frame = bytes_of(line->target.frame, line->target.frame_size);
    return line->is_shaking_hands || write_line(line, frame) != TLS_FAILED;
}

static void send_frames(struct lines *lines)
{
    struct pollfd sockets[CLUSTER_NODES_MAX];
    for (size_t i = 0; i < lines->count; i++) {
        sockets[i] = (struct pollfd){lines->items[i].fd, POLLOUT, 0};
    }
    (void)poll(sockets, lines->count, CONNECT_WAIT_MS); /* On a timeout the sends get EAGAIN. */
    for (int round = 0; round < HANDSHAKE_ROUNDS && shake_hands(lines); round++) {
    }
    for (size_t i = 0; i < lines->count; i++) {
        if (lines->items[i].fd >= 0 && !send_frame(&lines->items[i])) {
            hang_up(&lines->items[i]);
        }
    }
}

/* Sends frames until the loop resumes. Returns false if the thread must end. */
static bool send_keepalives(struct keepalive *keepalive, struct lines *lines, uint64_t due_ms)
{
    refresh_lines(keepalive, lines, true);
    uint64_t cpu_ms = cpu_clock_ms(keepalive->loop_thread);
    const uint64_t cpu_end_ms = cpu_ms + keepalive->computing_ms;
    const uint64_t end_ms = due_ms + KEEPALIVE_CPU_PART * keepalive->computing_ms;
    uint64_t computed_at_ms = due_ms;
    bool goes_on = true;
    while (goes_on && atomic_load(&keepalive->due_ms) == due_ms) {
        const uint64_t now_ms = clock_monotonic_ms();
        const uint64_t used_ms = cpu_clock_ms(keepalive->loop_thread);
        computed_at_ms = used_ms > cpu_ms ? now_ms : computed_at_ms;
        cpu_ms = used_ms;
        if (used_ms < cpu_end_ms && now_ms < end_ms &&
            now_ms < computed_at_ms + KEEPALIVE_BLOCKED_MS) {
            atomic_store(&keepalive->has_spoken, true);
            send_frames(lines);
        }
        goes_on = sleep_for(keepalive, keepalive->every_ms);
    }
    refresh_lines(keepalive, lines, false);
    return goes_on;
}

static void *run_thread(void *context)
{
    struct keepalive *keepalive = context;
    const uint64_t grace_ms = 2 * (uint64_t)keepalive->every_ms;
    struct lines lines = {0};
    uint64_t refresh_at_ms = 0;
    for (bool goes_on = true; goes_on;) {
        if (clock_monotonic_ms() >= refresh_at_ms) {
            refresh_at_ms = clock_monotonic_ms() + REFRESH_MS;
            refresh_lines(keepalive, &lines, false);
        }
        (void)shake_hands(&lines); /* The next iteration continues them. */
        const uint64_t due_ms = atomic_load(&keepalive->due_ms);
        const uint64_t now_ms = clock_monotonic_ms();
        if (due_ms <= now_ms && now_ms - due_ms >= grace_ms) {
            goes_on = send_keepalives(keepalive, &lines, due_ms);
        } else {
            goes_on = sleep_for(keepalive, grace_ms - (due_ms < now_ms ? now_ms - due_ms : 0));
        }
    }
    free_lines(&lines);
    return NULL;
}

struct keepalive *keepalive_new(uint32_t every_ms, uint64_t computing_ms)
{
    struct keepalive *keepalive = heap_alloc(sizeof *keepalive);
    keepalive->every_ms = every_ms;
    keepalive->computing_ms = computing_ms;
    keepalive->loop_thread = pthread_self();
    atomic_store(&keepalive->due_ms, UINT64_MAX);
    keepalive->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    Q_CHECK(pthread_mutex_init(&keepalive->lock, NULL) == 0);
    if (keepalive->stop_fd < 0 || thread_start(&keepalive->thread, run_thread, keepalive) != 0) {
        if (keepalive->stop_fd >= 0) {
            (void)close(keepalive->stop_fd);
        }
        heap_free(keepalive);
        return NULL;
    }
    (void)pthread_setname_np(keepalive->thread, "keepalive"); /* For top and perf. */
    return keepalive;
}

void keepalive_free(struct keepalive *keepalive)
{
    if (keepalive == NULL) {
        return;
    }
    Q_CHECK(eventfd_write(keepalive->stop_fd, 1) == 0);
    Q_CHECK(pthread_join(keepalive->thread, NULL) == 0);
    Q_CHECK(pthread_mutex_destroy(&keepalive->lock) == 0);
    (void)close(keepalive->stop_fd);
    tls_context_release(keepalive->tls);
    heap_free(keepalive);
}

void keepalive_set_targets(struct keepalive *keepalive,
                           struct tls_context *tls,
                           const struct keepalive_target *targets,
                           size_t count)
{
    Q_CHECK(count <= CLUSTER_NODES_MAX);
    Q_CHECK(pthread_mutex_lock(&keepalive->lock) == 0);
    memcpy(keepalive->targets, targets, count * sizeof *targets);
    keepalive->target_count = count;
    keepalive->has_new_targets = true;
    struct tls_context *old = keepalive->tls;
    keepalive->tls = tls_context_share(tls);
    tls_context_release(old);
    Q_CHECK(pthread_mutex_unlock(&keepalive->lock) == 0);
}

void keepalive_expect(struct keepalive *keepalive, uint64_t at_ms)
{
    atomic_store_explicit(&keepalive->due_ms, at_ms, memory_order_relaxed);
}

bool keepalive_has_spoken(struct keepalive *keepalive)
{
    return atomic_load_explicit(&keepalive->has_spoken, memory_order_relaxed) &&
           atomic_exchange(&keepalive->has_spoken, false);
}
