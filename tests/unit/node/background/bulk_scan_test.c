/* Bulk scans and their pacer, on a context with a simulated clock and worker. */
#include "base/min_max.h"
#include "base/resources/disk_allowance.h"
#include "harness/test.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"

#define MIB  ((size_t)1 << 20)
#define RATE (32 * MIB)

struct job {
    struct bulk_scan *scan;
    size_t output; /* Of each slice. */
    uint32_t wait_ms;
    uint64_t slices;
    uint64_t early_slices;
    uint8_t seen; /* The value that the last slice read. */
    int result;
};

static struct node_context ctx;
static struct fetch slice_cost; /* What the worker reports of each slice. */
static struct list running;
static uint64_t loop_cpu_us;

static uint64_t cpu_ms(void *context)
{
    (void)context;
    return loop_cpu_us / 1000;
}

static void start(void *context, struct fetch *fetch)
{
    (void)context;
    list_append(&running, &fetch->link);
}

static void cancel(void *context, struct fetch *fetch)
{
    (void)context;
    list_remove(&fetch->link);
    fetch->run(fetch);
}

static void put(uint8_t value)
{
    const struct engine_operation operation = {ENGINE_PUT, bytes_of_text("k"), bytes_of(&value, 1)};
    REQUIRE(ctx.engine->ops->write(ctx.engine, &operation, 1) == Q_OK);
}

static void open_node(void)
{
    static const struct fetcher fetcher = {.start = start, .cancel = cancel};
    static const struct env env = {.fetcher = &fetcher, .cpu_ms = cpu_ms};
    static struct memory_ledger unlimited;
    ctx = (struct node_context){.env = &env, .engine = memory_engine_new(), .now_ms = 60000};
    ctx.ledger = &unlimited;
    ctx.options.background_rate = RATE;
    ctx.pacer = pacer_new(&ctx);
    ctx.scans = bulk_scans_new(&ctx);
    slice_cost = (struct fetch){0};
    list_init(&running);
    put(1);
}

static void close_node(struct job *jobs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bulk_scan_free(jobs[i].scan);
    }
    bulk_scans_free(ctx.scans);
    pacer_free(ctx.pacer);
    ctx.engine->ops->close(ctx.engine);
}

static int read_slice(void *owner, struct engine *view)
{
    struct job *job = owner;
    struct engine_value value;
    job->result = engine_get(view, bytes_of_text("k"), &value);
    if (job->result == Q_OK) {
        job->seen = value.bytes.data[0];
        engine_value_release(view, &value);
    }
    bulk_scan_set_output(job->scan, job->output);
    return job->result;
}

static void end_slice(void *owner, int err)
{
    struct job *job = owner;
    REQUIRE(err == Q_OK);
    job->slices++;
    job->early_slices += bulk_scan_is_early(job->scan);
    bulk_scan_request(job->scan, job->wait_ms);
}

static void begin_job(struct job *job, enum background_job kind, bool is_pinned)
{
    static const struct bulk_scan_ops ops = {.read = read_slice, .end = end_slice};
    *job = (struct job){.scan = bulk_scan_new(&ctx, kind, &ops, job), .wait_ms = BULK_SCAN_PATIENT};
    if (is_pinned) {
        (void)bulk_scan_pin(job->scan);
    }
    bulk_scan_request(job->scan, job->wait_ms);
}

/* Each slice takes a millisecond. The log syncs once in that time, unless `sync_us` is 0. */
static void run_for(uint64_t ms, uint64_t sync_us)
{
    for (; ms > 0; ms--) {
        ctx.now_ms++;
        if (sync_us > 0) {
            pacer_note_sync(ctx.pacer, ctx.now_ms, sync_us);
        }
        while (!list_is_empty(&running)) {
            struct fetch *fetch = LIST_ITEM(running.next, struct fetch, link);
            list_remove(&fetch->link);
            fetch->run(fetch);
            fetch->cpu_us = slice_cost.cpu_us;
            fetch->disk_us = slice_cost.disk_us;
            bulk_scans_fetched(fetch);
        }
        if (bulk_scans_deadline(ctx.scans) <= ctx.now_ms) {
            bulk_scans_finish(ctx.scans);
            bulk_scans_start(ctx.scans);
        }
    }
}

static bool is_about(uint64_t found, uint64_t expected)
{
    return found * 10 >= expected * 9 && found * 10 <= expected * 11;
}

