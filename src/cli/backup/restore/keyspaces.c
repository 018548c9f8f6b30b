/* Prepares and finishes the keyspaces of a cluster that is being restored: checks that the cluster
 * is empty, creates the keyspaces, and gives them their final names and settings. The "first
 * keyspace" is the one with number 0. During a restore it has a temporary name, restore->marker. */
#include "base/bytes.h"
#include "base/err.h"
#include "cli/admin/quorum.h"
#include "cli/admin/reshard.h"
#include "cli/backup/old_data/assumed_numbers.h"
#include "cli/backup/restore/once.h"
#include "cli/backup/restore/restore.h"
#include "cli/text/plural.h"
#include "core/cluster/map.h"

#include <string.h>

#define NUMBER_MAX     9999
#define VALUE_SIZE_ANY 16777216 /* Stored values may exceed the keyspace's final size limit. */
#define PATH_SIZE      200
#define SINGLE_HINT    ". --keyspace restores one keyspace into a running cluster"

static const char *name_of(const json_t *keyspace)
{
    return cluster_string(keyspace, "name");
}

/* Returns keyspace number 0, in which connections begin. Every cluster has it, but a backup may
 * not; the result is then NULL. */
const json_t *restore_find_first(const json_t *keyspaces)
{
    return cluster_find_number(keyspaces, "number", 0);
}

bool restore_is_unfinished(const json_t *keyspace)
{
    const char *name = cluster_text(keyspace, "name");
    return restore_mark_parse(bytes_of_text(name), NULL) != RESTORE_MARK_NONE &&
           strcmp(name, RESTORE_MARK_AWAITED) != 0;
}

json_t *restore_fetch_cluster(const struct cluster_client *client)
{
    json_t *cluster = cluster_fetch(client, client->errors);
    json_t *keyspaces = json_object_get(cluster, "keyspaces");
    for (size_t i = json_array_size(keyspaces); i > 0; i--) {
        if (cluster_truth(json_array_get(keyspaces, i - 1), "provisional")) {
            (void)json_array_remove(keyspaces, i - 1);
        }
    }
    return cluster;
}

int restore_change(
    const struct restore *restore, const char *method, const char *path, json_t *body, int expected)
{
    const struct cluster_client *client = &restore->request->client;
    json_t *answer = NULL;
    bool was_in_doubt = false;
    const int status = cluster_ask_until_served(client, method, path, body, &answer, &was_in_doubt);
    bool is_done = status == 200;
    if (was_in_doubt && (status == 404 || (status == 409 && strcmp(method, "POST") == 0))) {
        /* An earlier attempt may have renamed or created the keyspace. */
        json_t *cluster = restore_fetch_cluster(client);
        is_done = cluster_find(json_object_get(cluster, "keyspaces"), "name",
                               json_object_get(body, "name")) != NULL;
        json_decref(cluster);
    }
    if (!is_done && status != expected) {
        (void)cluster_error_of(client, status, answer);
    }
    json_decref(answer);
    json_decref(body);
    return is_done ? 200 : status;
}

bool restore_alter(const struct restore *restore, const char *name, json_t *body)
{
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s", name);
    return restore_change(restore, "PATCH", path, body, 200) == 200;
}

/* ---- preconditions ---- */

bool restore_first_is_empty(struct restore *restore, const char *name)
{
    int64_t keys = 0;
    const struct cluster_client *client = &restore->request->client;
    if (cluster_session_ask_number(&restore->session, EXACT_DBSIZE, &keys) != Q_OK) {
        cluster_error(client,
                      "%s does not say whether the cluster is empty: %s; --host and "
                      "--port name another node's address for Redis clients",
                      restore->session.locator->address, restore->session.error);
        return false;
    }
    if (keys > 0 && restore->name[0] != '\0') {
        cluster_error(client,
                      "keyspace %s exists and holds %lld %s. Nothing was changed: delete "
                      "them first, or choose another name with --as",
                      name, (long long)keys, plural((uint64_t)keys, "key", "keys"));
    } else if (keys > 0) {
        cluster_error(
            client,
            "the cluster is not empty: keyspace %s holds %lld %s. A backup is "
            "restored into a new cluster: start one, or delete these keys first" SINGLE_HINT,
            name, (long long)keys, plural((uint64_t)keys, "key", "keys"));
    }
    return keys == 0;
}

