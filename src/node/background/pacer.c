#include "node/background/pacer.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "base/resources/disk_allowance.h"
#include "node/context/context.h"

#define SLICE_SIZE_MIN ((uint64_t)128 * 1024)
/* A job that has fallen behind its rate makes up for at most this many bytes. */
#define CREDIT_SIZE_MAX ((uint64_t)512 * 1024)

/* The share of one core for all slices together, until BUSY_MS after a request or a sync. */
#define BUSY_CPU_PERCENT 50
#define BUSY_MS          100
/* Bounds the rest after a disk stall, or after a reshard has frozen keys for long. */
#define REST_US_MAX ((uint64_t)2000 * 1000)

/* A node counts as serving clients for this long after a request. */
#define CLIENTS_MS 250
/* The share of the event loop for applying the pages of a state transfer while the node serves
 * clients. */
#define INTAKE_CPU_PERCENT 33
/* Beside clients, a version in a state transfer counts as at least this many bytes of
 * `background-rate`. A page that is late makes up for at most TRANSFER_LATE_MS_MAX. */
#define TRANSFER_VERSION_SIZE 1024
#define TRANSFER_LATE_MS_MAX  16
/* The smallest steps of a reshard are between STEP_GAP_MS_MIN and STEP_GAP_MS_MAX apart. A low
 * `reshard-pace` raises the maximum, assuming that a step takes STEP_CPU_MS. For larger steps the
 * maximum grows in proportion. The maximum leaves time for the flushes and compactions that the
 * steps cause. */
#define STEP_GAP_MS_MIN 2
#define STEP_GAP_MS_MAX 20
#define STEP_CPU_MS     2
/* A step that is later than this counts as the first of a new reshard, not as late. */
#define LATE_MS_MAX 2000
/* Client writes alone can keep compactions behind, so a reshard alternates between rest and work
 * while they are. */
#define BEHIND_REST_MS 10000
#define BEHIND_WORK_MS 2000
#define BEHIND_LOOK_MS 40

struct reshard_account {
    uint64_t rests_until_ms;
    uint64_t thawed_until_ms; /* End of the rest after frozen keys, or for compactions. */
    uint64_t cpu_free_at_us;
    uint64_t charged_cpu_ms; /* reshard_cpu_ms when cpu_free_at_us was last updated. */
    uint64_t slices_cpu_us;
    uint64_t step_count;
    uint64_t step_ms; /* When the last step began. */
    unsigned step_halvings;
    uint64_t served_total;
    uint64_t clients_until_ms;
    uint64_t cycle_ends_ms; /* End of the last cycle of resting for compactions, then working. */
};

struct pacer {
    const struct node_context *ctx;
    struct disk_allowance allowance;
    uint64_t busy_until_ms;
    uint64_t cpu_free_at_us;
    uint64_t disk_free_at_us;
    uint64_t intake_free_at_us;
    struct reshard_account reshard;
};

/* Returns the job's rate in bytes a second; 0 = no limit. Scrubs and checksums run on all replicas
 * at once, which leaves no majority undisturbed, so they get only a part of `background-rate`. */
static uint64_t rate_of(const struct pacer *pacer, const struct pace *pace)
{
    const uint64_t rate = pacer->ctx->options.background_rate
                          << min_u64(pace->urgency, PACE_URGENCY_MAX);
    switch (pace->job) {
    case JOB_SNAPSHOT:
    case JOB_TRANSFER: return rate;
    case JOB_SCRUB: return rate / 4;
    case JOB_CHECKSUM: return rate / 16;
    case JOB_SLOT_COPY:
    case JOB_RESHARD:
    case JOB_BACKUP:
    case JOB_COUNT:
    case JOB_PRELOAD:
    case JOB_EVICTION:
    case JOB_FOLLOWER: break;
    }
    return 0;
}

/* The time up to which the job has used its rate. */
static uint64_t used_until_us(const struct pacer *pacer, const struct pace *pace, uint64_t rate)
{
    const uint64_t now_us = pacer->ctx->now_ms * 1000;
    return max_u64(pace->free_at_us, now_us - min_u64(now_us, CREDIT_SIZE_MAX * 1000000 / rate));
}

/* Adds work that has just ended to a resource that may be used for `percent` of the time. */
static void use_share(uint64_t *free_at_us, uint64_t now_us, uint64_t worked_us, unsigned percent)
{
    if (percent < 100) {
        const uint64_t began_us = max_u64(*free_at_us, now_us - min_u64(now_us, worked_us));
        *free_at_us = min_u64(began_us + worked_us * 100 / percent, now_us + REST_US_MAX);
    }
}

/* Returns the CPU time charged to reshards. It includes the work for clients, so a reshard rests
 * more on a busy node. Without a CPU clock, each step counts as a millisecond. */
static uint64_t reshard_cpu_ms(const struct pacer *pacer)
{
    const struct env *env = pacer->ctx->env;
    return env->cpu_ms != NULL ? env->cpu_ms(env->context) + pacer->reshard.slices_cpu_us / 1000
                               : pacer->reshard.step_count;
}

