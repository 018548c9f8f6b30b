#include "sim/world/network.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "sim/world/draw.h"

void network_init(struct network *network,
                  const struct network_options *options,
                  struct events *events,
                  uint64_t seed)
{
    *network = (struct network){.options = *options, .events = events, .node_count = SIM_NODES_MAX};
    prng_init(&network->prng, seed);
}

static uint64_t draw_delay(struct network *network)
{
    const struct network_options *options = &network->options;
    if (draw_ppm(&network->prng, options->tail_ppm)) {
        return prng_between(&network->prng, options->delay_min_us,
                            options->delay_min_us + options->tail_max_us);
    }
    return options->delay_min_us + draw_exponential(&network->prng, options->delay_mean_us);
}

static void flip_bit(struct network *network, uint8_t *data, size_t size)
{
    const uint64_t bit = prng_below(&network->prng, (uint64_t)size * 8);
    data[bit / 8] ^= (uint8_t)(1U << (bit % 8));
}

/* Returns the frame with the header field falsified that `spoil` selects, if any. */
static struct frame misaddress(const struct network *network,
                               const struct frame *frame,
                               enum network_corrupt spoil)
{
    struct frame wrong = *frame;
    if (spoil == SPOIL_CLUSTER) {
        wrong.cluster_id = ~frame->cluster_id;
    } else if (spoil == SPOIL_TO) {
        wrong.to = frame->to % network->node_count + 1;
    } else if (spoil == SPOIL_FROM) {
        wrong.from = network->node_count + frame->from;
    }
    return wrong;
}

/* Removes bytes from a sealed frame, and returns the new size. A removal in the middle keeps the
 * size: the end is filled with frame magic, as if further frames followed. */
static size_t remove_bytes(struct network *network, uint8_t *data, size_t size, bool at_the_end)
{
    const size_t from = (size_t)prng_below(&network->prng, size);
    if (at_the_end) {
        return from;
    }
    const size_t hole = (size_t)prng_between(&network->prng, 1, size - from);
    memmove(data + from, data + from + hole, size - from - hole);
    for (size_t i = size - hole; i < size; i++) {
        data[i] = (uint8_t)(FRAME_MAGIC >> 8 * (i % 4));
    }
    return size;
}

static struct network_link *link_of(struct network *network, const struct network_way *way)
{
    return way->is_sent_back ? &network->links[way->to][way->from]
                             : &network->links[way->from][way->to];
}

/* The link whose connection carries the frame. */
static struct network_link *carrier_of(struct network *network, const struct network_way *way)
{
    return way->is_returned ? &network->links[way->to][way->from] : link_of(network, way);
}

/* Schedules the arrival of one copy of the frame. */
static void launch(struct network *network,
                   uint64_t at_us,
                   const struct network_way *way,
                   enum network_corrupt spoil)
{
    const struct frame *frame = way->frame;
    const struct network_link *link = carrier_of(network, way);
    size_t size = FRAME_HEADER_SIZE + frame->body.size;
    uint8_t *data = heap_alloc_raw(size);
    if (frame->body.size > 0) {
        memcpy(data + FRAME_HEADER_SIZE, frame->body.data, frame->body.size);
    }
    const struct frame header = misaddress(network, frame, spoil);
    Q_CHECK(frame_seal(data, size, &header) == Q_OK);
    if (spoil == SPOIL_CUT || spoil == SPOIL_SPLICE) {
        size = remove_bytes(network, data, size, spoil == SPOIL_CUT);
    } else if (spoil == SPOIL_NONE && draw_ppm(&network->prng, network->options.flip_ppm)) {
        flip_bit(network, data, size);
    }
    events_push(network->events, (struct event){.at_us = at_us,
                                                .kind = EVENT_MESSAGE,
                                                .node = way->to,
                                                .a = way->from,
                                                .b = link->epoch,
                                                .is_sent_back = way->is_sent_back,
                                                .is_returned = way->is_returned,
                                                .data = data,
                                                .size = size});
}

/* Counts a frame, and returns the corruption to apply to it, if one is due. */
static enum network_corrupt next_spoil(struct network *network, struct network_link *link)
{
    if (link->spoil == SPOIL_NONE || link->spoil_after-- > 0) {
        return SPOIL_NONE;
    }
    const enum network_corrupt spoil = link->spoil;
    link->spoil = SPOIL_NONE;
    network->spoilt++;
    return spoil;
}

