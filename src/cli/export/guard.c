#include "cli/export/guard.h"

/* Without an import record, a master with fewer keys than this raises no objection: its keys may
 * simply have been deleted in Quorate. */
#define UNRECORDED_MASTER_KEYS 100
#define SHRINK_FACTOR_MAX      10

/* What the keyspaces of the backup say about one database of the target. */
struct evidence {
    bool has_records;   /* An exported keyspace has an import record. */
    bool covers_all;    /* Every such record is of a finished import of all databases. */
    bool was_imported;  /* An import has copied the database. */
    bool is_unfinished; /* The import of the database, or into its keyspace, is unfinished. */
    bool is_partial;    /* That import has left out keys. */
    bool is_left_out;   /* The database was imported into a keyspace that is not exported. */
    bool has_keyspace;  /* An exported keyspace that is not provisional maps to the database. */
};

static bool has_state(const json_t *keyspace, enum import_state state)
{
    return cluster_field_is(json_object_get(keyspace, "import"), "state", import_state_text(state));
}

/* Returns the database that a keyspace is exported as, or -1. */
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
        evidence.covers_all &= is_of_all && !has_state(keyspace, IMPORT_UNFINISHED);
        if (is_copy || destination == database) {
            evidence.is_unfinished |= has_state(keyspace, IMPORT_UNFINISHED);
            evidence.is_partial |= has_state(keyspace, IMPORT_PARTIAL);
        }
        /* An empty keyspace is no proof: it may be left from a trial with --all, before a narrower
         * import. */
        evidence.was_imported |= is_copy && (!is_of_all || has_keys(exporting, keyspace));
    }
    return evidence;
}

const char *export_objection(const struct exporting *exporting, int64_t database)
{
    const struct evidence evidence = gather(exporting, database);
    if (exporting->has_import_keys || evidence.is_unfinished) {
        return EXPORT_UNFINISHED;
    }
    if (evidence.is_partial) {
        return "the import left out some of its source's keys";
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

/* Returns the import record of the next exported keyspace with that state, from *index on, or NULL
 * at the end. */
static const json_t *next_record(const struct exporting *exporting,
                                 enum import_state state,
                                 size_t *index)
{
    const json_t *keyspaces = json_object_get(exporting->manifest, "keyspaces");
    while (*index < json_array_size(keyspaces)) {
        const json_t *keyspace = json_array_get(keyspaces, (*index)++);
        if (has_state(keyspace, state) && destination_of(exporting, keyspace) >= 0) {
            return json_object_get(keyspace, "import");
        }
    }
    return NULL;
}

bool export_has_import(const struct exporting *exporting, enum import_state state)
{
    size_t index = 0;
    return next_record(exporting, state, &index) != NULL;
}

bool export_has_unfinished_import(const struct exporting *exporting)
{
    return exporting->has_import_keys || export_has_import(exporting, IMPORT_UNFINISHED);
}

bool export_has_writes(const struct exporting *exporting, uint32_t write_digest)
{
    size_t index = 0;
    for (const json_t *record;
         (record = next_record(exporting, IMPORT_CUT_OVER, &index)) != NULL;) {
        if (cluster_number(record, "write_digest") == write_digest) {
            return true;
        }
    }
    return write_digest == 0;
}

bool export_may_lack_master(const struct exporting *exporting, int64_t keys, int64_t share)
{
    if (share * SHRINK_FACTOR_MAX >= keys) {
        return false;
    }
    return export_has_import(exporting, IMPORT_COPIED) ||
           (keys >= UNRECORDED_MASTER_KEYS && !export_has_import(exporting, IMPORT_CUT_OVER));
}
