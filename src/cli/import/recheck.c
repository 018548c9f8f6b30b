/* Compares source and target while the source takes writes and `quorate import redis --follow`
 * applies them.
 *
 * A key that differs may just have been changed a moment ago. Such suspects are compared again in
 * rounds, each after the importer has caught up. A suspect that is equal in any round is cleared.
 * One that differs in all rounds while the source shows the same contents each time really differs.
 * The rest keep changing, and can only be compared while the source is paused.
 */
#include "base/cursor.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/resp_batch.h"
#include "cli/follow/observer.h"
#include "cli/import/import.h"
#include "cli/import/redis/stream_reader.h"

#include <stdlib.h>

/* Several rounds are needed: a key that is repeatedly created and deleted can look unchanged in a
 * few by chance. */
#define ROUNDS     8
#define PAGE_COUNT 500

enum finding { FINDING_SAME, FINDING_DIFFERENT, FINDING_MISSING, FINDING_EXTRA };

struct suspect {
    struct bytes key; /* Must be first, so that bsearch can compare a key with a suspect. */
    enum finding finding;
    uint64_t digest;      /* The digest of the source's contents in this round; 0 = no such key. */
    uint64_t last_digest; /* The digest in the previous round. */
    bool has_changed;
};

struct recheck {
    struct import *import;
    struct buf names;
    struct suspect *suspects; /* Owned; sorted by key. */
    size_t count;
    /* The sink's state. */
    struct import_check check;
    struct suspect *current;
    enum record_kind kind;
    uint64_t position;
    struct buf pair_name;
};

static int compare_suspects(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static struct suspect *find(const struct recheck *recheck, struct bytes key)
{
    return bsearch(&key, recheck->suspects, recheck->count, sizeof *recheck->suspects,
                   compare_suspects);
}

/* Takes the import's findings as suspects, each key once. */
static void load_suspects(struct recheck *recheck, struct import *import)
{
    struct import_found *lists[] = {&import->check.different, &import->check.missing,
                                    &import->extra};
    size_t count = 0;
    for (size_t i = 0; i < 3; i++) {
        buf_append(&recheck->names, buf_bytes(&lists[i]->names));
        count += lists[i]->count;
        import_found_deinit(lists[i]);
    }
    struct reader names = reader_of(buf_bytes(&recheck->names));
    recheck->import = import;
    recheck->suspects = heap_alloc((count + 1) * sizeof *recheck->suspects);
    for (size_t i = 0; i < count; i++) {
        recheck->suspects[i].key = read_sized(&names);
    }
    qsort(recheck->suspects, count, sizeof *recheck->suspects, compare_suspects);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !bytes_equal(recheck->suspects[i].key, recheck->suspects[i - 1].key)) {
            recheck->suspects[recheck->count++] = recheck->suspects[i];
        }
    }
}

/* ---- one round ---- */

/* Elements of hashes and sets come in any order, so their digests are added. */
static uint64_t digest_element(struct recheck *recheck, struct bytes element)
{
    const uint64_t position = recheck->position++;
    const bool has_pairs = part_has_name(recheck->kind);
    if (!has_pairs) {
        return hash_bytes_seeded(element, recheck->kind == RECORD_LIST ? position : 0);
    }
    if (position % 2 == 0) {
        buf_clear(&recheck->pair_name);
        buf_append(&recheck->pair_name, element);
        return 0;
    }
    const struct bytes name = buf_bytes(&recheck->pair_name);
    return recheck->kind == RECORD_STREAM ? import_stream_digest(name, element, false)
                                          : hash_bytes_seeded(element, hash_bytes(name));
}

static int take_record(void *context, const struct record *record)
{
    struct recheck *recheck = context;
    if (record->kind == RECORD_ELEMENT) {
        recheck->current->digest += digest_element(recheck, record->value);
    } else {
        const bool is_time_exact = recheck->check.expiry_slack_ms == 0;
        recheck->current = find(recheck, record->key);
        recheck->current->digest =
            hash_bytes_seeded(record->value, is_time_exact ? record->expires_ms : 0) + record->kind;
        recheck->kind = record->kind;
        recheck->position = 0;
    }
    return import_check_take(&recheck->check, record);
}

