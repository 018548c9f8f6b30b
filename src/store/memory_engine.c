/* The in-memory engine: a persistent treap (shared nodes are copied before a change).
 *
 * Every batch makes a new root that shares almost all nodes with the one before, so a snapshot, an
 * iterator and each step of the undo journal are one counted reference. A node's priority is the
 * hash of its key: the same contents always have the same shape, whatever the history.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap_array.h"
#include "store/engine.h"

/* A key with its value, shared by all copies of a node. */
struct pair {
    size_t references;
    uint64_t priority;
    size_t key_size;
    size_t value_size;
    uint8_t data[]; /* Key, then value. */
};

struct tree {
    size_t references;
    struct pair *pair;
    struct tree *left;
    struct tree *right;
    struct tree *next_dead; /* Used while a tree is taken apart. */
};

struct memory {
    struct engine engine; /* First, so that a struct engine is a struct memory. */
    struct tree *now;
    struct tree *persisted;
    struct tree **journal; /* Owned. The state after each batch since the last flush. */
    size_t journal_count;
    size_t journal_capacity;
};

struct engine_snapshot {
    struct tree *root;
};

struct engine_iterator {
    struct tree *root;
    const struct tree *at; /* NULL before the first key and after the last. */
    /* Owned. A stack of the nodes to visit, each followed by its right subtree. */
    const struct tree **pending;
    size_t pending_count;
    size_t pending_capacity;
    size_t to_size;
    uint8_t to[];
};

static struct bytes key_of(const struct pair *pair)
{
    return bytes_of(pair->data, pair->key_size);
}

static struct pair *pair_new(struct bytes key, struct bytes value)
{
    struct pair *pair = heap_alloc_raw(sizeof *pair + key.size + value.size);
    *pair = (struct pair){.references = 1,
                          .priority = hash_bytes(key),
                          .key_size = key.size,
                          .value_size = value.size};
    if (key.size > 0) {
        memcpy(pair->data, key.data, key.size);
    }
    if (value.size > 0) {
        memcpy(pair->data + key.size, value.data, value.size);
    }
    return pair;
}

static void pair_unref(struct pair *pair)
{
    if (pair != NULL && --pair->references == 0) {
        heap_free(pair);
    }
}

static struct tree *tree_ref(struct tree *tree)
{
    if (tree != NULL) {
        tree->references++;
    }
    return tree;
}

/* Drops a reference. Frees dead nodes through a list instead of recursion, because a tree's depth
 * has no hard limit. */
static void tree_unref(struct tree *tree)
{
    if (tree == NULL || --tree->references > 0) {
        return;
    }
    tree->next_dead = NULL;
    struct tree *dead = tree;
    while (dead != NULL) {
        struct tree *gone = dead;
        dead = gone->next_dead;
        struct tree *children[2] = {gone->left, gone->right};
        for (size_t i = 0; i < 2; i++) {
            if (children[i] != NULL && --children[i]->references == 0) {
                children[i]->next_dead = dead;
                dead = children[i];
            }
        }
        pair_unref(gone->pair);
        heap_free(gone);
    }
}

/* A node with one reference and no children. Takes over a reference to `pair`. */
static struct tree *tree_new(struct pair *pair)
{
    struct tree *tree = heap_alloc_raw(sizeof *tree);
    *tree = (struct tree){.references = 1, .pair = pair};
    return tree;
}

/* A node like `tree` with one reference and no children yet. */
static struct tree *tree_copy(const struct tree *tree)
{
    tree->pair->references++;
    return tree_new(tree->pair);
}

