/* Changes a B+tree in memory: insertions with splits, removals with merges.
 *
 * No page is empty. A page below a quarter of the size limits is underfull, and is merged with a
 * neighbour if both fit in one page; items are not redistributed. A removal within one leaf looks
 * for merges only if that leaf is underfull.
 */
#include "base/check.h"
#include "base/err.h"
#include "db/collection/private.h"

/* Items per page when a test sets machine.purge_max, so that tests reach deep trees. */
#define TEST_ITEMS_MAX 4

static size_t items_max(const struct tree *tree)
{
    return tree->collection->machine->purge_max > 0 ? TEST_ITEMS_MAX : PAGE_ITEMS_MAX;
}

/* Prepares a change; returns false after an error. From here on the leaf that was read last stays
 * loaded. */
static bool begin_change(struct tree *tree)
{
    tree->leaf = NULL;
    tree->passing = NULL;
    tree->collection->changes++;
    if (tree->collection->meter != NULL) {
        collection_trim(tree->collection);
    }
    return collection_spend(tree->collection, SLICE_COST_LOOKUP);
}

/* Updates the counts along the path after its last page has gained entries (lost, if negative). */
static void note_change(struct tree *tree, const struct path *path, int64_t gained)
{
    tree->collection->edits++;
    tree->count += (uint64_t)gained;
    for (size_t i = 0; i + 1 < path->depth; i++) {
        path->steps[i].page->children[path->steps[i].index].count += (uint64_t)gained;
    }
}

/* ---- growing ---- */

/* Inserts `child` after the child at `step`. Its separator is a shortest key above `left` and not
 * above `right`: the lowest such key if `lowest`, else the highest. In a tree that is ordered by
 * position all keys are empty. */
static void insert_between(
    struct step step, struct child child, struct bytes left, struct bytes right, bool lowest)
{
    size_t same = 0;
    while (same < left.size && same < right.size && left.data[same] == right.data[same]) {
        same++;
    }
    const bool differs = same < right.size;
    uint8_t *key = page_insert_child(step.page, step.index + 1,
                                     bytes_of(right.data, differs ? same + 1 : same), child);
    if (lowest && differs) {
        key[same] = same < left.size ? (uint8_t)(left.data[same] + 1) : 0;
    }
}

static bool is_overfull(const struct tree *tree, const struct page *page)
{
    return page->count > items_max(tree) || !page_has_room(page, 0);
}

static size_t half_min(const struct page *page)
{
    return page->level == 0 ? 1 : 2;
}

static size_t split_point(const struct page *page)
{
    const size_t total = page_weight(page);
    size_t left = 0;
    size_t at = 0;
    for (; at < page->count - half_min(page); at++) {
        const size_t weight = page_item_weight(page, at);
        if (at >= half_min(page) && 2 * left + weight >= total) {
            break;
        }
        left += weight;
    }
    return at;
}

static void split_in_two(struct tree *tree, struct page *parent, size_t index)
{
    struct page *left = parent->children[index].page;
    struct page *right = collection_new_page(tree->collection, left->level);
    const size_t at = split_point(left);
    page_append(right, left, at, bytes_of(NULL, 0));
    const struct child child = {right, page_entries(right)};
    if (left->level == 0) {
        insert_between((struct step){parent, index}, child, page_key(left, at - 1),
                       page_key(left, at), false);
    } else {
        (void)page_insert_child(parent, index + 1, page_key(left, at), child);
    }
    collection_charge(tree->collection, page_key(parent, index + 1).size);
    page_remove(left, at, right->count);
    parent->children[index].count -= child.count;
}

/* Splits an overfull child into as many pages as needed. Returns false if it was not split. */
static bool split_child(struct tree *tree, struct page *parent, size_t index)
{
    const size_t before = parent->count;
    for (size_t i = index; i <= index + parent->count - before;) {
        const struct page *page = parent->children[i].page;
        if (page->count >= 2 * half_min(page) && is_overfull(tree, page)) {
            split_in_two(tree, parent, i);
        } else {
            i++;
        }
    }
    return parent->count > before;
}

