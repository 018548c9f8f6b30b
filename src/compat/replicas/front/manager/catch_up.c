/* Waits until the live nodes of the profile `replicas` have each other's writes and cluster map.
 *
 * The goal is a snapshot of all nodes' /status pages, so that ongoing writes do not move it.
 * Version vectors are compared rather than backlogs: a node's backlog has only its own writes, not
 * those that it passes on for a node that is down.
 */
#include "base/os/heap_array.h"
#include "compat/replicas/front/manager/manager.h"

#include <stdio.h>

#define PAUSE_MS 4
/* The goal is renewed at this interval: one of its nodes may have died with writes that no other
 * node has. */
#define SNAPSHOT_LIFE_MS 500

/* The /status pages by node index; NULL for a node that does not serve. */
struct statuses {
    json_t *of[NODES_MAX];
    uint64_t since; /* up_to_date_now, before they were fetched. */
    bool is_old;    /* The nodes may have received more before they stopped. */
};

static void release_statuses(struct statuses *statuses)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        json_decref(statuses->of[i]);
        statuses->of[i] = NULL;
    }
}

/* Returns false, with nothing fetched, if a node in the bit set `required` does not serve. Those
 * nodes are asked first. */
static bool fetch_statuses(struct replicas *replicas, uint32_t required, struct statuses *out)
{
    out->since = up_to_date_now(replicas);
    for (size_t i = 0; i < replicas->count; i++) {
        if ((required >> i & 1) != 0 && !replicas_is_failed(replicas, i)) {
            out->of[i] = replicas_status(replicas, i);
            if (out->of[i] == NULL) {
                release_statuses(out);
                return false;
            }
        }
    }
    for (size_t i = 0; i < replicas->count; i++) {
        out->of[i] = out->of[i] != NULL ? out->of[i] : replicas_status(replicas, i);
    }
    return true;
}

static const json_t *vector_of(const json_t *status, int64_t shard)
{
    char name[24];
    (void)snprintf(name, sizeof name, "%lld", (long long)shard);
    return json_object_get(json_object_get(json_object_get(status, "leaderless"), "vectors"), name);
}

/* Parses a timestamp or an origin; returns 0 if it is absent. */
static uint64_t number_of(const char *text)
{
    int64_t number = 0;
    return text != NULL && bytes_to_int64(bytes_of_text(text), &number) ? (uint64_t)number : 0;
}

/* Parses the times "applied" or "last_write" of a vector, without its floor. */
static struct vector times_of(const json_t *vector, const char *name)
{
    struct vector result = {0};
    const char *origin = NULL;
    json_t *time = NULL;
    json_t *times = json_object_get(vector, name);
    json_object_foreach(times, origin, time)
    {
        const struct dot dot = {number_of(json_string_value(time)), (origin_id)number_of(origin)};
        (void)vector_add(&result, dot); /* The node's own vector has the same capacity. */
    }
    return result;
}

static bool is_holder(const json_t *status, const json_t *shard)
{
    return replicas_is_own_shard(shard) && replicas_json_has(json_object_get(shard, "replicas"),
                                                             replicas_json_number(status, "self"));
}

static bool has_map_of(const json_t *status, const json_t *goal)
{
    return replicas_json_number(status, "map_version") >= replicas_json_number(goal, "map_version");
}

/* Notes whose map and writes each holder of the shard has. Returns whether each listed node has
 * those of all. A node without a vector has handed its writes to the replicas of its map. */
static bool note_covered(const struct statuses *now,
                         const struct statuses *goal,
                         struct replicas_coverage *coverage)
{
    bool have_reached = true;
    for (size_t k = 0; k < NODES_MAX; k++) {
        const json_t *other = goal->of[k];
        const struct vector written = times_of(vector_of(other, coverage->shard), "last_write");
        for (size_t i = 0; i < NODES_MAX && other != NULL; i++) {
            if (i != k && (coverage->listed >> i & 1) != 0) {
                const bool covers = has_map_of(now->of[i], other) &&
                                    vector_dominates(&coverage->applied[i], &written);
                coverage->covered[i] |= covers ? (coverage->holders >> i & 1) << k : 0;
                have_reached = have_reached && covers;
            }
        }
    }
    return have_reached;
}

