/* Defines what each operation does to a register, and lets the linearizability search (search.c)
 * include UNKNOWN operations only when they are needed. A "step" is an operation in the search; an
 * "unsure" step has an unknown outcome.
 *
 * An UNKNOWN operation may take effect at any time after its invocation, or never, so trying it
 * like the others would double the search for each one. But consider a linearization with an
 * effective UNKNOWN operation u, and the steps from u up to the next change of the value. Only
 * steps whose result would be impossible without u need it. Moving u to just before the first such
 * step keeps the linearization valid: u has no end that real time could violate, the steps passed
 * over do not need it, and the value after those steps is the same. If there is no such step, u can
 * be left out. So it is enough to include UNKNOWN operations right before a step that is impossible
 * in the current state:
 * - A step that needs the value v includes a writer of v. If that writer is an UNKNOWN CAS from x,
 *   it needs x in turn, and so on. Values are unique, so only one such chain exists.
 * - A step that needs "absent" includes the EXPIRY of the current value if there is one, since no
 *   later step could use that EXPIRY. Otherwise it includes the earliest UNKNOWN DELETE (they
 *   differ only in their start), or a writer whose value has an EXPIRY, followed by that EXPIRY.
 * - An UNKNOWN ADD is a writer that needs "absent".
 * - A step that needs "present", or "anything but e", may include any writer or DELETE that fits.
 *   Writers whose value no other operation mentions are interchangeable, so only the earliest is
 *   tried. Each other writer, and each CAS from e, is a separate option.
 */
#include "base/check.h"
#include "sim/check/history/search.h"

enum need_kind {
    NEED_NOTHING,
    NEED_VALUE, /* The value is `value`, which may be VALUE_ABSENT. */
    NEED_OTHER  /* The value is anything but `value`. */
};

struct need {
    enum need_kind kind;
    uint32_t value;
};

static bool is_ok_reply(const struct step *step)
{
    return bytes_equal(step->op->of->result, bytes_of_text("1"));
}

/* Returns the state that a register operation needs. An unsure step needs the state in which it
 * takes effect. */
static struct need need_of(const struct step *step)
{
    const bool done = timed_op_is_unsure(step->op) || is_ok_reply(step);
    switch (step->op->of->kind) {
    case HISTORY_READ:
    case HISTORY_RANGE: return (struct need){NEED_VALUE, step->result};
    case HISTORY_CAS: return (struct need){done ? NEED_VALUE : NEED_OTHER, step->expected};
    case HISTORY_DELETE: return (struct need){done ? NEED_OTHER : NEED_VALUE, VALUE_ABSENT};
    case HISTORY_ADD: return (struct need){done ? NEED_VALUE : NEED_OTHER, VALUE_ABSENT};
    case HISTORY_EXPIRY: return (struct need){NEED_VALUE, step->expected};
    case HISTORY_WRITE:
    case HISTORY_APPEND:
    case HISTORY_PUSH:
    case HISTORY_INCR: return (struct need){NEED_NOTHING, VALUE_ABSENT};
    }
    return (struct need){NEED_NOTHING, VALUE_ABSENT};
}

static bool is_met(struct need need, uint32_t state)
{
    switch (need.kind) {
    case NEED_NOTHING: return true;
    case NEED_VALUE: return state == need.value;
    case NEED_OTHER: return state != need.value;
    }
    return false;
}

