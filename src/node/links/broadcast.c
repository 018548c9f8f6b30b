#include "node/links/broadcast.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/pubsub/publication.h"
#include "node/context/context.h"
#include "node/context/facts.h"
#include "node/links/incarnation_order.h"
#include "node/links/peers.h"
#include "node/links/private.h"
#include "node/links/resend.h"

/* A batch is full at either limit. */
#define BATCH_SIZE      ((size_t)256 * 1024)
#define BATCH_COUNT_MAX 4096
/* The wait for an acknowledgement doubles from RESEND_FIRST_MS up to RESEND_MAX_MS. */
#define RESEND_FIRST_MS 250
#define RESEND_MAX_MS   1000
#define BUFFER_KEEP     ((size_t)64 * 1024)
#define NOTICE_SIZE     29

/* What a notice says: a process has sent a publication with this number, by `at_ms`. */
struct notice {
    uint64_t at_ms;
    node_id sender;
    uint64_t incarnation;
    uint64_t number; /* 0 = there is nothing to say. */
};

struct message {
    struct broadcast *broadcast; /* NULL = ended or cancelled. */
    uint64_t queued_at_ms;
    size_t size;
    bool is_advisory;
    uint8_t data[];
};

/* The state of broadcasts in both directions between this node and one peer. */
struct exchange {
    node_id id;
    uint32_t resend_ms;
    uint64_t incarnation; /* The peer's newest known incarnation; 0 = none. */
    /* Sending. */
    uint64_t acknowledged; /* Last message that was acknowledged or dropped. */
    uint64_t excused;      /* Broadcasts up to this number end without the peer's answer. */
    uint64_t sent;         /* Last message of the batch in flight, if above `acknowledged`. */
    uint64_t sent_at_ms;
    uint64_t resend_at_ms;
    uint64_t silent_at_ms; /* When waiting for the peer ends; 0 = no answer is due. */
    struct notice missed;  /* The last publication that the peer has missed, until it knows. */
    /* Receiving. */
    uint64_t delivered;
    struct notice unreported; /* The last publication received, until the others are told of it. */
    struct notice former;     /* The last message delivered from the peer's previous process. */
    uint64_t answered_first;  /* First message of the last batch received. */
    struct buf answers;       /* The answers to that batch, in case it is resent. */
    bool is_silent;
};

struct broadcasts {
    struct buf queue; /* Owned pointers to the messages `first` to `last`. */
    size_t queued_bytes;
    uint64_t first;
    uint64_t last;
    uint64_t ended;             /* The broadcasts up to this one are done. */
    struct exchange *exchanges; /* Owned: in the order of the peers as of `peers_version`. */
    size_t exchange_count;
    uint64_t peers_version;
    bool is_idle; /* broadcasts_turn has nothing to do. */
    uint64_t dropped;
    struct notice published;  /* This process's last publication. */
    struct notice unreported; /* The last one that a peer has missed, until the others are told. */
    uint64_t report_number;   /* The last message that has told them. */
    broadcast_receiver_fn receive;
    void *receiver;
};

/* ---- the queue ---- */

static struct message *message_at(const struct broadcasts *all, uint64_t number)
{
    Q_CHECK(number >= all->first && number <= all->last);
    struct message *message = NULL;
    const size_t size = sizeof(struct message *);
    memcpy(&message, buf_bytes(&all->queue).data + (number - all->first) * size, size);
    return message;
}

static struct message *enqueue(struct links *links, struct bytes message)
{
    struct broadcasts *all = links->broadcasts;
    struct message *queued = heap_alloc_raw(sizeof *queued + message.size);
    queued->broadcast = NULL;
    queued->queued_at_ms = links->ctx->env->monotonic_ms(links->ctx->env->context);
    queued->is_advisory = true;
    queued->size = message.size;
    memcpy(queued->data, message.data, message.size);
    buf_append(&all->queue, bytes_of(&queued, sizeof(struct message *)));
    all->queued_bytes += sizeof *queued + message.size;
    all->last++;
    all->is_idle = false;
    return queued;
}

/* ---- notices ---- */

/* Returns an empty notice while some nodes may not understand one. */
static struct notice notice_of_own(const struct links *links, uint64_t number)
{
    const struct node_context *ctx = links->ctx;
    return (struct notice){.at_ms = message_at(links->broadcasts, number)->queued_at_ms,
                           .sender = ctx->self,
                           .incarnation = ctx->identity.incarnation,
                           .number = node_has_version(ctx, CLUSTER_VERSION_8) ? number : 0};
}