static bool is_new(struct restore *restore, const json_t *keyspaces, const json_t *first)
{
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (keyspace != first) {
            cluster_error(&restore->request->client,
                          "the cluster has a keyspace %s. A backup is restored into a new "
                          "cluster: start one, or drop this keyspace first" SINGLE_HINT,
                          name_of(keyspace));
            return false;
        }
    }
    return restore_first_is_empty(restore, name_of(first));
}

bool restore_may_begin(struct restore *restore)
{
    const struct cluster_client *client = &restore->request->client;
    const json_t *keyspaces = json_object_get(restore->cluster, "keyspaces");
    const json_t *first = restore_find_first(keyspaces);
    bool may = false;
    if (first == NULL) {
        cluster_error(client, "the cluster has no keyspace of number 0 yet: wait until it is "
                              "formed");
    } else if (strcmp(name_of(first), restore->marker) == 0) {
        cluster_error(client,
                      "an earlier restore of this backup was interrupted: it is done again");
        restore->is_repeated = true;
        may = true;
    } else if (restore_is_unfinished(first)) {
        cluster_error(client, "a restore of another backup is running here or was interrupted: "
                              "start a new cluster");
    } else {
        may = is_new(restore, keyspaces, first);
    }
    return may;
}

/* ---- creating the keyspaces ---- */

/* The number of replicas that the keyspace's user wanted. Before cluster version 8 a backup had
 * only the number that there were nodes for, and manual placement refers to the old nodes. */
static int64_t find_wanted_rf(const json_t *keyspace)
{
    const int64_t had = cluster_number(keyspace, "rf");
    int64_t wanted = cluster_number(keyspace, "rf_wanted");
    if (wanted == 0) {
        wanted = had > CLUSTER_RF_DEFAULT ? had : CLUSTER_RF_DEFAULT;
    }
    /* An odd number does not fit the two zones that the keyspace may have spanned. */
    const bool needs_even = cluster_truth(keyspace, "span_zones") && wanted > had && had % 2 == 0;
    return needs_even && wanted < CLUSTER_REPLICAS_MAX ? wanted + wanted % 2 : wanted;
}

/* Sets the replication factor of a restored keyspace in the `body` that creates or alters it. */
static void set_rf(const struct restore *restore,
                   const json_t *keyspace,
                   int64_t processes,
                   json_t *body)
{
    const char *asked = restore->request->rf;
    if (asked[0] != '\0' || cluster_field_is(keyspace, "rf", "all")) {
        const char *text = asked[0] != '\0' ? asked : "all";
        int64_t number = 0;
        const bool is_number = bytes_to_int64(bytes_of_text(text), &number);
        (void)json_object_set_new(body, "rf", is_number ? json_integer(number) : json_string(text));
        return;
    }
    const int64_t wanted = find_wanted_rf(keyspace);
    const bool has_goals = cluster_number(restore->cluster, "cluster_version") >= CLUSTER_VERSION_8;
    (void)json_object_set_new(body, has_goals ? "rf_wanted" : "rf",
                              json_integer(has_goals || wanted < processes ? wanted : processes));
    if (cluster_number(keyspace, "rf") > processes) {
        cluster_error(
            &restore->request->client,
            "keyspace %s had %lld replicas and gets %lld, for there are no more nodes; %s",
            name_of(keyspace), (long long)cluster_number(keyspace, "rf"), (long long)processes,
            has_goals ? "new nodes will get the others"
                      : "raise its --rf with `quorate keyspace alter` when there are");
    }
}

/* Does nothing if `from` lacks the field. */
static void copy_field(json_t *to, const json_t *from, const char *field)
{
    (void)json_object_set(to, field, json_object_get(from, field));
}

/* The prefix rules to restore, borrowed from the backup's keyspace; NULL = none. */
static json_t *prefixes_of(const json_t *keyspace)
{
    json_t *prefixes = json_object_get(keyspace, "prefixes");
    return json_array_size(prefixes) > 0 ? prefixes : NULL;
}