TEST(a_pinned_scan_reads_one_state_and_any_other_that_of_each_slices_start)
{
    struct job jobs[2];
    open_node();
    begin_job(&jobs[0], JOB_BACKUP, true);
    begin_job(&jobs[1], JOB_TRANSFER, false);
    put(2);
    run_for(1, 0);
    put(3);
    run_for(1, 0);
    EXPECT(jobs[0].seen == 1 && jobs[1].seen == 2);
    run_for(1, 0);
    EXPECT(jobs[0].seen == 1 && jobs[1].seen == 3);
    close_node(jobs, 2);
}

TEST(a_cancelled_slice_fails_unreported_and_the_next_one_works)
{
    struct job job;
    open_node();
    begin_job(&job, JOB_BACKUP, true);
    run_for(1, 0);
    bulk_scan_cancel(job.scan);
    run_for(5, 0);
    EXPECT(job.result == Q_EAGAIN && job.slices == 0 &&
           bulk_scans_deadline(ctx.scans) == UINT64_MAX);
    bulk_scan_request(job.scan, 0);
    run_for(2, 0);
    EXPECT(job.slices == 1 && job.seen == 1);
    close_node(&job, 1);
}

TEST(each_job_keeps_to_its_part_of_the_rate)
{
    const struct {
        enum background_job kind;
        unsigned urgency;
        size_t rate;
    } rows[] = {{JOB_SNAPSHOT, 0, RATE},
                {JOB_TRANSFER, 0, RATE},
                {JOB_SCRUB, 0, RATE / 4},
                {JOB_CHECKSUM, 0, RATE / 16},
                {JOB_CHECKSUM, 7, RATE}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct job job;
        open_node();
        begin_job(&job, rows[i].kind, false);
        bulk_scan_set_urgency(job.scan, rows[i].urgency);
        job.output = MIB / 8;
        run_for(10000, 0);
        EXPECT(is_about(job.slices * job.output, 10 * rows[i].rate));
        close_node(&job, 1);
    }
}

TEST(all_jobs_share_half_a_core_evenly_while_the_node_is_busy)
{
    struct job jobs[10];
    open_node();
    slice_cost.cpu_us = 1000;
    for (size_t i = 0; i < 10; i++) {
        begin_job(&jobs[i], JOB_BACKUP, false);
    }
    run_for(2000, 500);
    for (size_t i = 0; i < 10; i++) {
        EXPECT(is_about(jobs[i].slices, 100));
    }
    run_for(2000, 0);
    EXPECT(is_about(jobs[0].slices, 100 + 2000 * 4 / 10));
    close_node(jobs, 10);
}

TEST(a_job_that_keeps_the_whole_bulk_limit_delays_no_slice)
{
    struct memory_ledger ledger = {.accounts[LEDGER_BULK] = {.max = 3 * MIB, .limit = 3 * MIB}};
    struct job jobs[4];
    open_node();
    ctx.ledger = &ledger;
    for (size_t i = 0; i < 4; i++) {
        begin_job(&jobs[i], i == 0 ? JOB_BACKUP : JOB_COUNT, false);
    }
    bulk_scan_reserve(jobs[0].scan, 3 * MIB);
    bulk_scans_start(ctx.scans);
    EXPECT(bulk_scan_is_running(jobs[1].scan) && bulk_scan_is_running(jobs[2].scan));
    EXPECT(!bulk_scan_is_running(jobs[3].scan) && bulk_scans_memory(ctx.scans) == 6 * MIB);
    ledger.accounts[LEDGER_BULK].limit = MIB / 4;
    run_for(1, 0);
    EXPECT(bulk_scan_is_running(jobs[3].scan) && bulk_scans_memory(ctx.scans) == 4 * MIB);
    close_node(jobs, 4);
}

static void count_rest(struct fetch *fetch)
{
    fetch->rested_us++;
}

static int read_often(void *owner, struct engine *view)
{
    (void)owner;
    for (int i = 0; i < 10000; i++) {
        struct engine_value value;
        REQUIRE(engine_get(view, bytes_of_text("k"), &value) == Q_OK);
        engine_value_release(view, &value);
    }
    return Q_OK;
}

/* How often a slice that reads 20,000 bytes can rest. */
static uint64_t rests_of_slice(enum background_job kind, uint32_t wait_ms)
{
    static const struct bulk_scan_ops ops = {.read = read_often};
    struct bulk_scan *scan = bulk_scan_new(&ctx, kind, &ops, NULL);
    bulk_scan_request(scan, wait_ms);
    bulk_scans_start(ctx.scans);
    REQUIRE(!list_is_empty(&running));
    struct fetch *fetch = LIST_ITEM(running.next, struct fetch, link);
    list_remove(&fetch->link);
    fetch->rest = fetch->may_rest ? count_rest : NULL;
    fetch->run(fetch);
    const uint64_t count = fetch->rested_us;
    bulk_scans_fetched(fetch);
    bulk_scan_free(scan);
    return count;
}

