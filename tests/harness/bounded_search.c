#include "harness/bounded_search.h"

#include "base/check.h"
#include "base/os/heap.h"

#include <stdio.h>
#include <string.h>

#define STEPS_MAX 1000

/* The part of a run between two disturbances. */
struct frame {
    void *saved;   /* Owned: the state before the next step. */
    unsigned next; /* The next disturbance to try there. */
    size_t step_count;
    uint64_t hashes[STEPS_MAX];
};

struct hash_set {
    uint64_t *slots; /* Owned; 0 = free. */
    size_t capacity;
    size_t count;
};

static uint64_t *slot_of(const struct hash_set *set, uint64_t hash)
{
    size_t at = hash & (set->capacity - 1);
    while (set->slots[at] != 0 && set->slots[at] != hash) {
        at = (at + 1) & (set->capacity - 1);
    }
    return &set->slots[at];
}

/* False if the set has it already. */
static bool add(struct hash_set *set, uint64_t hash)
{
    if (2 * set->count >= set->capacity) {
        const struct hash_set old = *set;
        set->capacity = old.capacity > 0 ? 2 * old.capacity : 1024;
        set->slots = heap_alloc(set->capacity * sizeof *set->slots);
        for (size_t i = 0; i < old.capacity; i++) {
            if (old.slots[i] != 0) {
                *slot_of(set, old.slots[i]) = old.slots[i];
            }
        }
        heap_free(old.slots);
    }
    uint64_t *slot = slot_of(set, hash);
    const bool is_new = *slot == 0;
    *slot = hash;
    set->count += is_new;
    return is_new;
}

/* Records the state after a step or a disturbance. False if the run need not go on. */
static bool visit(const struct search_model *model,
                  struct frame *frame,
                  unsigned depth,
                  struct hash_set *seen)
{
    uint64_t hash = model->hash();
    for (size_t i = 0; i < frame->step_count; i++) {
        if (frame->hashes[i] == hash) {
            if (!model->at_rest()) {
                return false;
            }
            hash = model->hash();
            break;
        }
    }
    Q_CHECK(frame->step_count < STEPS_MAX);
    frame->hashes[frame->step_count++] = hash;
    return add(seen, hash + depth * UINT64_C(0x9e3779b97f4a7c15));
}

static bool disturb_next(const struct search_model *model, struct frame *frame)
{
    while (frame->next < model->disturbance_count) {
        if (model->disturb(frame->next++)) {
            return true;
        }
    }
    return false;
}

static void print_run(const struct search_model *model, const struct frame *frames, unsigned depth)
{
    for (unsigned i = 0; i < depth; i++) {
        printf("# after %zu steps: ", frames[i].step_count - 1);
        model->print(frames[i].next - 1);
    }
    printf("# after %zu steps: %s\n", frames[depth].step_count - 1, *model->violation);
}

bool bounded_search(const struct search_model *model, unsigned disturbances_max)
{
    struct frame *frames = heap_alloc((disturbances_max + 1) * sizeof *frames);
    for (unsigned i = 0; i < disturbances_max; i++) {
        frames[i].saved = heap_alloc_raw(model->state_size);
    }
    struct hash_set seen = {0};
    unsigned depth = 0;
    for (;;) {
        const bool goes_on = visit(model, &frames[depth], depth, &seen);
        if (*model->violation != NULL || (!goes_on && depth == 0)) {
            break;
        }
        if (!goes_on) {
            memcpy(model->state, frames[--depth].saved, model->state_size);
        } else if (depth < disturbances_max) {
            memcpy(frames[depth].saved, model->state, model->state_size);
            frames[depth].next = 0;
        }
        if (depth < disturbances_max && disturb_next(model, &frames[depth])) {
            frames[++depth].step_count = 0;
        } else {
            model->step();
        }
    }
    if (*model->violation != NULL) {
        print_run(model, frames, depth);
    }
    printf("# %zu states with up to %u disturbances\n", seen.count, disturbances_max);
    for (unsigned i = 0; i < disturbances_max; i++) {
        heap_free(frames[i].saved);
    }
    heap_free(frames);
    heap_free(seen.slots);
    return *model->violation == NULL;
}