/* Splits overfull pages from the end of the path upwards, after the last page has grown. */
static void split_upwards(struct tree *tree, const struct path *path)
{
    for (size_t i = path->depth - 1; i > 0; i--) {
        if (!split_child(tree, path->steps[i - 1].page, path->steps[i - 1].index)) {
            return;
        }
    }
    /* An overfull root moves down even if it cannot be split, so that the key's row stays small. */
    while (is_overfull(tree, tree->root)) {
        Q_CHECK(tree->root->level + 1 < PAGE_LEVELS_MAX);
        const struct child child = {tree->root, tree->count};
        tree->root = collection_new_page(tree->collection, (uint8_t)(child.page->level + 1));
        (void)page_insert_child(tree->root, 0, bytes_of(NULL, 0), child);
        (void)split_child(tree, tree->root, 0);
    }
}

/* An entry at either end of a full leaf begins a new leaf. So sequential insertions fill their
 * pages, and a large neighbour is not written again. The path then ends at the parent. */
static void begin_leaf(struct tree *tree, struct path *path, struct bytes key, struct bytes value)
{
    const struct step full = path->steps[--path->depth];
    const struct step parent = path->steps[path->depth - 1];
    const struct child child = {collection_new_page(tree->collection, 0), 1};
    page_insert(child.page, 0, key, value);
    if (full.index > 0) {
        insert_between(parent, child, page_key(full.page, full.index - 1), key, true);
        collection_charge(tree->collection, page_key(parent.page, parent.index + 1).size);
        return;
    }
    /* The new leaf takes the full leaf's position in the parent, and the full leaf is reinserted
     * after it. */
    insert_between(parent, parent.page->children[parent.index], key, page_key(full.page, 0), false);
    parent.page->children[parent.index] = child;
    collection_charge(tree->collection, page_key(parent.page, parent.index + 1).size);
}

static void insert_entry(struct tree *tree, struct path *path, struct bytes key, struct bytes value)
{
    const struct step *last = &path->steps[path->depth - 1];
    struct page *leaf = last->page;
    if (tree->collection->keeps_sizes) {
        tree_size_insert(tree, path, page_entry_size(key, value));
    }
    if (path->depth > 1 && (last->index == 0 || last->index == leaf->count) &&
        (leaf->count >= items_max(tree) || !page_has_room(leaf, entry_weight(key, value)))) {
        begin_leaf(tree, path, key, value);
    } else {
        page_insert(leaf, last->index, key, value);
    }
    collection_charge(tree->collection, entry_weight(key, value));
    note_change(tree, path, 1);
    split_upwards(tree, path);
}

static bool begin_insertion(struct tree *tree)
{
    if (begin_change(tree) && tree->root == NULL) {
        tree->root = collection_new_page(tree->collection, 0);
    }
    return tree->collection->err == Q_OK;
}

/* ---- shrinking ---- */

static void free_page(struct tree *tree, uint8_t level, uint64_t number)
{
    if (number != 0) {
        buf_append_uint(&tree->collection->freed, page_reference(level, number), 8);
    }
}

/* Frees a child and all below it. The row of a loaded page may be out of date, so its children are
 * listed here, and it is deleted like a leaf. */
static void free_subtree(struct tree *tree, struct page *parent, size_t index)
{
    struct step steps[PAGE_LEVELS_MAX] = {{parent, index}};
    size_t depth = 1;
    do {
        struct step *step = &steps[depth - 1];
        if (step->index == step->page->count) {
            depth--;
            continue;
        }
        struct page *child = step->page->children[step->index].page;
        free_page(tree, child != NULL ? 0 : (uint8_t)(step->page->level - 1),
                  page_child_number(step->page, step->index));
        step->index++;
        if (child != NULL && child->level > 0) {
            steps[depth++] = (struct step){child, 0};
        }
    } while (depth > 1);
}

/* Removes up to `most` entries, by removing items of the page where the path ends. Returns how many
 * entries were removed. */