static struct bytes encode_notice(const struct links *links,
                                  const struct notice *notice,
                                  uint8_t room[NOTICE_SIZE])
{
    struct writer w = writer_of(room, NOTICE_SIZE);
    write_u8(&w, BROADCAST_NOTICE_TAG);
    write_u64(&w, minus_u64(links->ctx->now_ms, notice->at_ms));
    write_u32(&w, notice->sender);
    write_u64(&w, notice->incarnation);
    write_u64(&w, notice->number);
    return bytes_of(room, NOTICE_SIZE);
}

/* Broadcasts the notice, unless it is empty, and empties it. */
static void report(struct links *links, struct notice *notice)
{
    uint8_t room[NOTICE_SIZE];
    if (notice->number != 0 && node_has_version(links->ctx, CLUSTER_VERSION_8)) {
        (void)enqueue(links, encode_notice(links, notice, room));
    }
    notice->number = 0;
}

/* ---- dropping ---- */

/* Whether the message is a publication, or names one of another node than `peer`. */
static bool is_about_publication(const struct message *message, node_id peer)
{
    struct reader r = reader_of(bytes_of(message->data, message->size));
    const uint8_t tag = read_u8(&r);
    (void)read_u64(&r);
    return tag == PUBLICATION_TAG || (tag == BROADCAST_NOTICE_TAG && read_u32(&r) != peer);
}

static void skip_to(struct links *links, struct exchange *exchange, uint64_t number)
{
    struct broadcasts *all = links->broadcasts;
    while (exchange->acknowledged < number) {
        const struct message *message = message_at(all, ++exchange->acknowledged);
        all->dropped += !message->is_advisory;
        if (is_about_publication(message, exchange->id)) {
            exchange->missed = notice_of_own(links, exchange->acknowledged);
        }
        if (message->data[0] == PUBLICATION_TAG) {
            all->unreported = exchange->missed;
        }
    }
}

static void drop_first(struct links *links)
{
    struct broadcasts *all = links->broadcasts;
    struct message *message = message_at(all, all->first);
    for (size_t i = 0; i < all->exchange_count; i++) {
        skip_to(links, &all->exchanges[i], all->first);
    }
    all->queued_bytes -= sizeof *message + message->size;
    heap_free(message);
    buf_trim(&all->queue, sizeof(struct message *));
    all->first++;
    if (all->first > all->last) {
        buf_recycle(&all->queue, BUFFER_KEEP);
    }
}

static void note_missing(const struct broadcasts *all, struct broadcast *broadcast)
{
    for (size_t i = 0; i < all->exchange_count; i++) {
        const struct exchange *exchange = &all->exchanges[i];
        if (exchange->acknowledged < broadcast->number) {
            *(exchange->is_silent ? &broadcast->silent : &broadcast->disconnected) = exchange->id;
        }
    }
}

/* Ends the broadcasts up to `number`, in order. Their `done` callbacks may begin new broadcasts. */
static void end_up_to(struct broadcasts *all, uint64_t number)
{
    while (all->ended < number) {
        struct message *message = message_at(all, ++all->ended);
        struct broadcast *broadcast = message->broadcast;
        message->broadcast = NULL;
        if (broadcast != NULL) {
            note_missing(all, broadcast);
            broadcast->done(broadcast);
        }
    }
}

/* ---- peers ---- */

static struct exchange *find_exchange(const struct broadcasts *all, node_id id)
{
    for (size_t i = 0; all->exchanges != NULL && i < all->exchange_count; i++) {
        if (all->exchanges[i].id == id) {
            return &all->exchanges[i];
        }
    }
    return NULL;
}

static void free_exchanges(struct broadcasts *all)
{
    for (size_t i = 0; i < all->exchange_count; i++) {
        buf_deinit(&all->exchanges[i].answers);
    }
    heap_free(all->exchanges);
}

