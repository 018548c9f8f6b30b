#include "server/dev/lab_faults.h"

#include "base/os/clock.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#define LAB_FAULTS_MAX 64
/* A hold of the nodes' election timers ends after this time, even without a lease. */
#define LAB_HOLD_MS 60000
/* The console renews its lease every second; a busy browser may miss several turns. */
#define LAB_LEASE_MS 10000
#define NODES_PATH   "/v1/lab/nodes/"
#define RECORD_PATH  "/v1/lab/record/"

enum target { TARGET_NODES, TARGET_LINK, TARGET_ALL };

/* The nodes that an action names, by their places (lab_board.h). */
struct operands {
    size_t node_count; /* The number of nodes in the whole cluster. */
    uint64_t places;   /* A bit for each named node. */
    size_t a;          /* With `b`, the ends of a link. */
    size_t b;
};

struct action {
    const char *name;
    enum target target;
    bool needs_recording;
    const char *path;                        /* For TARGET_ALL. */
    void (*signal)(struct dev_child *child); /* An action has either `signal` or `change`. */
    void (*change)(struct lab_conditions *conditions, struct operands operands);
};

/* --- Processes --- */

static void send_signal(const struct dev_child *child, int number)
{
    if (child->pid != 0) {
        (void)kill(child->pid, number); /* Harmless if the child has just ended. */
    }
}

static void kill_node(struct dev_child *child)
{
    child->fault = DEV_FAULT_KILLED;
    send_signal(child, SIGKILL);
}

static void restart_node(struct dev_child *child)
{
    child->fault = DEV_FAULT_RESTARTING;
    child->restart_at_ms = 0;
    send_signal(child, SIGKILL);
}

static void pause_node(struct dev_child *child)
{
    if (child->fault == DEV_FAULT_NONE && child->pid != 0) {
        child->fault = DEV_FAULT_PAUSED;
        send_signal(child, SIGSTOP);
    }
}

static void resume_node(struct dev_child *child)
{
    if (child->fault == DEV_FAULT_PAUSED) {
        child->fault = DEV_FAULT_NONE;
        send_signal(child, SIGCONT);
    }
}

static void stop_node(struct dev_child *child)
{
    resume_node(child);
    child->fault = DEV_FAULT_KILLED;
    send_signal(child, SIGTERM);
}

/* Starts the node unless its process is running. The supervisor then polls the node until it is
 * ready. */
static void start_node(struct dev_child *child)
{
    resume_node(child);
    if (child->pid == 0 || child->fault == DEV_FAULT_KILLED) {
        child->fault = DEV_FAULT_RESTARTING;
    }
    child->is_ready = false;
    child->has_failed = false;
    child->reason[0] = '\0';
    child->awaited_until_ms = clock_monotonic_ms() + DEV_START_WAIT_MS;
}

static bool is_stopped(const struct dev_child *child)
{
    return child->fault == DEV_FAULT_PAUSED || child->fault == DEV_FAULT_KILLED;
}

/* --- Links, timers and pre-vote --- */

static void isolate_nodes(struct lab_conditions *conditions, struct operands operands)
{
    conditions->partition |= operands.places;
}

static void rejoin_nodes(struct lab_conditions *conditions, struct operands operands)
{
    conditions->partition &= ~operands.places;
}

static void cut_link(struct lab_conditions *conditions, struct operands operands)
{
    conditions->partition |= lab_link_bit(operands.a, operands.b);
}

/* Restoring a link that crosses the partition replaces the partition by cuts of single links. */
static void restore_link(struct lab_conditions *conditions, struct operands operands)
{
    const uint64_t link = lab_link_bit(operands.a, operands.b);
    const uint64_t partition = conditions->partition & ~link;
    uint64_t cuts = 0;
    for (size_t i = 0; i < operands.node_count; i++) {
        for (size_t j = 0; j < i; j++) {
            cuts |= lab_separates(partition, i, j) ? lab_link_bit(i, j) : 0;
        }
    }
    conditions->partition =
        lab_separates(partition, operands.a, operands.b) ? cuts & ~link : partition;
}

