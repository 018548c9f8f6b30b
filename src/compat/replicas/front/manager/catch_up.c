/* Waits until the live nodes of the profile `replicas` have each other's writes and cluster map.
 *
 * The goal is a snapshot of all nodes' /status pages, so that ongoing writes do not move it.
 * Version vectors are compared rather than backlogs: a node's backlog has only its own writes, not
 * those that it passes on for a node that is down.
 */
#include "compat/replicas/front/manager/manager.h"

#include <stdio.h>

#define PAUSE_MS 4
/* The goal is renewed at this interval: one of its nodes may have died with writes that no other
 * node has. */
#define SNAPSHOT_LIFE_MS 500

/* The /status pages by node index; NULL for a node that does not serve. */
struct statuses {
    json_t *of[NODES_MAX];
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

/* Parses a timestamp string; returns 0 if it is absent. */
static int64_t time_of(const json_t *text)
{
    int64_t time = 0;
    return json_is_string(text) && bytes_to_int64(bytes_of_text(json_string_value(text)), &time)
               ? time
               : 0;
}

static bool covers_vector(const json_t *vector, const json_t *goal)
{
    const int64_t floor = time_of(json_object_get(vector, "floor"));
    const char *origin = NULL;
    json_t *written = NULL;
    json_t *last_writes = json_object_get(goal, "last_write");
    json_object_foreach(last_writes, origin, written)
    {
        const json_t *applied = json_object_get(json_object_get(vector, "applied"), origin);
        if (time_of(written) > floor && time_of(written) > time_of(applied)) {
            return false;
        }
    }
    return true;
}

static bool has_reached(const json_t *status, const json_t *goal)
{
    bool has =
        replicas_json_number(status, "map_version") >= replicas_json_number(goal, "map_version");
    const json_t *shards = json_object_get(status, "shards");
    for (size_t i = 0; i < json_array_size(shards) && has; i++) {
        const json_t *shard = json_array_get(shards, i);
        const int64_t id = replicas_json_number(shard, "id");
        has = !replicas_is_own_shard(shard) ||
              !replicas_json_has(json_object_get(shard, "replicas"),
                                 replicas_json_number(status, "self")) ||
              covers_vector(vector_of(status, id), vector_of(goal, id));
    }
    return has;
}

static bool have_reached(const struct statuses *now, const struct statuses *goal)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        for (size_t k = 0; k < NODES_MAX && now->of[i] != NULL; k++) {
            if (k != i && goal->of[k] != NULL && !has_reached(now->of[i], goal->of[k])) {
                return false;
            }
        }
    }
    return true;
}

bool replicas_catch_up(struct replicas *replicas, uint32_t required, uint64_t until_ms)
{
    struct statuses goal = {0};
    uint64_t renew_at_ms = 0;
    bool is_done = false;
    for (;;) {
        struct statuses now = {0};
        const bool is_fetched = fetch_statuses(replicas, required, &now);
        is_done = is_fetched &&
                  (have_reached(&now, &now) || (renew_at_ms != 0 && have_reached(&now, &goal)));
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