/* Updates the exchanges to match the list of peers. A new peer gets only later messages. */
static void follow_peers(struct links *links)
{
    struct broadcasts *all = links->broadcasts;
    if (all->exchanges != NULL && all->peers_version == links_peers_version(links)) {
        return;
    }
    const size_t count = links_peer_count(links);
    struct exchange *exchanges = heap_alloc((count + 1) * sizeof *exchanges);
    for (size_t i = 0; i < count; i++) {
        const struct peer *peer = links_peer_at(links, i);
        struct exchange *known = find_exchange(all, peer->id);
        exchanges[i] = (struct exchange){.id = peer->id,
                                         .incarnation = peer->incarnation,
                                         .acknowledged = all->last,
                                         .missed = all->published};
        if (known != NULL) {
            exchanges[i] = *known;
            known->answers = (struct buf){0};
        }
        all->is_idle &= exchanges[i].missed.number == 0;
    }
    free_exchanges(all);
    all->exchanges = exchanges;
    all->exchange_count = count;
    all->peers_version = links_peers_version(links);
}

/* Returns the exchange with the sender of a message; NULL if the message is from an earlier
 * incarnation. */
static struct exchange *exchange_of_sender(struct links *links, node_id from, uint64_t incarnation)
{
    struct broadcasts *all = links->broadcasts;
    follow_peers(links);
    struct exchange *exchange = find_exchange(all, from);
    if (exchange == NULL ||
        incarnation_precedes(links_peer(links, from), incarnation, exchange->incarnation)) {
        return NULL;
    }
    if (incarnation != exchange->incarnation && exchange->incarnation != 0) {
        /* The peer has restarted. Its new subscribers must not get the broadcasts that have already
         * ended. */
        skip_to(links, exchange, exchange->excused);
        report(links, &exchange->unreported);
        exchange->former =
            (struct notice){.incarnation = exchange->incarnation, .number = exchange->delivered};
        exchange->sent = 0;
        exchange->resend_at_ms = 0;
        exchange->delivered = 0;
        exchange->answered_first = 0;
    }
    exchange->incarnation = incarnation;
    return exchange;
}

/* ---- sending ---- */

static uint64_t end_of_batch(const struct broadcasts *all, uint64_t after)
{
    uint64_t end = after;
    size_t size = 0;
    /* One place stays free for a notice. */
    while (end < all->last && size < BATCH_SIZE && end - after < BATCH_COUNT_MAX - 1) {
        size += message_at(all, ++end)->size;
    }
    return end;
}

static size_t size_in_flight(const struct broadcasts *all, const struct exchange *exchange)
{
    size_t size = 0;
    for (uint64_t number = exchange->acknowledged + 1; number <= exchange->sent; number++) {
        size += message_at(all, number)->size;
    }
    return size;
}

/* Sends or resends a batch. An empty batch probes whether a silent peer is back. */
static void send_batch(struct links *links, struct exchange *exchange)
{
    const struct broadcasts *all = links->broadcasts;
    if (exchange->sent <= exchange->acknowledged) {
        exchange->sent = end_of_batch(all, exchange->acknowledged);
    } else if (exchange->resend_ms != 0 && !resend_admit(links, exchange->id, exchange->sent_at_ms,
                                                         size_in_flight(all, exchange))) {
        exchange->resend_at_ms = links->ctx->now_ms + RESEND_POLL_MS;
        return;
    }
    exchange->sent_at_ms = links->ctx->now_ms;
    const uint32_t wait_ms = exchange->resend_ms == 0 ? RESEND_FIRST_MS : 2 * exchange->resend_ms;
    exchange->resend_ms = wait_ms < RESEND_MAX_MS ? wait_ms : RESEND_MAX_MS;
    exchange->resend_at_ms = links->ctx->now_ms + exchange->resend_ms;
    struct buf *out = links_send_begin(links, exchange->id, PEER_BROADCAST);
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, exchange->incarnation, 8);
    const bool has_notice = exchange->missed.number != 0;
    buf_append_uint(out, exchange->acknowledged + 1 - has_notice, 8);
    buf_append_uint(out, exchange->sent - exchange->acknowledged + has_notice, 4);
    if (has_notice) {
        uint8_t room[NOTICE_SIZE];
        buf_append_sized(out, encode_notice(links, &exchange->missed, room));
    }
    for (uint64_t number = exchange->acknowledged + 1; number <= exchange->sent; number++) {
        const struct message *message = message_at(all, number);
        buf_append_sized(out, bytes_of(message->data, message->size));
    }
    links_send_end(links, exchange->id);
}

static bool is_connected(const struct links *links, const struct exchange *exchange)
{
    const struct peer *peer = links_peer(links, exchange->id);
    return peer != NULL && peer->connected;
}

