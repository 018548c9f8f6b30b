#include "sim/dialect/write_fault.h"

#include "node/links/peer_message.h"
#include "sim/dialect/driver.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/outages.h"

#include <inttypes.h>

/* Long enough for replication, and for a node that has just returned to take writes. */
#define SETTLE_MS 2500
#define CUT_MS    1200
/* The time that a write may take beside a silent replica, and after its replica was killed. */
#define SILENT_MS_MAX 750
#define KILLED_MS_MAX 250
/* The id, timeout and group that precede the request in a FORWARD. */
#define FORWARD_FIELDS_SIZE 16

struct write_fault {
    struct testbed *bed;
    struct testnet_hooks hooks; /* The testbed's original hooks. */
    struct dialect_client *rival;
    uint32_t key;
    node_id forwarder;
    node_id replica; /* NODE_NONE until the write arrives. */
    bool isolates;   /* Cut all of the replica's links, not only that to the forwarder. */
    uint64_t killed_ms;
};

static void cut_off(struct testbed *bed, void *argument)
{
    const struct write_fault *fault = argument;
    const uint32_t others = bed->members & ~host_bit(fault->replica);
    outages_hold(bed, fault->replica, fault->isolates ? others : host_bit(fault->forwarder),
                 CUT_MS);
    bed->round.disturbances--;
}

/* Another client may read and overwrite the key at the replica, which may then be killed. */
static void overwrite_and_kill(struct testbed *bed, void *argument)
{
    struct write_fault *fault = argument;
    testbed_sleep(bed, prng_below(&bed->prng, 60));
    if (prng_chance(&bed->prng, 1, 2)) {
        const enum order_verb verb = prng_chance(&bed->prng, 1, 2) ? ORDER_PUT : ORDER_DELETE;
        /* The history checks both outcomes. */
        (void)dialect_client_send(bed, fault->rival, ORDER_GET, fault->key, fault->replica);
        (void)dialect_client_send(bed, fault->rival, verb, fault->key, fault->replica);
    }
    if (prng_chance(&bed->prng, 1, 2)) {
        fault->killed_ms = testbed_now(bed);
        outages_kill(bed, fault->replica, CUT_MS);
    }
    bed->round.disturbances--;
}

static bool is_forwarded_write(struct bytes body)
{
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    (void)read_bytes(&r, FORWARD_FIELDS_SIZE);
    const enum op op = request_peek_op(read_bytes(&r, reader_left(&r)));
    return !r.failed && header.type == PEER_FORWARD && (op == OP_SET || op == OP_DEL);
}

static void before_message(void *context, node_id from, node_id to, struct bytes body)
{
    struct write_fault *fault = context;
    fault->hooks.before_message(fault->hooks.context, from, to, body);
    if (fault->replica == NODE_NONE && from == fault->forwarder && is_forwarded_write(body)) {
        fault->replica = to;
        fault->bed->round.disturbances += 2;
        testbed_spawn(fault->bed, cut_off, fault);
        testbed_spawn(fault->bed, overwrite_and_kill, fault);
    }
}

static uint64_t after_turn(void *context, node_id place)
{
    const struct write_fault *fault = context;
    return fault->hooks.after_turn(fault->hooks.context, place);
}

static void check_answer(const struct write_fault *fault, bool is_definite, uint64_t began_ms)
{
    struct testbed *bed = fault->bed;
    const uint64_t now_ms = testbed_now(bed);
    if (!is_definite) {
        violation_report(&bed->violation, "available",
                         "a write of key %u fails because host %u does", fault->key,
                         fault->replica);
    } else if (now_ms > began_ms + SILENT_MS_MAX ||
               (fault->killed_ms != 0 && now_ms > fault->killed_ms + KILLED_MS_MAX)) {
        violation_report(&bed->violation, "deadline",
                         "a write of key %u takes %" PRIu64 " ms because host %u fails", fault->key,
                         now_ms - began_ms, fault->replica);
    }
}

bool write_fault_applies(const struct testbed *bed)
{
    return bed->manager == NULL && !bed->driver->needs_majority;
}

void write_fault_run(struct testbed *bed, struct dialect_clients *clients)
{
    struct write_fault fault = {
        .bed = bed, .hooks = bed->testnet.hooks, .rival = &clients->each[1]};
    fault.key = (uint32_t)prng_below(&bed->prng, ROUND_KEYS);
    fault.isolates = prng_chance(&bed->prng, 1, 2);
    const uint32_t holders = bed->losses.servers[fault.key];
    fault.forwarder = testbed_pick(bed, bed->members & ~holders);
    if (fault.forwarder == NODE_NONE || hosts_count(holders) < 2) {
        return;
    }
    struct dialect_client *client = &clients->each[0];
    const enum order_verb first = prng_chance(&bed->prng, 1, 2) ? ORDER_PUT : ORDER_DELETE;
    const enum order_verb verb = prng_chance(&bed->prng, 2, 3) ? ORDER_PUT : ORDER_DELETE;
    /* Failure is allowed. */
    (void)dialect_client_send(bed, client, first, fault.key, fault.forwarder);
    testbed_sleep(bed, SETTLE_MS);

    bed->testnet.hooks = (struct testnet_hooks){&fault, after_turn, before_message};
    const uint64_t began_ms = testbed_now(bed);
    const enum history_outcome outcome =
        dialect_client_send(bed, client, verb, fault.key, fault.forwarder);
    bed->testnet.hooks = fault.hooks;
    if (fault.replica != NODE_NONE) {
        const bool finds_no_key = verb == ORDER_DELETE && outcome == HISTORY_FAILED;
        check_answer(&fault, outcome == HISTORY_OK || finds_no_key, began_ms);
    }
    while (bed->round.disturbances > 0) {
        testbed_sleep(bed, 100);
    }
}
