#include "sim/scenario/access/closing.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "server/gate/secret_file.h"
#include "sim/scenario/access/guarded_net.h"

#define CHECKER     "gate"
#define PASSWORD    "right"
#define FAULTS_MS   5000
#define SETTLING_MS 30000
/* The gate looks at its clock only at some turns. */
#define LATE_MS 200

/* The smallest secret, which would replace any other. */
static const struct secret STRANGERS = {{0}};

/* What the checker knows of a process. */
struct process {
    struct greeting accepted; /* Its end of the stranger's connection. */
    uint64_t closed_at_ms;    /* 0 = it is not closed. */
    bool was_open;
};

struct scenario {
    struct guarded_net net;
    struct process processes[GUARDED_HOSTS_MAX + 1];
    node_id absent; /* It stays down while the cluster is closed; NODE_NONE = none does. */
};

static bool is_closed(const struct guarded_host *host)
{
    const struct cluster_map *map = host->gate != NULL ? node_map(host->front.node->ctx) : NULL;
    if (map == NULL) {
        return false;
    }
    struct cluster_user user = {.is_enabled = true};
    size_t index = 0;
    if (cluster_map_find_user(map, "default", &index)) {
        cluster_map_user(map, index, &user);
    }
    return !user.is_enabled || host->password != NULL;
}

/* ---- the stranger ---- */

/* Passes the frames of `sent` to the host's gate, and leaves its answer there. */
static void exchange(const struct guarded_host *host, struct process *process, struct buf *sent)
{
    const struct peer_guard *guard = gate_guard(host->gate);
    struct buf answer = {0};
    struct frame frame;
    size_t size = 0;
    while (frame_parse(buf_bytes(sent), &frame, &size) == Q_OK) {
        guard->receive(guard->context, NODE_NONE, &process->accepted, &frame, &answer);
        buf_trim(sent, size);
    }
    buf_deinit(sent);
    *sent = answer;
}

/* Greets as the sender of `header`. Proves the stranger's secret if the host has taken it, and
 * otherwise offers it. */
static void pose(struct guarded_host *host, struct process *process, struct frame header)
{
    struct guarded_net *net = host->net;
    struct greeting_sender sender = {.header = header, .private_key = guarded_draw(net)};
    sender.flags = GREETING_ALIAS | GREETING_CLOSED;
    if (prng_chance(&net->prng, 1, 2)) {
        sender.flags |= GREETING_SETTLED;
    }
    struct greeting greeting = {0};
    struct buf frames = {0};
    struct buf answer = {0};
    greeting_challenge(&greeting, &sender, &frames);
    exchange(host, process, &frames);
    struct frame response;
    size_t size = 0;
    Q_CHECK(frame_parse(buf_bytes(&frames), &response, &size) == Q_OK);
    if (!greeting_prove(&greeting, &response, &STRANGERS, &answer)) {
        const struct cluster_secret offer = {.key = STRANGERS};
        greeting_seal(&greeting, GREETING_OFFER, &offer.former, bytes_of(&offer, sizeof offer),
                      &answer);
    }
    exchange(host, process, &answer);
    buf_deinit(&frames);
    buf_deinit(&answer);
}

static void check_host(struct guarded_host *host)
{
    struct guarded_net *net = host->net;
    struct scenario *scenario = LIST_ITEM(net, struct scenario, net);
    struct process *process = &scenario->processes[host->place];
    const struct node_context *ctx = host->front.node->ctx;
    const struct frame header = {.cluster_id = node_cluster_id(ctx),
                                 .from = host->place % net->founder_count + 1,
                                 .to = node_self(ctx)};
    const bool is_empty = node_map(ctx) == NULL;
    if (prng_chance(&net->prng, 1, is_empty ? 8 : 200)) {
        pose(host, process, header);
    }
    if (!is_closed(host)) {
        process->was_open |= !is_empty;
        return;
    }
    const uint64_t now_ms = net->testnet.now_ms;
    process->closed_at_ms = process->closed_at_ms != 0 ? process->closed_at_ms : now_ms;
    const uint64_t grace_ms = process->was_open ? GATE_AGREE_MS + LATE_MS : 0;
    const struct secret *secret = gate_secret(host->gate);
    if (secret != NULL && secret_equal(secret, &STRANGERS)) {
        violation_report(net->violation, CHECKER, "node %u has taken a stranger's secret",
                         host->place);
    } else if (now_ms >= process->closed_at_ms + grace_ms &&
               greeting_trusts(&process->accepted, gate_guard(host->gate), &header)) {
        violation_report(net->violation, CHECKER, "node %u is closed, and trusts a stranger",
                         host->place);
    }
}

/* ---- faults ---- */

static void power_off(struct scenario *scenario, node_id place)
{
    guarded_power_off(&scenario->net.hosts[place]);
    scenario->processes[place] = (struct process){0};
}

static void inject_fault(struct scenario *scenario)
{
    struct guarded_net *net = &scenario->net;
    const node_id place = (node_id)prng_between(&net->prng, 1, net->founder_count);
    const node_id other = (node_id)prng_between(&net->prng, 1, net->founder_count);
    if (place == scenario->absent) {
        return;
    }
    if (net->hosts[place].gate == NULL) {
        guarded_power_on(&net->hosts[place]);
        return;
    }
    switch (prng_below(&net->prng, 5)) {
    case 0: power_off(scenario, place); break;
    case 1: testnet_cut(&net->testnet, place, other, place != other); break;
    case 2: guarded_reset_lines(&net->hosts[place]); break;
    case 3:
        net->testnet.places[place].paused_until_ms =
            net->testnet.now_ms + prng_below(&net->prng, GATE_AGREE_MS);
        break;
    default: guarded_heal(net); break;
    }
}

