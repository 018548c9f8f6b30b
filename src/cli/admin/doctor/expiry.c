/* The check of `quorate doctor` for keyspaces in which an import has suspended ("holds") key expiry
 * (docs/formats/import.md). */
#include "cli/admin/doctor/checks.h"
#include "cli/connect/deadline.h"
#include "cli/follow/checkpoint.h"

#include <string.h>

#define POLL_MS 100

enum importer { IMPORTER_GONE, IMPORTER_UNKNOWN, IMPORTER_RUNS };

void doctor_expiry_collect(const char *page, json_t *held)
{
    static const char SERIES[] = "\nquorate_keyspace_expiry_held{keyspace=\"";
    for (const char *at = strstr(page, SERIES); at != NULL; at = strstr(at + 1, SERIES)) {
        char name[KEYSPACE_NAME_SIZE];
        const char *label = at + strlen(SERIES);
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(label, "\"\n"), label);
        (void)json_object_set_new(held, name, json_null());
    }
}

/* Reads the head record of the import's checkpoint from the keyspace. Returns false if the keyspace
 * cannot be read. *out_head is NULL if there is no such record; the caller owns it. */
static bool read_head(const struct cluster_client *client, const char *keyspace, json_t **out_head)
{
    char path[KEYSPACE_NAME_SIZE + 40];
    json_t *answer = NULL;
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s/commands", keyspace);
    const int status =
        cluster_ask(client, "POST", path, json_pack("[[ss]]", "GET", CHECKPOINT_HEAD), &answer);
    const json_t *value = json_array_get(json_object_get(answer, "results"), 0);
    const bool is_read = status == 200 && (json_is_string(value) || json_is_null(value));
    *out_head = json_is_string(value) ? json_loads(json_string_value(value), 0, NULL) : NULL;
    json_decref(answer);
    return is_read;
}

/* Finds out whether an importer is running, by watching its checkpoint head in the keyspace for
 * changes. The caller owns *out_head, which may be NULL. */
static enum importer watch_head(const struct cluster_client *client,
                                const char *keyspace,
                                json_t **out_head)
{
    enum importer importer =
        read_head(client, keyspace, out_head) ? IMPORTER_GONE : IMPORTER_UNKNOWN;
    const uint64_t until_ms = clock_monotonic_ms() + CHECKPOINT_DEAD_MS;
    while (importer == IMPORTER_GONE && cluster_number(*out_head, "owner") != 0 &&
           deadline_pause(until_ms, POLL_MS)) {
        json_t *later = NULL;
        if (!read_head(client, keyspace, &later)) {
            importer = IMPORTER_UNKNOWN;
        } else if (!json_equal(later, *out_head)) {
            importer = IMPORTER_RUNS;
        }
        json_decref(later);
    }
    return importer;
}

/* An import with --all also fills the keyspaces whose numbers are those of its source databases.
 * Adds these keyspaces to `followed`. */
static void claim_keyspaces(const json_t *status, const json_t *head, json_t *followed)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces) && cluster_number(head, "database") < 0;
         i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const int64_t number = cluster_number(keyspace, "number");
        if (number != 0 && cluster_list_has(json_object_get(head, "databases"), number)) {
            (void)json_object_set_new(followed, cluster_text(keyspace, "name"), json_null());
        }
    }
}

void doctor_expiry_check(struct doctor *doctor, const json_t *status)
{
    static const char *const TEXTS[] = {
        [IMPORTER_GONE] = ", and no importer is running: repeat quorate import redis --follow, or "
                          "give the import up with FLUSHDB in this keyspace",
        [IMPORTER_UNKNOWN] = " until the cut-over of quorate import redis --follow; if that import "
                             "was given up, run FLUSHDB in this keyspace",
        [IMPORTER_RUNS] = " until the cut-over of the import that is following into it"};
    const struct cluster_client *client = doctor->client;
    json_t *held = doctor->held;
    json_t *followed = json_object();
    enum importer of_others = client != NULL ? IMPORTER_GONE : IMPORTER_UNKNOWN;
    for (void *at = json_object_iter(held); at != NULL && client != NULL;
         at = json_object_iter_next(held, at)) {
        json_t *head = NULL;
        const enum importer importer = watch_head(client, json_object_iter_key(at), &head);
        if (importer == IMPORTER_RUNS) {
            (void)json_object_set_new(followed, json_object_iter_key(at), json_null());
            claim_keyspaces(status, head, followed);
        }
        of_others = importer == IMPORTER_UNKNOWN ? importer : of_others;
        json_decref(head);
    }
    for (void *at = json_object_iter(held); at != NULL; at = json_object_iter_next(held, at)) {
        const char *name = json_object_iter_key(at);
        const enum importer importer =
            json_object_get(followed, name) != NULL ? IMPORTER_RUNS : of_others;
        doctor_find(doctor, 0, "expiry",
                    importer == IMPORTER_GONE ? DOCTOR_WRONG : DOCTOR_WORTH_KNOWING,
                    "no key of keyspace %.63s expires%s", name, TEXTS[importer]);
    }
    json_decref(followed);
}