static int end_page(void *context)
{
    return import_check_end_page(&((struct recheck *)context)->check);
}

/* A session_reply_fn for the PEXPIRETIME of each suspect of a page. An expired key in the target is
 * not extra: the source shows such a key as absent before it sends the DEL. */
static bool take_expiry(void *context, size_t place, const struct resp_connection *connection)
{
    struct suspect *suspect = (struct suspect *)context + place;
    const int64_t expires_ms = connection->items[0].number;
    const bool is_live = expires_ms == -1 || expires_ms > (int64_t)clock_wall_ms();
    suspect->finding = suspect->digest == 0 && is_live ? FINDING_EXTRA : FINDING_SAME;
    return true;
}

static void take_findings(struct recheck *recheck, struct import_found *found, enum finding finding)
{
    struct reader names = reader_of(buf_bytes(&found->names));
    for (uint64_t i = 0; i < found->count; i++) {
        find(recheck, read_sized(&names))->finding = finding;
    }
    import_found_deinit(found);
}

static int compare_page(struct recheck *recheck, struct suspect *page, size_t count)
{
    struct import *import = recheck->import;
    struct progress silent = {0};
    const struct import_sink sink = {
        .context = recheck, .take = take_record, .end_page = end_page, .progress = &silent};
    struct bytes keys[PAGE_COUNT];
    struct buf commands = {0};
    for (size_t i = 0; i < count; i++) {
        const struct bytes words[] = {bytes_of_text("PEXPIRETIME"), page[i].key};
        resp_command(&commands, words, 2);
        keys[i] = page[i].key;
        page[i].last_digest = page[i].digest;
        page[i].digest = 0;
    }
    int result = import->source->read_keys(import->source, keys, count, &sink);
    if (result == Q_OK) {
        result =
            cluster_session_ask(&import->reader, buf_bytes(&commands), count, take_expiry, page);
    }
    buf_deinit(&commands);
    take_findings(recheck, &recheck->check.different, FINDING_DIFFERENT);
    take_findings(recheck, &recheck->check.missing, FINDING_MISSING);
    return result;
}

/* Compares all suspects, and drops those that are equal now. Prints an error and returns false on
 * failure. */
static bool run_round(struct recheck *recheck, bool is_first)
{
    struct import *import = recheck->import;
    recheck->check = (struct import_check){.reader = &import->reader,
                                           .expiry_slack_ms = import->check.expiry_slack_ms,
                                           .has_rough_groups = import->check.has_rough_groups};
    int result = Q_OK;
    for (size_t from = 0; from < recheck->count && result == Q_OK; from += PAGE_COUNT) {
        const size_t left = recheck->count - from;
        result =
            compare_page(recheck, recheck->suspects + from, left < PAGE_COUNT ? left : PAGE_COUNT);
    }
    import->check.same += recheck->check.same;
    import_check_deinit(&recheck->check);
    size_t kept = 0;
    for (size_t i = 0; i < recheck->count; i++) {
        struct suspect *suspect = &recheck->suspects[i];
        suspect->has_changed |= !is_first && suspect->digest != suspect->last_digest;
        if (suspect->finding != FINDING_SAME) {
            recheck->suspects[kept++] = *suspect;
        }
    }
    recheck->count = kept;
    if (result != Q_OK) {
        import_print_error(import, import->reader.error);
    }
    return result == Q_OK;
}

/* Moves decided suspects back to the import's findings: those that never changed, or all after a
 * paused round. With `is_last`, the rest are reported as changing. */