/* Afterwards all founders but the absent one run. */
static void run_faults(struct scenario *scenario)
{
    struct guarded_net *net = &scenario->net;
    const uint64_t gap_ms = prng_between(&net->prng, 30, 1500);
    for (uint64_t passed_ms = 0; passed_ms < FAULTS_MS;) {
        const uint64_t time_ms = prng_between(&net->prng, 1, gap_ms);
        guarded_run(net, time_ms);
        passed_ms += time_ms;
        inject_fault(scenario);
    }
    guarded_heal(net);
    for (node_id id = 1; id <= net->founder_count; id++) {
        if (id != scenario->absent) {
            guarded_power_on(&net->hosts[id]);
        }
    }
}

/* ---- stages ---- */

static void expect_service(struct guarded_host *host)
{
    guarded_hang_up(&host->clients[0]);
    guarded_insist(host, &host->clients[0], "AUTH admin " PASSWORD);
    guarded_insist(host, &host->clients[0], "SET key value");
}

/* Without TLS, the absent member's address would be offered the secret. It must be started. */
static void expect_refusal(struct scenario *scenario, struct guarded_host *host)
{
    struct guarded_net *net = &scenario->net;
    if (guarded_ask(host, &host->clients[0], "ACL SETUSER default off") || is_closed(host)) {
        violation_report(net->violation, CHECKER, "the cluster is closed while node %u is down",
                         scenario->absent);
    }
    guarded_power_on(&net->hosts[scenario->absent]);
    scenario->absent = NODE_NONE;
}

static void close_by_command(struct scenario *scenario)
{
    struct guarded_net *net = &scenario->net;
    struct guarded_host *host = &net->hosts[prng_between(&net->prng, 1, net->founder_count)];
    for (node_id id = 1; id <= net->founder_count; id++) {
        guarded_insist(&net->hosts[id], &net->hosts[id].clients[0], "SET key value");
    }
    guarded_insist(host, &host->clients[0], "ACL SETUSER admin on >" PASSWORD " ~* +@all");
    expect_service(host);
    const node_id absent = (node_id)prng_between(&net->prng, 1, net->founder_count);
    if (absent != host->place) {
        scenario->absent = absent;
        power_off(scenario, absent);
    }
    if (absent != host->place && !net->has_tls) {
        expect_refusal(scenario, host);
    }
    if (!net->violation->found) {
        guarded_send(host, &host->clients[0], "ACL SETUSER default off");
    }
    run_faults(scenario);
    expect_service(host);
    guarded_insist(host, &host->clients[0], "ACL SETUSER default off");
    guarded_run(net, prng_below(&net->prng, 2 * (uint64_t)GATE_AGREE_MS));
    expect_service(host);
    scenario->absent = NODE_NONE;
}

static bool have_settled(const struct guarded_net *net, node_id count)
{
    struct cluster_secret first = {0};
    for (node_id id = 1; id <= count; id++) {
        struct cluster_secret secret;
        if (secret_file_load(net->testnet.places[id].files, &secret) != Q_OK ||
            !secret.is_settled || (id > 1 && !secret_equal(&secret.key, &first.key))) {
            return false;
        }
        first = secret;
    }
    return true;
}

static void expect_one_secret(struct scenario *scenario, node_id count)
{
    struct guarded_net *net = &scenario->net;
    for (int waited_ms = 0; !net->violation->found && !have_settled(net, count); waited_ms += 100) {
        guarded_run(net, 100);
        if (waited_ms >= SETTLING_MS) {
            violation_report(net->violation, CHECKER, "%u members settle on no secret", count);
        }
    }
    for (node_id id = 1; id <= count; id++) {
        expect_service(&net->hosts[id]);
    }
}

static void on_invited(struct node_invitation *invitation)
{
    (void)invitation;
}

/* A node asks to join without the password, and then gets it or an invitation. */
static void add_node(struct scenario *scenario)
{
    struct guarded_net *net = &scenario->net;
    struct guarded_host *guest = &net->hosts[net->founder_count + 1];
    guest->contact = (node_id)prng_between(&net->prng, 1, net->founder_count);
    guest->password = prng_chance(&net->prng, 1, 2) ? "wrong" : NULL;
    guarded_power_on(guest);
    guarded_run(net, 2000);
    if (!net->violation->found && node_map(guest->front.node->ctx) != NULL) {
        violation_report(net->violation, CHECKER, "a node has joined without an invitation");
    }
    if (net->violation->found) {
        return;
    }
    struct node_invitation invitation = {.done = on_invited};
    if (prng_chance(&net->prng, 1, 2)) {
        node_invite(net->hosts[guest->contact].front.node->control, &invitation,
                    net->testnet.places[guest->place].address);
    } else {
        power_off(scenario, guest->place);
        guest->password = PASSWORD;
        guarded_power_on(guest);
    }
    guarded_run(net, prng_below(&net->prng, 2000));
    expect_one_secret(scenario, guest->place);
    node_invite_cancel(&invitation);
}

void closing_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    struct guarded_net *net = &scenario->net;
    guarded_net_init(net, seed ^ UINT64_C(0x434C4F53494E4702), violation, CHECKER);
    net->after_turn = check_host;
    net->has_tls = seed % 2 == 0;
    const bool has_file = prng_chance(&net->prng, 1, 2);
    for (node_id id = 1; id <= net->founder_count; id++) {
        net->hosts[id].password = has_file ? PASSWORD : NULL;
        guarded_power_on(&net->hosts[id]);
    }
    if (!has_file) {
        close_by_command(scenario);
    }
    run_faults(scenario);
    expect_one_secret(scenario, net->founder_count);
    add_node(scenario);
    guarded_net_deinit(net);
    heap_free(scenario);
}