static uint64_t remove_items(struct tree *tree, const struct path *path, uint64_t most)
{
    const struct step *last = &path->steps[path->depth - 1];
    struct page *page = last->page;
    uint64_t removed = 0;
    size_t end = last->index;
    for (; end < page->count; end++) {
        const uint64_t entries = page->level == 0 ? 1 : page->children[end].count;
        if (entries > most - removed) {
            break;
        }
        removed += entries;
        if (page->level > 0) {
            free_subtree(tree, page, end);
        }
    }
    page_remove(page, last->index, end - last->index);
    note_change(tree, path, -(int64_t)removed);
    return removed;
}

/* Merges child `index + 1` into child `index`, if it fits. */
static bool merge_children(struct tree *tree, struct page *parent, size_t index)
{
    if (index + 1 >= parent->count) {
        return false;
    }
    struct page *left = collection_child(tree->collection, parent, index);
    struct page *right = collection_child(tree->collection, parent, index + 1);
    if (left == NULL || right == NULL) {
        return false;
    }
    const struct bytes key = page_key(parent, index + 1);
    if (left->count + right->count > items_max(tree) ||
        !page_has_room(left, page_weight(right) + (left->level > 0 ? key.size : 0))) {
        return false;
    }
    page_append(left, right, 0, key);
    parent->children[index].count += parent->children[index + 1].count;
    free_page(tree, 0, right->number);
    page_remove(parent, index + 1, 1);
    return true;
}

static bool is_underfull(const struct tree *tree, const struct page *page)
{
    return page->count <= items_max(tree) / 4 && page_weight(page) <= PAGE_WEIGHT_MAX / 4;
}

/* Whether the path leads to the first leaf or the last. */
static bool is_at_edge(const struct path *path)
{
    bool is_first = true;
    bool is_last = true;
    for (size_t i = 0; i + 1 < path->depth; i++) {
        is_first = is_first && path->steps[i].index == 0;
        is_last = is_last && path->steps[i].index + 1 == path->steps[i].page->count;
    }
    return is_first || is_last;
}

/* Whether to rebalance after items were removed at the end of the path, and nowhere else. The two
 * end leaves of a large tree may stay underfull, as those of a queue often are. */
static bool needs_rebalance(const struct tree *tree, const struct path *path)
{
    const struct page *page = path->steps[path->depth - 1].page;
    if (page->level > 0 || page->count == 0) {
        return true;
    }
    const bool is_exempt = tree->count > 2 * items_max(tree) && is_at_edge(path);
    return path->depth > 1 && !is_exempt && is_underfull(tree, page);
}

/* Merges the lowest underfull page of the path that can be merged. Returns false if there is
 * none. */
static bool merge_on_path(struct tree *tree, const struct path *path)
{
    for (size_t i = path->depth - 1; i > 0; i--) {
        const struct step *parent = &path->steps[i - 1];
        if (!is_underfull(tree, path->steps[i].page)) {
            continue;
        }
        if ((parent->index > 0 && merge_children(tree, parent->page, parent->index - 1)) ||
            merge_children(tree, parent->page, parent->index)) {
            return true;
        }
    }
    return false;
}

/* Merges the underfull pages around `rank`, after entries just before that rank were removed or
 * have shrunk. */
static void rebalance_tree(struct tree *tree, uint64_t rank)
{
    if (tree->count == 0) {
        tree->root = NULL;
        return;
    }
    struct path path;
    for (uint64_t at = rank > 0 ? rank - 1 : 0; at <= rank && at < tree_count(tree); at++) {
        while (path_to_rank(&path, tree, at, 0) && merge_on_path(tree, &path)) {
        }
        const struct step *last = &path.steps[path.depth - 1];
        if (last->index + 1 < last->page->count) {
            break; /* The next rank has the same path. */
        }
    }
    while (tree->root->level > 0 && tree->root->count == 1) {
        struct page *child = collection_child(tree->collection, tree->root, 0);
        if (child == NULL || is_overfull(tree, child)) {
            return;
        }
        free_page(tree, 0, child->number);
        child->number = 0;
        tree->root = child;
    }
}

