/* Keeps the size of a B+tree's entries, for shards that count their live bytes
 * (db/machine/live_bytes.h). An entry's size is that of its cell in a leaf.
 *
 * Inner pages do not record sizes. So a tree has one size, which covers its first entries; the rest
 * are *unmeasured*. Every change adjusts both numbers, and tree_measure moves the boundary. A range
 * removal, which otherwise skips whole subtrees, reads the leaves of the smaller part: what it
 * removes or what stays. If that is too much for one command, it leaves entries unmeasured.
 */
#include "base/inline.h"
#include "base/min_max.h"
#include "db/collection/private.h"
#include "db/machine/trial.h"

/* What one range removal may read. A cross-shard transaction must fetch these leaves. */
#define REMOVAL_LEAVES_MAX       4096
#define REMOVAL_SIZE_MAX         ((size_t)4 * 1024 * 1024)
#define TRIAL_REMOVAL_LEAVES_MAX 64

/* A page on the way down. */
struct size_step {
    struct page *page;
    size_t index;     /* The next child. */
    struct value row; /* Exists if the page was read for the walk, which then owns both. */
};

/* Sums the sizes of the entries with the ranks [from, end). The walk loads no page into the tree,
 * so borrowed entries stay valid. */
struct size_walk {
    struct collection *collection;
    uint64_t from;
    uint64_t end;
    uint64_t rank; /* The rank at which the next page begins. */
    uint64_t bytes;
    bool has_missed; /* A trial run lacks a page. */
    size_t depth;
    struct size_step steps[PAGE_LEVELS_MAX];
};

static void leave_page(struct size_walk *walk)
{
    struct size_step *step = &walk->steps[--walk->depth];
    if (step->row.exists) {
        page_free(step->page);
        if (step->row.is_pinned) {
            engine_value_release(walk->collection->engine, &step->row.pinned);
        }
    }
}

static void enter_child(struct size_walk *walk, const struct page *parent, size_t index)
{
    struct collection *collection = walk->collection;
    const struct child *child = &parent->children[index];
    struct size_step *step = &walk->steps[walk->depth++];
    *step = (struct size_step){.page = child->page};
    if (step->page != NULL) {
        return;
    }
    struct overlay_mark unused = {0};
    const int err =
        collection_read_row(collection, page_child_number(parent, index), &step->row, &unused);
    step->page = step->row.exists ? page_read(step->row.contents) : NULL;
    if (step->page != NULL && step->page->level + 1 == parent->level &&
        step->page->entries == child->count) {
        if (collection->machine != NULL &&
            !slice_spend(&collection->machine->slice, slice_cost_of_row(step->page->bytes.size))) {
            collection->err = SLICE_INTERRUPTED;
        }
        return;
    }
    const bool is_lost = err == Q_OK && !step->row.exists;
    leave_page(walk);
    /* A page that `quorate recover` could not salvage counts as empty. Failing would stop every
     * replica, at an entry that no client has asked for. */
    if (is_lost || trial_looks_ahead(collection->engine, err)) {
        walk->has_missed |= !is_lost;
        walk->rank += child->count;
    } else {
        collection->err = err != Q_OK ? err : Q_ECORRUPT;
    }
}

static void add_leaf(struct size_walk *walk, const struct page *leaf, struct leaf_budget *budget)
{
    const uint64_t first = max_u64(walk->from, walk->rank) - walk->rank;
    const uint64_t end = min_u64(walk->end - walk->rank, leaf->count);
    walk->bytes += leaf->starts[end] - leaf->starts[first];
    walk->rank += end;
    budget->bytes -= min_u64(budget->bytes, leaf->bytes.size);
}

/* Returns the rank up to which *out_bytes covers the entries [from, end): `end`, unless the budget
 * was spent or the collection got an error. The range must not be empty. */
static uint64_t sum_entries(
    struct tree *tree, uint64_t from, uint64_t end, struct leaf_budget *budget, uint64_t *out_bytes)
{
    struct size_walk walk;
    memset(&walk, 0, offsetof(struct size_walk, steps));
    walk.collection = tree->collection;
    walk.from = from;
    walk.end = end;
    walk.steps[walk.depth++] = (struct size_step){.page = tree->root};
    while (walk.depth > 0) {
        struct size_step *step = &walk.steps[walk.depth - 1];
        const struct page *page = step->page;
        if (page->level == 0) {
            add_leaf(&walk, page, budget);
            leave_page(&walk);
        } else if (step->index == page->count || walk.rank >= end || leaf_budget_is_spent(budget) ||
                   walk.collection->err != Q_OK) {
            leave_page(&walk);
        } else if (walk.rank + page->children[step->index].count <= from) {
            walk.rank += page->children[step->index++].count;
        } else {
            budget->leaves -= page->level == 1;
            enter_child(&walk, page, step->index++);
        }
    }
    if (walk.has_missed && walk.collection->err == Q_OK) {
        walk.collection->err = Q_EAGAIN;
    }
    *out_bytes = walk.bytes;
    return max_u64(from, min_u64(walk.rank, end));
}

static struct leaf_budget removal_budget(const struct tree *tree)
{
    const struct collection *collection = tree->collection;
    const size_t leaves =
        collection->engine->trial != NULL ? TRIAL_REMOVAL_LEAVES_MAX : REMOVAL_LEAVES_MAX;
    return (struct leaf_budget){machine_step_limit(collection->machine, leaves), REMOVAL_SIZE_MAX};
}

static uint64_t measured_count(const struct tree *tree)
{
    return tree->count - tree->unmeasured;
}

static bool is_measured_at(const struct tree *tree, const struct path *path)
{
    return tree->unmeasured == 0 || path_rank(path) < measured_count(tree);
}

Q_NOINLINE void tree_size_insert(struct tree *tree, const struct path *path, size_t size)
{
    if (is_measured_at(tree, path)) {
        tree->bytes += size;
    } else {
        tree->unmeasured++;
    }
}

Q_NOINLINE void tree_size_replace(struct tree *tree, const struct path *path, size_t size)
{
    const struct step *last = &path->steps[path->depth - 1];
    if (is_measured_at(tree, path)) {
        tree->bytes += size;
        tree->bytes -= last->page->starts[last->index + 1] - last->page->starts[last->index];
    } else if (size == 0) {
        tree->unmeasured--;
    }
}

Q_NOINLINE bool tree_size_remove(struct tree *tree, uint64_t from, uint64_t end)
{
    const uint64_t measured = measured_count(tree);
    const uint64_t measured_end = min_u64(end, measured);
    if (from >= measured) {
        tree->unmeasured -= end - from;
        return false;
    }
    const uint64_t left = tree->count - (end - from);
    const bool is_most = measured_end - from > left;
    struct leaf_budget budget = removal_budget(tree);
    uint64_t bytes = 0;
    if (!is_most && sum_entries(tree, from, measured_end, &budget, &bytes) == measured_end) {
        tree->bytes -= bytes;
        tree->unmeasured -= end - measured_end;
        return false;
    }
    tree->bytes = 0;
    tree->unmeasured = left;
    return is_most;
}

Q_NOINLINE void tree_size_rest(struct tree *tree)
{
    struct leaf_budget budget = removal_budget(tree);
    tree_measure(tree, &budget);
}

void tree_measure(struct tree *tree, struct leaf_budget *budget)
{
    if (tree->unmeasured == 0 || tree->collection->err != Q_OK) {
        return;
    }
    uint64_t bytes = 0;
    tree->unmeasured =
        tree->count - sum_entries(tree, measured_count(tree), tree->count, budget, &bytes);
    tree->bytes += bytes;
}
