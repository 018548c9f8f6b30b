#include "sim/dialect/testbed.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "sim/dialect/driver.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/sockets.h"
#include "sim/run/trace.h"
#include "sim/world/clock.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define REDIAL_MS 50

static void before_message(void *context, node_id from, node_id to, struct bytes body)
{
    struct testbed *bed = context;
    testbed_note(bed, body);
    if (bed->is_verbose) {
        struct buf text = {0};
        trace_describe(body, true, &text);
        testbed_trace(bed, "host %u <- %u: %.*s", to, from, (int)buf_size(&text),
                      (const char *)buf_bytes(&text).data);
        buf_deinit(&text);
    }
}

static void enter_task(void *context)
{
    struct testbed_task *task = context;
    task->run(task->bed, task->argument);
}

static void run_due_tasks(struct testbed *bed)
{
    struct list *link = bed->tasks.next;
    while (link != &bed->tasks) {
        struct testbed_task *task = LIST_ITEM(link, struct testbed_task, link);
        bed->running = task;
        const bool has_ended =
            task->wake_at_ms <= testbed_now(bed) && fiber_resume(&task->fiber, enter_task, task);
        link = link->next;
        if (has_ended) {
            list_remove(&task->link);
            fiber_deinit(&task->fiber);
            heap_free(task);
        }
    }
    bed->running = NULL;
}

struct testbed *testbed_new(const struct dialect_driver *driver, uint64_t seed, bool is_verbose)
{
    struct testbed *bed = heap_alloc(sizeof *bed);
    bed->driver = driver;
    bed->is_verbose = is_verbose;
    bed->order.violation = &bed->violation;
    bed->order.deletes_need_value = driver != &NATIVE_DRIVER;
    prng_init(&bed->prng, seed);
    list_init(&bed->tasks);
    list_init(&bed->sockets);
    testnet_init(&bed->testnet, &(struct node_options){.seed = prng_next(&bed->prng)},
                 SIM_WALL_BASE_MS);
    bed->testnet.is_event_driven = true;
    bed->testnet.has_silent_cuts = true;
    bed->testnet.redial_ms = REDIAL_MS;
    bed->testnet.peer_port = TESTBED_PEER_PORT;
    bed->testnet.hooks = (struct testnet_hooks){bed, hosts_after_turn, before_message};
    return bed;
}

void testbed_free(struct testbed *bed)
{
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        hosts_crash(bed, place, false);
        testnet_storage_deinit(&bed->hosts[place].storage);
    }
    sockets_step(bed);
    testnet_deinit(&bed->testnet);
    heap_free(bed);
}

void testbed_run(struct testbed *bed)
{
    while (!list_is_empty(&bed->tasks)) {
        if (!testbed_has_failed(bed)) {
            bed->violation.at_us = testbed_now(bed) * 1000;
        }
        run_due_tasks(bed);
        testnet_step(&bed->testnet);
        sockets_step(bed);
        hosts_step(bed);
    }
}

void testbed_spawn(struct testbed *bed,
                   void (*run)(struct testbed *bed, void *argument),
                   void *argument)
{
    struct testbed_task *task = heap_alloc(sizeof *task);
    *task = (struct testbed_task){.bed = bed, .run = run, .argument = argument};
    list_init(&task->link);
    list_append(&bed->tasks, &task->link);
}

void testbed_sleep(struct testbed *bed, uint64_t time_ms)
{
    bed->running->wake_at_ms = testbed_now(bed) + time_ms;
    (void)fiber_yield(&bed->running->fiber); /* Tasks are never cancelled. */
}

node_id testbed_pick(struct testbed *bed, uint32_t hosts)
{
    if (hosts == 0) {
        return NODE_NONE;
    }
    for (uint64_t skipped = prng_below(&bed->prng, hosts_count(hosts)); skipped > 0; skipped--) {
        hosts &= hosts - 1;
    }
    return (node_id)__builtin_ctz(hosts);
}

void testbed_note(struct testbed *bed, struct bytes bytes)
{
    const uint64_t parts[] = {bed->hash, testbed_now(bed), hash_bytes(bytes)};
    bed->hash = hash_bytes(bytes_of(parts, sizeof parts));
}

void testbed_trace(const struct testbed *bed, const char *format, ...)
{
    if (!bed->is_verbose || testbed_has_failed(bed)) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)printf("%10" PRIu64 " ", testbed_now(bed));
    (void)vprintf(format, arguments);
    (void)putchar('\n');
    va_end(arguments);
}