static bool has_to_send(const struct links *links, const struct exchange *exchange)
{
    return (exchange->acknowledged < links->broadcasts->last || exchange->is_silent ||
            exchange->missed.number != 0) &&
           is_connected(links, exchange);
}

static void exchange_turn(struct links *links, struct exchange *exchange)
{
    const struct broadcasts *all = links->broadcasts;
    if (!is_connected(links, exchange)) {
        /* After a reconnect, the batch is sent at once and the peer gets the full time to
         * answer. */
        exchange->excused = all->last;
        exchange->resend_at_ms = 0;
        exchange->resend_ms = 0;
        exchange->silent_at_ms = 0;
        exchange->is_silent = false;
        return;
    }
    if (!has_to_send(links, exchange)) {
        exchange->silent_at_ms = 0;
        return;
    }
    if (exchange->silent_at_ms == 0) {
        exchange->silent_at_ms = links->ctx->now_ms + BROADCAST_PATIENCE_MS;
    }
    exchange->is_silent |= links->ctx->now_ms >= exchange->silent_at_ms;
    if (exchange->is_silent) {
        exchange->excused = all->last;
    }
    if (links->ctx->now_ms >= exchange->resend_at_ms) {
        send_batch(links, exchange);
    }
}

/* Returns the number of the last message that every peer has acknowledged, or need not acknowledge
 * because it is disconnected or silent. The broadcasts up to that number can end. */
static uint64_t last_settled(const struct broadcasts *all)
{
    uint64_t last = all->last;
    for (size_t i = 0; i < all->exchange_count; i++) {
        const struct exchange *exchange = &all->exchanges[i];
        last = min_u64(last, max_u64(exchange->acknowledged, exchange->excused));
    }
    return last;
}

/* Returns the time until which the oldest message is kept. It is extended while a peer has
 * announced a stall, as for a long script, because that peer will catch up. */
static uint64_t keep_until_ms(const struct links *links)
{
    const struct broadcasts *all = links->broadcasts;
    uint64_t until_ms = message_at(all, all->first)->queued_at_ms + BROADCAST_KEEP_MS;
    if (links->ctx->now_ms < until_ms) {
        return until_ms;
    }
    for (size_t i = 0; i < links_peer_count(links); i++) {
        until_ms = max_u64(until_ms, links_peer_at(links, i)->busy_until_ms);
    }
    return until_ms;
}

void broadcasts_turn(struct links *links)
{
    struct broadcasts *all = links->broadcasts;
    if (all->is_idle) {
        return;
    }
    follow_peers(links);
    uint64_t acknowledged = all->last;
    for (size_t i = 0; i < all->exchange_count; i++) {
        struct exchange *exchange = &all->exchanges[i];
        exchange_turn(links, exchange);
        acknowledged = min_u64(acknowledged, exchange->acknowledged);
    }
    end_up_to(all, last_settled(all));
    while (all->first <= all->ended &&
           (all->first <= acknowledged || links->ctx->now_ms >= keep_until_ms(links))) {
        drop_first(links);
    }
    /* One report at a time, because a dead peer misses every publication. */
    if (all->report_number < all->first && all->unreported.number != 0) {
        report(links, &all->unreported);
        all->report_number = all->last;
    }
    all->is_idle = all->first > all->last;
    for (size_t i = 0; i < all->exchange_count; i++) {
        all->is_idle &= !all->exchanges[i].is_silent && all->exchanges[i].missed.number == 0;
    }
}

static uint64_t exchange_deadline(const struct links *links, const struct exchange *exchange)
{
    const uint64_t last = links->broadcasts->last;
    const bool is_awaited = exchange->acknowledged < last && exchange->excused < last;
    if (is_awaited && (exchange->is_silent || !is_connected(links, exchange))) {
        return links->ctx->now_ms;
    }
    if (!has_to_send(links, exchange)) {
        return UINT64_MAX;
    }
    const bool waits = !exchange->is_silent && exchange->silent_at_ms < exchange->resend_at_ms;
    return waits ? exchange->silent_at_ms : exchange->resend_at_ms;
}