/* Computes the new contents after APPEND, PUSH or INCR, and the number in their reply. */
static bool extend(const struct search *search,
                   const struct step *step,
                   uint32_t state,
                   struct buf *out,
                   int64_t *out_answer)
{
    const struct bytes old = values_text(&search->values, state);
    const struct bytes argument = step->op->of->argument;
    int64_t delta = 0;
    switch (step->op->of->kind) {
    case HISTORY_APPEND:
        buf_append(out, old);
        buf_append(out, argument);
        *out_answer = (int64_t)buf_size(out);
        return true;
    case HISTORY_PUSH:
        buf_append(out, old);
        buf_append_text(out, state == VALUE_ABSENT ? "" : ",");
        *out_answer = 1 + (state == VALUE_ABSENT ? 0 : 1);
        for (size_t i = 0; i < old.size; i++) {
            *out_answer += old.data[i] == ',';
        }
        buf_append(out, argument);
        return true;
    case HISTORY_INCR:
        *out_answer = 0;
        if ((state != VALUE_ABSENT && !bytes_to_int64(old, out_answer)) ||
            !bytes_to_int64(argument, &delta) ||
            __builtin_add_overflow(*out_answer, delta, out_answer)) {
            return false;
        }
        buf_append_format(out, "%lld", (long long)*out_answer);
        return true;
    case HISTORY_READ:
    case HISTORY_WRITE:
    case HISTORY_CAS:
    case HISTORY_DELETE:
    case HISTORY_RANGE:
    case HISTORY_ADD:
    case HISTORY_EXPIRY: return false;
    }
    return false;
}

static bool apply_extension(struct search *search,
                            const struct step *step,
                            uint32_t state,
                            uint32_t *out_state)
{
    struct buf text = {0};
    int64_t answer = 0;
    int64_t answered = 0;
    bool fine = extend(search, step, state, &text, &answer);
    if (fine && timed_op_is_ok(step->op)) {
        fine = bytes_to_int64(step->op->of->result, &answered) && answered == answer;
    }
    if (fine) {
        *out_state = values_number(&search->values, buf_bytes(&text));
    }
    buf_deinit(&text);
    return fine;
}

bool step_apply(struct search *search, size_t step, uint32_t state, uint32_t *out_state)
{
    Q_CHECK(step < search->count);
    const struct step *s = &search->steps[step];
    if (!is_met(need_of(s), state)) {
        return false;
    }
    const bool done = timed_op_is_unsure(s->op) || is_ok_reply(s);
    switch (s->op->of->kind) {
    case HISTORY_READ:
    case HISTORY_RANGE: *out_state = state; return true;
    case HISTORY_WRITE: *out_state = s->argument; return true;
    case HISTORY_CAS:
    case HISTORY_ADD: *out_state = done ? s->argument : state; return true;
    case HISTORY_DELETE:
    case HISTORY_EXPIRY: *out_state = VALUE_ABSENT; return true;
    case HISTORY_APPEND:
    case HISTORY_PUSH:
    case HISTORY_INCR: return apply_extension(search, s, state, out_state);
    }
    return false;
}

/* The value a step leaves behind when it is effective; false for steps that leave none. */
static bool produces(const struct step *step, uint32_t *out_value)
{
    const bool done = timed_op_is_unsure(step->op) || is_ok_reply(step);
    switch (step->op->of->kind) {
    case HISTORY_WRITE: *out_value = step->argument; return true;
    case HISTORY_CAS:
    case HISTORY_ADD: *out_value = step->argument; return done;
    case HISTORY_DELETE:
    case HISTORY_EXPIRY: *out_value = VALUE_ABSENT; return done;
    case HISTORY_READ:
    case HISTORY_RANGE:
    case HISTORY_APPEND:
    case HISTORY_PUSH:
    case HISTORY_INCR: return false;
    }
    return false;
}

bool step_is_free(const struct search *search, size_t step, uint32_t state)
{
    const struct step *s = &search->steps[step];
    uint32_t value = VALUE_ABSENT;
    return timed_op_is_ok(s->op) && !produces(s, &value) && is_met(need_of(s), state);
}

void step_count(struct search *search, size_t step, bool done)
{
    Q_CHECK(search->lazy);
    const struct step *s = &search->steps[step];
    const uint32_t change = done ? UINT32_MAX : 1; /* Minus or plus one. */
    const struct need need = need_of(s);
    uint32_t value = VALUE_ABSENT;
    if (need.kind == NEED_VALUE && timed_op_is_ok(s->op)) {
        search->mentions[need.value].observers += change;
    }
    if (produces(s, &value)) {
        search->mentions[value].producers += change;
    }
}

