#include "sim/check/models/causal.h"

#include "base/check.h"
#include "base/os/heap.h"

void causal_init(struct causal *causal, uint32_t ordered_from, struct violation *violation)
{
    *causal =
        (struct causal){.violation = violation, .ordered_from = ordered_from, .write_count = 1};
    causal->writes = heap_alloc(CAUSAL_WRITES_MAX * sizeof *causal->writes);
}

void causal_deinit(struct causal *causal)
{
    heap_free(causal->writes);
}

bool causal_is_full(const struct causal *causal)
{
    return causal->write_count == CAUSAL_WRITES_MAX;
}

static int compare(struct causal_version a, struct causal_version b)
{
    if (a.time != b.time) {
        return a.time < b.time ? -1 : 1;
    }
    return a.origin < b.origin ? -1 : a.origin > b.origin;
}

static bool is_none(struct causal_version version)
{
    return version.time == 0;
}

static bool has_write(const struct causal_past *past, size_t write)
{
    return (past->words[write / 64] >> (write % 64) & 1) != 0;
}

static void merge_dependencies(struct causal_past *to, const struct causal_past *from)
{
    for (size_t i = 0; i < CAUSAL_WRITES_MAX / 64; i++) {
        to->words[i] |= from->words[i];
    }
}

static bool is_by_quorum(enum causal_level level)
{
    return level == CAUSAL_QUORUM || level == CAUSAL_ALL;
}

/* Whether the key has a deletion that may be newer than `version`. The version of many deletions is
 * never learned. */
static bool may_be_deleted(const struct causal *causal, uint32_t key, struct causal_version version)
{
    for (size_t i = 1; i < causal->write_count; i++) {
        const struct causal_write *write = &causal->writes[i];
        if (write->key == key && write->is_deletion &&
            (is_none(write->version) || compare(write->version, version) >= 0)) {
            return true;
        }
    }
    return false;
}

/* Whether `found` is `wanted` or newer. */
static bool suffices(const struct causal *causal,
                     uint32_t key,
                     struct causal_version found,
                     struct causal_version wanted)
{
    return is_none(found) ? is_none(wanted) || may_be_deleted(causal, key, wanted)
                          : compare(found, wanted) >= 0;
}

void causal_asks(const struct causal *causal, struct causal_ask *ask)
{
    ask->known = causal->known[ask->key];
}

static void depend_on_client(struct causal *causal, size_t number, uint32_t client)
{
    causal->writes[number].past = causal->pasts[client];
    causal->writes[number].past.words[number / 64] |= UINT64_C(1) << (number % 64);
}

uint32_t causal_write(struct causal *causal, const struct causal_ask *ask, bool is_deletion)
{
    Q_CHECK(!causal_is_full(causal));
    const size_t number = causal->write_count++;
    causal->writes[number] = (struct causal_write){.key = ask->key, .is_deletion = is_deletion};
    depend_on_client(causal, number, ask->client);
    return (uint32_t)number;
}

uint32_t causal_write_behind(struct causal *causal,
                             const struct causal_ask *ask,
                             const struct causal_ask *earlier)
{
    const uint32_t number = causal_write(causal, ask, false);
    merge_dependencies(&causal->writes[number].past, &causal->writes[earlier->write].past);
    return number;
}

void causal_predecessor_ended(struct causal *causal, const struct causal_ask *ask)
{
    depend_on_client(causal, ask->write, ask->client);
}

/* The time of a Raft shard cannot be compared with the time of any other key. */
static bool are_comparable(const struct causal *causal, uint32_t key, uint32_t other)
{
    return key == other || (key < causal->ordered_from && other < causal->ordered_from);
}

