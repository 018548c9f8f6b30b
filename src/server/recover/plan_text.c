/* Prints a disaster recovery plan as text, as tables, or as the JSON report that `quorate recover`
 * reads back. */
#include "base/os/binary_text.h"
#include "base/os/heap.h"
#include "cli/table.h"
#include "node/offline/recover/proof.h"
#include "server/recover/recover.h"

#include <string.h>
#include <time.h>

#define TIME_SIZE  32
#define NODES_SIZE 128

static void time_text(uint64_t ms, char out[TIME_SIZE])
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    if (ms == 0 || gmtime_r(&seconds, &parts) == NULL) {
        (void)snprintf(out, TIME_SIZE, "-");
        return;
    }
    const size_t used = strftime(out, TIME_SIZE, "%Y-%m-%dT%H:%M:%S", &parts);
    (void)snprintf(out + used, TIME_SIZE - used, ".%03uZ", (unsigned)(ms % 1000));
}

static const char *fate_text(enum recover_fate fate)
{
    switch (fate) {
    case RECOVER_WHOLE: return "whole";
    case RECOVER_FORCED: return "forced";
    case RECOVER_EMPTY: return "empty";
    }
    return "";
}

static const char *keyspace_of(const struct recover_case *all, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(all->plan.old_map, group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(all->plan.old_map, shard->keyspace) : NULL;
    return keyspace != NULL ? keyspace->name.text : "(cluster map)";
}

/* The group's state on the survivor that it is rebuilt from; NULL if no survivor has any of it. */
static const struct recover_row *source_row(const struct recover_case *all,
                                            const struct recover_group *group)
{
    for (size_t i = 0; i < all->count; i++) {
        if (all->surveys[i].self == group->source) {
            return recover_survey_row(&all->surveys[i], group->group);
        }
    }
    return NULL;
}

static const char *directory_of(const struct recover_case *all, node_id id)
{
    size_t i = 0;
    while (i + 1 < all->count && all->places[i].node != id) {
        i++;
    }
    return all->places[i].directory;
}

static bool is_lost(const struct recover_case *all, const struct cluster_node *node)
{
    return cluster_map_node(all->plan.map, node->id) == NULL;
}

/* ---- JSON ---- */

static json_t *hex_text(struct bytes bytes)
{
    char *text = heap_alloc_raw(2 * bytes.size + 1);
    json_t *json = json_string(hex_write(bytes, text));
    heap_free(text);
    return json;
}

static json_t *hex_number(uint64_t number)
{
    return json_sprintf("%016llx", (unsigned long long)number);
}

static json_t *time_json(uint64_t ms)
{
    char text[TIME_SIZE];
    time_text(ms, text);
    return ms == 0 ? json_null() : json_string(text);
}

static json_t *voters_json(const struct raft_configuration *members)
{
    json_t *out = json_array();
    for (size_t i = 0; i < members->voter_count; i++) {
        (void)json_array_append_new(out, json_integer(members->voters[i]));
    }
    return out;
}

static json_t *row_json(const struct recover_row *row)
{
    json_t *out = json_object();
    (void)json_object_set_new(out, "group", json_integer(row->group));
    (void)json_object_set_new(out, "term", json_integer((json_int_t)row->term));
    (void)json_object_set_new(out, "last_term", json_integer((json_int_t)row->last_term));
    (void)json_object_set_new(out, "last_entry", json_integer((json_int_t)row->last_index));
    (void)json_object_set_new(out, "last_time", time_json(row->last_ms));
    (void)json_object_set_new(out, "committed_entry",
                              json_integer((json_int_t)row->committed_index));
    (void)json_object_set_new(out, "committed_time", time_json(row->committed_ms));
    (void)json_object_set_new(out, "fenced", json_boolean(row->is_fenced));
    (void)json_object_set_new(out, "voters", voters_json(&row->members));
    return out;
}

static json_t *copy_json(const struct recover_leaderless *copy)
{
    json_t *out = json_object();
    (void)json_object_set_new(out, "group", json_integer(copy->group));
    (void)json_object_set_new(out, "whole", json_boolean(copy->is_whole));
    (void)json_object_set_new(out, "last_time", time_json(copy->last_ms));
    return out;
}

static json_t *survivor_json(const struct recover_case *all, const struct recover_survey *survey)
{
    struct buf bytes = {0};
    json_t *rows = json_array();
    json_t *copies = json_array();
    json_t *out = json_object();
    for (size_t i = 0; i < survey->row_count; i++) {
        (void)json_array_append_new(rows, row_json(&survey->rows[i]));
    }
    for (size_t i = 0; i < survey->leaderless_count; i++) {
        (void)json_array_append_new(copies, copy_json(&survey->leaderless[i]));
    }
    recover_survey_write(survey, &bytes);
    (void)json_object_set_new(out, "node", json_integer(survey->self));
    (void)json_object_set_new(out, "directory", json_string(directory_of(all, survey->self)));
    (void)json_object_set_new(out, "groups", rows);
    (void)json_object_set_new(out, "copies", copies);
    (void)json_object_set_new(out, "survey", hex_text(buf_bytes(&bytes)));
    buf_deinit(&bytes);
    return out;
}

static json_t *group_json(const struct recover_case *all, const struct recover_group *group)
{
    const struct recover_row *row = source_row(all, group);
    json_t *out = json_object();
    (void)json_object_set_new(out, "group", json_integer(group->group));
    (void)json_object_set_new(out, "keyspace", json_string(keyspace_of(all, group->group)));
    (void)json_object_set_new(out, "fate", json_string(fate_text(group->fate)));
    (void)json_object_set_new(out, "from_node", json_integer(group->source));
    (void)json_object_set_new(out, "safe_entry", json_integer((json_int_t)group->certain_index));
    (void)json_object_set_new(out, "safe_time", time_json(group->certain_ms));
    (void)json_object_set_new(out, "kept_entry",
                              json_integer(row != NULL ? (json_int_t)row->last_index : 0));
    (void)json_object_set_new(out, "kept_time", time_json(row != NULL ? row->last_ms : 0));
    return out;
}

void recover_print_json(const struct recover_case *all, FILE *out)
{
    const struct recover_plan *plan = &all->plan;
    json_t *survivors = json_array();
    json_t *lost = json_array();
    json_t *groups = json_array();
    for (size_t i = 0; i < all->count; i++) {
        (void)json_array_append_new(survivors, survivor_json(all, &all->surveys[i]));
    }
    for (size_t i = 0; i < plan->old_map->node_count; i++) {
        const struct cluster_node *node = &plan->old_map->nodes[i];
        if (is_lost(all, node)) {
            (void)json_array_append_new(
                lost, json_pack("{s:i, s:s}", "node", (int)node->id, "address", node->peer.text));
        }
    }
    for (size_t i = 0; i < plan->group_count; i++) {
        (void)json_array_append_new(groups, group_json(all, &plan->groups[i]));
    }
    json_t *report = json_object();
    (void)json_object_set_new(report, "plan", hex_number(plan->hash));
    (void)json_object_set_new(report, "cluster", hex_number(plan->former_id));
    (void)json_object_set_new(report, "new_cluster", hex_number(plan->map->cluster_id));
    (void)json_object_set_new(report, "lost", lost);
    (void)json_object_set_new(report, "groups", groups);
    (void)json_object_set_new(report, "survivors", survivors);
    (void)json_dumpf(report, out, JSON_INDENT(2));
    (void)fputc('\n', out);
    json_decref(report);
}

/* ---- text and tables ---- */

static void voters_text(const struct raft_configuration *members, char out[NODES_SIZE])
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < members->voter_count && used < NODES_SIZE; i++) {
        used += (size_t)snprintf(out + used, NODES_SIZE - used, "%s%u", i > 0 ? "," : "",
                                 members->voters[i]);
    }
}