uint64_t broadcasts_deadline(const struct links *links)
{
    const struct broadcasts *all = links->broadcasts;
    if (all->is_idle) {
        return UINT64_MAX;
    }
    uint64_t at_ms = all->ended < last_settled(all) ? links->ctx->now_ms : UINT64_MAX;
    if (all->first <= all->ended && at_ms == UINT64_MAX) {
        at_ms = keep_until_ms(links);
    }
    for (size_t i = 0; i < all->exchange_count; i++) {
        at_ms = min_u64(at_ms, exchange_deadline(links, &all->exchanges[i]));
    }
    return at_ms > links->ctx->now_ms ? at_ms : links->ctx->now_ms;
}

/* Whether the rest of a message is exactly `count` items. */
static bool has_items(struct reader r, uint32_t count)
{
    for (uint32_t i = 0; i < count && !r.failed; i++) {
        (void)read_sized(&r);
    }
    return count <= BATCH_COUNT_MAX && reader_is_done(&r);
}

void broadcasts_acknowledged(struct links *links,
                             node_id from,
                             const struct peer_header *header,
                             struct reader *r)
{
    struct broadcasts *all = links->broadcasts;
    const uint64_t asker = read_u64(r);
    const uint64_t first = read_u64(r);
    const uint32_t count = read_u32(r);
    if (!has_items(*r, count) || asker != links->ctx->identity.incarnation) {
        return;
    }
    struct exchange *exchange = exchange_of_sender(links, from, header->from_incarnation);
    if (exchange == NULL) {
        return;
    }
    exchange->is_silent = false;
    exchange->silent_at_ms = 0;
    if (first > exchange->acknowledged + 1 || first + count > all->last + 1) {
        return;
    }
    if (count > 0 && first + count > exchange->acknowledged) {
        exchange->missed.number = 0;
    }
    for (uint64_t number = first; number < first + count; number++) {
        const struct bytes answer = read_sized(r);
        if (number > exchange->acknowledged) {
            exchange->acknowledged = number;
            struct broadcast *broadcast = message_at(all, number)->broadcast;
            if (broadcast != NULL) {
                broadcast->answered(broadcast, answer);
            }
        }
    }
    if (exchange->sent <= exchange->acknowledged) {
        exchange->resend_at_ms = 0;
        exchange->resend_ms = 0;
    }
}

/* ---- receiving ---- */

/* Returns whether this node lacks the publication that a notice names. If it has it, it repeats a
 * notice from the sender itself, who may not reach the node that lacks it. */
static bool take_notice(struct links *links, const struct exchange *from, struct bytes message)
{
    struct reader r = reader_of(message);
    (void)read_bytes(&r, 1 + 8);
    const struct exchange *sender = find_exchange(links->broadcasts, read_u32(&r));
    const uint64_t incarnation = read_u64(&r);
    const uint64_t number = read_u64(&r);
    if (!reader_is_done(&r) || sender == NULL) {
        return false;
    }
    const uint64_t delivered = incarnation == sender->incarnation          ? sender->delivered
                               : incarnation == sender->former.incarnation ? sender->former.number
                                                                           : 0;
    if (number <= delivered && sender == from) {
        Q_MARK(MESSAGE_LOSS_REPEATED);
        (void)enqueue(links, message);
    }
    return number > delivered;
}

static void deliver_batch(struct links *links,
                          struct exchange *exchange,
                          uint64_t first,
                          uint32_t count,
                          struct reader *r)
{
    const struct broadcasts *all = links->broadcasts;
    struct buf *answers = &exchange->answers;
    buf_recycle(answers, BUFFER_KEEP);
    for (uint64_t number = first; number < first + count; number++) {
        const struct bytes message = read_sized(r);
        buf_append_uint(answers, 0, 4);
        const size_t begin = buf_size(answers);
        const bool is_new = number > exchange->delivered && message.size > 0;
        if (is_new && message.data[0] == PUBLICATION_TAG) {
            exchange->unreported =
                (struct notice){links->ctx->now_ms, exchange->id, exchange->incarnation, number};
        }
        if (is_new && all->receive != NULL &&
            (message.data[0] != BROADCAST_NOTICE_TAG || take_notice(links, exchange, message))) {
            const size_t room = begin < BROADCAST_ANSWERS_MAX ? BROADCAST_ANSWERS_MAX - begin : 0;
            all->receive(all->receiver, message, room, answers);
        }
        struct writer w = writer_of(answers->data + answers->start + begin - 4, 4);
        write_u32(&w, (uint32_t)(buf_size(answers) - begin));
        exchange->delivered = max_u64(exchange->delivered, number);
    }
    exchange->answered_first = first;
    if (!is_connected(links, exchange)) {
        report(links, &exchange->unreported); /* The batch has come after broadcasts_peer_lost. */
    }
}

