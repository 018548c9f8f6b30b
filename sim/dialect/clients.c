#include "sim/dialect/clients.h"

#include "sim/dialect/driver.h"
#include "sim/dialect/hosts.h"

#include <inttypes.h>

/* Keys below HOT_KEYS get random writes. The other keys are written only while they are absent, so
 * that no write hides their loss. */
#define HOT_KEYS 10
/* Leaves room in the history for the closing reads. */
#define WORK_OPS_MAX (ORDER_OPS_MAX - ROUND_KEYS - DIALECT_CLIENTS)
/* Allows for the trip to the node and back, and for up to 25 ms until the node notices its
 * deadline. */
#define DEADLINE_SLACK_MS 60
#define FAULT_MARGIN_MS   50
#define RETRY_MS          500
#define RETRIES_MAX       20

/* Returns the last value in the text, or ORDER_ABSENT. */
static uint32_t parse_values(struct testbed *bed, const struct key_call *call)
{
    const struct bytes text = buf_bytes(&call->found);
    uint32_t values[ORDER_LIST_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == 'w' && count < ORDER_LIST_MAX) {
            values[count++] = 0;
        } else if (count > 0 && text.data[i] >= '0' && text.data[i] <= '9') {
            values[count - 1] = 10 * values[count - 1] + (uint32_t)(text.data[i] - '0');
        }
    }
    if (bed->driver->has_list && call->key == DRIVER_LIST_KEY) {
        write_order_read_list(&bed->order, values, count);
    } else if (count != (text.size > 0 ? 1U : 0U)) {
        violation_report(&bed->violation, "protocol", "key %u has the value %.*s", call->key,
                         (int)text.size, (const char *)text.data);
    }
    return count > 0 ? values[count - 1] : ORDER_ABSENT;
}

/* Whether the call had to succeed: a read or put without causal dependencies must, while only one
 * node is down or paused. */
static bool must_succeed(const struct testbed *bed, const struct key_call *call, uint64_t began_ms)
{
    const uint32_t failed = bed->round.impaired & bed->members;
    if (call->session != ORDER_NO_SESSION || call->verb == ORDER_DELETE ||
        hosts_count(failed) != 1 || bed->round.has_commands ||
        (bed->undecided & host_bit(call->place)) != 0) {
        return false;
    }
    const struct testbed_host *host = &bed->hosts[__builtin_ctz(failed)];
    return began_ms > host->impaired_since_ms + FAULT_MARGIN_MS &&
           testbed_now(bed) < host->impaired_until_ms &&
           (bed->members & ~failed & host_bit(call->place)) != 0 &&
           (bed->losses.servers[call->key] & ~failed) != 0;
}

/* A read leaves its result in call->value. */
static enum history_outcome send_call(struct testbed *bed,
                                      struct dialect_client *client,
                                      struct key_call *call)
{
    static const char *const OUTCOMES[] = {"pending", "ok", "refused", "unknown"};
    const uint64_t began_ms = testbed_now(bed);
    call->metadata = &client->metadata;
    const enum history_outcome outcome = bed->driver->send(bed, call);
    bed->operations += outcome == HISTORY_OK;
    if (call->verb == ORDER_GET && outcome == HISTORY_OK) {
        call->value = parse_values(bed, call);
    }
    buf_deinit(&call->found);
    testbed_trace(bed, "client %u at %u since %" PRIu64 ", session %d: %s k%u w%u %s",
                  client->session, call->place, began_ms, (int)call->session,
                  driver_method(call->verb), call->key, call->value, OUTCOMES[outcome]);
    const uint64_t took_ms = testbed_now(bed) - began_ms;
    if (took_ms > bed->driver->deadline_ms + DEADLINE_SLACK_MS &&
        bed->hosts[call->place].paused_until_ms < began_ms) {
        violation_report(&bed->violation, "deadline",
                         "host %u takes %" PRIu64 " ms for a %s of key %u", call->place, took_ms,
                         driver_method(call->verb), call->key);
    }
    if (outcome != HISTORY_OK && must_succeed(bed, call, began_ms)) {
        violation_report(&bed->violation, "available",
                         "a %s of key %u fails at host %u, with one node down",
                         driver_method(call->verb), call->key, call->place);
    }
    if (call->is_metadata_refused) {
        violation_report(&bed->violation, "protocol", "host %u refuses valid causal metadata",
                         call->place);
    }
    return outcome;
}

enum history_outcome dialect_client_send(struct testbed *bed,
                                         struct dialect_client *client,
                                         enum order_verb verb,
                                         uint32_t key,
                                         node_id place)
{
    struct key_call call = {.verb = verb, .key = key, .place = place};
    if (verb != ORDER_GET && bed->driver->has_list && key == DRIVER_LIST_KEY) {
        call.verb = ORDER_APPEND;
    } else if (verb == ORDER_DELETE && !bed->driver->has_delete) {
        call.verb = ORDER_PUT;
    }
    if (call.verb == ORDER_PUT || call.verb == ORDER_APPEND) {
        call.value = ++client->all->last_value;
    }
    call.session = driver_draw_session(bed, key);
    const struct order_op op = {.verb = call.verb,
                                .key = key,
                                .value = call.value,
                                .began_ms = testbed_now(bed),
                                .session = call.session == ORDER_FIRST_CLIENT ? client->session
                                                                              : call.session};
    const size_t index = write_order_invoke(&bed->order, &op);
    const enum history_outcome outcome = send_call(bed, client, &call);
    bed->order.ops[index].found_nothing = call.found_nothing;
    bed->order.ops[index].found_value = call.found_value;
    write_order_return(&bed->order, index, outcome, call.value);
    kept_data_note_key(bed, key);
    if (outcome == HISTORY_OK && bed->manager != NULL) {
        losses_note_copies(bed, key, call.value);
    }
    return outcome;
}

