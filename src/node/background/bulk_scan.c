#include "node/background/bulk_scan.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/background/scan_view.h"
#include "node/context/context.h"

/* Bounds the threads and the memory of slices, and the results that one turn handles. */
#define RUNNING_MAX 4
/* Bytes that a slice reserves from the memory ledger, for its rows and their encoding. */
#define SLICE_MEMORY ((uint64_t)1024 * 1024)
/* Bounds the calls of `begin` in one turn. */
#define BEGINS_MAX 8
/* A slice is charged at least 1/READ_SIZE_PART of the bytes that it read, because rows that
 * compress well or are skipped still cost CPU time. */
#define READ_SIZE_PART 4

enum slice_state { SLICE_IDLE, SLICE_QUEUED, SLICE_READING, SLICE_READ };

struct bulk_scan {
    struct fetch fetch;
    struct list link; /* In `queued` or `read`, by its state. */
    struct bulk_scans *all;
    const struct bulk_scan_ops *ops;
    void *owner;
    struct scan_view view;
    struct pace pace;
    enum slice_state state;
    bool is_pinned;
    uint64_t reserved;
    /* The remaining fields describe the current slice. */
    uint64_t begins_by_ms;
    size_t size_max;
    size_t output_size; /* SIZE_MAX = it was not set. */
    int result;
};

struct bulk_scans {
    struct node_context *ctx;
    struct list queued;
    struct list read;
    size_t running_count;
    uint64_t reserved;
    struct bulk_scan_totals totals;
};

static struct bulk_scan *scan_at(struct list *link)
{
    return LIST_ITEM(link, struct bulk_scan, link);
}

static void make_idle(struct bulk_scan *scan)
{
    if (bulk_scan_is_running(scan)) {
        scan->all->running_count--;
        engine_snapshot_lend(scan->view.reader, scan->view.snapshot, false);
    }
    scan->state = SLICE_IDLE;
    list_remove(&scan->link);
    if (!scan->is_pinned) {
        scan_view_close(&scan->view);
    }
}

/* One slice may always run, so that every job ends. Memory that jobs keep between slices does not
 * count: a job that sorts can take the whole limit, and clients wait for the slices of some other
 * jobs. */
static bool has_room(const struct bulk_scans *scans)
{
    return scans->running_count == 0 ||
           (scans->running_count + 1) * SLICE_MEMORY <=
               ledger_limit(scans->ctx->ledger, LEDGER_BULK, RUNNING_MAX * SLICE_MEMORY);
}

static uint64_t due_ms(const struct bulk_scan *scan)
{
    return min_u64(scan->begins_by_ms, pacer_due_ms(scan->all->ctx->pacer, &scan->pace));
}

static struct bulk_scan *first_due(const struct bulk_scans *scans)
{
    for (struct list *at = scans->queued.next; at != &scans->queued; at = at->next) {
        if (due_ms(scan_at(at)) <= scans->ctx->now_ms) {
            return scan_at(at);
        }
    }
    return NULL;
}

static void run_slice(struct fetch *fetch)
{
    struct bulk_scan *scan = LIST_ITEM(fetch, struct bulk_scan, fetch);
    scan->view.fetch = fetch;
    scan->result = scan->ops->read(scan->owner, &scan->view.engine);
    scan->view.fetch = NULL;
}

static void begin_slice(struct bulk_scans *scans, struct bulk_scan *scan)
{
    const struct node_context *ctx = scans->ctx;
    make_idle(scan);
    scan->fetch = (struct fetch){.run = run_slice};
    scan->fetch.is_early = pacer_due_ms(ctx->pacer, &scan->pace) > ctx->now_ms;
    scan->fetch.may_rest =
        scan->begins_by_ms > ctx->now_ms && pacer_shares_cpu(ctx->pacer, &scan->pace);
    if (scan->ops->begin != NULL && !scan->ops->begin(scan->owner)) {
        return;
    }
    Q_CHECK(scan->state == SLICE_IDLE);
    scan_view_open(&scan->view);
    engine_snapshot_lend(scan->view.reader, scan->view.snapshot, true);
    scan->view.read_size = 0;
    scan->size_max = pacer_slice_size(ctx->pacer, &scan->pace);
    scan->output_size = SIZE_MAX;
    scan->state = SLICE_READING;
    list_init(&scan->fetch.link);
    scans->running_count++;
    scans->totals.slices++;
    const struct fetcher *fetcher = ctx->env->fetcher;
    if (fetcher != NULL) {
        fetcher->start(fetcher->context, &scan->fetch);
    } else {
        run_slice(&scan->fetch);
        bulk_scans_fetched(&scan->fetch);
    }
}

/* An early slice (one that could not wait for the pacer) is not charged to the CPU and disk shares
 * that all jobs have in common. Otherwise a steady series of such slices could keep the other jobs
 * waiting for ever. */
static void charge_slice(struct bulk_scan *scan)
{
    const uint64_t read_size = scan->view.read_size;
    const struct slice_cost cost = {
        .size = scan->output_size == SIZE_MAX
                    ? read_size
                    : max_u64(scan->output_size, read_size / READ_SIZE_PART),
        .cpu_us = scan->fetch.is_early ? 0 : scan->fetch.cpu_us,
        .disk_us = scan->fetch.is_early ? 0 : scan->fetch.disk_us,
        .rested_us = scan->fetch.rested_us};
    pacer_charge(scan->all->ctx->pacer, &scan->pace, cost);
    scan->all->totals.file_bytes += scan->fetch.file_bytes;
    scan->all->totals.cpu_us += scan->fetch.cpu_us;
}