bool value_may_go(const struct search *search, uint32_t value)
{
    Q_CHECK(search->lazy);
    const struct mentions *m = &search->mentions[value];
    return value == VALUE_ABSENT || m->observers == 0 || m->producers > 0;
}

/* The value an unsure step leaves behind. */
static uint32_t value_left(const struct step *step)
{
    const enum history_kind kind = step->op->of->kind;
    return kind == HISTORY_DELETE || kind == HISTORY_EXPIRY ? VALUE_ABSENT : step->argument;
}

static bool is_in_plan(const struct plan *plan, size_t step)
{
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->steps[i] == step) {
            return true;
        }
    }
    return false;
}

/* Whether an unsure step may be included now. */
static bool is_free(const struct search *search, size_t step, uint64_t deadline)
{
    const struct step *s = &search->steps[step];
    return !s->done && s->op->started < deadline;
}

/* Returns the `skip`-th available unsure step that writes `value` (not VALUE_ABSENT) and is not yet
 * in the plan. */
static size_t find_writer(const struct search *search,
                          uint32_t value,
                          uint64_t deadline,
                          size_t skip,
                          const struct plan *plan)
{
    for (size_t n = 0; n < search->unsure_count; n++) {
        const size_t i = search->unsure[n];
        if (is_free(search, i, deadline) && value_left(&search->steps[i]) == value &&
            !is_in_plan(plan, i)) {
            if (skip == 0) {
                return i;
            }
            skip--;
        }
    }
    return NONE;
}

static void put_in_order(struct plan *plan, size_t from)
{
    for (size_t i = from, j = plan->count; i + 1 < j; i++) {
        const size_t other = plan->steps[i];
        plan->steps[i] = plan->steps[--j];
        plan->steps[j] = other;
    }
}

/* Adds to the plan the chain of steps that makes `last` possible in `state`, last step first, and
 * then reverses the chain. A step that needs the key to be absent while it is present ends the
 * chain and sets *out_wants_absent. */
static bool complete_chain(const struct search *search,
                           size_t last,
                           uint32_t state,
                           uint64_t deadline,
                           struct plan *plan,
                           bool *out_wants_absent)
{
    const size_t from = plan->count;
    size_t at = last;
    *out_wants_absent = false;
    while (at != NONE) {
        plan->steps[plan->count++] = at;
        const struct need need = need_of(&search->steps[at]);
        /* An unsure DELETE needs no chain: on an absent key it has no effect. */
        if (need.kind != NEED_VALUE || is_met(need, state)) {
            break;
        }
        if (need.value == VALUE_ABSENT) {
            *out_wants_absent = true;
            break;
        }
        at = find_writer(search, need.value, deadline, 0, plan);
    }
    put_in_order(plan, from);
    return at != NONE;
}

