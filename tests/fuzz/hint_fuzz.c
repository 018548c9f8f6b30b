/* Fuzz: hints, batches of them, and the entries of their log stream. The first byte picks. Whatever
 * decodes encodes back to the same bytes. */
#include "base/check.h"
#include "base/os/heap.h"
#include "node/leaderless/hints/hint_store.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_message(struct bytes in, bool is_batch)
{
    struct reader r = reader_of(in);
    struct hint hint;
    struct hint_batch batch;
    if (is_batch) {
        hint_batch_read(&r, &batch);
    } else {
        hint_read(&r, &hint);
    }
    if (!reader_is_done(&r)) {
        return;
    }
    struct writer w = writer_of(heap_alloc_raw(in.size), in.size);
    if (is_batch) {
        hint_batch_write(&w, &batch);
    } else {
        hint_write(&w, &hint);
    }
    Q_CHECK(!w.failed && bytes_equal(bytes_of(w.start, writer_size(&w)), in));
    heap_free(w.start);
}

/* Entries one after the other: kind 1 | size 1 | payload. */
static void try_log(struct bytes in)
{
    struct hint_store store;
    struct reader r = reader_of(in);
    struct wal_entry entry = {.stream = GROUP_HINTS};
    hint_store_init(&store);
    while (reader_left(&r) > 0 && !r.failed) {
        entry.index++;
        entry.kind = read_u8(&r);
        entry.payload = read_bytes(&r, read_u8(&r));
        (void)hint_store_replay(&store, &entry);
        Q_CHECK((store.count == 0) == list_is_empty(&store.queues));
    }
    hint_store_clear(&store);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && data[0] < 2) {
        try_message(bytes_of(data + 1, size - 1), data[0] == 1);
    } else if (size > 0) {
        try_log(bytes_of(data + 1, size - 1));
    }
    return 0;
}