static void learn(struct causal *causal, uint32_t number, struct causal_version version)
{
    struct causal_write *write = &causal->writes[number];
    if (!is_none(write->version) && compare(version, write->version) != 0) {
        violation_report(causal->violation, "causal",
                         "write %u to key %u has two versions, %llu.%u and %llu.%u", number,
                         write->key, (unsigned long long)write->version.time, write->version.origin,
                         (unsigned long long)version.time, version.origin);
    }
    write->version = version;
    for (size_t i = 1; i < number; i++) {
        const struct causal_write *cause = &causal->writes[i];
        if (has_write(&write->past, i) && are_comparable(causal, write->key, cause->key) &&
            compare(cause->version, version) >= 0) {
            violation_report(causal->violation, "causal",
                             "write %u to key %u has version %llu.%u, and write %zu, which it "
                             "depends on, has %llu.%u",
                             number, write->key, (unsigned long long)version.time, version.origin,
                             i, (unsigned long long)cause->version.time, cause->version.origin);
        }
    }
}

static void note_visible(struct causal *causal, uint32_t key, struct causal_version version)
{
    if (compare(version, causal->known[key]) > 0) {
        causal->known[key] = version;
    }
}

void causal_written(struct causal *causal,
                    const struct causal_ask *ask,
                    struct causal_version version)
{
    struct causal_write *write = &causal->writes[ask->write];
    learn(causal, ask->write, version);
    write->is_acknowledged = true;
    write->is_on_many = is_by_quorum(ask->level);
    merge_dependencies(&causal->pasts[ask->client], &write->past);
    if (!is_by_quorum(ask->level)) {
        return;
    }
    if (compare(version, ask->known) <= 0) {
        violation_report(causal->violation, "causal",
                         "quorum write %u to key %u was acknowledged with version %llu.%u, older "
                         "than %llu.%u that a quorum had shown before",
                         ask->write, ask->key, (unsigned long long)version.time, version.origin,
                         (unsigned long long)ask->known.time, ask->known.origin);
    }
    note_visible(causal, ask->key, version);
}

void causal_read(struct causal *causal,
                 const struct causal_ask *ask,
                 uint32_t write,
                 struct causal_version version)
{
    struct causal_past *past = &causal->pasts[ask->client];
    if (write != 0) {
        learn(causal, write, version);
    }
    for (size_t i = 1; i < causal->write_count && ask->level != CAUSAL_ONE; i++) {
        const struct causal_write *wanted = &causal->writes[i];
        if (wanted->key == ask->key && has_write(past, i) &&
            !suffices(causal, ask->key, version, wanted->version)) {
            violation_report(causal->violation, "causal",
                             "client %u reads key %u at node %u and finds write %u, version "
                             "%llu.%u; it depends on write %zu, version %llu.%u",
                             ask->client, ask->key, ask->node, write,
                             (unsigned long long)version.time, version.origin, i,
                             (unsigned long long)wanted->version.time, wanted->version.origin);
            return;
        }
    }
    if (write != 0) {
        merge_dependencies(past, &causal->writes[write].past);
    }
    if (!is_by_quorum(ask->level)) {
        return;
    }
    if (!suffices(causal, ask->key, version, ask->known)) {
        violation_report(causal->violation, "causal",
                         "a quorum read of key %u at node %u finds version %llu.%u, and %llu.%u "
                         "had been shown before",
                         ask->key, ask->node, (unsigned long long)version.time, version.origin,
                         (unsigned long long)ask->known.time, ask->known.origin);
    }
    note_visible(causal, ask->key, version);
}

void causal_close(struct causal *causal,
                  uint32_t key,
                  struct causal_version version,
                  bool (*survives)(const void *context, uint32_t node),
                  const void *context)
{
    for (size_t i = 1; i < causal->write_count; i++) {
        const struct causal_write *write = &causal->writes[i];
        const bool is_owed = write->is_acknowledged &&
                             (write->is_on_many || survives(context, write->version.origin));
        if (write->key == key && is_owed && !suffices(causal, key, version, write->version)) {
            violation_report(causal->violation, "causal",
                             "write %zu to key %u, version %llu.%u, was acknowledged and is gone: "
                             "in the end the key has version %llu.%u",
                             i, key, (unsigned long long)write->version.time, write->version.origin,
                             (unsigned long long)version.time, version.origin);
            return;
        }
    }
}
