/* A log in a test: opened with what recovery hands over noted down, written and synced in a line.
 */
#ifndef Q_TESTS_HARNESS_WAL_SEEN_H
#define Q_TESTS_HARNESS_WAL_SEEN_H

#include "base/err.h"
#include "harness/test.h"
#include "store/wal/wal.h"

#define SEGMENT ((size_t)8192)

static const struct wal_options options = {.segment_size = SEGMENT, .spare_max = 2, .seed = 40};

/* What a recovery handed over, for streams 1 and 2; of state only the latest. */
struct seen {
    uint64_t entries[3];
    uint64_t first[3];
    uint64_t last[3];
    uint64_t last_size[3];
    uint64_t resets[3];
    char state[3][16];
    uint64_t states;
    uint64_t forgets;
};

static inline void see_entry(void *context, const struct wal_entry *entry)
{
    struct seen *seen = context;
    REQUIRE(entry->stream < 3);
    seen->entries[entry->stream]++;
    if (seen->first[entry->stream] == 0) {
        seen->first[entry->stream] = entry->index;
    }
    seen->last[entry->stream] = entry->index;
    seen->last_size[entry->stream] = entry->payload.size;
}

static inline void see_state(void *context, group_id stream, struct bytes state)
{
    struct seen *seen = context;
    seen->states++;
    if (stream < 3 && state.size < 16) {
        memset(seen->state[stream], 0, 16);
        memcpy(seen->state[stream], state.data, state.size);
    }
}

static inline void see_reset(void *context, group_id stream)
{
    struct seen *seen = context;
    seen->resets[stream]++;
    seen->entries[stream] = 0;
    seen->first[stream] = 0;
}

static inline void see_forget(void *context, group_id stream)
{
    struct seen *seen = context;
    see_reset(context, stream);
    memset(seen->state[stream], 0, 16);
    seen->forgets++;
}

static inline int try_open(struct files *files, struct seen *seen, struct wal **out_wal)
{
    *seen = (struct seen){.states = 0};
    const struct wal_visitor visitor = {.context = seen,
                                        .entry = see_entry,
                                        .state = see_state,
                                        .reset = see_reset,
                                        .forget = see_forget};
    char error[400];
    return wal_open(files, &options, &visitor, out_wal, error, sizeof error);
}

static inline struct wal *open_log(struct files *files, struct seen *seen)
{
    struct wal *wal = NULL;
    REQUIRE(try_open(files, seen, &wal) == Q_OK);
    return wal;
}

static inline void commit(struct wal *wal)
{
    REQUIRE(wal_job_begin(wal));
    REQUIRE(wal_job_write(wal) == Q_OK);
    REQUIRE(wal_job_sync(wal) == Q_OK);
    wal_job_end(wal, Q_OK);
    REQUIRE(wal_durable(wal) == wal_appended(wal) || wal_has_pending(wal));
}

static inline wal_lsn append(struct wal *wal, group_id stream, uint64_t index, size_t size)
{
    static const uint8_t zeros[SEGMENT * 2];
    const struct wal_entry entry = {
        .stream = stream, .index = index, .term = 1, .payload = bytes_of(zeros, size)};
    return wal_append_entry(wal, &entry);
}

#endif