/* Makes two new trees: one of the keys below `key`, and one of the others. `tree` is unchanged. */
static void tree_split(struct tree *tree,
                       struct bytes key,
                       struct tree **out_below,
                       struct tree **out_others)
{
    struct tree **below = out_below;
    struct tree **others = out_others;
    while (tree != NULL) {
        struct tree *copy = tree_copy(tree);
        if (bytes_compare(key_of(tree->pair), key) < 0) {
            copy->left = tree_ref(tree->left);
            *below = copy;
            below = &copy->right;
            tree = tree->right;
        } else {
            copy->right = tree_ref(tree->right);
            *others = copy;
            others = &copy->left;
            tree = tree->left;
        }
    }
    *below = NULL;
    *others = NULL;
}

/* Is `a` above `b` in the heap order? Keys break ties, so that the shape depends on nothing else.
 */
static bool is_above(const struct pair *a, const struct pair *b)
{
    if (a->priority != b->priority) {
        return a->priority > b->priority;
    }
    return bytes_compare(key_of(a), key_of(b)) < 0;
}

/* Returns a new tree with the keys of `a` and `b`, which are unchanged. Every key of `a` must be
 * below every key of `b`. */
static struct tree *tree_join(struct tree *a, struct tree *b)
{
    struct tree *root = NULL;
    struct tree **hook = &root;
    while (a != NULL && b != NULL) {
        if (is_above(a->pair, b->pair)) {
            struct tree *copy = tree_copy(a);
            copy->left = tree_ref(a->left);
            *hook = copy;
            hook = &copy->right;
            a = a->right;
        } else {
            struct tree *copy = tree_copy(b);
            copy->right = tree_ref(b->right);
            *hook = copy;
            hook = &copy->left;
            b = b->left;
        }
    }
    *hook = tree_ref(a != NULL ? a : b);
    return root;
}

/* NULL when the key is not there. */
static struct pair *tree_find(const struct tree *tree, struct bytes key)
{
    while (tree != NULL) {
        const int order = bytes_compare(key, key_of(tree->pair));
        if (order == 0) {
            return tree->pair;
        }
        tree = order < 0 ? tree->left : tree->right;
    }
    return NULL;
}

/* Makes `*link` the only reference to its node, which may then be changed in place. */
static struct tree *tree_unshare(struct tree **link)
{
    struct tree *tree = *link;
    if (tree->references > 1) {
        *link = tree_copy(tree);
        (*link)->left = tree_ref(tree->left);
        (*link)->right = tree_ref(tree->right);
        tree->references--;
    }
    return *link;
}

/* Takes over `pair`. */
static void tree_put(struct tree **root, struct pair *pair)
{
    struct tree **link = root;
    while (*link != NULL && !is_above(pair, (*link)->pair)) {
        struct tree *tree = tree_unshare(link);
        const int order = bytes_compare(key_of(pair), key_of(tree->pair));
        if (order == 0) {
            pair_unref(tree->pair);
            tree->pair = pair;
            return;
        }
        link = order < 0 ? &tree->left : &tree->right;
    }
    struct tree *added = tree_new(pair);
    tree_split(*link, key_of(pair), &added->left, &added->right);
    tree_unref(*link);
    *link = added;
}

static void tree_delete(struct tree **root, struct bytes key)
{
    const struct pair *pair = tree_find(*root, key);
    if (pair == NULL) {
        return;
    }
    struct tree **link = root;
    while ((*link)->pair != pair) {
        struct tree *tree = tree_unshare(link);
        link = bytes_compare(key, key_of(tree->pair)) < 0 ? &tree->left : &tree->right;
    }
    struct tree *gone = *link;
    *link = tree_join(gone->left, gone->right);
    tree_unref(gone);
}

static void tree_delete_range(struct tree **root, struct bytes from, struct bytes to)
{
    struct tree *below = NULL;
    struct tree *others = NULL;
    struct tree *inside = NULL;
    struct tree *above = NULL;
    tree_split(*root, from, &below, &others);
    tree_split(others, to, &inside, &above);
    tree_unref(*root);
    *root = tree_join(below, above);
    tree_unref(below);
    tree_unref(others);
    tree_unref(inside);
    tree_unref(above);
}

