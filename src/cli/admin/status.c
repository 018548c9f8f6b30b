#include "cli/admin/status.h"

#include "cli/admin/keyspace.h"
#include "cli/admin/upgrade.h"
#include "cli/table.h"
#include "cli/text/plural.h"
#include "core/cluster/restore_mark.h"

#include <string.h>

/* Size of a printed list of shard numbers. A longer list is truncated. */
#define LEADS_SIZE        512
#define REFILLS_SHOWN_MAX 10

/* Formats a list of numbers as in "1 2 7", or as "-" if it is empty. */
static void join_numbers(const json_t *list, char *out, size_t size)
{
    size_t used = 0;
    (void)snprintf(out, size, "-");
    for (size_t i = 0; i < json_array_size(list) && used < size; i++) {
        const int length = snprintf(out + used, size - used, "%s%" JSON_INTEGER_FORMAT,
                                    i > 0 ? " " : "", json_integer_value(json_array_get(list, i)));
        used += length > 0 ? (size_t)length : 0;
    }
}

/* Ends the line with the elapsed and remaining time, as in ", 12 s, about 30 s left". */
static void print_time(const json_t *object, FILE *out)
{
    char a[24];
    (void)fprintf(out, ", %s s", cluster_field(object, "seconds", a));
    if (json_is_integer(json_object_get(object, "seconds_left"))) {
        (void)fprintf(out, ", about %s s left", cluster_field(object, "seconds_left", a));
    }
    (void)fputc('\n', out);
}

void status_print_moves(const json_t *status, FILE *out)
{
    const json_t *moves = json_object_get(status, "moves");
    if (!json_is_object(moves)) {
        return;
    }
    char a[24];
    char b[24];
    (void)fprintf(out, "replicas move to other nodes: %s shards done, %s left",
                  cluster_field(moves, "done", a), cluster_field(moves, "left", b));
    const double mebibyte = 1024.0 * 1024.0;
    const double done = (double)cluster_number(moves, "bytes_done") / mebibyte;
    const double rate = (double)cluster_number(moves, "bytes_per_second") / mebibyte;
    if (rate > 0) {
        (void)fprintf(out, ", %.1f of about %.1f MiB, %.1f MiB/s", done,
                      done + (double)cluster_number(moves, "bytes_left") / mebibyte, rate);
    }
    print_time(moves, out);
}

/* Prints the progress of any reshards and replica moves. */
static void print_progress(const json_t *status, FILE *out)
{
    char b[24];
    char c[24];
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const json_t *reshard = json_object_get(keyspace, "reshard");
        if (json_is_object(reshard)) {
            (void)fprintf(out, "keyspace %s goes from %s to %s shards: %lld %% of its keys",
                          cluster_text(keyspace, "name"), cluster_field(keyspace, "shards", b),
                          cluster_field(reshard, "shards", c),
                          (long long)cluster_number(reshard, "percent"));
            print_time(reshard, out);
        }
    }
    status_print_moves(status, out);
}

static void print_refills(const json_t *status, FILE *out)
{
    const json_t *refills = json_object_get(status, "refills");
    for (size_t i = 0; i < json_array_size(refills) && i < REFILLS_SHOWN_MAX; i++) {
        const json_t *refill = json_array_get(refills, i);
        char a[24];
        (void)fprintf(out, "shard %s: %s\n", cluster_field(refill, "shard", a),
                      cluster_text(refill, "text"));
    }
    if (json_array_size(refills) > REFILLS_SHOWN_MAX) {
        (void)fprintf(out, "more replicas are behind: see --output json\n");
    }
}

/* Prints the peers that have not yet received this node's writes to leaderless keyspaces. */
static void print_backlog(const json_t *status, FILE *out)
{
    const json_t *backlog = json_object_get(json_object_get(status, "leaderless"), "backlog");
    for (size_t i = 0; i < json_array_size(backlog); i++) {
        const json_t *peer = json_array_get(backlog, i);
        char a[24];
        char b[24];
        char c[24];
        if (cluster_number(peer, "writes") > 0) {
            (void)fprintf(out, "node %s has still to get %s writes of this one: %s bytes, %lld s\n",
                          cluster_field(peer, "node", a), cluster_field(peer, "writes", b),
                          cluster_field(peer, "bytes", c),
                          (long long)cluster_number(peer, "age_ms") / 1000);
        }
    }
}