static void hold_timers(struct lab_conditions *conditions, struct operands operands)
{
    (void)operands;
    conditions->holds_until_ms = clock_monotonic_ms() + LAB_HOLD_MS;
}

static void release_timers(struct lab_conditions *conditions, struct operands operands)
{
    (void)operands;
    conditions->holds_until_ms = 0;
}

static void skip_pre_vote(struct lab_conditions *conditions, struct operands operands)
{
    (void)operands;
    conditions->skips_pre_vote = true;
}

static void use_pre_vote(struct lab_conditions *conditions, struct operands operands)
{
    (void)operands;
    conditions->skips_pre_vote = false;
}

static void heal_all(struct lab_conditions *conditions, struct operands operands)
{
    (void)operands;
    *conditions = (struct lab_conditions){0};
}

static const struct action ACTIONS[] = {
    {"kill", TARGET_NODES, .signal = kill_node},
    {"restart", TARGET_NODES, .signal = restart_node},
    {"pause", TARGET_NODES, .signal = pause_node},
    {"resume", TARGET_NODES, .signal = resume_node},
    {"stop", TARGET_NODES, .signal = stop_node},
    {"start", TARGET_NODES, .signal = start_node},
    {"isolate", TARGET_NODES, .change = isolate_nodes},
    {"rejoin", TARGET_NODES, .change = rejoin_nodes},
    {"timeout", TARGET_NODES, .needs_recording = true, .change = release_timers},
    {"cut", TARGET_LINK, .change = cut_link},
    {"restore", TARGET_LINK, .change = restore_link},
    {"hold", TARGET_ALL, true, "/v1/lab/timers/hold", .change = hold_timers},
    {"release", TARGET_ALL, true, "/v1/lab/timers/release", .change = release_timers},
    {"pre-vote-off", TARGET_ALL, true, "/v1/lab/pre-vote/off", .change = skip_pre_vote},
    {"pre-vote-on", TARGET_ALL, true, "/v1/lab/pre-vote/on", .change = use_pre_vote},
    {"heal", TARGET_ALL, false, "/v1/lab/heal", .change = heal_all},
};

/* --- Paths --- */

/* Reads /v1/lab/nodes/LIST/NAME. Returns a bit for each listed node; 0 for another path. */
static uint64_t parse_nodes(struct bytes path, const char *name, size_t node_count)
{
    if (!bytes_starts_with(path, NODES_PATH)) {
        return 0;
    }
    uint64_t places = 0;
    for (size_t at = strlen(NODES_PATH); at + 1 < path.size; at += 2) {
        const size_t place = (size_t)path.data[at] - '1'; /* NODES_MAX has one digit. */
        if (place >= node_count) {
            return 0;
        }
        places |= UINT64_C(1) << place;
        if (path.data[at + 1] == '/') {
            const struct bytes rest = bytes_of(path.data + at + 2, path.size - at - 2);
            return bytes_equal(rest, bytes_of_text(name)) ? places : 0;
        }
        if (path.data[at + 1] != ',') {
            return 0;
        }
    }
    return 0;
}

/* Reads /v1/lab/links/A/B/NAME. */
static bool parse_link(struct bytes path, const char *name, struct operands *operands)
{
    for (size_t a = 0; a < operands->node_count; a++) {
        for (size_t b = 0; b < operands->node_count; b++) {
            char wanted[80];
            (void)snprintf(wanted, sizeof wanted, "/v1/lab/links/%zu/%zu/%s", a + 1, b + 1, name);
            if (a != b && bytes_equal(path, bytes_of_text(wanted))) {
                operands->a = a;
                operands->b = b;
                return true;
            }
        }
    }
    return false;
}

static bool names_action(struct bytes path, const struct action *action, struct operands *operands)
{
    switch (action->target) {
    case TARGET_NODES:
        operands->places = parse_nodes(path, action->name, operands->node_count);
        return operands->places != 0;
    case TARGET_LINK: return parse_link(path, action->name, operands);
    case TARGET_ALL: break;
    }
    return bytes_equal(path, bytes_of_text(action->path));
}