/* Requests to a paused host block the client for the whole fault, so most go elsewhere. */
static node_id pick_host(struct testbed *bed)
{
    const node_id place = testbed_pick(bed, hosts_installed(bed));
    const bool is_useful =
        hosts_map(bed, place) != NULL && bed->hosts[place].paused_until_ms <= testbed_now(bed);
    return is_useful ? place : testbed_pick(bed, hosts_installed(bed));
}

/* Sends bursts of requests for one key, each to a random host, until the round's disturbances
 * end. */
static void run_client(struct testbed *bed, void *argument)
{
    static const enum order_verb VERBS[] = {ORDER_GET, ORDER_GET, ORDER_PUT, ORDER_PUT,
                                            ORDER_DELETE};
    struct dialect_client *client = argument;
    do {
        /* The pauses grow, so that the history has room for the end of a long round. */
        testbed_sleep(bed, prng_below(&bed->prng, 400 + 6 * bed->order.count));
        const uint32_t key =
            (uint32_t)prng_below(&bed->prng, prng_chance(&bed->prng, 1, 4) ? ROUND_KEYS : HOT_KEYS);
        for (uint64_t left = prng_between(&bed->prng, 1, 4);
             left > 0 && bed->order.count < WORK_OPS_MAX; left--) {
            const enum order_verb verb =
                VERBS[prng_below(&bed->prng, key < HOT_KEYS ? sizeof VERBS / sizeof VERBS[0] : 1)];
            /* Failure is allowed. */
            (void)dialect_client_send(bed, client, verb, key, pick_host(bed));
        }
    } while (bed->round.disturbances > 0 && !testbed_has_failed(bed));
    client->all->running--;
}

static uint32_t find_serving(struct testbed *bed)
{
    uint32_t hosts = 0;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if ((bed->members & host_bit(place)) != 0 &&
            (bed->driver->serves == NULL || (bed->undecided & host_bit(place)) == 0 ||
             bed->driver->serves(bed, place))) {
            hosts |= host_bit(place);
        }
    }
    if (hosts == 0) {
        violation_report(&bed->violation, "liveness", "no member takes requests");
    }
    return hosts;
}

static void await_retry(struct testbed *bed, size_t retries, const char *what, uint32_t key)
{
    if (retries >= RETRIES_MAX) {
        violation_report(&bed->violation, "liveness", "key %u cannot be %s in a converged cluster",
                         key, what);
    }
    testbed_sleep(bed, RETRY_MS);
}

static uint32_t read_converged(struct testbed *bed,
                               struct dialect_client *client,
                               uint32_t key,
                               node_id place)
{
    for (size_t retries = 0; !testbed_has_failed(bed); retries++) {
        struct key_call call = {.verb = ORDER_GET,
                                .key = key,
                                .place = place,
                                .session = driver_draw_session(bed, key)};
        if (send_call(bed, client, &call) == HISTORY_OK) {
            return call.value;
        }
        await_retry(bed, retries, "read", key);
    }
    return ORDER_ABSENT;
}

void dialect_clients_init(struct dialect_clients *clients)
{
    *clients = (struct dialect_clients){0};
    for (uint32_t i = 0; i < DIALECT_CLIENTS; i++) {
        clients->each[i] =
            (struct dialect_client){.all = clients, .session = ORDER_FIRST_CLIENT + i};
    }
}

void dialect_clients_deinit(struct dialect_clients *clients)
{
    for (size_t i = 0; i < DIALECT_CLIENTS; i++) {
        buf_deinit(&clients->each[i].metadata);
    }
}

void dialect_clients_fill(struct testbed *bed,
                          struct dialect_clients *clients,
                          const uint32_t values[ROUND_KEYS])
{
    const uint32_t hosts = find_serving(bed);
    size_t retries = 0;
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        while (values[key] == ORDER_ABSENT && !testbed_has_failed(bed) &&
               dialect_client_send(bed, &clients->each[key % DIALECT_CLIENTS], ORDER_PUT, key,
                                   testbed_pick(bed, hosts)) != HISTORY_OK) {
            await_retry(bed, retries++, "written", key);
        }
    }
}

void dialect_clients_work(struct testbed *bed, struct dialect_clients *clients)
{
    for (size_t i = 0; i < DIALECT_CLIENTS; i++) {
        clients->running++;
        testbed_spawn(bed, run_client, &clients->each[i]);
    }
    while (clients->running > 0 || bed->round.disturbances > 0) {
        testbed_sleep(bed, 100);
    }
}

void dialect_clients_read_all(struct testbed *bed,
                              struct dialect_clients *clients,
                              uint32_t out_values[ROUND_KEYS])
{
    const uint32_t hosts = find_serving(bed);
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        const struct order_op op = {.verb = ORDER_GET,
                                    .key = key,
                                    .session = ORDER_CONVERGED,
                                    .began_ms = testbed_now(bed)};
        for (uint32_t left = hosts; left != 0; left &= left - 1) {
            const node_id place = (node_id)__builtin_ctz(left);
            const uint32_t value =
                read_converged(bed, &clients->each[(key + place) % DIALECT_CLIENTS], key, place);
            if (left != hosts && value != out_values[key]) {
                violation_report(&bed->violation, "convergence",
                                 "key %u is w%u at host %u, and w%u at another", key, value, place,
                                 out_values[key]);
            }
            out_values[key] = value;
        }
        write_order_return(&bed->order, write_order_invoke(&bed->order, &op), HISTORY_OK,
                           out_values[key]);
    }
}
