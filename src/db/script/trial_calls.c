/* Runs the commands of a script in a trial run, in which keys and pages may be missing and are to
 * be found for fetching (db/machine/trial.h).
 *
 * After a miss the script runs on a state that never existed, so it gets few steps. A loop over
 * keys or fields often fails at a nil, and would then find only one missing key in each run. So a
 * command that has missed gets a *guessed* reply: that of an earlier command of its kind.
 */
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/trial.h"
#include "db/script/calls.h"

/* After its first miss, a script may take as many steps as before it, plus STEPS_AFTER_MISS, plus
 * STEPS_PER_WANT for each new miss. */
#define STEPS_AFTER_MISS 50000
#define STEPS_PER_WANT   2000

/* A script that follows pointers goes in a circle on guessed replies. It ends after this many
 * guesses in a row that have missed nothing new. */
#define IDLE_GUESSES_MAX 32

#define SAMPLE_SLOTS    64
#define SAMPLE_SIZE_MAX ((size_t)64 * 1024)

struct reply_sample {
    uint64_t kind;
    struct buf reply;
};

struct reply_samples {
    /* `loose` is keyed by the command and its number of arguments, and `exact` also by its second
     * argument, such as a field. */
    struct reply_sample loose[SAMPLE_SLOTS];
    struct reply_sample exact[SAMPLE_SLOTS];
    size_t idle_count;
};

void reply_samples_free(struct reply_samples *samples)
{
    for (size_t i = 0; i < SAMPLE_SLOTS; i++) {
        buf_deinit(&samples->loose[i].reply);
        buf_deinit(&samples->exact[i].reply);
    }
    heap_free(samples);
}

static uint64_t loose_kind(const struct parse *parse)
{
    return (uint64_t)parse->arg_count * 1021 + parse->command->id;
}

static uint64_t exact_kind(const struct parse *parse)
{
    return parse->arg_count > 2 ? hash_bytes_seeded(parse->args[2], loose_kind(parse))
                                : loose_kind(parse);
}

static void remember_reply(struct reply_sample slots[SAMPLE_SLOTS],
                           uint64_t kind,
                           struct bytes reply)
{
    struct reply_sample *sample = &slots[kind % SAMPLE_SLOTS];
    sample->kind = kind;
    buf_clear(&sample->reply);
    buf_append(&sample->reply, reply);
}

static void take_sample(struct calls *calls, const struct parse *parse)
{
    const struct bytes reply = buf_bytes(&calls->reply);
    if (reply.size > SAMPLE_SIZE_MAX) {
        return;
    }
    if (calls->samples == NULL) {
        calls->samples = heap_alloc(sizeof *calls->samples);
    }
    remember_reply(calls->samples->loose, loose_kind(parse), reply);
    if (reply.size <= SAMPLE_SIZE_MAX / SAMPLE_SLOTS) {
        remember_reply(calls->samples->exact, exact_kind(parse), reply);
    }
}

static bool recall_reply(const struct reply_sample slots[SAMPLE_SLOTS],
                         uint64_t kind,
                         struct buf *reply)
{
    const struct reply_sample *sample = &slots[kind % SAMPLE_SLOTS];
    if (sample->kind != kind || buf_size(&sample->reply) == 0) {
        return false;
    }
    Q_MARK(REPLY_GUESSED);
    buf_clear(reply);
    buf_append(reply, buf_bytes(&sample->reply));
    return true;
}

static bool guess_reply(struct calls *calls, const struct parse *parse)
{
    return calls->samples != NULL &&
           (recall_reply(calls->samples->exact, exact_kind(parse), &calls->reply) ||
            recall_reply(calls->samples->loose, loose_kind(parse), &calls->reply));
}

void calls_limit_trial(struct calls *calls)
{
    const struct trial *trial = calls->evaluation->machine->engine->trial;
    struct script_usage *usage = &calls->evaluation->usage;
    if (usage->steps_max == 0) {
        usage->steps_max = 2 * usage->steps + STEPS_AFTER_MISS;
    }
    if (trial->want_count > trial->want_count_max) {
        usage->steps_max = 1;
    }
}

bool calls_operate_on_trial(struct calls *calls, const struct parse *parse)
{
    const struct engine *engine = calls->evaluation->machine->engine;
    const struct trial *trial = engine->trial;
    const size_t miss_count = trial->miss_count;
    const size_t want_count = trial->want_count;
    bool goes_on = calls_operate(calls, parse->request, &calls->reply);
    if (trial->miss_count == miss_count) {
        if (goes_on && trial->is_rerun) {
            take_sample(calls, parse);
        }
        return goes_on;
    }
    const bool may_guess = goes_on ? trial->guesses_keys : trial_looks_ahead(engine, calls->err);
    if (may_guess && guess_reply(calls, parse)) {
        calls->err = Q_OK;
        size_t *idle_count = &calls->samples->idle_count;
        *idle_count = trial->want_count == want_count ? *idle_count + 1 : 0;
        goes_on = *idle_count < IDLE_GUESSES_MAX;
    }
    calls_limit_trial(calls);
    if (trial->want_count <= trial->want_count_max) {
        calls->evaluation->usage.steps_max += STEPS_PER_WANT * (trial->want_count - want_count);
    }
    return goes_on;
}