/* Returns the shard's element of `shards`, which it appends if it is new. */
static struct replicas_coverage *find_coverage(struct replicas_coverage **shards,
                                               size_t *count,
                                               const struct replicas_coverage *blank)
{
    for (size_t i = 0; i < *count; i++) {
        if ((*shards)[i].shard == blank->shard) {
            return &(*shards)[i];
        }
    }
    ARRAY_APPEND(*shards, *count, *blank);
    return &(*shards)[*count - 1];
}

/* Returns whether every node of `now` has reached the others of `goal`, and reports the replicas'
 * progress to up_to_date.h. */
static bool compare(struct replicas *replicas,
                    const struct statuses *now,
                    const struct statuses *goal)
{
    /* An old page shows what a member had, but not that a replica has all that is on any disk. */
    struct replicas_coverage blank = {
        .since = goal->since,
        .with_data = goal->is_old ? UINT32_MAX : replicas_places_with_data(replicas)};
    struct replicas_coverage *coverages = NULL;
    size_t count = 0;
    bool have_reached = true;
    for (size_t i = 0; i < NODES_MAX; i++) {
        const json_t *status = now->of[i];
        for (size_t k = 0; k < NODES_MAX && status != NULL; k++) {
            have_reached &= k == i || goal->of[k] == NULL || has_map_of(status, goal->of[k]);
        }
        const json_t *shards = json_object_get(status, "shards");
        for (size_t k = 0; k < json_array_size(shards); k++) {
            if (!is_holder(status, json_array_get(shards, k))) {
                continue;
            }
            blank.shard = replicas_json_number(json_array_get(shards, k), "id");
            const json_t *vector = vector_of(status, blank.shard);
            struct replicas_coverage *coverage = find_coverage(&coverages, &count, &blank);
            coverage->listed |= 1U << i;
            coverage->covered[i] = vector != NULL ? 1U << i : 0;
            coverage->holders |= coverage->covered[i];
            coverage->applied[i] = times_of(vector, "applied");
            vector_raise_floor(&coverage->applied[i],
                               number_of(json_string_value(json_object_get(vector, "floor"))));
        }
    }
    for (size_t i = 0; i < count; i++) {
        have_reached &= note_covered(now, goal, &coverages[i]);
    }
    up_to_date_admit(replicas, coverages, count);
    heap_free(coverages);
    return have_reached;
}

/* Keeps the pages of `now`, and compares them with the last page of each node that does not serve.
 * It may have stopped just after a move had copied its keys. */
static void compare_with_stopped(struct replicas *replicas, const struct statuses *now)
{
    for (size_t i = 0; i < replicas->count; i++) {
        const struct replicas_page last =
            up_to_date_last_page(replicas, i, (struct replicas_page){now->of[i], now->since});
        struct statuses goal = {.since = last.since, .is_old = true};
        goal.of[i] = last.status;
        if (now->of[i] == NULL && last.status != NULL) {
            (void)compare(replicas, now, &goal); /* Nobody waits for a stopped node. */
        }
        release_statuses(&goal);
    }
}

bool replicas_catch_up(struct replicas *replicas, uint32_t required, uint64_t until_ms)
{
    struct statuses goal = {0};
    uint64_t renew_at_ms = 0;
    bool is_done = false;
    for (;;) {
        struct statuses now = {0};
        const bool is_fetched = fetch_statuses(replicas, required, &now);
        compare_with_stopped(replicas, &now);
        is_done = is_fetched && (compare(replicas, &now, &now) ||
                                 (renew_at_ms != 0 && compare(replicas, &now, &goal)));
        if (is_fetched && replicas_now_ms(replicas) >= renew_at_ms) {
            release_statuses(&goal);
            goal = now;
            renew_at_ms = replicas_now_ms(replicas) + SNAPSHOT_LIFE_MS;
        } else {
            release_statuses(&now);
        }
        if (is_done || replicas->is_stopping || replicas_now_ms(replicas) >= until_ms) {
            break;
        }
        replicas_sleep(replicas, PAUSE_MS);
    }
    release_statuses(&goal);
    return is_done;
}