/* The link's bytes per second: the lower of link_rate and its cap. 0 = unlimited. */
static uint64_t rate_of(const struct network *network, const struct network_link *link)
{
    const uint64_t lasting = network->options.link_rate;
    const uint64_t cap = link->bytes_per_second;
    return cap > 0 && (lasting == 0 || cap < lasting) ? cap : lasting;
}

/* Queues a frame, and returns the time at which it will have left the sender's queue. */
static uint64_t enqueue(struct network_link *link, uint64_t rate, uint64_t now_us, size_t size)
{
    if (link->queue_ends_us < now_us) {
        link->queue_ends_us = now_us;
    }
    if (rate > 0) {
        link->queue_ends_us += (uint64_t)size * 1000000 / rate;
    }
    link->bytes_queued += size;
    return link->queue_ends_us;
}

/* As enqueue, for the control connection, which gets half of the rate while data is queued.
 * Arrivals that are already scheduled do not change, so later data frames pay for the bandwidth. */
static uint64_t enqueue_control(struct network_link *link,
                                uint64_t rate,
                                uint64_t now_us,
                                size_t size)
{
    const uint64_t start_us = link->control_ends_us > now_us ? link->control_ends_us : now_us;
    const uint64_t sharers = link->queue_ends_us > start_us ? 2 : 1;
    link->control_ends_us = start_us + (rate > 0 ? sharers * size * 1000000 / rate : 0);
    (void)enqueue(link, rate, now_us, size); /* Only charges the bandwidth. */
    return link->control_ends_us;
}

/* The time between two reads of a frame that is still arriving. */
#define PARTIAL_EVERY_US 100000

static void launch_partials(struct network *network,
                            const struct network_way *way,
                            uint64_t whole_at_us,
                            uint64_t takes_us)
{
    for (uint64_t left_us = PARTIAL_EVERY_US; left_us < takes_us; left_us += PARTIAL_EVERY_US) {
        events_push(network->events, (struct event){.at_us = whole_at_us - left_us,
                                                    .kind = EVENT_MESSAGE,
                                                    .node = way->to,
                                                    .a = way->from,
                                                    .b = carrier_of(network, way)->epoch,
                                                    .is_returned = way->is_returned,
                                                    .is_partial = true});
    }
}

void network_send(struct network *network, uint64_t now_us, const struct frame *frame)
{
    const struct network_way way = {.from = frame->from, .to = frame->to, .frame = frame};
    network_carry(network, now_us, &way);
}

/* A frame delayed by more than this is treated like the replay of an old frame. */
#define LATE_US 100000

/* Returns the arrival time of a frame that is due at `at_us`. Unless frames may be reordered, that
 * is no earlier than the previous frame on its connection. */
static uint64_t keep_order(struct network *network, const struct network_way *way, uint64_t at_us)
{
    struct network_link *link = link_of(network, way);
    const bool is_control = (way->frame->flags & FRAME_CONTROL) != 0;
    uint64_t *own_us = is_control ? &link->control_last_at_us : &link->last_at_us;
    uint64_t *returned_us = &link->returned_last_at_us[is_control];
    uint64_t *last_at_us = way->is_returned ? returned_us : own_us;
    if (!network->options.reorder) {
        at_us = at_us < *last_at_us ? *last_at_us : at_us;
        network->overtakers += way->shares && !is_control &&
                               at_us < (way->is_returned ? link->shared_own_at_us : *returned_us);
    }
    if (way->shares && !is_control && !way->is_returned) {
        link->shared_own_at_us = at_us;
    }
    *last_at_us = at_us;
    return at_us;
}