static uint64_t reshard_percent(const struct pacer *pacer)
{
    return pacer->ctx->options.reshard_pace > 0 ? pacer->ctx->options.reshard_pace : 100;
}

/* Returns `reshard-pace`, capped by the share of the disk that background work may use. */
static uint64_t step_percent(const struct pacer *pacer)
{
    return min_u64(reshard_percent(pacer), pacer_disk_percent(pacer, pacer->ctx->now_ms));
}

static bool has_clients(const struct pacer *pacer)
{
    return pacer->ctx->now_ms < pacer->reshard.clients_until_ms;
}

/* Returns the longest rest after a step that was halved `halvings` times. The bound keeps a reshard
 * going on a saturated node. */
static uint64_t step_gap_ms_max(const struct pacer *pacer, unsigned halvings)
{
    return max_u64(STEP_GAP_MS_MAX, STEP_CPU_MS * UINT64_C(100) / step_percent(pacer))
           << (RESHARD_STEP_HALVINGS_MAX - halvings);
}

struct pacer *pacer_new(const struct node_context *ctx)
{
    struct pacer *pacer = heap_alloc(sizeof *pacer);
    pacer->ctx = ctx;
    return pacer;
}

void pacer_free(struct pacer *pacer)
{
    heap_free(pacer);
}

struct pacer *node_pacer(const struct node_context *ctx)
{
    return ctx->pacer;
}

void pacer_note_sync(struct pacer *pacer, uint64_t now_ms, uint64_t took_us)
{
    pacer->busy_until_ms = now_ms + BUSY_MS;
    disk_allowance_note_sync(&pacer->allowance, now_ms, took_us);
}

void pacer_note_requests(struct pacer *pacer)
{
    pacer->busy_until_ms = pacer->ctx->now_ms + BUSY_MS;
}

unsigned pacer_disk_percent(const struct pacer *pacer, uint64_t now_ms)
{
    return disk_allowance_percent(&pacer->allowance, now_ms);
}

uint64_t pacer_due_ms(const struct pacer *pacer, const struct pace *pace)
{
    const uint64_t cpu_at_us = pace->job == JOB_SLOT_COPY ? 0
                               : pace->job == JOB_RESHARD ? pacer->reshard.rests_until_ms * 1000
                                                          : pacer->cpu_free_at_us;
    return max_u64(pace->free_at_us, max_u64(cpu_at_us, pacer->disk_free_at_us)) / 1000;
}

size_t pacer_slice_size(const struct pacer *pacer, const struct pace *pace)
{
    const uint64_t rate = rate_of(pacer, pace);
    if (rate == 0) {
        return CREDIT_SIZE_MAX;
    }
    const uint64_t now_us = pacer->ctx->now_ms * 1000;
    const uint64_t late_us = now_us - min_u64(now_us, used_until_us(pacer, pace, rate));
    return max_u64(SLICE_SIZE_MIN, late_us * rate / 1000000);
}

static bool is_reshard(const struct pace *pace)
{
    return pace->job == JOB_RESHARD || pace->job == JOB_SLOT_COPY;
}

bool pacer_shares_cpu(const struct pacer *pacer, const struct pace *pace)
{
    return !is_reshard(pace) && pacer->ctx->now_ms < pacer->busy_until_ms;
}

void pacer_charge(struct pacer *pacer, struct pace *pace, struct slice_cost cost)
{
    const uint64_t now_ms = pacer->ctx->now_ms;
    const uint64_t rate = rate_of(pacer, pace);
    if (rate > 0) {
        pace->free_at_us = used_until_us(pacer, pace, rate) + cost.size * 1000000 / rate;
    }
    if (is_reshard(pace)) {
        pacer->reshard.slices_cpu_us += cost.cpu_us;
    } else if (pacer_shares_cpu(pacer, pace)) {
        use_share(&pacer->cpu_free_at_us, minus_u64(now_ms * 1000, cost.rested_us), cost.cpu_us,
                  BUSY_CPU_PERCENT);
    }
    const unsigned disk_percent = pacer_disk_percent(pacer, now_ms);
    use_share(&pacer->disk_free_at_us, now_ms * 1000, cost.disk_us, disk_percent);
}

unsigned pacer_refill_urgency(const struct pacer *pacer, uint64_t logged_at_start)
{
    const uint64_t logged = wal_appended(pacer->ctx->wal) - logged_at_start;
    return logged > pacer->ctx->options.log_keep_bytes ? PACE_URGENCY_MAX : 0;
}

size_t pacer_transfer_step(const struct pacer *pacer, uint64_t waited_ms)
{
    const uint64_t rate = pacer->ctx->options.background_rate;
    const uint64_t step_ms = min_u64(max_u64(waited_ms, TRANSFER_STEP_MS), TRANSFER_LATE_MS_MAX);
    return rate > 0 && has_clients(pacer) ? rate / TRANSFER_VERSION_SIZE * step_ms / 1000
                                          : SIZE_MAX;
}

uint64_t pacer_begin_intake(const struct pacer *pacer)
{
    const struct env *env = pacer->ctx->env;
    return env->cpu_ms != NULL ? env->cpu_ms(env->context) : 0;
}

