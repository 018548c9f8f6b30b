#include "db/eviction/key_heap.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"

#define CHILDREN     4
#define SEGMENT_KEYS 64

_Static_assert(KEY_SIZE_MAX <= UINT16_MAX, "a name has its size as a u16");

/* The first places are unused, so that the children of a node are adjacent in one segment. */
static size_t place_of(size_t index)
{
    return index + CHILDREN - 1;
}

static struct queued_key *key_at(const struct key_heap *queue, size_t index)
{
    return &queue->segments[place_of(index) / SEGMENT_KEYS][place_of(index) % SEGMENT_KEYS];
}

/* The allocator adds about two words to a name. */
static uint64_t size_of(struct queued_key key)
{
    return sizeof key + sizeof *key.name + key.name->size + 2 * sizeof(size_t);
}

static void free_key(struct key_heap *queue, size_t index)
{
    const struct queued_key key = *key_at(queue, index);
    queue->size -= size_of(key);
    heap_free(key.name);
}

/* Stores the key in the vacant node `index`, or as far above it as its score requires. */
static void sift_up(struct key_heap *queue, size_t index, struct queued_key key)
{
    while (index > 0 && key_at(queue, (index - 1) / CHILDREN)->score > key.score) {
        *key_at(queue, index) = *key_at(queue, (index - 1) / CHILDREN);
        index = (index - 1) / CHILDREN;
    }
    *key_at(queue, index) = key;
}

/* Returns the index of the lowest score among a node's children, of which `count` exist at most. */
static size_t least_of(const struct queued_key *children, size_t count)
{
    const size_t left = count > 1 && children[1].score < children[0].score;
    if (count < CHILDREN) {
        return count > 2 && children[2].score < children[left].score ? 2 : left;
    }
    const size_t right = 2 + (size_t)(children[3].score < children[2].score);
    return children[right].score < children[left].score ? right : left;
}

/* Moves the vacancy down to a leaf, and fills that with the last key. */
static struct queued_key take_at(struct key_heap *queue, size_t index)
{
    Q_CHECK(index < queue->count);
    struct queued_key *vacant = key_at(queue, index);
    const struct queued_key taken = *vacant;
    const size_t last = --queue->count;
    for (size_t first = CHILDREN * index + 1; first < last; first = CHILDREN * index + 1) {
        struct queued_key *children = key_at(queue, first);
        const size_t least = least_of(children, last - first);
        *vacant = children[least];
        vacant = &children[least];
        index = first + least;
    }
    if (index < last) {
        sift_up(queue, index, *key_at(queue, last));
    }
    *key_at(queue, last) = *key_at(queue, last + queue->cleared_count);
    queue->first_score = last > 0 ? key_at(queue, 0)->score : 0;
    queue->size -= size_of(taken);
    return taken;
}

static size_t leaf_index(const struct key_heap *queue, uint64_t random)
{
    return queue->count - 1 - random % (queue->count / 2 + 1);
}

struct queued_key queued_key_new(struct bytes name, uint32_t hash, uint64_t score)
{
    Q_CHECK(name.size <= KEY_SIZE_MAX);
    struct key_name *copy = heap_alloc_raw(sizeof *copy + name.size);
    copy->hash = hash;
    copy->size = (uint16_t)name.size;
    (void)short_bytes_copy(copy->data, name);
    return (struct queued_key){score, copy};
}

void key_heap_deinit(struct key_heap *queue)
{
    key_heap_clear(queue);
    while (key_heap_shrink(queue)) {
    }
    Q_CHECK(queue->size == 0 && queue->segments == NULL);
}

void key_heap_add(struct key_heap *queue, struct queued_key key)
{
    if (queue->cleared_count > 0) {
        free_key(queue, queue->count);
        queue->cleared_count--;
    }
    const size_t count = queue->segment_count;
    if (place_of(queue->count) / SEGMENT_KEYS == count) {
        if ((count & (count - 1)) == 0) {
            queue->segments = heap_realloc(queue->segments, (2 * count + 1) * sizeof(void *));
        }
        queue->segments[queue->segment_count++] = heap_alloc_raw(SEGMENT_KEYS * sizeof key);
    }
    sift_up(queue, queue->count++, key);
    queue->first_score = key_at(queue, 0)->score;
    queue->size += size_of(key);
}

struct queued_key key_heap_take_first(struct key_heap *queue)
{
    return take_at(queue, 0);
}

struct queued_key key_heap_take_leaf(struct key_heap *queue, uint64_t random)
{
    return take_at(queue, leaf_index(queue, random));
}

uint64_t key_heap_leaf_score(const struct key_heap *queue, uint64_t random)
{
    return key_at(queue, leaf_index(queue, random))->score;
}

void key_heap_clear(struct key_heap *queue)
{
    queue->cleared_count += queue->count;
    queue->count = 0;
    queue->first_score = 0;
}

bool key_heap_shrink(struct key_heap *queue)
{
    if (queue->cleared_count > 0) {
        for (size_t i = min_u64(queue->cleared_count, SEGMENT_KEYS); i > 0; i--) {
            free_key(queue, queue->count + --queue->cleared_count);
        }
        return true;
    }
    if (queue->segment_count <=
        (queue->count > 0 ? place_of(queue->count) / SEGMENT_KEYS + 1 : 0)) {
        return false;
    }
    heap_free(queue->segments[--queue->segment_count]);
    if (queue->segment_count == 0) {
        heap_free(queue->segments);
        queue->segments = NULL;
    }
    return true;
}