static void carry_frame(struct network *network, uint64_t now_us, const struct network_way *way)
{
    const struct frame *frame = way->frame;
    const node_id from = way->from;
    const node_id to = way->to;
    Q_CHECK(from != to && from > 0 && from <= SIM_NODES_MAX && to > 0 && to <= SIM_NODES_MAX);
    if (network->calm_until_us > 0 && now_us >= network->calm_until_us) {
        network->options = network->usual;
        network->calm_until_us = 0;
    }
    const struct network_options *options = &network->options;
    struct network_link *link = link_of(network, way);
    network->sent++;
    const struct network_link *carrier = carrier_of(network, way);
    if (!carrier->is_connected || carrier->is_half_open || link->blocks > 0 ||
        draw_ppm(&network->prng, options->loss_ppm)) {
        network->lost++;
        return;
    }
    const bool is_control = (frame->flags & FRAME_CONTROL) != 0;
    const uint64_t rate = rate_of(network, link);
    const size_t size = FRAME_HEADER_SIZE + frame->body.size;
    uint64_t at_us =
        is_control ? enqueue_control(link, rate, now_us, size) : enqueue(link, rate, now_us, size);
    const uint64_t delay_us = draw_delay(network);
    at_us += delay_us;
    if (delay_us > LATE_US && at_us > network->replays_until_us) {
        network->replays_until_us = at_us;
    }
    at_us = keep_order(network, way, at_us);
    if (!is_control && !way->is_sent_back && rate > 0) {
        launch_partials(network, way, at_us, size * 1000000 / rate);
    }
    launch(network, at_us, way, next_spoil(network, link));
    if (draw_ppm(&network->prng, options->duplicate_ppm)) {
        launch(network, at_us + draw_delay(network), way, SPOIL_NONE);
    }
    if (draw_ppm(&network->prng, options->replay_ppm)) {
        const uint64_t again_us = at_us + prng_below(&network->prng, 5000000);
        launch(network, again_us, way, SPOIL_NONE);
        network->replays_until_us =
            again_us > network->replays_until_us ? again_us : network->replays_until_us;
    }
}

void network_carry(struct network *network, uint64_t now_us, const struct network_way *way)
{
    struct frame frame = *way->frame;
    struct network_way chosen = *way;
    chosen.frame = &frame;
    if (way->shares) {
        const bool is_control = (frame.flags & FRAME_CONTROL) != 0;
        struct duplex *duplex = &link_of(network, way)->duplex[is_control];
        duplex_stamp(duplex, &frame);
        chosen.is_returned =
            duplex_choose(duplex, is_control, FRAME_HEADER_SIZE + frame.body.size, now_us / 1000);
        network->returned += chosen.is_returned;
    }
    carry_frame(network, now_us, &chosen);
}

bool network_takes(
    const struct network *network, uint64_t now_us, node_id from, node_id to, bool is_control)
{
    const struct network_link *link = &network->links[from][to];
    const uint64_t rate = rate_of(network, link);
    const uint64_t ends_us = is_control ? link->control_ends_us : link->queue_ends_us;
    if (rate == 0 || ends_us <= now_us) {
        return true;
    }
    const uint64_t queued = (ends_us - now_us) * rate / 1000000;
    return queued < (link->bytes_per_second > 0 ? link->queue_max : NETWORK_QUEUE_MAX);
}

uint64_t network_bytes_to(const struct network *network, node_id to)
{
    uint64_t bytes = 0;
    for (node_id from = 1; from <= SIM_NODES_MAX; from++) {
        bytes += network->links[from][to].bytes_queued;
    }
    return bytes;
}

int network_arrive(const struct network *network,
                   const struct event *event,
                   struct frame *out_frame)
{
    const node_id from = (node_id)event->a;
    const struct network_link *link = event->is_sent_back ? &network->links[event->node][from]
                                                          : &network->links[from][event->node];
    const struct network_link *carrier =
        event->is_returned ? &network->links[event->node][from] : link;
    if (link->blocks > 0 || carrier->epoch != event->b) {
        return Q_ENOTFOUND;
    }
    if (event->is_partial) {
        return Q_EBUSY;
    }
    struct frame frame;
    size_t consumed = 0;
    const int err = frame_parse(bytes_of(event->data, event->size), &frame, &consumed);
    if (err == Q_EAGAIN) {
        return Q_EAGAIN;
    }
    if (err != Q_OK || consumed != event->size || !frame_is_for(&frame, event->node) ||
        frame.from > network->node_count) {
        return Q_ECORRUPT;
    }
    *out_frame = frame;
    return Q_OK;
}

void network_note_arrival(struct network *network,
                          const struct event *event,
                          const struct frame *frame,
                          uint64_t now_us)
{
    struct network_link *back = &network->links[event->node][event->a];
    if (back->is_connected && frame->from == event->a && frame->to == event->node) {
        duplex_note(&back->duplex[(frame->flags & FRAME_CONTROL) != 0], frame, now_us / 1000);
    }
}

bool network_has_returned_frames(const struct network *network, node_id from, node_id to)
{
    return duplex_has_returned_frames(&network->links[from][to].duplex[0]);
}