static bool choose_recording(struct lab_board *board, struct bytes path)
{
    const size_t start = strlen(RECORD_PATH);
    int64_t group = 0;
    if (!bytes_starts_with(path, RECORD_PATH) ||
        !bytes_to_int64(bytes_of(path.data + start, path.size - start), &group) || group < 0 ||
        group > UINT32_MAX) {
        return false;
    }
    board->recorded_group = (uint32_t)group;
    board->is_recording = true;
    return true;
}

/* --- The record --- */

/* Lists the pairs of nodes that cannot reach each other. */
static json_t *make_cut_links(const struct lab_faults *faults)
{
    json_t *links = json_array();
    for (size_t a = 0; a < faults->layout->count; a++) {
        for (size_t b = a + 1; b < faults->layout->count; b++) {
            if (lab_separates(faults->present.partition, a, b)) {
                (void)json_array_append_new(links, json_pack("[i,i]", (int)a + 1, (int)b + 1));
            }
        }
    }
    return links;
}

static json_t *make_numbers(const struct action *action, struct operands operands)
{
    if (action->target == TARGET_LINK) {
        return json_pack("[i,i]", (int)operands.a + 1, (int)operands.b + 1);
    }
    json_t *numbers = json_array();
    for (size_t i = 0; i < NODES_MAX; i++) {
        if ((operands.places >> i & 1) != 0) {
            (void)json_array_append_new(numbers, json_integer((json_int_t)i + 1));
        }
    }
    return numbers;
}

/* Records an action, and takes ownership of `nodes`. `at_us` is taken before the action, so that
 * it precedes the action's effects. */
static void note_fault(struct lab_faults *faults, const char *name, json_t *nodes, uint64_t at_us)
{
    json_t *states = json_array();
    for (size_t i = 0; i < faults->layout->count; i++) {
        const char *state = lab_faults_state_of(&faults->layout->children[i]);
        (void)json_array_append_new(states, json_string(state));
    }
    if (json_array_size(faults->record) == LAB_FAULTS_MAX) {
        (void)json_array_remove(faults->record, 0);
    }
    (void)json_array_append_new(faults->record,
                                json_pack("{s:I,s:s,s:o,s:o,s:o}", "at_us", (json_int_t)at_us,
                                          "action", name, "nodes", nodes, "states", states,
                                          "cut_links", make_cut_links(faults)));
}

/* --- Actions --- */

static void publish_conditions(const struct lab_faults *faults)
{
    faults->board->skips_pre_vote = faults->present.skips_pre_vote;
    faults->board->partition = faults->present.partition;
    faults->board->holds_until_ms = faults->present.holds_until_ms;
}

static void signal_nodes(struct lab_faults *faults,
                         const struct action *action,
                         uint64_t places,
                         bool is_leased)
{
    for (size_t i = 0; i < faults->layout->count; i++) {
        struct dev_child *child = &faults->layout->children[i];
        const uint64_t bit = UINT64_C(1) << i;
        if ((places & bit) == 0) {
            continue;
        }
        const bool was_stopped = is_stopped(child);
        action->signal(child);
        if (!is_leased || !is_stopped(child)) {
            faults->leased_stops &= ~bit;
        } else if (!was_stopped) {
            faults->leased_stops |= bit;
        }
    }
}

static void run_action(struct lab_faults *faults,
                       const struct action *action,
                       struct operands operands,
                       bool is_leased)
{
    const uint64_t at_us = clock_monotonic_us();
    if (action->signal != NULL) {
        signal_nodes(faults, action, operands.places, is_leased);
    } else if (!is_leased) {
        action->change(&faults->present, operands);
        action->change(&faults->unleased, operands);
    } else if (action->change == heal_all) {
        faults->present = faults->unleased;
    } else {
        action->change(&faults->present, operands);
    }
    /* The timeouts are ordered before the conditions are published, so that no node sees the hold
     * of its timer end without also seeing its timeout. */
    if (strcmp(action->name, "timeout") == 0) {
        lab_board_order_timeouts(faults->board, operands.places);
    }
    publish_conditions(faults);
    note_fault(faults, action->name, make_numbers(action, operands), at_us);
}