/* Gives the first keyspace its shards and prefix rules, which is quick while it is empty. */
static bool reshard_first(const struct restore *restore, const json_t *wanted)
{
    json_t *prefixes = prefixes_of(wanted);
    if (restore->request->shards == 0 && prefixes == NULL) {
        return true;
    }
    json_t *splits = json_array();
    struct reshard_request request = {.client = restore->request->client,
                                      .keyspace = restore->marker,
                                      .shards = restore->request->shards,
                                      .splits = splits,
                                      .prefixes = prefixes};
    request.client.out = request.client.errors; /* The reshard's output is only progress. */
    request.client.output = CLI_TABLE;
    const bool is_done = reshard_run(&request) == CLI_OK;
    json_decref(splits);
    return is_done;
}

/* If the existing keyspace `there` has an eviction policy, makes `body` remove it with its quota,
 * so that nothing is evicted while the keyspace is filled and compared. */
static void remove_policy(json_t *body, const json_t *there)
{
    if (json_object_get(there, "eviction") != NULL) {
        (void)json_object_set_new(body, "eviction", json_string("noeviction"));
        (void)json_object_set_new(body, "quota", json_integer(0));
    }
}

/* The first keyspace always exists, so it is altered instead of created. It keeps its temporary
 * name, and gets the settings for loading. */
static bool take_first(struct restore *restore, const json_t *cluster, int64_t processes)
{
    const json_t *there = restore_find_first(json_object_get(cluster, "keyspaces"));
    const json_t *wanted = restore_find_first(json_object_get(restore->manifest, "keyspaces"));
    json_t *body = json_object();
    (void)json_object_set_new(body, "name", json_string(restore->marker));
    if (wanted != NULL) {
        /* With --span-zones, the keyspace already has a number of replicas that fits the zones. */
        if (!cluster_truth(there, "span_zones") || restore->request->rf[0] != '\0') {
            set_rf(restore, wanted, processes, body);
        }
        (void)json_object_set_new(body, "value_size_max", json_integer(VALUE_SIZE_ANY));
        remove_policy(body, there);
    }
    return restore_alter(restore, name_of(there), body) &&
           (wanted == NULL || reshard_first(restore, wanted));
}

bool restore_number_is_used(const struct restore *restore, const json_t *keyspaces, int64_t number)
{
    return cluster_find_number(keyspaces, "number", number) != NULL ||
           cluster_find_number(restore->backup_keyspaces, "number", number) != NULL;
}

/* Returns a keyspace number, for SELECT, that neither the cluster nor the backup uses. */
static uint16_t free_number(const struct restore *restore, const json_t *cluster)
{
    for (int64_t number = NUMBER_MAX; number > 0; number--) {
        if (!restore_number_is_used(restore, json_object_get(cluster, "keyspaces"), number)) {
            return (uint16_t)number;
        }
    }
    return 0; /* Unreachable: there are fewer keyspaces than numbers. */
}

static bool create(struct restore *restore,
                   const json_t *keyspace,
                   uint16_t number,
                   int64_t processes)
{
    const char *placement = cluster_string(keyspace, "placement");
    const bool may_have_others = strcmp(placement, "ranges") != 0 && strcmp(placement, "full") != 0;
    json_t *body = json_object();
    copy_field(body, keyspace, "name");
    copy_field(body, keyspace, "engine");
    copy_field(body, keyspace, "conflicts");
    copy_field(body, keyspace, "placement");
    copy_field(body, keyspace, "shards");
    copy_field(body, keyspace, "virtual_nodes");
    copy_field(body, keyspace, "level");
    copy_field(body, keyspace, "floor");
    if (json_array_size(json_object_get(keyspace, "splits")) > 0) {
        copy_field(body, keyspace, "splits");
    }
    if (prefixes_of(keyspace) != NULL) {
        copy_field(body, keyspace, "prefixes");
    }
    if (restore->request->shards > 0 && may_have_others) {
        (void)json_object_set_new(body, "shards", json_integer(restore->request->shards));
    }
    set_rf(restore, keyspace, processes, body);
    (void)json_object_set_new(body, "number", json_integer(number));
    (void)json_object_set_new(body, "value_size_max", json_integer(VALUE_SIZE_ANY));
    return restore_change(restore, "POST", "/v1/cluster/keyspaces", body, 200) == 200;
}