void network_block(struct network *network, node_id from, node_id to, bool blocked)
{
    uint32_t *blocks = &network->links[from][to].blocks;
    Q_CHECK(blocked || *blocks > 0);
    *blocks += blocked ? 1 : UINT32_MAX;
}

void network_clog(struct network *network, node_id from, node_id to, uint64_t until_us)
{
    network->links[from][to].clogged_until_us = until_us;
}

uint64_t network_clogged_until(const struct network *network, node_id from, node_id to)
{
    return network->links[from][to].clogged_until_us;
}

bool network_is_open(const struct network *network, node_id a, node_id b)
{
    return network->links[a][b].blocks == 0 && network->links[b][a].blocks == 0;
}

bool network_is_connected(const struct network *network, node_id from, node_id to)
{
    return network->links[from][to].is_connected;
}

void network_connect(struct network *network, node_id from, node_id to)
{
    network->links[from][to].is_connected = true;
    network->links[from][to].is_half_open = false;
}

static void end_connection(struct network *network, node_id from, node_id to)
{
    struct network_link *link = &network->links[from][to];
    link->is_connected = false;
    link->is_half_open = false;
    link->epoch++;
    link->last_at_us = 0;
    link->queue_ends_us = 0;
    link->control_last_at_us = 0;
    link->control_ends_us = 0;
    link->shared_own_at_us = 0;
    memset(network->links[to][from].returned_last_at_us, 0, sizeof link->returned_last_at_us);
}

void network_break(struct network *network, node_id from, node_id to)
{
    end_connection(network, from, to);
    for (size_t channel = 0; channel < 2; channel++) {
        duplex_reset(&network->links[from][to].duplex[channel]);
        network->links[from][to].returned_last_at_us[channel] = 0;
        if (from < to) {
            duplex_reset(&network->links[to][from].duplex[channel]);
        }
    }
}

void network_half_open(struct network *network, node_id from, node_id to)
{
    const bool is_connected = network->links[from][to].is_connected;
    end_connection(network, from, to);
    network->links[from][to].is_connected = is_connected;
    network->links[from][to].is_half_open = is_connected;
}

bool network_is_half_open(const struct network *network, node_id from, node_id to)
{
    return network->links[from][to].is_half_open;
}

void network_cap(struct network *network,
                 node_id from,
                 node_id to,
                 uint64_t bytes_per_second,
                 uint64_t queue_max)
{
    network->links[from][to].bytes_per_second = bytes_per_second;
    network->links[from][to].queue_max = queue_max;
}

void network_corrupt(
    struct network *network, node_id from, node_id to, enum network_corrupt spoil, uint32_t after)
{
    network->links[from][to].spoil = spoil;
    network->links[from][to].spoil_after = after;
}

uint64_t network_last_arrival(const struct network *network, node_id from, node_id to)
{
    const struct network_link *link = &network->links[from][to];
    return max_u64(max_u64(link->last_at_us, link->control_last_at_us),
                   max_u64(link->returned_last_at_us[0], link->returned_last_at_us[1]));
}

static void take_faults_away(struct network_options *options)
{
    options->tail_ppm = 0;
    options->loss_ppm = 0;
    options->duplicate_ppm = 0;
    options->replay_ppm = 0;
    options->reorder = false;
    options->flip_ppm = 0;
}

void network_calm(struct network *network, uint64_t until_us)
{
    if (network->calm_until_us == 0) {
        network->usual = network->options;
    }
    network->calm_until_us = until_us;
    take_faults_away(&network->options);
    for (size_t from = 0; from <= SIM_NODES_MAX; from++) {
        for (size_t to = 0; to <= SIM_NODES_MAX; to++) {
            network->links[from][to].spoil = SPOIL_NONE;
        }
    }
}

void network_heal(struct network *network)
{
    for (size_t from = 0; from <= SIM_NODES_MAX; from++) {
        for (size_t to = 0; to <= SIM_NODES_MAX; to++) {
            struct network_link *link = &network->links[from][to];
            link->blocks = 0;
            if (link->clogged_until_us > network->replays_until_us) {
                network->replays_until_us = link->clogged_until_us; /* Held frames arrive then. */
            }
            link->clogged_until_us = 0;
            link->bytes_per_second = 0;
            link->spoil = SPOIL_NONE;
        }
    }
    network->calm_until_us = 0;
    take_faults_away(&network->options);
}