/* `name` is the action in the record. */
static void end_lease(struct lab_faults *faults, const char *name)
{
    const uint64_t at_us = clock_monotonic_us();
    for (size_t i = 0; i < faults->layout->count; i++) {
        if ((faults->leased_stops >> i & 1) != 0) {
            start_node(&faults->layout->children[i]);
        }
    }
    faults->leased_stops = 0;
    faults->lease_until_ms = 0;
    faults->present = faults->unleased;
    publish_conditions(faults);
    note_fault(faults, name, json_array(), at_us);
}

static enum lab_result take_lease(struct lab_faults *faults)
{
    if (faults->lease_until_ms != 0) {
        return LAB_LEASE_TAKEN;
    }
    faults->lease++;
    faults->lease_until_ms = clock_monotonic_ms() + LAB_LEASE_MS;
    return LAB_DONE;
}

void lab_faults_init(struct lab_faults *faults, struct lab_board *board, struct dev_layout *layout)
{
    *faults = (struct lab_faults){.board = board, .layout = layout, .record = json_array()};
}

void lab_faults_deinit(struct lab_faults *faults)
{
    if (faults->board == NULL) {
        return;
    }
    for (size_t i = 0; i < faults->layout->count; i++) {
        resume_node(&faults->layout->children[i]);
    }
    faults->present = (struct lab_conditions){0};
    publish_conditions(faults);
    json_decref(faults->record);
}

enum lab_result lab_faults_apply(struct lab_faults *faults, struct bytes path, bool is_leased)
{
    if (bytes_equal(path, bytes_of_text("/v1/lab/lease/take"))) {
        return take_lease(faults);
    }
    if (bytes_equal(path, bytes_of_text("/v1/lab/lease/return"))) {
        if (!is_leased) {
            return LAB_NEEDS_LEASE;
        }
        end_lease(faults, "heal");
        return LAB_DONE;
    }
    for (size_t i = 0; i < sizeof ACTIONS / sizeof ACTIONS[0]; i++) {
        struct operands operands = {.node_count = faults->layout->count};
        if (!names_action(path, &ACTIONS[i], &operands)) {
            continue;
        }
        if (ACTIONS[i].needs_recording && !faults->board->is_recording) {
            return LAB_NOT_RECORDING;
        }
        run_action(faults, &ACTIONS[i], operands, is_leased);
        return LAB_DONE;
    }
    return choose_recording(faults->board, path) ? LAB_DONE : LAB_UNKNOWN_PATH;
}

bool lab_faults_renew(struct lab_faults *faults, uint32_t lease)
{
    if (faults->lease_until_ms == 0 || lease != faults->lease) {
        return false;
    }
    faults->lease_until_ms = clock_monotonic_ms() + LAB_LEASE_MS;
    return true;
}

void lab_faults_expire(struct lab_faults *faults)
{
    if (faults->lease_until_ms != 0 && clock_monotonic_ms() >= faults->lease_until_ms) {
        end_lease(faults, "expire");
    }
}

void lab_faults_describe(const struct lab_faults *faults, json_t *state)
{
    json_t *lease = faults->lease_until_ms != 0 ? json_integer(faults->lease) : json_null();
    (void)json_object_update_new(state, json_pack("{s:o,s:b,s:b,s:o,s:O}", "cut_links",
                                                  make_cut_links(faults), "holds_timers",
                                                  lab_board_holds_timers(faults->board), "pre_vote",
                                                  !faults->present.skips_pre_vote, "lease", lease,
                                                  "faults", faults->record));
}

const char *lab_faults_state_of(const struct dev_child *child)
{
    switch (child->fault) {
    case DEV_FAULT_KILLED: return "killed";
    case DEV_FAULT_RESTARTING: return "restarting";
    case DEV_FAULT_PAUSED: return "paused";
    case DEV_FAULT_NONE: break;
    }
    return child->pid != 0 ? "running" : "exited";
}
