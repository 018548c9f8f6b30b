#include "node/router/cross_shard/reservations.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/links/cluster_clock.h"
#include "node/router/cross_shard/host.h"
#include "node/router/request/moved_keys.h"
#include "node/router/request/origin.h"
#include "node/router/request/router_state.h"

/* A command first retries this often by itself, within 6 ms, which outlasts most locks that have no
 * queue. */
#define TRIES_MIN 2
/* Limit for one node in one shard. Further commands retry after delays. */
#define RESERVATIONS_MAX 64
/* Limit on the bytes of the keys of one reservation. */
#define KEY_BYTES_MAX ((size_t)64 * 1024)

/* What the reservation's current request (`call`) is for. */
enum step {
    STEP_NEW,
    STEP_QUEUED,  /* ACQUIRE, then AWAIT. */
    STEP_GRANTED, /* An AWAIT sent after the commands. Its answer shows that they have arrived. */
    STEP_RELEASED
};

struct reservation {
    struct node_request call;
    struct list link;
    struct lock_head head; /* head.home is the shard. */
    struct buf keys; /* If empty, the reservation queues only among locks on the whole shard. */
    uint64_t began_ms;
    uint64_t wanted_until_ms;
    uint64_t kept_until_ms; /* Kept until then for pipelined commands; 0 = there are none. */
    keyspace_id keyspace;
    uint32_t id;
    uint32_t ahead;
    enum step step;
    enum shard_answer answer;
    bool has_advanced;
    bool is_due;
};

static struct reservation *reservation_at(struct list *link)
{
    return LIST_ITEM(link, struct reservation, link);
}

static void reservation_free(struct reservation *reservation)
{
    list_remove(&reservation->link);
    buf_deinit(&reservation->keys);
    heap_free(reservation);
}

/* ---- joining ---- */

static struct reservation *add_reservation(struct router *router,
                                           const struct node_request *request)
{
    struct reservations *all = router->reservations;
    const uint64_t wall_us = cluster_clock_now(router->links) * 1000;
    all->last_number = wall_us > all->last_number ? wall_us : all->last_number + 1;
    all->last_id = all->last_id % (RESERVATION_NONE - 1) + 1;
    all->due_ms = router->ctx->now_ms;
    const uint64_t waited_us = (uint64_t)request->times.ms[TIME_LOCK] * 1000;
    struct reservation *reservation = heap_alloc(sizeof *reservation);
    /* The node's transactions are numbered under its process id, so reservations use its
     * complement. */
    reservation->head = (struct lock_head){.id = {all->last_number, ~origin_process(router->ctx)},
                                           .age = wall_us > waited_us ? wall_us - waited_us : 0,
                                           .map_version = router->ctx->view.map->version,
                                           .home = request->group,
                                           .round = 1,
                                           .patience_ms = 2 * router->ctx->options.election_max_ms};
    reservation->keyspace = request->request.keyspace;
    reservation->began_ms = router->ctx->now_ms;
    reservation->id = all->last_id;
    reservation->is_due = true;
    list_append(&all->all, &reservation->link);
    return reservation;
}

/* A redirect names one locked key at a time, so the list also keeps the keys of the command's last
 * reservation. */
static void list_keys(struct router *router,
                      const struct node_request *request,
                      const struct reply_redirect *elsewhere,
                      struct buf *out)
{
    struct list *all = &router->reservations->all;
    for (struct list *link = all->next; request->turned_away > 0 && link != all;
         link = link->next) {
        const struct reservation *last = reservation_at(link);
        if (last->id == request->reservation && last->head.home == request->group &&
            buf_size(&last->keys) < KEY_BYTES_MAX) {
            buf_append(out, buf_bytes(&last->keys));
        }
    }
    bool is_listed = elsewhere->cause != REDIRECT_LOCKED;
    for (struct reader r = reader_of(buf_bytes(out)); !is_listed && reader_left(&r) > 0;) {
        is_listed = bytes_equal(read_sized(&r), elsewhere->key);
    }
    if (!is_listed) {
        buf_append_sized(out, elsewhere->key);
    }
}