static void print_nodes(const struct recover_case *all, FILE *out)
{
    const struct cluster_map *map = all->plan.old_map;
    static const struct table_column columns[] = {
        {"", "node", -6}, {"", "peer address", -28}, {"", "what is left", 0}, {0}};
    table_print_titles(columns, out);
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        table_print_line(columns, out, "%u\t%s\t%s", node->id, node->peer.text,
                         is_lost(all, node) ? "nothing: it is given up as lost"
                                            : directory_of(all, node->id));
    }
}

static void print_rows(const struct recover_case *all, FILE *out)
{
    static const struct table_column columns[] = {
        {"", "group", -6},    {"", "node", -6},       {"", "term", -6},  {"", "last entry", -12},
        {"", "written", -25}, {"", "committed", -12}, {"", "voters", 0}, {0}};
    (void)fputc('\n', out);
    table_print_titles(columns, out);
    for (size_t g = 0; g < all->plan.group_count; g++) {
        for (size_t i = 0; i < all->count; i++) {
            const struct recover_row *row =
                recover_survey_row(&all->surveys[i], all->plan.groups[g].group);
            char when[TIME_SIZE];
            char voters[NODES_SIZE];
            if (row == NULL) {
                continue;
            }
            time_text(row->last_ms, when);
            voters_text(&row->members, voters);
            table_print_line(columns, out, "%u\t%u\t%llu\t%llu\t%s\t%llu\t%s%s", row->group,
                             all->surveys[i].self, (unsigned long long)row->last_term,
                             (unsigned long long)row->last_index, when,
                             (unsigned long long)row->committed_index, voters,
                             row->is_fenced ? "  (its state is known to be wrong)" : "");
        }
    }
}