/* Reports leaderless keys that differ between replicas and cannot be repaired, because no majority
 * agrees. */
static void print_differences(const json_t *status, FILE *out)
{
    const json_t *copies = json_object_get(status, "leaderless");
    char a[24];
    if (cluster_number(copies, "differing") > 0) {
        (void)fprintf(out,
                      "%s keys differ between replicas of this node's leaderless shards, and no "
                      "majority agrees: write them again\n",
                      cluster_field(copies, "differing", a));
    }
}

size_t status_unavailable_count(const json_t *status, const json_t *keyspace)
{
    const json_t *shards = json_object_get(status, "shards");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        count += json_is_false(json_object_get(shard, "available")) &&
                 json_equal(json_object_get(shard, "keyspace"), json_object_get(keyspace, "name"));
    }
    return count;
}

bool status_describe_set_aside(const json_t *status, size_t place, char out[STATUS_SET_ASIDE_SIZE])
{
    const json_t *entry = json_array_get(json_object_get(status, "set_aside"), place);
    if (cluster_truth(entry, "redundant")) {
        (void)snprintf(out, STATUS_SET_ASIDE_SIZE,
                       "%s has set its data aside in a failover that lost no acknowledged write: "
                       "to free the space, delete %s",
                       cluster_text(entry, "address"), cluster_text(entry, "newest"));
        return true;
    }
    (void)snprintf(out, STATUS_SET_ASIDE_SIZE,
                   "%s was removed with data that the cluster may lack, and has set it aside in "
                   "%s%s: to get the keys back or free the space, see docs/guide/recovery.md%s",
                   cluster_text(entry, "address"), cluster_text(entry, "newest"),
                   cluster_number(entry, "directories") > 1 ? " and older ones" : "",
                   json_array_size(json_object_get(status, "zones")) > 0
                       ? ". If quorate recover zone left the node out and found no write at risk, "
                         "you can delete that data"
                       : "");
    return entry != NULL;
}

static void print_set_aside(const json_t *status, const char *prefix, FILE *out)
{
    char text[STATUS_SET_ASIDE_SIZE];
    for (size_t i = 0; status_describe_set_aside(status, i, text); i++) {
        (void)fprintf(out, "%s%s\n", prefix, text);
    }
}

static void print_unavailable(const json_t *status, FILE *out)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const size_t count = status_unavailable_count(status, keyspace);
        char b[24];
        if (count > 0) {
            (void)fprintf(out, "keyspace %s: %zu of %s shards unavailable\n",
                          cluster_text(keyspace, "name"), count,
                          cluster_field(keyspace, "shards", b));
        }
        if (status_describe_restore(keyspace) != NULL) {
            (void)fprintf(out, "%s\n", status_describe_restore(keyspace));
        }
    }
}

const char *status_describe_restore(const json_t *keyspace)
{
    const struct bytes name = bytes_of_text(cluster_text(keyspace, "name"));
    return restore_mark_parse(name, NULL) != RESTORE_MARK_NONE
               ? cluster_string(keyspace, "restoring")
               : NULL;
}

/* Prints the evictions and pins set by `quorate leader`, which last until they are undone. */
static void print_leader_settings(const json_t *status, FILE *out)
{
    char a[24];
    char b[24];
    const json_t *nodes = json_object_get(status, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (cluster_truth(node, "evicted")) {
            (void)fprintf(out, "leaders are evicted from node %s\n",
                          cluster_field(node, "number", a));
        }
    }
    const json_t *shards = json_object_get(status, "shards");
    for (size_t i = 0; i <= json_array_size(shards); i++) {
        const json_t *shard =
            i == 0 ? json_object_get(status, "map_group") : json_array_get(shards, i - 1);
        if (json_is_integer(json_object_get(shard, "pinned"))) {
            (void)fprintf(out, "shard %s is pinned to node %s\n", cluster_field(shard, "id", a),
                          cluster_field(shard, "pinned", b));
        }
    }
}