TEST(on_a_busy_node_a_slice_takes_its_rest_between_reads_unless_it_is_awaited)
{
    open_node();
    EXPECT(rests_of_slice(JOB_SNAPSHOT, BULK_SCAN_PATIENT) == 0);
    pacer_note_requests(ctx.pacer);
    EXPECT(rests_of_slice(JOB_SNAPSHOT, BULK_SCAN_PATIENT) == 4);
    EXPECT(rests_of_slice(JOB_COUNT, 0) == 0);
    EXPECT(rests_of_slice(JOB_SLOT_COPY, BULK_SCAN_PATIENT) == 0);
    ctx.now_ms += 50;
    struct pace pace = {.job = JOB_BACKUP};
    pacer_charge(ctx.pacer, &pace, (struct slice_cost){.cpu_us = 8000, .rested_us = 6000});
    EXPECT(pacer_due_ms(ctx.pacer, &pace) == ctx.now_ms + 2);
    close_node(NULL, 0);
}

TEST(jobs_leave_the_disk_to_a_slow_log_but_none_starves)
{
    struct job jobs[2];
    open_node();
    slice_cost.disk_us = 1000;
    run_for(2000, 500);
    while (pacer_disk_percent(ctx.pacer, ctx.now_ms) > DISK_ALLOWANCE_PERCENT_MIN) {
        REQUIRE(ctx.now_ms < 100000);
        run_for(1, 200000);
    }
    begin_job(&jobs[0], JOB_BACKUP, false);
    begin_job(&jobs[1], JOB_TRANSFER, false);
    jobs[1].wait_ms = 0;
    run_for(500, 200000);
    EXPECT(jobs[0].slices >= 45 && jobs[0].slices <= 100 && jobs[0].early_slices == 0);
    EXPECT(is_about(jobs[1].slices, 500) && jobs[1].early_slices > 300);
    close_node(jobs, 2);
}

struct steps {
    uint64_t keys;
    uint64_t keys_max; /* Of one step. */
    uint64_t cpu_us;
};

/* Runs a reshard for 20 s. A key takes 4 us, and clients take `client_percent` of the time. After a
 * step, the next one is ready in `latency_ms`. */
static struct steps run_reshard(uint32_t pace, uint64_t client_percent, uint64_t latency_ms)
{
    struct steps steps = {0};
    open_node();
    ctx.options.reshard_pace = pace;
    uint64_t ready_ms = 0;
    for (uint64_t ms = 0; ms < 20000; ms++, ctx.now_ms++) {
        loop_cpu_us += 10 * client_percent;
        pacer_note_served(ctx.pacer, client_percent * (ms + 1));
        if (ms >= ready_ms && !pacer_reshard_rests(ctx.pacer)) {
            const uint64_t keys = RESHARD_STEP_KEYS >> pacer_reshard_halvings(ctx.pacer);
            pacer_note_reshard_step(ctx.pacer);
            steps.keys += keys;
            steps.keys_max = max_u64(steps.keys_max, keys);
            steps.cpu_us += 4 * keys;
            loop_cpu_us += 4 * keys;
            ready_ms = ms + max_u64(latency_ms, 4 * keys / 1000);
        }
    }
    close_node(NULL, 0);
    return steps;
}

TEST(a_reshard_works_for_its_share_of_the_time)
{
    for (uint32_t percent = 1; percent <= 100; percent += 33) {
        EXPECT(is_about(run_reshard(percent, 0, 0).cpu_us, UINT64_C(200000) * percent));
    }
}

TEST(beside_clients_a_reshard_takes_small_steps_and_never_starves)
{
    const struct steps light = run_reshard(50, 10, 0);
    EXPECT(light.keys_max == 128 && is_about(light.cpu_us, UINT64_C(200000) * (25 - 10)));
    const struct steps saturated = run_reshard(50, 100, 0);
    EXPECT(saturated.keys_max == 128 && is_about(saturated.keys, UINT64_C(20) * 6400));
    EXPECT(run_reshard(50, 10, 200).keys_max == RESHARD_STEP_KEYS);
}

TEST(a_reshard_goes_on_soon_after_a_freeze_that_an_outage_has_prolonged)
{
    open_node();
    ctx.options.reshard_pace = 10;
    pacer_note_freeze(ctx.pacer, 600000);
    EXPECT(pacer_reshard_rests(ctx.pacer));
    ctx.now_ms += 2000;
    EXPECT(!pacer_reshard_rests(ctx.pacer));
    close_node(NULL, 0);
}