static void print_map_group(const struct recover_case *all, FILE *out)
{
    (void)fprintf(
        out,
        "group %u, the cluster map: its majority is lost. It goes on from version %llu, the "
        "newest that is\n  known here; nodes and keyspaces that came, went or changed after "
        "it may have to be changed again.\n",
        CLUSTER_GROUP_ROOT, (unsigned long long)all->plan.old_map->version);
}

/* Warns of a source with a wrong state, and of the choice between a sound and a newer replica. */
static void print_passed_over(const struct recover_case *all,
                              const struct recover_group *group,
                              FILE *out)
{
    const struct recover_row *source = source_row(all, group);
    bool has_sound = false;
    for (size_t i = 0; i < all->count; i++) {
        const struct recover_row *row = recover_survey_row(&all->surveys[i], group->group);
        if (row == NULL) {
            continue;
        }
        has_sound = has_sound || !row->is_fenced;
        if (source->is_fenced && !row->is_fenced) {
            (void)fprintf(
                out,
                "  Node %u is sound, but lacks committed entries, and is rebuilt from node %u. "
                "Older keys can then be\n  missing. To keep those and lose the later "
                "writes instead, plan without node %u.\n",
                all->surveys[i].self, group->source, group->source);
        } else if (row->is_fenced && recover_compare_logs(row, source) > 0) {
            (void)fprintf(out,
                          "  Node %u has later entries, which may have been acknowledged. They are "
                          "discarded with its wrong state.\n",
                          all->surveys[i].self);
        }
    }
    if (!has_sound) {
        (void)fputs("  No sound replica is left, so older keys can be missing or wrong, too.\n",
                    out);
    }
}

static void print_forced(const struct recover_case *all,
                         const struct recover_group *group,
                         FILE *out)
{
    const struct recover_row *row = source_row(all, group);
    char safe[TIME_SIZE];
    char kept[TIME_SIZE];
    time_text(group->certain_ms, safe);
    time_text(row->last_ms, kept);
    (void)fprintf(
        out,
        "group %u, %s: its majority is lost. It goes on from node %u, which has all up to "
        "entry %llu (%s).\n"
        "  Safe is what was written up to entry %llu (%s). Of later writes those can be "
        "missing that only\n  lost disks held, though they were acknowledged; and some "
        "can appear that never were.\n",
        group->group, keyspace_of(all, group->group), group->source,
        (unsigned long long)row->last_index, kept, (unsigned long long)group->certain_index, safe);
    print_passed_over(all, group, out);
}