static void print_prefixes(const json_t *status, FILE *out)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const json_t *prefixes = json_object_get(keyspace, "prefixes");
        if (json_array_size(prefixes) > 0) {
            (void)fprintf(out, "keyspace %s keeps each of these prefixes in one shard: ",
                          cluster_text(keyspace, "name"));
            (void)json_dumpf(prefixes, out, JSON_ENSURE_ASCII);
            (void)fputc('\n', out);
        }
    }
}

/* Prints the `text` of each item. */
static void print_sentences(const json_t *items, FILE *out)
{
    for (size_t i = 0; i < json_array_size(items); i++) {
        (void)fprintf(out, "%s\n", cluster_text(json_array_get(items, i), "text"));
    }
}

static void print_leader_zones(const json_t *status, FILE *out)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    const json_t *shards = json_object_get(status, "shards");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (!json_is_string(json_object_get(keyspace, "leader_zone"))) {
            continue;
        }
        size_t count = 0;
        size_t in_zone = 0;
        for (size_t j = 0; j < json_array_size(shards); j++) {
            const json_t *shard = json_array_get(shards, j);
            if (json_equal(json_object_get(shard, "keyspace"), json_object_get(keyspace, "name"))) {
                count++;
                in_zone += cluster_truth(shard, "in_leader_zone");
            }
        }
        (void)fprintf(out, "keyspace %s prefers zone %s: %zu of %zu leaders are there\n",
                      cluster_text(keyspace, "name"), cluster_text(keyspace, "leader_zone"),
                      in_zone, count);
    }
}

static void print_eviction(const json_t *status, FILE *out)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    const json_t *statistics = json_object_get(status, "keyspace_eviction");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        keyspace_print_eviction(keyspace,
                                json_object_get(statistics, cluster_text(keyspace, "name")), out);
    }
}

static void print_hit_ratios(const json_t *status, FILE *out)
{
    const char *name = NULL;
    const json_t *reads = NULL;
    json_object_foreach(json_object_get(status, "keyspace_reads"), name, reads)
    {
        const double hits = (double)cluster_number(reads, "hits");
        const double misses = (double)cluster_number(reads, "misses");
        (void)fprintf(out, "keyspace %s has a hit ratio of %.1f %%: %.0f %s, %.0f %s\n", name,
                      100 * hits / (hits + misses), hits, plural((uint64_t)hits, "hit", "hits"),
                      misses, plural((uint64_t)misses, "miss", "misses"));
    }
}

/* Of the node that has answered. */
static void print_memory(const json_t *status, FILE *out)
{
    const json_t *memory = json_object_get(status, "memory");
    char a[24];
    char b[24];
    if (json_is_integer(json_object_get(memory, "data_percent"))) {
        (void)fprintf(out, "node %s has %s %% of its data in memory%s\n",
                      cluster_field(status, "self", a), cluster_field(memory, "data_percent", b),
                      cluster_truth(memory, "loading") ? ", and is loading more" : "");
    }
}

static void append_cell(struct buf *out, const json_t *row, const char *field, bool is_plain)
{
    (void)is_plain;
    if (strcmp(field, "address") == 0) {
        buf_append_text(out, cluster_node_address(row));
    } else if (strcmp(field, "leads") == 0 || strcmp(field, "replicas") == 0) {
        char numbers[LEADS_SIZE];
        join_numbers(json_object_get(row, field), numbers, sizeof numbers);
        buf_append_text(out, numbers);
    } else {
        table_append_field(out, row, field);
    }
}

static void print_list(const struct table_column *columns, const json_t *rows, FILE *out)
{
    if (json_array_size(rows) > 0) {
        (void)fputc('\n', out);
        table_print(&(struct table){columns, append_cell, NULL}, rows, CLI_TABLE, out);
    }
}

