#include "cli/export/export_guard.h"

#include "cli/import/import_state.h"

/* What the keyspaces of the backup say about one database of the target. */
struct evidence {
    bool has_records;   /* An exported keyspace has an import record, ... */
    bool covers_all;    /* ... and each is of a finished import of all databases. */
    bool was_imported;  /* A finished import has brought the database. */
    bool is_unfinished; /* The import of the database, or into its keyspace. */
    bool is_left_out;   /* It was imported into a keyspace that is not exported. */
    bool has_keyspace;  /* An exported keyspace that has been in use stands for it. */
};

static bool is_unfinished(const json_t *keyspace)
{
    const char *state =
        json_string_value(json_object_get(json_object_get(keyspace, "import"), "state"));
    return state != NULL && strcmp(state, IMPORT_STATE_UNFINISHED) == 0;
}

/* The database that a keyspace is exported as; -1 = none. */
static int64_t destination_of(const struct exporting *exporting, const json_t *keyspace)
{
    if (exporting->keyspace != NULL) {
        return keyspace == exporting->keyspace ? (int64_t)exporting->database : -1;
    }
    const json_t *number = json_object_get(keyspace, "number");
    return json_is_integer(number) ? json_integer_value(number) : -1;
}

static bool has_keys(const struct exporting *exporting, const json_t *keyspace)
{
    bool is_job = false;
    for (size_t i = 0; i < exporting->job_count; i++) {
        is_job = is_job || exporting->jobs[i].keyspace == keyspace;
    }
    return is_job;
}

static struct evidence gather(const struct exporting *exporting, int64_t database)
{
    const json_t *keyspaces = json_object_get(exporting->manifest, "keyspaces");
    struct evidence evidence = {.covers_all = true};
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const json_t *record = json_object_get(keyspace, "import");
        const int64_t destination = destination_of(exporting, keyspace);
        const bool is_copy = record != NULL && cluster_number(record, "database") == database;
        evidence.has_keyspace |= destination == database && !cluster_truth(keyspace, "provisional");
        evidence.is_left_out |= is_copy && destination < 0 && exporting->keyspace == NULL;
        if (record == NULL || destination < 0) {
            continue;
        }
        const bool is_of_all = cluster_truth(record, "all") && exporting->keyspace == NULL;
        evidence.has_records = true;
        evidence.covers_all &= is_of_all && !is_unfinished(keyspace);
        evidence.is_unfinished |= (is_copy || destination == database) && is_unfinished(keyspace);
        /* An empty keyspace may be left from a trial with --all, before a narrower import. */
        evidence.was_imported |= is_copy && (!is_of_all || has_keys(exporting, keyspace));
    }
    return evidence;
}

bool export_has_unfinished_import(const struct exporting *exporting)
{
    const json_t *keyspaces = json_object_get(exporting->manifest, "keyspaces");
    bool has_any = exporting->has_import_keys;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        has_any |= is_unfinished(keyspace) && destination_of(exporting, keyspace) >= 0;
    }
    return has_any;
}

const char *export_objection(const struct exporting *exporting, int64_t database)
{
    const struct evidence evidence = gather(exporting, database);
    if (exporting->has_import_keys || evidence.is_unfinished) {
        return EXPORT_UNFINISHED;
    }
    if (exporting->job_count == 0) {
        return "the export has no keys";
    }
    const bool is_named = exporting->keyspace != NULL && exporting->request->database >= 0;
    if (is_named || evidence.was_imported) {
        return NULL;
    }
    if (evidence.is_left_out) {
        return "it was imported into a keyspace without a number, which --all does not export";
    }
    return (evidence.has_records ? evidence.covers_all : evidence.has_keyspace)
               ? NULL
               : "it was outside the move; --keyspace and --db export into one database";
}