static struct memory *memory_of(struct engine *engine)
{
    return (struct memory *)(void *)engine;
}

static int get_from(const struct tree *root, struct bytes key, struct engine_value *out_value)
{
    struct pair *pair = tree_find(root, key);
    if (pair == NULL) {
        return Q_ENOTFOUND;
    }
    pair->references++;
    *out_value = (struct engine_value){
        .bytes = bytes_of(pair->data + pair->key_size, pair->value_size), .pin = pair};
    return Q_OK;
}

static int memory_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    return get_from(memory_of(engine)->now, key, out_value);
}

static int memory_get_at(struct engine *engine,
                         struct engine_snapshot *snapshot,
                         struct bytes key,
                         struct engine_value *out_value)
{
    (void)engine;
    return get_from(snapshot->root, key, out_value);
}

static int memory_get_persisted(struct engine *engine,
                                struct bytes key,
                                struct engine_value *out_value)
{
    return get_from(memory_of(engine)->persisted, key, out_value);
}

static void memory_value_release(struct engine_value *value)
{
    pair_unref(value->pin);
    *value = (struct engine_value){.pin = NULL};
}

static int memory_write(struct engine *engine,
                        const struct engine_operation *operations,
                        size_t count)
{
    struct memory *memory = memory_of(engine);
    struct tree *root = memory->now;
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation *o = &operations[i];
        switch (o->kind) {
        case ENGINE_PUT: tree_put(&root, pair_new(o->key, o->value)); break;
        case ENGINE_DELETE: tree_delete(&root, o->key); break;
        case ENGINE_DELETE_RANGE:
            if (bytes_compare(o->key, o->value) < 0) {
                tree_delete_range(&root, o->key, o->value);
            }
            break;
        }
    }
    memory->now = root;
    ARRAY_RESERVE(memory->journal, memory->journal_count, memory->journal_capacity, 64);
    memory->journal[memory->journal_count++] = tree_ref(root);
    return Q_OK;
}

static void clear_journal(struct memory *memory)
{
    for (size_t i = 0; i < memory->journal_count; i++) {
        tree_unref(memory->journal[i]);
    }
    memory->journal_count = 0;
}

static int memory_flush(struct engine *engine, bool wait)
{
    (void)wait; /* Done at once either way: the simulator chooses when a flush happens. */
    struct memory *memory = memory_of(engine);
    clear_journal(memory);
    tree_unref(memory->persisted);
    memory->persisted = tree_ref(memory->now);
    return Q_OK;
}

static struct engine_snapshot *memory_snapshot_new(struct engine *engine)
{
    struct engine_snapshot *snapshot = heap_alloc(sizeof *snapshot);
    snapshot->root = tree_ref(memory_of(engine)->now);
    return snapshot;
}

static void memory_snapshot_free(struct engine *engine, struct engine_snapshot *snapshot)
{
    (void)engine;
    if (snapshot != NULL) {
        tree_unref(snapshot->root);
        heap_free(snapshot);
    }
}

static void iterator_push(struct engine_iterator *iterator, const struct tree *tree)
{
    ARRAY_RESERVE(iterator->pending, iterator->pending_count, iterator->pending_capacity, 16);
    iterator->pending[iterator->pending_count++] = tree;
    __builtin_prefetch(tree->pair);
    __builtin_prefetch(tree->right);
}

static struct engine_iterator *memory_iterator_new(struct engine *engine,
                                                   struct engine_snapshot *snapshot,
                                                   struct bytes from,
                                                   struct bytes to)
{
    struct engine_iterator *iterator = heap_alloc(sizeof *iterator + to.size);
    iterator->root = tree_ref(snapshot != NULL ? snapshot->root : memory_of(engine)->now);
    iterator->to_size = to.size;
    if (to.size > 0) {
        memcpy(iterator->to, to.data, to.size);
    }
    const struct tree *tree = iterator->root;
    while (tree != NULL) {
        if (bytes_compare(key_of(tree->pair), from) >= 0) {
            iterator_push(iterator, tree);
            tree = tree->left;
        } else {
            tree = tree->right;
        }
    }
    return iterator;
}