static void print_lists(const json_t *status, FILE *out)
{
    const int width = cluster_address_width(json_object_get(status, "nodes"), 24);
    const struct table_column nodes[] = {
        {"number", "node", -5}, {"address", "peer address", -width}, {"state", "state", -12},
        {"lag", "lag", -6},     {"leads", "leads shards", 0},        {0}};
    const struct table_column keyspaces[] = {{"name", "keyspace", -20},
                                             {"number", "number", -7},
                                             {"engine", "engine", -10},
                                             {"rf", "rf", -4},
                                             {"placement", "placement", -10},
                                             {"shards", "shards", 0},
                                             {0}};
    const struct table_column shards[] = {{"id", "shard", -6},       {"keyspace", "keyspace", -12},
                                          {"leader", "leader", -7},  {"replicas", "replicas", -12},
                                          {"term", "term", -8},      {"commit", "commit", -12},
                                          {"applied", "applied", 0}, {0}};
    (void)fputc('\n', out);
    table_print(&(struct table){nodes, append_cell, NULL}, json_object_get(status, "nodes"),
                CLI_TABLE, out);
    print_list(keyspaces, json_object_get(status, "keyspaces"), out);
    print_list(shards, json_object_get(status, "shards"), out);
}

static void print_table(const json_t *status, FILE *out)
{
    (void)fprintf(out, "%s\n", cluster_text(status, "verdict"));
    char upgrade[UPGRADE_SUMMARY_SIZE];
    if (upgrade_summarize(json_object_get(status, "upgrade"), upgrade)) {
        (void)fprintf(out, "%s\n", upgrade);
    }
    print_unavailable(status, out);
    print_set_aside(status, "", out);
    keyspace_print_goals(json_object_get(status, "keyspaces"), out);
    print_leader_settings(status, out);
    print_leader_zones(status, out);
    print_sentences(json_object_get(status, "span_zones"), out);
    print_sentences(json_object_get(status, "zones"), out);
    print_prefixes(status, out);
    print_eviction(status, out);
    print_hit_ratios(status, out);
    keyspace_print_script_numbers(json_object_get(status, "keyspaces"), out);
    print_progress(status, out);
    print_refills(status, out);
    print_backlog(status, out);
    print_differences(status, out);
    print_memory(status, out);
    print_lists(status, out);
}

/* Prints one tab-separated record per line, for awk and cut. */
static void print_plain(const json_t *status, FILE *out)
{
    static const struct {
        const char *list;
        const char *tag;
        struct table_column columns[6];
    } records[] = {{"nodes",
                    "node",
                    {{.field = "number"},
                     {.field = "address"},
                     {.field = "state"},
                     {.field = "leads"},
                     {.field = "lag"}}},
                   {"keyspaces",
                    "keyspace",
                    {{.field = "name"}, {.field = "number"}, {.field = "rf"}, {.field = "shards"}}},
                   {"shards",
                    "shard",
                    {{.field = "id"},
                     {.field = "leader"},
                     {.field = "term"},
                     {.field = "commit"},
                     {.field = "applied"}}}};
    (void)fprintf(out, "verdict\t%s\n", cluster_text(status, "verdict"));
    for (size_t i = 0; i < sizeof records / sizeof records[0]; i++) {
        const struct table table = {records[i].columns, append_cell, records[i].tag};
        table_print(&table, json_object_get(status, records[i].list), CLI_PLAIN, out);
    }
    print_set_aside(status, "set-aside\t", out);
}

enum cli_exit status_run(const struct cluster_client *client)
{
    json_t *status = cluster_get(client, "/status", "nodes");
    if (status == NULL) {
        return CLI_ERROR;
    }
    switch (client->output) {
    case CLI_TABLE: print_table(status, client->out); break;
    case CLI_PLAIN: print_plain(status, client->out); break;
    case CLI_JSON: cluster_print_json(status, client->out); break;
    }
    json_decref(status);
    return ferror(client->out) != 0 ? CLI_ERROR : CLI_OK;
}
