/* core/leaderless/clock/median_clock: all short runs of three and four clocks.
 *
 * In each round every node syncs its log, adjusts its clock, takes a timestamp and announces its
 * time. Timestamps must always increase. Once the faults have ended, every node must be able to
 * write, and its peers must accept that. SEARCH_RUNS overrides the number of disturbances. */
#include "base/hash.h"
#include "core/leaderless/clock/median_clock.h"
#include "harness/bounded_search.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <stdio.h>
#include <stdlib.h>

#define CLOCKS_MAX   4
#define ROUND_MS     400
#define FAULT_ROUNDS 9
#define CALM_ROUNDS  40
#define EPOCH_MS     INT64_C(1700000000000)
#define HOUR_MS      INT64_C(3600000)

/* STOP, ISOLATE and DELAY_DISK last until they are repeated, or the faults end. */
enum kind { RESTART, STOP, ISOLATE, DELAY_DISK, WALL_AHEAD, WALL_BACK, KIND_COUNT };

static const char *const NAMES[KIND_COUNT] = {"restart",    "stop",       "isolate",
                                              "delay disk", "wall ahead", "wall back"};

struct machine {
    struct median_clock clock;
    struct median_sample samples[CLOCKS_MAX];
    struct median_record durable;
    int64_t wall_offset_ms;
    hlc_time last_stamp;
    bool is_saving;
    bool is_down;
    bool is_isolated;
    bool is_disk_slow;
};

static struct {
    const char *violation;
    size_t count;
    size_t round;
    uint64_t now_ms;
    /* A node has set its clock, without a majority, from a wall clock that had changed. */
    bool has_guessed;
    bool follows_stamps; /* As from cluster version 8 on. */
    struct machine machines[CLOCKS_MAX];
} model;

static bool are_linked(const struct machine *a, const struct machine *b)
{
    return a == b || !(a->is_down || b->is_down || a->is_isolated || b->is_isolated);
}

/* Cluster time is that of a majority of wall clocks, or else the node's own. */
static struct median_view view_of(struct machine *self)
{
    struct median_view view = {.now_ms = model.now_ms,
                               .exact_now_ms = model.now_ms,
                               .wall_offset_ms = self->wall_offset_ms,
                               .cluster_offset_ms = self->wall_offset_ms,
                               .samples = self->samples,
                               .sample_count = model.count,
                               .node_count = model.count,
                               .awaited_count = model.count,
                               .has_replicas = true,
                               .peers_follow_stamps = model.follows_stamps,
                               .is_cluster_settled = true};
    for (size_t i = 0; i < model.count; i++) {
        size_t votes = 0;
        for (size_t k = 0; k < model.count; k++) {
            votes += are_linked(self, &model.machines[k]) &&
                     model.machines[k].wall_offset_ms == model.machines[i].wall_offset_ms;
        }
        if (2 * votes > model.count) {
            view.cluster_offset_ms = model.machines[i].wall_offset_ms;
            view.is_cluster_confirmed = true;
            view.is_cluster_reconfirmed = self->clock.off_since_ms != 0;
        }
    }
    for (size_t i = 0; i < model.count; i++) {
        self->samples[i].is_outvoted =
            view.is_cluster_confirmed && model.machines[i].wall_offset_ms != view.cluster_offset_ms;
    }
    return view;
}

static void hear(struct machine *machine, size_t from, uint64_t word)
{
    median_sample_update(&machine->samples[from], word, model.now_ms);
    if (model.follows_stamps) {
        median_clock_raise_stamps(&machine->clock, model.now_ms,
                                  median_clock_stamps_asked(&machine->clock, word, model.now_ms));
    }
}

static void turn(size_t index)
{
    struct machine *self = &model.machines[index];
    struct median_clock *clock = &self->clock;
    if (self->is_saving && !self->is_disk_slow) {
        self->is_saving = false;
        self->durable = clock->saved;
        origin_clock_reserved(&clock->stamps, self->durable.ceiling);
    }
    const struct median_view view = view_of(self);
    const bool was_set = median_clock_is_set(clock);
    (void)median_clock_adjust(clock, &view); /* The model always announces and polls. */
    if (!was_set && median_clock_is_set(clock) && !view.is_cluster_confirmed) {
        model.has_guessed |=
            median_clock_time(clock, model.now_ms) > hlc_to_ms(self->durable.ceiling) + HOUR_MS / 2;
    }
    const uint64_t time_ms = median_clock_stamp_time(clock, model.now_ms);
    if (!self->is_saving && median_clock_may_stamp(clock) &&
        (origin_clock_reserve(&clock->stamps, time_ms) != 0 ||
         median_clock_must_save(clock, model.now_ms, self->wall_offset_ms))) {
        median_clock_save(clock, model.now_ms, self->wall_offset_ms);
        self->is_saving = true;
    }
    const hlc_time before = self->last_stamp;
    if (median_clock_stamp(clock, time_ms, 0, &self->last_stamp) && self->last_stamp <= before) {
        model.violation = "a timestamp is not above an earlier one";
    }
    median_clock_check(clock);
    const uint64_t word =
        median_clock_announce(clock, median_clock_time(clock, model.now_ms), true);
    const uint64_t stamps = median_clock_announce_stamps(clock, model.now_ms);
    for (size_t i = 0; i < model.count; i++) {
        if (i != index && are_linked(self, &model.machines[i])) {
            hear(&model.machines[i], index, word);
            if (stamps != 0) {
                hear(&model.machines[i], index, stamps);
            }
        }
    }
}