static void report_stable_suspects(struct recheck *recheck, bool is_last, bool was_paused)
{
    struct import *import = recheck->import;
    struct import_found *lists[] = {[FINDING_DIFFERENT] = &import->check.different,
                                    [FINDING_MISSING] = &import->check.missing,
                                    [FINDING_EXTRA] = &import->extra};
    size_t kept = 0;
    for (size_t i = 0; i < recheck->count; i++) {
        const struct suspect *suspect = &recheck->suspects[i];
        if (!suspect->has_changed || was_paused) {
            import_found_add(lists[suspect->finding], suspect->key);
        } else if (is_last) {
            import_found_add(&import->changing, suspect->key);
        } else {
            recheck->suspects[kept++] = *suspect;
        }
    }
    recheck->count = kept;
}

/* ---- all sources ---- */

static size_t suspect_count(const struct recheck *rechecks, size_t count)
{
    size_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        sum += rechecks[i].count;
    }
    return sum;
}

static bool run_rounds(struct recheck *rechecks, size_t count, bool is_first)
{
    bool is_sound = true;
    for (size_t i = 0; i < count && is_sound; i++) {
        is_sound = run_round(&rechecks[i], is_first);
    }
    return is_sound;
}

static bool catch_up(const struct import_request *request, struct observer *observer, int limit_ms)
{
    const int result = observer_catch_up(observer, clock_monotonic_ms() + (uint64_t)limit_ms);
    if (result != Q_OK) {
        cluster_error(&request->client, "keys differ, and could not be compared again: %s",
                      observer->target.error);
    }
    return result == Q_OK;
}

/* Runs one round while the source is paused. *out_was_paused is set if the pause lasted for the
 * whole round. */
static bool run_paused_round(struct recheck *rechecks,
                             size_t count,
                             struct observer *observer,
                             bool *out_was_paused)
{
    const struct import_request *request = rechecks->import->request;
    const int result = observer_lock(observer);
    if (result == Q_EBUSY) {
        cluster_error(&request->client, "the source was not paused: %s", observer->target.error);
        return true;
    }
    if (observer->checkpoint.phase != PHASE_FOLLOWING) {
        cluster_error(&request->client, "the import has stopped following during the comparison");
        return false;
    }
    if (result != Q_OK) {
        cluster_error(&request->client, "warning: the pause will last all of --pause-ms: %s",
                      observer->target.error);
    }
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)request->pause_ms;
    bool is_sound = observer_pause(observer, (uint64_t)request->pause_ms) == Q_OK;
    if (!is_sound) {
        cluster_error(&request->client, "%s", observer->target.error);
    }
    is_sound = is_sound && catch_up(request, observer, request->client.timeout_ms) &&
               run_rounds(rechecks, count, false);
    *out_was_paused = clock_monotonic_ms() < until_ms;
    if (result == Q_OK) {
        /* Another holder of the lock may have lifted the pause. */
        *out_was_paused &= import_lock_check(&observer->lock) == Q_OK;
        observer_unpause(observer);
    }
    import_lock_release(&observer->lock);
    return is_sound;
}

bool import_recheck(struct import *imports, size_t count, struct observer *observer)
{
    const struct import_request *request = imports->request;
    struct recheck *rechecks = heap_alloc(count * sizeof *rechecks);
    bool is_sound = true;
    bool was_paused = false;
    for (size_t i = 0; i < count; i++) {
        load_suspects(&rechecks[i], &imports[i]);
    }
    for (size_t round = 0; round < ROUNDS && is_sound && suspect_count(rechecks, count) > 0;
         round++) {
        is_sound = catch_up(request, observer, request->client.timeout_ms) &&
                   run_rounds(rechecks, count, round == 0);
    }
    for (size_t i = 0; i < count && is_sound; i++) {
        report_stable_suspects(&rechecks[i], false, false);
    }
    if (is_sound && request->pause_ms > 0 && suspect_count(rechecks, count) > 0) {
        is_sound = run_paused_round(rechecks, count, observer, &was_paused);
    }
    for (size_t i = 0; i < count; i++) {
        if (is_sound) {
            report_stable_suspects(&rechecks[i], true, was_paused);
        }
        heap_free(rechecks[i].suspects);
        buf_deinit(&rechecks[i].names);
        buf_deinit(&rechecks[i].pair_name);
    }
    heap_free(rechecks);
    return is_sound;
}