static void replace_value(struct tree *tree, const struct path *path, struct bytes value)
{
    const struct step *last = &path->steps[path->depth - 1];
    const struct bytes before = page_value(last->page, last->index);
    if (bytes_equal(before, value)) {
        return;
    }
    if (tree->collection->keeps_sizes) {
        tree_size_replace(tree, path, page_entry_size(page_key(last->page, last->index), value));
    }
    tree->collection->edits++;
    page_set_value(last->page, last->index, value);
    collection_charge(tree->collection, value.size);
    if (value.size > before.size) {
        split_upwards(tree, path);
    } else if (value.size < before.size) {
        rebalance_tree(tree, path_rank(path) + 1);
    }
}

/* Saves a second search when a value that was just read is replaced by one of its size. */
static bool replace_last_read(struct tree *tree, struct bytes key, struct bytes value)
{
    struct page *leaf = tree->leaf;
    const size_t index = tree->leaf_index;
    if (leaf == NULL || index == leaf->count || !bytes_equal(page_key(leaf, index), key) ||
        page_value(leaf, index).size != value.size) {
        return false;
    }
    if (begin_change(tree) && !bytes_equal(page_value(leaf, index), value)) {
        tree->collection->edits++;
        page_set_value(leaf, index, value);
    }
    return true;
}

static void remove_ranks(struct tree *tree, uint64_t from, uint64_t end)
{
    /* Without merges in between, each level is visited at most twice. */
    struct path path;
    for (uint64_t left = end - from; left > 0 && path_to_rank(&path, tree, from, left);) {
        const uint64_t removed = remove_items(tree, &path, left);
        if (removed == end - from && !needs_rebalance(tree, &path)) {
            return;
        }
        left -= removed;
    }
    rebalance_tree(tree, from);
}

/* ---- the interface ---- */

bool tree_put(struct tree *tree, struct bytes key, struct bytes value)
{
    if (replace_last_read(tree, key, value)) {
        return false;
    }
    struct path path;
    if (!begin_insertion(tree) || !path_to_key(&path, tree, key)) {
        (void)tree_look_ahead_to_change(tree, key, value.size); /* Notes page misses. */
        return false;
    }
    if (path_has_key(&path, key)) {
        replace_value(tree, &path, value);
        return false;
    }
    insert_entry(tree, &path, key, value);
    return true;
}

bool tree_remove(struct tree *tree, struct bytes key)
{
    struct path path;
    if (!begin_change(tree) || !path_to_key(&path, tree, key)) {
        return tree_look_ahead_to_change(tree, key, 0);
    }
    if (!path_has_key(&path, key)) {
        return false;
    }
    if (path.steps[path.depth - 1].page->count == 1) { /* The leaf becomes empty. */
        const uint64_t rank = path_rank(&path);
        tree_remove_range(tree, rank, rank + 1);
        return true;
    }
    if (tree->collection->keeps_sizes) {
        tree_size_replace(tree, &path, 0);
    }
    (void)remove_items(tree, &path, 1);
    if (needs_rebalance(tree, &path)) {
        rebalance_tree(tree, path_rank(&path));
    }
    return true;
}

void tree_insert_at(struct tree *tree, uint64_t rank, struct bytes value)
{
    struct path path;
    if (!begin_insertion(tree)) {
        return;
    }
    Q_CHECK(rank <= tree->count);
    if (path_to_rank(&path, tree, rank, 0)) {
        insert_entry(tree, &path, bytes_of(NULL, 0), value);
    }
}

void tree_set_at(struct tree *tree, uint64_t rank, struct bytes value)
{
    struct path path;
    if (!begin_change(tree)) {
        return;
    }
    Q_CHECK(rank < tree->count);
    if (path_to_rank(&path, tree, rank, 0)) {
        replace_value(tree, &path, value);
    }
}

void tree_remove_range(struct tree *tree, uint64_t from, uint64_t end)
{
    end = end < tree->count ? end : tree->count;
    if (from >= end || !begin_change(tree)) {
        return;
    }
    const bool measures_rest = tree->collection->keeps_sizes && tree_size_remove(tree, from, end);
    if (tree->collection->err == Q_OK) {
        remove_ranks(tree, from, end);
    }
    if (measures_rest) {
        tree_size_rest(tree);
    }
}
