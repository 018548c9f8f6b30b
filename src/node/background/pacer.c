#include "node/background/pacer.h"

#include "base/disk_allowance.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"

#define SLICE_SIZE_MIN ((uint64_t)128 * 1024)
/* A job that has fallen behind its rate makes up for at most so many bytes. */
#define CREDIT_SIZE_MAX ((uint64_t)512 * 1024)

/* The share of one core for all slices together, until BUSY_MS after a request or a sync. */
#define BUSY_CPU_PERCENT 50
#define BUSY_MS          100
/* Bounds the rest after a stall of the disk. */
#define REST_US_MAX ((uint64_t)2000 * 1000)

/* A reshard's interval of work lasts at least the first time. One that exceeds the second was
 * mostly idle, and earns no rest. */
#define WORK_MS_MIN 20
#define WORK_MS_MAX 1000
/* Clients alone can keep compactions behind, so rest and work alternate while that lasts. */
#define BEHIND_REST_MS 10000
#define BEHIND_WORK_MS 2000

struct reshard_account {
    uint64_t rests_until_ms;
    uint64_t work_began_ms;     /* The start of the present interval of work; 0 during a rest. */
    uint64_t work_began_cpu_ms; /* The value of reshard_cpu_ms then. */
    uint64_t slices_cpu_us;
    uint64_t cycle_ends_ms; /* Of the last rest for compactions, and the work after it. */
};

struct pacer {
    const struct node_context *ctx;
    struct disk_allowance allowance;
    uint64_t busy_until_ms;
    uint64_t cpu_free_at_us;
    uint64_t disk_free_at_us;
    struct reshard_account reshard;
};

/* Bytes a second; 0 = no limit. All replicas verify their data at the same time, which leaves no
 * majority undisturbed, so those jobs get only a part of `background-rate`. */
static uint64_t rate_of(const struct pacer *pacer, const struct pace *pace)
{
    const uint64_t rate = pacer->ctx->options.background_rate
                          << min_u64(pace->urgency, PACE_URGENCY_MAX);
    switch (pace->job) {
    case JOB_SNAPSHOT:
    case JOB_TRANSFER: return rate;
    case JOB_SCRUB: return rate / 4;
    case JOB_CHECKSUM: return rate / 16;
    case JOB_RESHARD:
    case JOB_BACKUP:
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

/* Includes the work for clients, so a reshard rests more on a busy node. */
static uint64_t reshard_cpu_ms(const struct pacer *pacer)
{
    const struct env *env = pacer->ctx->env;
    return env->cpu_ms != NULL ? env->cpu_ms(env->context) + pacer->reshard.slices_cpu_us / 1000
                               : pacer->ctx->now_ms;
}

static uint64_t reshard_percent(const struct pacer *pacer)
{
    return pacer->ctx->options.reshard_pace > 0 ? pacer->ctx->options.reshard_pace : 100;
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
    const uint64_t cpu_at_us =
        pace->job == JOB_RESHARD ? pacer->reshard.rests_until_ms * 1000 : pacer->cpu_free_at_us;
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

void pacer_charge(struct pacer *pacer, struct pace *pace, struct slice_cost cost)
{
    const uint64_t now_ms = pacer->ctx->now_ms;
    const uint64_t rate = rate_of(pacer, pace);
    if (rate > 0) {
        pace->free_at_us = used_until_us(pacer, pace, rate) + cost.size * 1000000 / rate;
    }
    if (pace->job == JOB_RESHARD) {
        pacer->reshard.slices_cpu_us += cost.cpu_us;
    } else if (now_ms < pacer->busy_until_ms) {
        use_share(&pacer->cpu_free_at_us, now_ms * 1000, cost.cpu_us, BUSY_CPU_PERCENT);
    }
    const unsigned disk_percent = pacer_disk_percent(pacer, now_ms);
    use_share(&pacer->disk_free_at_us, now_ms * 1000, cost.disk_us, disk_percent);
}

unsigned pacer_refill_urgency(const struct pacer *pacer, uint64_t logged_at_start)
{
    const uint64_t logged = wal_appended(pacer->ctx->wal) - logged_at_start;
    return logged > pacer->ctx->options.log_keep_bytes ? PACE_URGENCY_MAX : 0;
}

bool pacer_reshard_rests(struct pacer *pacer)
{
    struct reshard_account *account = &pacer->reshard;
    const uint64_t now_ms = pacer->ctx->now_ms;
    const uint64_t percent = min_u64(reshard_percent(pacer), pacer_disk_percent(pacer, now_ms));
    const uint64_t began_ms = account->work_began_ms;
    if (now_ms >= account->rests_until_ms && now_ms >= began_ms + WORK_MS_MIN) {
        const uint64_t cpu_ms = reshard_cpu_ms(pacer);
        if (percent < 100 && began_ms >= max_u64(account->rests_until_ms, 1) &&
            now_ms < began_ms + WORK_MS_MAX) {
            const uint64_t worked_ms = cpu_ms - account->work_began_cpu_ms;
            account->rests_until_ms = max_u64(began_ms + worked_ms * 100 / percent, now_ms);
        }
        account->work_began_ms = now_ms < account->rests_until_ms ? 0 : now_ms;
        account->work_began_cpu_ms = cpu_ms;
    }
    return now_ms < account->rests_until_ms;
}

uint64_t pacer_reshard_due_ms(const struct pacer *pacer)
{
    return pacer->reshard.rests_until_ms;
}

void pacer_note_freeze(struct pacer *pacer, uint64_t frozen_ms)
{
    const uint64_t percent = reshard_percent(pacer);
    pacer->reshard.rests_until_ms = max_u64(
        pacer->reshard.rests_until_ms, pacer->ctx->now_ms + frozen_ms * (100 - percent) / percent);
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
