/* The recovery of decisions, while one of their shards is down. */
#include "base/err.h"
#include "base/min_max.h"
#include "db/cross_shard/lock_table.h"
#include "harness/test.h"
#include "node/router/cross_shard/lock_recovery.h"

enum { HOME = 1, DOWN = 2, HEALTHY = 3 };

#define MIB         ((size_t)1024 * 1024)
#define PATIENCE_MS UINT64_C(1400)
#define TIMEOUT_MS  UINT64_C(10000)
#define CALLS_MAX   128

struct open_call {
    struct shard_call call; /* `done` is NULL once it has ended. */
    uint64_t ends_at_ms;
    size_t size;
};

/* A node that leads HOME. HEALTHY answers at once, and calls to DOWN time out. */
struct scene {
    struct machine machine;
    struct cross_shard_host host;
    struct lock_recovery recovery;
    uint64_t now_ms;
    struct open_call calls[CALLS_MAX];
    size_t open_bytes;
    size_t open_bytes_max;
    size_t delivered_bytes;
    size_t forgotten;
};

static uint64_t now_of(void *context)
{
    return ((struct scene *)context)->now_ms;
}

static bool is_gone(void *context, group_id group, uint64_t map_version)
{
    (void)context, (void)group, (void)map_version;
    return false;
}

static struct machine *led(void *context, group_id group)
{
    return group == HOME ? &((struct scene *)context)->machine : NULL;
}

static struct machine *next_led(void *context, size_t *at)
{
    return (*at)++ == 0 ? led(context, HOME) : NULL;
}

static void send_call(void *context, const struct shard_call *call, const struct request *request)
{
    struct scene *scene = context;
    if (request->op == OP_FORGET) {
        scene->forgotten++;
        return;
    }
    const size_t size = request->args[1].size;
    if (call->group == HEALTHY) {
        scene->delivered_bytes += size;
        call->done(call->owner, call->detail, &(struct call_result){.answer = ANSWER_OK});
        return;
    }
    size_t i = 0;
    while (i < CALLS_MAX - 1 && scene->calls[i].call.done != NULL) {
        i++;
    }
    REQUIRE(scene->calls[i].call.done == NULL);
    scene->calls[i] = (struct open_call){*call, scene->now_ms + call->timeout_ms, size};
    scene->open_bytes += size;
    scene->open_bytes_max = max_u64(scene->open_bytes_max, scene->open_bytes);
}

static void time_out_calls(struct scene *scene)
{
    for (size_t i = 0; i < CALLS_MAX; i++) {
        const struct open_call open = scene->calls[i];
        if (open.call.done != NULL && open.ends_at_ms <= scene->now_ms) {
            scene->calls[i].call.done = NULL;
            scene->open_bytes -= open.size;
            open.call.done(open.call.owner, open.call.detail,
                           &(struct call_result){.outcome = CALL_UNREACHED});
        }
    }
}

static void run_for(struct scene *scene, uint64_t ms)
{
    for (const uint64_t until_ms = scene->now_ms + ms; scene->now_ms < until_ms; scene->now_ms++) {
        time_out_calls(scene);
        lock_recovery_turn(&scene->recovery);
    }
}

static void scene_open(struct scene *scene)
{
    *scene = (struct scene){.now_ms = 1, .recovery.host = &scene->host};
    scene->host = (struct cross_shard_host){.context = scene,
                                            .patience_ms = PATIENCE_MS,
                                            .decision_keep_ms = TIMEOUT_MS,
                                            .now_ms = now_of,
                                            .send = send_call,
                                            .is_gone = is_gone,
                                            .next_led = next_led,
                                            .led = led};
    REQUIRE(machine_init(&scene->machine, memory_engine_new(), HOME) == Q_OK);
}

static void scene_close(struct scene *scene)
{
    scene->now_ms += TIMEOUT_MS;
    time_out_calls(scene);
    struct engine *engine = scene->machine.engine;
    machine_deinit(&scene->machine);
    engine->ops->close(engine);
}

static void apply(struct machine *machine, enum op op, const struct bytes *args, size_t count)
{
    static uint8_t room[3 * MIB];
    struct writer w = writer_of(room, sizeof room);
    const struct request request = {
        .op = op, .flags = REQUEST_USE_TREES, .args = args, .arg_count = count};
    request_encode(&request, &w);
    const raft_index index = machine->meta.applied_index + 1;
    const struct raft_entry entry = {.kind = RAFT_ENTRY_COMMAND,
                                     .term = 1,
                                     .hlc = index,
                                     .payload = bytes_of(room, writer_size(&w))};
    struct buf reply = {0};
    REQUIRE(machine_apply(machine, index, &entry, &reply) == Q_OK);
    REQUIRE(machine_commit(machine) == Q_OK);
    buf_deinit(&reply);
}

/* Commits a transaction that writes `size` bytes to another shard. */
static void decide(struct scene *scene, group_id group, size_t size)
{
    static uint8_t writes[2 * MIB];
    struct machine *machine = &scene->machine;
    const struct attempt_id id = {machine->meta.applied_index + 1, 1};
    struct buf head = {0};
    lock_head_write(
        &head, &(struct lock_head){.id = id, .home = HOME, .round = 1, .patience_ms = PATIENCE_MS});
    apply(machine, OP_LOCK, (struct bytes[]){buf_bytes(&head), bytes_of("\1\0\0\0k", 5)}, 2);

    buf_clear(&head);
    attempt_id_write(&head, id);
    buf_append_uint(&head, machine->meta.shard_time, 8);
    struct buf deliveries = {0};
    buf_append_uint(&deliveries, 1, 8);
    delivery_write(&deliveries, &(struct delivery){group, 1, bytes_of(writes, size)});
    apply(machine, OP_DECIDE,
          (struct bytes[]){buf_bytes(&head), bytes_of("", 0), buf_bytes(&deliveries)}, 3);
    REQUIRE(lock_owner_find(machine, id)->state == LOCK_COMMITTED);
    buf_deinit(&deliveries);
    buf_deinit(&head);
    lock_recovery_watch(&scene->recovery);
}

TEST(a_large_delivery_is_in_flight_only_once)
{
    for (size_t size = MIB / 8; size <= 2 * MIB; size *= 16) {
        struct scene scene;
        scene_open(&scene);
        decide(&scene, DOWN, size);
        run_for(&scene, 3 * TIMEOUT_MS);
        EXPECT(scene.open_bytes_max == size && scene.recovery.count == 3);
        scene_close(&scene);
    }
}

TEST(undeliverable_decisions_do_not_starve_the_others)
{
    enum { STUCK = 10, SMALL = 100, MEDIUM = 50000 };
    struct scene scene;
    scene_open(&scene);
    for (int i = 0; i < STUCK; i++) {
        decide(&scene, DOWN, MIB);
    }
    decide(&scene, HEALTHY, MIB);
    decide(&scene, HEALTHY, MEDIUM);
    decide(&scene, HEALTHY, SMALL);
    run_for(&scene, 2 * PATIENCE_MS);
    EXPECT(scene.delivered_bytes == MEDIUM + SMALL);
    run_for(&scene, TIMEOUT_MS);
    EXPECT(scene.forgotten > 0);
    run_for(&scene, STUCK * TIMEOUT_MS);
    EXPECT(scene.delivered_bytes == MIB + MEDIUM + SMALL && scene.open_bytes_max == MIB);
    scene_close(&scene);
}