void broadcasts_receive(struct links *links,
                        node_id from,
                        const struct peer_header *header,
                        struct reader *r)
{
    const uint64_t meant_for = read_u64(r);
    uint64_t first = read_u64(r);
    uint32_t count = read_u32(r);
    if (!has_items(*r, count) || first == 0 || first > INT64_MAX) {
        return;
    }
    struct exchange *exchange = exchange_of_sender(links, from, header->from_incarnation);
    if (exchange == NULL) {
        return;
    }
    if (meant_for != 0 && meant_for != links->ctx->identity.incarnation) {
        count = 0; /* The acknowledgement tells the sender that this node has restarted. */
    }
    if (count > 0) {
        if (first + count - 1 > exchange->delivered) {
            deliver_batch(links, exchange, first, count, r);
        }
        /* A repeat gets the answers to the last batch. */
        first = exchange->answered_first;
        count = (uint32_t)(exchange->delivered + 1 - first);
    }
    struct buf *out = links_send_begin(links, from, PEER_BROADCAST_ACK);
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, header->from_incarnation, 8);
    buf_append_uint(out, first, 8);
    buf_append_uint(out, count, 4);
    if (count > 0) {
        buf_append(out, buf_bytes(&exchange->answers));
    }
    links_send_end(links, from);
}

void broadcasts_peer_lost(struct links *links, node_id peer)
{
    struct exchange *exchange = find_exchange(links->broadcasts, peer);
    if (exchange != NULL) {
        report(links, &exchange->unreported);
    }
}

/* ---- callers ---- */

void links_set_receiver(struct links *links, broadcast_receiver_fn receive, void *context)
{
    links->broadcasts->receive = receive;
    links->broadcasts->receiver = context;
}

void links_ask_receiver(const struct links *links, struct bytes message, struct buf *answer)
{
    const struct broadcasts *all = links->broadcasts;
    if (all->receive != NULL) {
        all->receive(all->receiver, message, BROADCAST_ANSWERS_MAX, answer);
    }
}

bool links_broadcast_has_room(struct links *links, size_t size)
{
    struct broadcasts *all = links->broadcasts;
    while (all->first <= all->ended && all->queued_bytes + size > BROADCAST_QUEUE_MAX) {
        drop_first(links);
    }
    return all->queued_bytes + size <= BROADCAST_QUEUE_MAX;
}

void links_broadcast(struct links *links, struct broadcast *broadcast, struct bytes message)
{
    Q_CHECK(message.size > 0 && message.size <= BROADCAST_SIZE_MAX);
    struct broadcasts *all = links->broadcasts;
    struct buf answer = {0};
    broadcast->silent = NODE_NONE;
    broadcast->disconnected = NODE_NONE;
    links_ask_receiver(links, message, &answer);
    broadcast->answered(broadcast, buf_bytes(&answer));
    buf_deinit(&answer);
    follow_peers(links);
    if (all->exchange_count == 0 && all->ended == all->last) {
        broadcast->done(broadcast);
        return;
    }
    (void)links_broadcast_has_room(links, message.size); /* Frees as much room as possible. */
    struct message *queued = enqueue(links, message);
    queued->broadcast = broadcast;
    queued->is_advisory = broadcast->is_advisory;
    broadcast->number = all->last;
    if (message.data[0] == PUBLICATION_TAG) {
        all->published = notice_of_own(links, all->last);
    }
}

void links_broadcast_cancel(struct links *links, struct broadcast *broadcast)
{
    message_at(links->broadcasts, broadcast->number)->broadcast = NULL;
}

void broadcasts_init(struct links *links)
{
    links->broadcasts = heap_alloc(sizeof *links->broadcasts);
    links->broadcasts->first = 1;
    links->broadcasts->is_idle = true;
}

void broadcasts_deinit(struct links *links)
{
    struct broadcasts *all = links->broadcasts;
    while (all->first <= all->last) {
        end_up_to(all, all->first);
        drop_first(links);
    }
    buf_deinit(&all->queue);
    free_exchanges(all);
    heap_free(all);
}

uint64_t broadcasts_dropped(const struct links *links)
{
    return links->broadcasts->dropped;
}