/* Without a CPU clock, each applied part of a page counts as a millisecond. */
void pacer_charge_intake(struct pacer *pacer, uint64_t began)
{
    const struct env *env = pacer->ctx->env;
    const uint64_t worked_ms = env->cpu_ms != NULL ? env->cpu_ms(env->context) - began : 1;
    if (has_clients(pacer)) {
        use_share(&pacer->intake_free_at_us, pacer->ctx->now_ms * 1000, worked_ms * 1000,
                  INTAKE_CPU_PERCENT);
    }
}

uint64_t pacer_intake_due_ms(const struct pacer *pacer)
{
    return has_clients(pacer) ? pacer->intake_free_at_us / 1000 : 0;
}

void pacer_note_served(struct pacer *pacer, uint64_t served_total)
{
    if (served_total != pacer->reshard.served_total) {
        pacer->reshard.served_total = served_total;
        pacer_note_clients(pacer);
    }
}

void pacer_note_clients(struct pacer *pacer)
{
    pacer->reshard.clients_until_ms = pacer->ctx->now_ms + CLIENTS_MS;
}

bool pacer_spares_clients(const struct pacer *pacer)
{
    return has_clients(pacer) && reshard_percent(pacer) < 100;
}

/* Latency rises long before the event loop is saturated, so with clients CPU time counts double. */
bool pacer_reshard_rests(struct pacer *pacer)
{
    struct reshard_account *account = &pacer->reshard;
    const uint64_t now_ms = pacer->ctx->now_ms;
    const uint64_t percent = step_percent(pacer);
    const uint64_t cpu_ms = reshard_cpu_ms(pacer);
    const uint64_t worked_us = (cpu_ms - account->charged_cpu_ms) * 1000;
    account->charged_cpu_ms = cpu_ms;
    account->rests_until_ms = account->thawed_until_ms;
    if (percent < 100) {
        const uint64_t earliest_ms = account->step_ms + (has_clients(pacer) ? STEP_GAP_MS_MIN : 0);
        const uint64_t latest_ms =
            account->step_ms + step_gap_ms_max(pacer, account->step_halvings);
        const uint64_t cost_us = (has_clients(pacer) ? 2 : 1) * worked_us * 100 / percent;
        account->cpu_free_at_us = min_u64(
            max_u64(account->cpu_free_at_us, account->step_ms * 1000) + cost_us, latest_ms * 1000);
        account->rests_until_ms =
            max_u64(account->thawed_until_ms, max_u64(earliest_ms, account->cpu_free_at_us / 1000));
    }
    return now_ms < account->rests_until_ms;
}

unsigned pacer_reshard_halvings(const struct pacer *pacer)
{
    if (!pacer_spares_clients(pacer)) {
        return 0;
    }
    /* Lateness is measured from the end of the rest after the last step. */
    const struct reshard_account *account = &pacer->reshard;
    const uint64_t due_ms = max_u64(account->step_ms, account->rests_until_ms);
    unsigned halvings = RESHARD_STEP_HALVINGS_MAX;
    const uint64_t late_ms = pacer->ctx->now_ms - min_u64(pacer->ctx->now_ms, due_ms);
    while (halvings > 0 && late_ms >= step_gap_ms_max(pacer, halvings - 1) &&
           late_ms < LATE_MS_MAX) {
        halvings--;
    }
    return halvings;
}

void pacer_note_reshard_step(struct pacer *pacer)
{
    pacer->reshard.step_halvings = pacer_reshard_halvings(pacer);
    pacer->reshard.step_ms = pacer->ctx->now_ms;
    pacer->reshard.step_count++;
}

uint64_t pacer_reshard_due_ms(const struct pacer *pacer)
{
    return pacer->reshard.rests_until_ms;
}

void pacer_note_freeze(struct pacer *pacer, uint64_t frozen_ms)
{
    const uint64_t percent = reshard_percent(pacer);
    const uint64_t rest_ms = min_u64(frozen_ms * (100 - percent) / percent, REST_US_MAX / 1000);
    pacer->reshard.thawed_until_ms = pacer->ctx->now_ms + rest_ms;
}

bool pacer_awaits_compactions(struct pacer *pacer, bool are_behind)
{
    const uint64_t now_ms = pacer->ctx->now_ms;
    if (are_behind && now_ms >= pacer->reshard.cycle_ends_ms) {
        pacer->reshard.cycle_ends_ms = now_ms + BEHIND_REST_MS + BEHIND_WORK_MS;
        log_event(LOG_INFO, "reshard_awaits_compactions", "wait_max_ms=%d", BEHIND_REST_MS);
    }
    return are_behind && now_ms + BEHIND_WORK_MS < pacer->reshard.cycle_ends_ms;
}

void pacer_rest_for_compactions(struct pacer *pacer, bool are_behind)
{
    if (pacer_awaits_compactions(pacer, are_behind && pacer_spares_clients(pacer))) {
        pacer->reshard.thawed_until_ms =
            max_u64(pacer->reshard.thawed_until_ms, pacer->ctx->now_ms + BEHIND_LOOK_MS);
    }
}