static bool memory_iterator_next(struct engine_iterator *iterator)
{
    const struct tree *tree = iterator->at != NULL ? iterator->at->right : NULL;
    for (; tree != NULL; tree = tree->left) {
        iterator_push(iterator, tree);
    }
    iterator->at = NULL;
    if (iterator->pending_count == 0) {
        return false;
    }
    const struct tree *next = iterator->pending[iterator->pending_count - 1];
    const struct bytes to = bytes_of(iterator->to, iterator->to_size);
    if (to.size > 0 && bytes_compare(key_of(next->pair), to) >= 0) {
        return false;
    }
    iterator->pending_count--;
    iterator->at = next;
    return true;
}

static struct bytes memory_iterator_key(const struct engine_iterator *iterator)
{
    Q_CHECK(iterator->at != NULL);
    return key_of(iterator->at->pair);
}

static struct bytes memory_iterator_value(const struct engine_iterator *iterator)
{
    Q_CHECK(iterator->at != NULL);
    const struct pair *pair = iterator->at->pair;
    return bytes_of(pair->data + pair->key_size, pair->value_size);
}

static int memory_iterator_error(const struct engine_iterator *iterator)
{
    (void)iterator;
    return Q_OK;
}

static void memory_iterator_free(struct engine_iterator *iterator)
{
    if (iterator != NULL) {
        tree_unref(iterator->root);
        heap_free(iterator->pending);
        heap_free(iterator);
    }
}

static const char *memory_error_text(const struct engine *engine)
{
    (void)engine;
    return ""; /* Nothing fails here. */
}

static void memory_close(struct engine *engine)
{
    if (engine != NULL) {
        struct memory *memory = memory_of(engine);
        clear_journal(memory);
        heap_free(memory->journal);
        tree_unref(memory->now);
        tree_unref(memory->persisted);
        heap_free(memory);
    }
}

struct engine *memory_engine_new(void)
{
    static const struct engine_ops ops = {
        .get = memory_get,
        .value_release = memory_value_release,
        .write = memory_write,
        .get_persisted = memory_get_persisted,
        .flush = memory_flush,
        .snapshot_new = memory_snapshot_new,
        .snapshot_free = memory_snapshot_free,
        .get_at = memory_get_at,
        .iterator_new = memory_iterator_new,
        .iterator_next = memory_iterator_next,
        .iterator_key = memory_iterator_key,
        .iterator_value = memory_iterator_value,
        .iterator_error = memory_iterator_error,
        .iterator_free = memory_iterator_free,
        .error_text = memory_error_text,
        .close = memory_close,
    };
    struct memory *memory = heap_alloc(sizeof *memory);
    memory->engine.ops = &ops;
    return &memory->engine;
}

void memory_engine_crash(struct engine *engine, size_t keep)
{
    struct memory *memory = memory_of(engine);
    if (keep > memory->journal_count) {
        keep = memory->journal_count;
    }
    struct tree *left = tree_ref(keep == 0 ? memory->persisted : memory->journal[keep - 1]);
    clear_journal(memory);
    tree_unref(memory->persisted);
    tree_unref(memory->now);
    memory->persisted = left;
    memory->now = tree_ref(left);
}

struct engine *memory_engine_branch(const struct engine *engine)
{
    const struct memory *from = (const struct memory *)(const void *)engine;
    struct engine *branch = memory_engine_new();
    memory_of(branch)->now = tree_ref(from->now);
    memory_of(branch)->persisted = tree_ref(from->now);
    return branch;
}

size_t memory_engine_unflushed(const struct engine *engine)
{
    return ((const struct memory *)(const void *)engine)->journal_count;
}