/* Describes a leaderless shard, for which no log says which replica has which write. */
static void print_copies(const struct recover_case *all,
                         const struct recover_group *group,
                         FILE *out)
{
    const struct cluster_shard *shard = cluster_map_shard(all->plan.old_map, group->group);
    char newest[TIME_SIZE];
    time_text(group->certain_ms, newest);
    (void)fprintf(out,
                  "group %u, %s, leaderless: %u of its %u replicas %s left, the newest write is of "
                  "%s.\n  Writes that only lost disks held are gone%s.\n",
                  group->group, keyspace_of(all, group->group), group->leaderless.count,
                  shard->replicas.count, group->leaderless.count == 1 ? "is" : "are", newest,
                  group->fate == RECOVER_WHOLE ? ": none of level quorum or all" : "");
}

static void print_fates(const struct recover_case *all, FILE *out)
{
    size_t whole = 0;
    struct recover_proof proof;
    recover_proof_make(&all->plan, &(struct node_set){0}, &proof);
    (void)fputc('\n', out);
    for (size_t i = 0; i < all->plan.group_count; i++) {
        const struct recover_group *group = &all->plan.groups[i];
        whole += group->fate == RECOVER_WHOLE;
        if (group->is_leaderless && group->fate != RECOVER_EMPTY) {
            print_copies(all, group, out);
            continue;
        }
        switch (group->fate) {
        case RECOVER_WHOLE: break;
        case RECOVER_FORCED:
            if (proof.risks[i] == RECOVER_SAFE) {
                (void)fprintf(out,
                              "group %u, %s: its majority is lost, but the lost nodes could not "
                              "commit alone. It goes on from node %u.\n",
                              group->group, keyspace_of(all, group->group), group->source);
            } else if (group->group == CLUSTER_GROUP_ROOT) {
                print_map_group(all, out);
            } else {
                print_forced(all, group, out);
            }
            break;
        case RECOVER_EMPTY:
            (void)fprintf(out,
                          "group %u, %s: no disk of it is left. ALL its keys are lost, and it "
                          "begins empty at node %u.\n",
                          group->group, keyspace_of(all, group->group), group->source);
            break;
        }
    }
    if (whole > 0) {
        (void)fprintf(out, "%zu of %zu groups still have a majority.\n", whole,
                      all->plan.group_count);
    }
    if (proof.is_lossless && !recover_is_needless(all)) {
        (void)fputs("If no directory is an old copy, and their nodes stay stopped, no acknowledged "
                    "write is lost.\n",
                    out);
    }
}

void recover_print_table(const struct recover_case *all, FILE *out)
{
    print_nodes(all, out);
    print_rows(all, out);
    print_fates(all, out);
    if (recover_is_needless(all)) {
        (void)fputs("\nNothing is to be recovered: start these nodes as they are.\n", out);
        return;
    }
    (void)fprintf(out,
                  "\nNothing was changed. To apply plan %016llx, write it with -o json "
                  "into a file, and run\n  quorate recover apply --data-dir DIRECTORY FILE\n"
                  "for each directory above, on the machine that has it. A directory that is "
                  "missing above is left behind.\n",
                  (unsigned long long)all->plan.hash);
}

void recover_print_plain(const struct recover_case *all, FILE *out)
{
    for (size_t i = 0; i < all->plan.group_count; i++) {
        const struct recover_group *group = &all->plan.groups[i];
        const struct recover_row *row = source_row(all, group);
        (void)fprintf(out, "%u\t%s\t%s\t%u\t%llu\t%llu\n", group->group,
                      keyspace_of(all, group->group), fate_text(group->fate), group->source,
                      (unsigned long long)group->certain_index,
                      (unsigned long long)(row != NULL ? row->last_index : 0));
    }
}
