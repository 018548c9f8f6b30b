/* The checks `quota` and `eviction` of `quorate doctor`: keyspaces that refuse writes at their
 * quota, and queues that an eviction policy could delete. */
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/admin/doctor/checks.h"

#include <stdlib.h>
#include <string.h>

#define SEARCH_MS  2000
#define SCAN_COUNT "2000"
/* The most streams that one request asks about. */
#define STREAMS_PER_REQUEST 100

#define ALLKEYS "allkeys-"
#define ADVICE  "its policy can evict jobs: move the queue to a keyspace without one"

/* ---- a node's metrics ---- */

/* Returns what follows the keyspace's label in the series quorate_keyspace_`name`, or NULL. */
static const char *find_series(const char *page, const char *name, const char *keyspace)
{
    char series[KEYSPACE_NAME_SIZE + 80];
    (void)snprintf(series, sizeof series, "\nquorate_keyspace_%s{keyspace=\"%s\"", name, keyspace);
    const char *at = strstr(page, series);
    return at != NULL ? at + strlen(series) : NULL;
}

/* Returns 0 if the page lacks the series. */
static double value_of(const char *page, const char *name, const char *keyspace)
{
    const char *rest = find_series(page, name, keyspace);
    return rest != NULL ? strtod(rest + strcspn(rest, " \n"), NULL) : 0;
}

static void check_keyspace(struct doctor *doctor,
                           int64_t node,
                           const char *page,
                           const char *keyspace)
{
    static const char ALLKEYS_LABEL[] = ",policy=\"" ALLKEYS;
    const double quota = value_of(page, "quota_bytes", keyspace);
    const char *policy = find_series(page, "eviction_policy", keyspace);
    const bool is_full = policy != NULL ? value_of(page, "out_of_memory", keyspace) > 0
                                        : value_of(page, "size_bytes", keyspace) >= quota;
    if (is_full) {
        doctor_find(doctor, node, "quota", DOCTOR_WRONG,
                    "keyspace %s has reached its quota of %.0f bytes and refuses writes with "
                    "%s: delete keys, or raise it with quorate keyspace alter --quota",
                    keyspace, quota,
                    policy != NULL ? "OOM, because no key may be evicted" : "NOSPACE");
    }
    const double consumers = value_of(page, "consumers", keyspace);
    if (consumers > 0 && policy != NULL &&
        strncmp(policy, ALLKEYS_LABEL, sizeof ALLKEYS_LABEL - 1) == 0) {
        doctor_find(doctor, node, "eviction", DOCTOR_AT_RISK,
                    "%.0f %s blocked or consuming in keyspace %s, and " ADVICE, consumers,
                    consumers == 1 ? "client is" : "clients are", keyspace);
    }
}

void doctor_quota_check_node(struct doctor *doctor, int64_t node, const char *page)
{
    static const char SERIES[] = "\nquorate_keyspace_quota_bytes{keyspace=\"";
    for (const char *at = strstr(page, SERIES); at != NULL; at = strstr(at + 1, SERIES)) {
        char keyspace[KEYSPACE_NAME_SIZE];
        const char *label = at + strlen(SERIES);
        (void)snprintf(keyspace, sizeof keyspace, "%.*s", (int)strcspn(label, "\"\n"), label);
        check_keyspace(doctor, node, page, keyspace);
    }
}

/* ---- consumer groups ---- */

enum search_state { SEARCH_GOES_ON, SEARCH_FOUND, SEARCH_ENDED, SEARCH_FAILED };

struct search {
    const struct cluster_client *client;
    char path[KEYSPACE_NAME_SIZE + 40];
    char cursor[64];
    uint64_t until_ms;
    char stream[80]; /* After SEARCH_FOUND: the start of the stream's name, as ASCII JSON. */
};