/* Returns NULL if the command is to retry by itself. */
static struct reservation *find_or_add(struct router *router,
                                       const struct node_request *request,
                                       struct bytes keys)
{
    struct list *all = &router->reservations->all;
    size_t count = 0;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct reservation *other = reservation_at(link);
        if (other->head.home != request->group) {
            continue;
        }
        if (other->step <= STEP_QUEUED && bytes_equal(buf_bytes(&other->keys), keys)) {
            return other;
        }
        count++;
    }
    if (request->turned_away < TRIES_MIN || count >= RESERVATIONS_MAX) {
        return NULL;
    }
    struct reservation *reservation = add_reservation(router, request);
    buf_append(&reservation->keys, keys);
    return reservation;
}

void reservations_join(struct router *router,
                       struct node_request *request,
                       const struct reply_redirect *elsewhere)
{
    const bool is_locked =
        elsewhere->cause == REDIRECT_LOCKED || elsewhere->cause == REDIRECT_PAUSED;
    if (!is_locked) {
        request->reservation = 0;
        return;
    }
    struct buf keys = {0};
    list_keys(router, request, elsewhere, &keys);
    struct reservation *reservation = find_or_add(router, request, buf_bytes(&keys));
    buf_deinit(&keys);
    request->reservation = reservation != NULL ? reservation->id : RESERVATION_NONE;
    if (reservation != NULL) {
        reservation->wanted_until_ms = router->ctx->now_ms + 4 * RESERVED_RETRY_MS;
    }
}

/* ---- calls ---- */

static void call_done(struct node_request *call, struct bytes reply)
{
    struct reservation *reservation = LIST_ITEM(call, struct reservation, call);
    struct router *router = call->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    const bool is_answer = reply_read(&r, &item) && item.kind == REPLY_BULK && item.bytes.size > 0;
    r = reader_of(item.bytes);
    const int answer = is_answer ? read_u8(&r) : ANSWER_ABORTED;
    reservation->answer = answer <= ANSWER_WAIT ? (enum shard_answer)answer : ANSWER_ABORTED;
    const uint32_t ahead = answer == ANSWER_WAIT ? read_u32(&r) : 0;
    reservation->has_advanced = answer <= ANSWER_WAIT && ahead < reservation->ahead;
    reservation->ahead = ahead;
    reservation->is_due = true;
    router->reservations->due_ms = router->ctx->now_ms;
}

static void send_reservation(struct router *router,
                             struct reservation *reservation,
                             enum step step,
                             enum op op)
{
    struct buf head = {0};
    uint8_t options[5];
    struct writer w = writer_of(options, sizeof options);
    if (op == OP_COMMIT) {
        attempt_id_write(&head, reservation->head.id);
        buf_append_uint(&head, 0, 8);
    } else {
        lock_head_write(&head, &reservation->head);
        write_u8(&w, op == OP_AWAIT ? 0 : ACQUIRE_RESERVES);
    }
    if (op == OP_AWAIT) {
        write_u32(&w, await_ms_of(reservation->head.patience_ms));
    }
    const struct bytes args[] = {buf_bytes(&head), bytes_of(options, writer_size(&w)),
                                 op == OP_AWAIT ? bytes_of_text("")
                                                : buf_bytes(&reservation->keys)};
    node_request_init(&reservation->call, &(struct request){.op = op,
                                                            .keyspace = reservation->keyspace,
                                                            .args = args,
                                                            .arg_count = op == OP_COMMIT ? 2 : 3});
    shard_request_mark(&reservation->call.request);
    reservation->step = step;
    reservation->call.timeout_ms = reservation->head.patience_ms;
    /* Exempt from the request limit, which its commands may fill. */
    reservation->call.is_part = true;
    reservation->call.done = call_done;
    reservation->call.owner = router;
    request_submit_queued(router, &reservation->call, reservation->head.home);
    buf_deinit(&head);
}

/* ---- steps ---- */