/* Finds or creates keyspace `place` of the manifest, which is not the first keyspace. */
static bool make_other(struct restore *restore, size_t place, int64_t processes)
{
    const struct cluster_client *client = &restore->request->client;
    const json_t *keyspace = json_array_get(json_object_get(restore->manifest, "keyspaces"), place);
    json_t *cluster = restore_fetch_cluster(client);
    if (cluster == NULL) {
        return false;
    }
    const json_t *there = cluster_find(json_object_get(cluster, "keyspaces"), "name",
                                       json_object_get(keyspace, "name"));
    const json_t *number = json_object_get(there != NULL ? there : keyspace, "number");
    bool is_made = true;
    restore->numbers[place] = json_is_integer(number) ? (uint16_t)json_integer_value(number)
                                                      : free_number(restore, cluster);
    if (there == NULL) {
        is_made = create(restore, keyspace, restore->numbers[place], processes);
    } else if (!json_is_integer(number) || json_object_get(there, "eviction") != NULL) {
        /* An earlier attempt has given the keyspace its final settings. */
        json_t *body = json_pack("{s:i}", "number", (int)restore->numbers[place]);
        remove_policy(body, there);
        is_made = restore_alter(restore, name_of(keyspace), body);
    }
    json_decref(cluster);
    return is_made;
}

bool restore_make_keyspaces(struct restore *restore)
{
    const struct cluster_client *client = &restore->request->client;
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    const json_t *first = restore_find_first(keyspaces);
    json_t *cluster = restore_fetch_cluster(client);
    if (cluster == NULL) {
        return false;
    }
    const int64_t processes = (int64_t)quorum_normal_count(cluster);
    const bool leaves_first = first == NULL && restore->name[0] != '\0';
    bool is_made = leaves_first || take_first(restore, cluster, processes);
    json_decref(cluster);
    for (size_t i = 0; i < json_array_size(keyspaces) && is_made; i++) {
        if (json_array_get(keyspaces, i) != first) {
            is_made = make_other(restore, i, processes);
        }
    }
    return is_made;
}

/* ---- final names and settings ---- */

/* Returns the name for keyspace 0 when the backup lacks that keyspace: "default", unless the backup
 * uses that name. */
static json_t *unused_name(const json_t *keyspaces)
{
    json_t *name = json_string("default");
    for (unsigned i = 0; cluster_find(keyspaces, "name", name) != NULL; i++) {
        json_decref(name);
        name = json_sprintf("default-%u", i);
    }
    return name;
}