static void run_rounds(int count)
{
    for (int round = 0; round < count; round++) {
        model.now_ms += ROUND_MS;
        for (size_t i = 0; i < model.count; i++) {
            if (!model.machines[i].is_down) {
                turn(i);
            }
        }
    }
}

static void step(void)
{
    if (model.round < FAULT_ROUNDS) {
        model.round++;
        run_rounds(1);
    }
}

static void restart(struct machine *machine)
{
    median_clock_init(&machine->clock, &machine->durable, true);
    memset(machine->samples, 0, sizeof machine->samples);
    machine->is_saving = false;
}

/* A disturbance strikes one node, or with the index `count` all of them. */
static bool disturb(unsigned number)
{
    const enum kind kind = number % KIND_COUNT;
    for (size_t i = 0; i < model.count; i++) {
        struct machine *machine = &model.machines[i];
        if (number / KIND_COUNT != i && number / KIND_COUNT != model.count) {
            continue;
        }
        if (kind == RESTART || kind == STOP) {
            restart(machine);
        }
        machine->is_down ^= kind == STOP;
        machine->is_isolated ^= kind == ISOLATE;
        machine->is_disk_slow ^= kind == DELAY_DISK;
        machine->wall_offset_ms += HOUR_MS * ((kind == WALL_AHEAD) - (kind == WALL_BACK));
    }
    return true;
}

static void print(unsigned number)
{
    printf("%s at index %u\n", NAMES[number % KIND_COUNT], number / KIND_COUNT);
}

static void check_final(struct machine *machine)
{
    const struct median_clock *clock = &machine->clock;
    const struct median_view view = view_of(machine);
    const int64_t error_ms = clock->offset_ms - (int64_t)clock->lead_ms - view.cluster_offset_ms;
    const uint64_t stamp_ms = median_clock_stamp_time(clock, model.now_ms);
    const uint64_t first_ms = median_clock_stamp_time(&model.machines[0].clock, model.now_ms);
    if (llabs((int64_t)(stamp_ms - first_ms)) > ORIGIN_CLOCK_DRIFT_MS) {
        model.violation = "nodes refuse each other's writes";
    } else if (llabs(clock->offset_ms - model.machines[0].clock.offset_ms) >
               ORIGIN_CLOCK_DRIFT_MS) {
        model.violation = "nodes expire keys at different times";
    } else if (hlc_to_ms(machine->last_stamp) + ORIGIN_CLOCK_DRIFT_MS < stamp_ms) {
        model.violation = "a node cannot write";
    } else if (clock->phase != MEDIAN_FOLLOWING) {
        model.violation = "a step never ends";
    } else if (view.is_cluster_confirmed && llabs(error_ms) > 1000) {
        model.violation = "times of day are converted wrongly";
    }
}

static bool at_rest(void)
{
    for (size_t i = 0; i < model.count; i++) {
        model.machines[i].is_down = false;
        model.machines[i].is_isolated = false;
        model.machines[i].is_disk_slow = false;
    }
    run_rounds(CALM_ROUNDS);
    /* Before cluster version 8, a node that has guessed too late a time waits for the others. */
    for (size_t i = 0; i < model.count && (model.follows_stamps || !model.has_guessed); i++) {
        check_final(&model.machines[i]);
    }
    return false;
}

/* Padding may make equal states differ, which only costs time. */
static uint64_t hash(void)
{
    return hash_bytes(bytes_of(&model, sizeof model));
}

/* The runs begin when all wall clocks are changed by `change_ms`. */
static bool runs_pass(size_t count, int64_t change_ms, bool follows_stamps)
{
    memset(&model, 0, sizeof model);
    model.follows_stamps = follows_stamps;
    model.count = count;
    for (size_t i = 0; i < count; i++) {
        model.machines[i].wall_offset_ms = EPOCH_MS;
        restart(&model.machines[i]);
    }
    run_rounds(10);
    for (size_t i = 0; i < count; i++) {
        model.machines[i].wall_offset_ms += change_ms;
    }
    const struct search_model search = {
        .state = &model,
        .state_size = sizeof model,
        .violation = &model.violation,
        .disturbance_count = KIND_COUNT * ((unsigned)count + 1),
        .disturb = disturb,
        .print = print,
        .step = step,
        .at_rest = at_rest,
        .hash = hash,
    };
    return bounded_search(&search, (unsigned)seeds_of("SEARCH", seeds_count(1, 2)).count);
}

static bool all_runs_pass(size_t count, int64_t change_ms)
{
    return runs_pass(count, change_ms, false) && runs_pass(count, change_ms, true);
}

TEST(clocks_agree_again_after_faults)
{
    EXPECT(all_runs_pass(3, 0));
    EXPECT(all_runs_pass(4, 0));
}

TEST(clocks_step_together_when_the_wall_clocks_are_set_forward)
{
    EXPECT(all_runs_pass(3, HOUR_MS));
    EXPECT(all_runs_pass(4, HOUR_MS));
}

TEST(clocks_keep_one_lead_when_the_wall_clocks_are_set_back)
{
    EXPECT(all_runs_pass(3, -HOUR_MS));
    EXPECT(all_runs_pass(4, -HOUR_MS));
}