/* Lets the pipelined commands behind `request` use the reservation too; otherwise each would have
 * to queue again. They may keep the keys for as long as the reservation had to wait. */
static void add_followers(const struct router *router,
                          struct reservation *reservation,
                          const struct node_request *request)
{
    const uint64_t waited_ms = router->ctx->now_ms - reservation->began_ms;
    const uint64_t most_ms = reservation->head.patience_ms / 8;
    for (struct node_request *next = request->order.next;
         next != NULL && next->group == request->group; next = next->order.next) {
        next->reservation = reservation->id;
        reservation->kept_until_ms =
            router->ctx->now_ms + (waited_ms < most_ms ? waited_ms : most_ms);
    }
}

static bool is_in_use(const struct router *router, const struct reservation *reservation)
{
    for (struct list *link = router->deadlines.next;
         router->ctx->now_ms < reservation->kept_until_ms && link != &router->deadlines;
         link = link->next) {
        if (LIST_ITEM(link, struct node_request, deadline_link)->reservation == reservation->id) {
            return true;
        }
    }
    return false;
}

/* Gives the reservation's commands more time if the queue has moved, and sends them if it is
 * granted. */
static void update_commands(struct router *router, struct reservation *reservation)
{
    struct list granted;
    list_init(&granted);
    for (struct list *link = router->unsettled.next; link != &router->unsettled;) {
        struct node_request *request = request_at(link);
        link = link->next;
        if (request->reservation == reservation->id && reservation->has_advanced) {
            (void)request_advance_in_queue(router, request);
        }
        if (request->reservation == reservation->id && reservation->step == STEP_GRANTED) {
            add_followers(router, reservation, request);
            list_remove(&request->link);
            list_append(&granted, &request->link);
        }
    }
    requests_reroute_all(router, &granted);
}

static void advance_reservation(struct router *router, struct reservation *reservation)
{
    const bool is_queued = reservation->step == STEP_QUEUED;
    reservation->is_due = false;
    if (reservation->step == STEP_NEW) {
        send_reservation(router, reservation, STEP_QUEUED, OP_ACQUIRE_TO_FREE);
    } else if (reservation->step == STEP_RELEASED) {
        reservation_free(reservation);
    } else if (is_queued && reservation->answer == ANSWER_OK) {
        Q_MARK(LOCK_RESERVED);
        reservation->step = STEP_GRANTED;
        update_commands(router, reservation);
        send_reservation(router, reservation, STEP_GRANTED, OP_AWAIT);
    } else if (is_queued && reservation->answer == ANSWER_WAIT &&
               router->ctx->now_ms < reservation->wanted_until_ms) {
        update_commands(router, reservation);
        send_reservation(router, reservation, STEP_QUEUED, OP_AWAIT);
    } else if (reservation->answer == ANSWER_OK && is_in_use(router, reservation)) {
        reservation->is_due = true;
        if (router->reservations->due_ms == UINT64_MAX) {
            router->reservations->due_ms = router->ctx->now_ms + 1;
        }
    } else {
        send_reservation(router, reservation, STEP_RELEASED, OP_COMMIT);
    }
}

Q_NOINLINE void reservations_turn(struct router *router)
{
    struct list *all = &router->reservations->all;
    router->reservations->due_ms = UINT64_MAX;
    for (struct list *link = all->next; link != all;) {
        struct reservation *reservation = reservation_at(link);
        link = link->next;
        if (reservation->is_due) {
            advance_reservation(router, reservation);
        }
    }
}

void reservations_init(struct router *router)
{
    router->reservations = heap_alloc(sizeof *router->reservations);
    list_init(&router->reservations->all);
    router->reservations->due_ms = UINT64_MAX;
}

void reservations_deinit(struct router *router)
{
    struct reservations *reservations = router->reservations;
    for (struct list *link = reservations->all.next; link != &reservations->all;) {
        struct reservation *reservation = reservation_at(link);
        link = link->next;
        reservation_free(reservation);
    }
    heap_free(reservations);
}