/* The new cluster may have other zones. */
static void copy_leader_zone(const struct restore *restore, json_t *to, const json_t *from)
{
    const json_t *zone = json_object_get(from, "leader_zone");
    if (!json_is_string(zone)) {
        return;
    }
    if (cluster_find(json_object_get(restore->cluster, "nodes"), "zone", zone) != NULL) {
        copy_field(to, from, "leader_zone");
        return;
    }
    char quoted[80] = "";
    (void)json_dumpb(zone, quoted, sizeof quoted - 1, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    cluster_error(
        &restore->request->client,
        "warning: the leader zone %s is not restored, because no node is in it. Set one with "
        "`quorate keyspace alter %s --leader-zone ZONE`",
        quoted, restore->name[0] != '\0' ? restore->name : name_of(from));
}

/* Restores `script_numbers`. Scripts may build key names from numbers, so they must format numbers
 * as they did when they wrote the data. */
static void copy_script_numbers(const struct restore *restore, json_t *to, const json_t *from)
{
    const char *setting = cluster_string(from, "script_numbers");
    if (setting == NULL) {
        setting = assumed_numbers_of(&restore->request->client, restore->manifest, from);
    }
    (void)json_object_set_new(to, "script_numbers", json_string(setting));
}

/* Records that clients use keys of different hash slots together in the restored keyspace `there`,
 * or warns that such commands will fail. `name` is the keyspace's final name. */
static void keep_cross_slot(const struct cluster_client *client,
                            const json_t *there,
                            bool crosses_shards,
                            const char *name)
{
    if (cluster_number(there, "shards") > 1 && crosses_shards) {
        return;
    }
    if (cluster_number(there, "shards") > 1) {
        cluster_error(client,
                      "warning: clients used keys of different hash slots together in keyspace "
                      "%s. It now has several shards, so such commands fail with CROSSSLOT",
                      name);
        return;
    }
    char path[PATH_SIZE];
    json_t *answer = NULL;
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s", name_of(there));
    if (cluster_ask(client, "PATCH", path, json_pack("{s:b}", "cross_slot", 1), &answer) != 200) {
        cluster_error(client,
                      "warning: clients use keys of different hash slots together in keyspace "
                      "%s, which this cluster has not recorded: do not reshard it",
                      name);
    }
    json_decref(answer);
}

/* Gives --span-zones to the restored keyspace `there`, or warns with the cluster's reason. `name`
 * is the keyspace's final name. */
static void keep_span_zones(const struct cluster_client *client,
                            const json_t *there,
                            const char *name)
{
    char path[PATH_SIZE];
    json_t *body = json_pack("{s:b}", "span_zones", 1);
    json_t *answer = NULL;
    bool was_in_doubt = false;
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s", name_of(there));
    const int status =
        cluster_ask_until_served(client, "PATCH", path, body, &answer, &was_in_doubt);
    if (status != 200) {
        cluster_error(client,
                      "warning: keyspace %s is restored without --span-zones. Set it later with "
                      "`quorate keyspace alter %s --span-zones`. The reason:",
                      name, name);
        (void)cluster_error_of(client, status, answer); /* The restore goes on. */
    }
    json_decref(answer);
    json_decref(body);
}

bool restore_optional_settings(const struct restore *restore)
{
    const struct cluster_client *client = &restore->request->client;
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    json_t *cluster = restore_fetch_cluster(client);
    if (cluster == NULL) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const json_t *there = cluster_find_number(json_object_get(cluster, "keyspaces"), "number",
                                                  restore->numbers[i]);
        const char *name = restore->name[0] != '\0' ? restore->name : name_of(keyspace);
        if (there != NULL && cluster_truth(keyspace, "span_zones")) {
            keep_span_zones(client, there, name);
        }
        if (there != NULL && cluster_truth(keyspace, "cross_slot") &&
            cluster_number(keyspace, "shards") == 1) {
            keep_cross_slot(client, there, json_object_get(keyspace, "cross_shard") == NULL, name);
        }
    }
    json_decref(cluster);
    return true;
}

/* Restrictions are set only after loading, because the restored data may violate them. */
static void copy_final_settings(const struct restore *restore, json_t *to, const json_t *from)
{
    copy_field(to, from, "value_size_max");
    copy_field(to, from, "order");
    copy_field(to, from, "quota");
    copy_field(to, from, "eviction");
    copy_field(to, from, "cross_shard");
    copy_leader_zone(restore, to, from);
    copy_script_numbers(restore, to, from);
}

json_t *restore_final_settings(const struct restore *restore, const json_t *keyspace)
{
    json_t *body = json_object();
    copy_field(body, keyspace, "number");
    copy_final_settings(restore, body, keyspace);
    return body;
}

bool restore_name_keyspaces(struct restore *restore)
{
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    const json_t *first = restore_find_first(keyspaces);
    bool is_done = true;
    for (size_t i = 0; i < json_array_size(keyspaces) && is_done; i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (keyspace != first) {
            is_done = restore_alter(restore, name_of(keyspace),
                                    restore_final_settings(restore, keyspace));
        }
    }
    /* The first keyspace is renamed last: while it has its temporary name, the whole restore may be
     * repeated. */
    json_t *body = json_object();
    if (first != NULL) {
        copy_field(body, first, "name");
        copy_field(body, first, "level");
        copy_field(body, first, "floor");
        copy_final_settings(restore, body, first);
    } else {
        (void)json_object_set_new(body, "name", unused_name(keyspaces));
    }
    restore_once_record_keys(restore, body);
    if (!is_done) {
        json_decref(body);
    }
    return is_done && restore_alter(restore, restore->marker, body);
}