/* Takes ownership of `commands`. Returns their results, which the caller owns, or NULL. */
static json_t *run_commands(const struct search *search, json_t *commands)
{
    json_t *answer = NULL;
    const int status = cluster_ask(search->client, "POST", search->path, commands, &answer);
    json_t *results = status == 200 ? json_incref(json_object_get(answer, "results")) : NULL;
    json_decref(answer);
    return results;
}

/* Asks for the groups of up to STREAMS_PER_REQUEST of `streams`, from index `first` on. A stream
 * that has been evicted meanwhile answers with an error, and so has none. */
static enum search_state search_streams(struct search *search, const json_t *streams, size_t first)
{
    json_t *commands = json_array();
    for (size_t i = first; i < json_array_size(streams) && i < first + STREAMS_PER_REQUEST; i++) {
        (void)json_array_append_new(
            commands, json_pack("[ssO]", "XINFO", "GROUPS", json_array_get(streams, i)));
    }
    json_t *results = run_commands(search, commands);
    enum search_state state = results != NULL ? SEARCH_GOES_ON : SEARCH_FAILED;
    for (size_t i = 0; i < json_array_size(results) && state == SEARCH_GOES_ON; i++) {
        if (json_array_size(json_array_get(results, i)) > 0) {
            char *name =
                json_dumps(json_array_get(streams, first + i), JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
            (void)snprintf(search->stream, sizeof search->stream, "%s", name != NULL ? name : "");
            heap_free(name);
            state = SEARCH_FOUND;
        }
    }
    json_decref(results);
    return state;
}

static enum search_state search_page(struct search *search)
{
    json_t *results = run_commands(search, json_pack("[[ssssss]]", "SCAN", search->cursor, "TYPE",
                                                     "stream", "COUNT", SCAN_COUNT));
    const json_t *page = json_array_get(results, 0);
    const char *cursor = json_string_value(json_array_get(page, 0));
    const json_t *streams = json_array_get(page, 1);
    enum search_state state = cursor != NULL ? SEARCH_GOES_ON : SEARCH_FAILED;
    for (size_t i = 0; i < json_array_size(streams) && state == SEARCH_GOES_ON;
         i += STREAMS_PER_REQUEST) {
        state = search_streams(search, streams, i);
    }
    if (state == SEARCH_GOES_ON) {
        (void)snprintf(search->cursor, sizeof search->cursor, "%s", cursor);
        state = strcmp(search->cursor, "0") == 0 ? SEARCH_ENDED : state;
    }
    json_decref(results);
    return state;
}

static void search_keyspace(struct doctor *doctor, const char *keyspace)
{
    struct search search = {
        .client = doctor->client, .cursor = "0", .until_ms = clock_monotonic_ms() + SEARCH_MS};
    (void)snprintf(search.path, sizeof search.path, "/v1/cluster/keyspaces/%.63s/commands",
                   keyspace);
    enum search_state state = SEARCH_GOES_ON;
    while (state == SEARCH_GOES_ON && clock_monotonic_ms() < search.until_ms) {
        state = search_page(&search);
    }
    if (state == SEARCH_FOUND) {
        doctor_find(doctor, 0, "eviction", DOCTOR_AT_RISK,
                    "stream %s in keyspace %.63s has a consumer group, and " ADVICE, search.stream,
                    keyspace);
    } else if (state != SEARCH_ENDED) {
        doctor_find(doctor, 0, "eviction", DOCTOR_WORTH_KNOWING,
                    "keyspace %.63s was not searched to its end for consumer groups, %s", keyspace,
                    state == SEARCH_FAILED ? "because SCAN or XINFO failed or is not permitted"
                                           : "because it is large; its first keys have none");
    }
}

void doctor_quota_check_groups(struct doctor *doctor, const json_t *status)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (strncmp(cluster_text(keyspace, "eviction"), ALLKEYS, strlen(ALLKEYS)) == 0) {
            search_keyspace(doctor, cluster_text(keyspace, "name"));
        }
    }
}