struct bulk_scan *bulk_scan_new(const struct node_context *ctx,
                                enum background_job job,
                                const struct bulk_scan_ops *ops,
                                void *owner)
{
    struct bulk_scan *scan = heap_alloc(sizeof *scan);
    list_init(&scan->link);
    scan->all = ctx->scans;
    scan->ops = ops;
    scan->owner = owner;
    scan->pace.job = job;
    scan_view_init(&scan->view, ctx->engine);
    return scan;
}

void bulk_scan_free(struct bulk_scan *scan)
{
    if (scan != NULL) {
        bulk_scan_cancel(scan);
        bulk_scan_reserve(scan, 0);
        scan_view_deinit(&scan->view);
        heap_free(scan);
    }
}

struct engine *bulk_scan_pin(struct bulk_scan *scan)
{
    Q_CHECK(scan->state == SLICE_IDLE && !scan->is_pinned);
    scan->is_pinned = true;
    scan_view_open(&scan->view);
    return &scan->view.engine;
}

void bulk_scan_request(struct bulk_scan *scan, uint32_t wait_ms)
{
    if (scan->state == SLICE_IDLE) {
        scan->state = SLICE_QUEUED;
        scan->begins_by_ms = UINT64_MAX;
        list_append(&scan->all->queued, &scan->link);
    }
    scan->begins_by_ms = min_u64(scan->begins_by_ms, scan->all->ctx->now_ms + wait_ms);
}

void bulk_scan_cancel(struct bulk_scan *scan)
{
    if (scan->state == SLICE_READING) {
        const struct fetcher *fetcher = scan->all->ctx->env->fetcher;
        atomic_store(&scan->view.is_cancelled, true);
        fetcher->cancel(fetcher->context, &scan->fetch);
        atomic_store(&scan->view.is_cancelled, false);
    }
    make_idle(scan);
}

void bulk_scan_set_urgency(struct bulk_scan *scan, unsigned urgency)
{
    scan->pace.urgency = urgency;
}

void bulk_scan_rest(struct bulk_scan *scan, uint64_t until_ms)
{
    scan->pace.free_at_us = max_u64(scan->pace.free_at_us, until_ms * 1000);
}

void bulk_scan_reserve(struct bulk_scan *scan, uint64_t size)
{
    scan->all->reserved = scan->all->reserved - scan->reserved + size;
    scan->reserved = size;
}

bool bulk_scan_is_idle(const struct bulk_scan *scan)
{
    return scan->state == SLICE_IDLE;
}

bool bulk_scan_is_running(const struct bulk_scan *scan)
{
    return scan->state == SLICE_READING || scan->state == SLICE_READ;
}

bool bulk_scan_is_early(const struct bulk_scan *scan)
{
    return scan->fetch.is_early;
}

bool bulk_scan_is_full(const struct bulk_scan *scan)
{
    return scan->view.read_size >= scan->size_max;
}

void bulk_scan_set_output(struct bulk_scan *scan, size_t size)
{
    scan->output_size = size;
}

void bulk_scan_count_file_bytes(struct bulk_scan *scan, uint64_t size)
{
    scan->all->totals.file_bytes += size;
}

const char *bulk_scan_error_text(const struct bulk_scan *scan)
{
    return scan->view.reader->ops->error_text(scan->view.reader);
}

void bulk_scan_count_expired_hold(struct bulk_scan *scan)
{
    scan->all->totals.expired_holds++;
}

struct bulk_scans *bulk_scans_new(struct node_context *ctx)
{
    struct bulk_scans *scans = heap_alloc(sizeof *scans);
    scans->ctx = ctx;
    list_init(&scans->queued);
    list_init(&scans->read);
    return scans;
}

void bulk_scans_free(struct bulk_scans *scans)
{
    Q_CHECK(scans == NULL || (scans->running_count == 0 && list_is_empty(&scans->queued)));
    heap_free(scans);
}

void bulk_scans_finish(struct bulk_scans *scans)
{
    while (!list_is_empty(&scans->read) && scans->ctx->failure == Q_OK) {
        struct bulk_scan *scan = scan_at(scans->read.next);
        make_idle(scan);
        if (scan->pace.job != JOB_PRELOAD) {
            node_check_read_of(scans->ctx, scan->view.reader, scan->result);
        }
        scan->ops->end(scan->owner, scan->result);
    }
}

void bulk_scans_start(struct bulk_scans *scans)
{
    for (int i = 0; i < BEGINS_MAX && has_room(scans); i++) {
        struct bulk_scan *scan = first_due(scans);
        if (scan == NULL || scans->ctx->failure != Q_OK) {
            return;
        }
        begin_slice(scans, scan);
    }
}

uint64_t bulk_scans_deadline(const struct bulk_scans *scans)
{
    uint64_t at_ms = list_is_empty(&scans->read) ? UINT64_MAX : 0;
    for (struct list *at = scans->queued.next; at != &scans->queued && has_room(scans);
         at = at->next) {
        at_ms = min_u64(at_ms, due_ms(scan_at(at)));
    }
    return max_u64(at_ms, scans->ctx->now_ms);
}

void bulk_scans_fetched(struct fetch *fetch)
{
    struct bulk_scan *scan = LIST_ITEM(fetch, struct bulk_scan, fetch);
    Q_CHECK(scan->state == SLICE_READING);
    scan->state = SLICE_READ;
    list_append(&scan->all->read, &scan->link);
    charge_slice(scan);
}

uint64_t bulk_scans_memory(const struct bulk_scans *scans)
{
    return scans->reserved + scans->running_count * SLICE_MEMORY;
}

struct bulk_scan_totals bulk_scans_totals(const struct node_context *ctx)
{
    return ctx->scans->totals;
}