/* Plans the `option`-th way from the value `state` to an absent key; see the top of the file. */
static bool plan_absence(const struct search *search,
                         uint32_t state,
                         uint64_t deadline,
                         size_t option,
                         struct plan *plan)
{
    size_t expiry = NONE;
    size_t removal = NONE;
    for (size_t n = 0; n < search->unsure_count; n++) {
        const size_t i = search->unsure[n];
        const struct step *s = &search->steps[i];
        const bool is_usable = is_free(search, i, deadline) && !is_in_plan(plan, i);
        if (is_usable && s->op->of->kind == HISTORY_EXPIRY && s->expected == state) {
            expiry = i;
        } else if (is_usable && s->op->of->kind == HISTORY_DELETE && removal == NONE) {
            removal = i;
        }
    }
    if (expiry != NONE || (removal != NONE && option == 0)) {
        plan->steps[plan->count++] = expiry != NONE ? expiry : removal;
        return option == 0;
    }
    option -= removal != NONE ? 1 : 0;
    const size_t from = plan->count;
    for (size_t n = 0; n < search->unsure_count; n++) {
        const size_t i = search->unsure[n];
        bool wants_absent = false;
        plan->count = from;
        if (search->steps[i].op->of->kind == HISTORY_EXPIRY && is_free(search, i, deadline) &&
            !is_in_plan(plan, i) &&
            complete_chain(search, i, state, deadline, plan, &wants_absent) && !wants_absent &&
            option-- == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the `option`-th available unsure step that alone changes `state` into something else. The
 * candidates are the first DELETE, the first writer whose value no operation mentions, each other
 * writer, and each CAS from `state`. */
static size_t find_other(const struct search *search,
                         uint32_t state,
                         uint64_t deadline,
                         size_t option)
{
    bool had_delete = state == VALUE_ABSENT;
    bool had_unobserved = false;
    for (size_t n = 0; n < search->unsure_count; n++) {
        const size_t i = search->unsure[n];
        const struct step *s = &search->steps[i];
        const enum history_kind kind = s->op->of->kind;
        if (!is_free(search, i, deadline) || value_left(s) == state ||
            ((kind == HISTORY_CAS || kind == HISTORY_EXPIRY) && s->expected != state) ||
            (kind == HISTORY_ADD && state != VALUE_ABSENT) ||
            (kind == HISTORY_DELETE && had_delete) ||
            (kind == HISTORY_WRITE && !s->observed && had_unobserved)) {
            continue;
        }
        had_delete = had_delete || kind == HISTORY_DELETE;
        had_unobserved = had_unobserved || (kind == HISTORY_WRITE && !s->observed);
        if (option == 0) {
            return i;
        }
        option--;
    }
    return NONE;
}

/* Moves the first `count` steps of the plan behind the others. */
static void rotate(struct plan *plan, size_t count)
{
    struct plan head = {.steps = plan->steps, .count = count};
    put_in_order(&head, 0);
    put_in_order(plan, count);
    put_in_order(plan, 0);
}

/* The chain in the plan needs an absent key: puts the `*option`-th way to remove the key before the
 * chain. If there are fewer ways, subtracts their number from *option and returns false. */
static bool precede_by_absence(const struct search *search,
                               uint32_t state,
                               uint64_t deadline,
                               size_t *option,
                               struct plan *plan)
{
    const size_t chain = plan->count;
    size_t way = 0;
    while (plan_absence(search, state, deadline, way, plan)) {
        if (way == *option) {
            rotate(plan, chain);
            return true;
        }
        way++;
        plan->count = chain;
    }
    *option -= way;
    return false;
}

/* Plans the `option`-th way to reach `value`, which is not VALUE_ABSENT. */
static bool plan_value(const struct search *search,
                       uint32_t value,
                       uint32_t state,
                       uint64_t deadline,
                       size_t option,
                       struct plan *plan)
{
    /* A chain that cannot be completed is no option, but the next writer may have one. */
    for (size_t skip = 0;; skip++) {
        plan->count = 0;
        const size_t last = find_writer(search, value, deadline, skip, plan);
        if (last == NONE) {
            return false;
        }
        bool wants_absent = false;
        if (!complete_chain(search, last, state, deadline, plan, &wants_absent)) {
            continue;
        }
        if (wants_absent) {
            if (precede_by_absence(search, state, deadline, &option, plan)) {
                return true;
            }
        } else if (option-- == 0) {
            return true;
        }
    }
}

bool plan_option(const struct search *search,
                 size_t step,
                 uint32_t state,
                 uint64_t deadline,
                 size_t option,
                 struct plan *out_plan)
{
    Q_CHECK(search->lazy);
    Q_CHECK(step < search->count);
    const struct need need = need_of(&search->steps[step]);
    out_plan->count = 0;
    if (is_met(need, state)) {
        return option == 0;
    }
    if (need.kind == NEED_OTHER) {
        const size_t found = find_other(search, state, deadline, option);
        out_plan->steps[0] = found;
        out_plan->count = 1;
        return found != NONE;
    }
    return need.value == VALUE_ABSENT
               ? plan_absence(search, state, deadline, option, out_plan)
               : plan_value(search, need.value, state, deadline, option, out_plan);
}
