#include "store/cache/row_directory.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"

#define SLOTS_MIN 16
/* With a deeper directory, the bits that select a segment and a slot would overlap. That takes
 * over three billion rows. */
#define DEPTH_MAX 20
/* Two halves are merged at half the count at which a segment is split. */
#define MERGED_COUNT_MAX (ROW_SEGMENT_SLOTS / 8 * 3)

static size_t entry_count(const struct row_directory *directory)
{
    return (size_t)1 << directory->depth;
}

static size_t span_of(const struct row_directory *directory, uint32_t segment_depth)
{
    return (size_t)1 << (directory->depth - segment_depth);
}

/* Makes a segment the owner of its entries, which begin at `first`. */
static void place_segment(struct row_directory *directory, size_t first, struct row_segment segment)
{
    for (size_t i = 0; i < span_of(directory, segment.depth); i++) {
        directory->entries[first + i] = segment;
    }
}

static void add_segment(struct row_directory *directory, size_t first, uint32_t depth)
{
    struct row_slot *slots = heap_alloc((directory->slot_mask + 1) * sizeof *slots);
    place_segment(directory, first, (struct row_segment){.slots = slots, .depth = depth});
    directory->segment_count++;
    directory->deepest_count += depth == directory->depth;
}

/* Moves the rows of a segment that has lost its entries to their new segments, and frees it. */
static void dissolve_segment(struct row_directory *directory,
                             struct row_segment old,
                             size_t slot_count)
{
    for (size_t i = 0; i < slot_count; i++) {
        const struct row_slot slot = old.slots[i];
        if (slot.row == NULL) {
            continue;
        }
        struct row_segment *segment =
            row_directory_segment(directory, row_directory_index(directory, slot.hash));
        size_t at = slot.hash & directory->slot_mask;
        while (segment->slots[at].row != NULL) {
            at = (at + 1) & directory->slot_mask;
        }
        segment->slots[at] = slot;
        segment->count++;
    }
    heap_free(old.slots);
    directory->segment_count--;
    directory->deepest_count -= old.depth == directory->depth;
}

/* Doubles or halves the entries. The segments stay as they are. */
static void set_depth(struct row_directory *directory, uint32_t depth)
{
    Q_CHECK(depth <= DEPTH_MAX);
    struct row_segment *old = directory->entries;
    const bool grows = depth > directory->depth;
    directory->depth = depth;
    const size_t size = entry_count(directory) * sizeof *old;
    directory->entries = grows ? heap_alloc_raw(size) : old;
    directory->deepest_count = 0;
    for (size_t i = 0; i < entry_count(directory); i++) {
        directory->entries[i] = old[grows ? i / 2 : i * 2];
        directory->deepest_count += directory->entries[i].depth == depth;
    }
    if (grows) {
        heap_free(old);
    } else {
        directory->entries = heap_realloc(old, size);
    }
}

Q_NOINLINE static void grow_segment(struct row_directory *directory, uint64_t hash)
{
    const size_t slot_count = directory->slot_mask + 1;
    const struct row_segment old =
        *row_directory_segment(directory, row_directory_index(directory, hash));
    if (slot_count < ROW_SEGMENT_SLOTS) {
        directory->slot_mask = 2 * slot_count - 1;
        add_segment(directory, 0, 0);
    } else {
        if (old.depth == directory->depth) {
            set_depth(directory, directory->depth + 1);
        }
        const size_t span = span_of(directory, old.depth);
        const size_t first = row_directory_index(directory, hash) / span * span;
        add_segment(directory, first, old.depth + 1);
        add_segment(directory, first + span / 2, old.depth + 1);
    }
    dissolve_segment(directory, old, slot_count);
}

void row_directory_init(struct row_directory *directory)
{
    *directory = (struct row_directory){.entries = heap_alloc(sizeof *directory->entries),
                                        .slot_mask = SLOTS_MIN - 1};
    add_segment(directory, 0, 0);
}

void row_directory_deinit(struct row_directory *directory)
{
    for (size_t i = 0; i < entry_count(directory);
         i += span_of(directory, directory->entries[i].depth)) {
        heap_free(directory->entries[i].slots);
    }
    heap_free(directory->entries);
}

void row_directory_note_added(struct row_directory *directory, uint64_t hash)
{
    struct row_segment *segment =
        row_directory_segment(directory, row_directory_index(directory, hash));
    if (++segment->count > (directory->slot_mask + 1) / 4 * 3) {
        grow_segment(directory, hash);
    }
}

void row_directory_remove(const struct row_directory *directory,
                          struct row_segment *segment,
                          size_t at)
{
    struct row_slot *slots = segment->slots;
    const size_t mask = directory->slot_mask;
    size_t gap = at;
    for (size_t next = (gap + 1) & mask; slots[next].row != NULL; next = (next + 1) & mask) {
        if (((next - slots[next].hash) & mask) >= ((next - gap) & mask)) {
            slots[gap] = slots[next];
            gap = next;
        }
    }
    slots[gap] = (struct row_slot){0};
    segment->count--;
}

void row_directory_merge(struct row_directory *directory, struct row_segment *segment)
{
    size_t index = (size_t)(segment - directory->entries);
    while (directory->entries[index].depth > 0) {
        struct row_segment half = directory->entries[index];
        const size_t span = span_of(directory, half.depth);
        const struct row_segment other = directory->entries[index ^ span];
        if (other.depth != half.depth || half.count + other.count > MERGED_COUNT_MAX) {
            break;
        }
        index &= ~span;
        directory->deepest_count -= half.depth == directory->depth;
        half.depth--;
        place_segment(directory, index, half);
        dissolve_segment(directory, other, ROW_SEGMENT_SLOTS);
    }
    while (directory->deepest_count == 0) {
        set_depth(directory, directory->depth - 1);
    }
}
