/* Prints the result of the comparison that ends `quorate import`, as a sentence, plain lines or
 * JSON. */
#include "base/cursor.h"
#include "cli/import/import.h"
#include "cli/text/plural.h"
#include "cli/text/terminal.h"

typedef unsigned long long wide;

/* Appends the first few keys, as in " (a, b, ...)". */
static void append_examples(struct buf *out, const struct import_found *found)
{
    struct reader names = reader_of(buf_bytes(&found->names));
    for (size_t i = 0; i < found->count && i < IMPORT_EXAMPLES_MAX; i++) {
        char example[IMPORT_EXAMPLE_SIZE];
        import_print_key(read_sized(&names), example);
        buf_append_format(out, "%s%s", i == 0 ? " (" : ", ", example);
    }
    buf_append_text(out, found->count > IMPORT_EXAMPLES_MAX ? ", ...)" : ")");
}

static uint64_t key_count(const struct import *import)
{
    const struct import_check *check = &import->check;
    return check->same + check->different.count + check->missing.count + import->changing.count;
}

static void append_not_imported(struct buf *out, const json_t *others)
{
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        const char *kind = json_object_get(other, "master") != NULL ? "master" : "database";
        char scratch[24];
        buf_append_format(out, "%s %s %s", i == 0 ? "; not imported:" : ",", kind,
                          cluster_field(other, kind, scratch));
        const int64_t keys = cluster_number(other, "keys");
        if (keys > 0) {
            buf_append_format(out, " (%lld %s)", (long long)keys,
                              plural((uint64_t)keys, "key", "keys"));
        }
    }
}

/* Writes the result as one sentence. */
static void write_verdict(const struct import *import, struct buf *out)
{
    const struct import_check *check = &import->check;
    const struct import_source *source = import->source;
    const char *keyspace = import->reader.label;
    const wide keys = key_count(import);
    if (import->extra.count > 0) {
        buf_append_format(out, "keyspace %s differs from the source, which lacks %llu of its keys",
                          keyspace, (wide)import->extra.count);
        append_examples(out, &import->extra);
        buf_append_text(out, "; ");
    }
    if (check->same == keys && import->extra.count == 0) {
        buf_append_format(out, "%s %llu %s of %s %s in keyspace %s, with the same contents",
                          plural(keys, "the", "all"), keys, plural(keys, "key", "keys"),
                          source->name, plural(keys, "is", "are"), keyspace);
    } else {
        buf_append_format(out, "of %llu %s of %s %llu %s in keyspace %s with the same contents",
                          keys, plural(keys, "key", "keys"), source->name, (wide)check->same,
                          plural(check->same, "is", "are"), keyspace);
    }
    if (check->different.count > 0) {
        buf_append_format(out, ", %llu with others", (wide)check->different.count);
        append_examples(out, &check->different);
    }
    if (check->missing.count > 0) {
        buf_append_format(out, ", %llu are missing", (wide)check->missing.count);
        append_examples(out, &check->missing);
    }
    if (import->changing.count > 0) {
        buf_append_format(out, ", %llu kept changing and were not compared",
                          (wide)import->changing.count);
        append_examples(out, &import->changing);
    }
    if (import->pruned > 0) {
        buf_append_format(out, "; deleted %llu %s that the source lacks", (wide)import->pruned,
                          plural(import->pruned, "key", "keys"));
    }
    for (size_t i = 0; i < source->left_count; i++) {
        const struct import_left *left = &source->left[i];
        buf_append_format(out, "%s %llu of type %s (%s%s)", i == 0 ? "; left out:" : ",",
                          (wide)left->count, left->kind, left->example,
                          left->count > 1 ? ", ..." : "");
    }
    if (import->others > 0) {
        buf_append_format(out, "; the keyspace has %llu other %s", (wide)import->others,
                          plural(import->others, "key", "keys"));
    }
    append_not_imported(out, source->not_imported);
}

/* ---- output formats ---- */

static void set_number(json_t *json, const char *name, uint64_t number)
{
    (void)json_object_set_new(json, name, json_integer((json_int_t)number));
}

static void set_found(json_t *json, const char *name, const struct import_found *found)
{
    json_t *part = json_object();
    json_t *examples = json_array();
    struct reader names = reader_of(buf_bytes(&found->names));
    for (size_t i = 0; i < found->count && i < IMPORT_EXAMPLES_MAX; i++) {
        char example[IMPORT_EXAMPLE_SIZE];
        import_print_key(read_sized(&names), example);
        (void)json_array_append_new(examples, json_string(example));
    }
    set_number(part, "count", found->count);
    (void)json_object_set_new(part, "examples", examples);
    (void)json_object_set_new(json, name, part);
}

static json_t *make_json(const struct import *import, const char *verdict)
{
    const struct import_source *source = import->source;
    json_t *json = json_object();
    json_t *left = json_array();
    for (size_t i = 0; i < source->left_count; i++) {
        json_t *kind = json_object();
        (void)json_object_set_new(kind, "type", json_string(source->left[i].kind));
        set_number(kind, "count", source->left[i].count);
        (void)json_object_set_new(kind, "example", json_string(source->left[i].example));
        (void)json_array_append_new(left, kind);
    }
    (void)json_object_set_new(json, "verdict", json_string(verdict));
    (void)json_object_set_new(json, "source", json_string(source->name));
    (void)json_object_set_new(json, "keyspace",
                              import->keyspace != IMPORT_UNNUMBERED
                                  ? json_integer(import->keyspace)
                                  : json_string(import->reader.label));
    set_number(json, "keys", key_count(import));
    if (!import->request->verify_only) {
        set_number(json, "skipped", import->writer.kept);
        set_number(json, "refused", import->writer.refused);
    }
    set_number(json, "same", import->check.same);
    set_found(json, "different", &import->check.different);
    set_found(json, "missing", &import->check.missing);
    (void)json_object_set_new(json, "left_out", left);
    set_found(json, "extra", &import->extra);
    set_found(json, "changing", &import->changing);
    set_number(json, "pruned", import->pruned);
    set_number(json, "others", import->others + import->extra.count);
    (void)json_object_set_new(json, "not_imported",
                              source->not_imported != NULL ? json_incref(source->not_imported)
                                                           : json_array());
    if (source->note[0] != '\0') {
        (void)json_object_set_new(json, "note", json_string(source->note));
    }
    if (source->eviction[0] != '\0') {
        (void)json_object_set_new(json, "eviction", json_string(source->eviction));
    }
    return json;
}

/* Prints a line for each key, with its full name. */
static void print_keys(FILE *out, const char *kind, const struct import_found *found)
{
    struct reader names = reader_of(buf_bytes(&found->names));
    for (uint64_t i = 0; i < found->count; i++) {
        (void)fprintf(out, "key\t%s\t", kind);
        terminal_print(out, read_sized(&names), TERMINAL_ITEM);
        (void)fputc('\n', out);
    }
}

static void print_plain(const struct import *import, const char *verdict)
{
    const struct import_source *source = import->source;
    FILE *out = import->request->client.out;
    (void)fprintf(out, "verdict\t%s\nkeys\t%llu\nsame\t%llu\ndifferent\t%llu\nmissing\t%llu\n",
                  verdict, (wide)key_count(import), (wide)import->check.same,
                  (wide)import->check.different.count, (wide)import->check.missing.count);
    for (size_t i = 0; i < source->left_count; i++) {
        (void)fprintf(out, "left\t%s\t%llu\t%s\n", source->left[i].kind,
                      (wide)source->left[i].count, source->left[i].example);
    }
    (void)fprintf(out, "others\t%llu\n", (wide)(import->others + import->extra.count));
    print_keys(out, "different", &import->check.different);
    print_keys(out, "missing", &import->check.missing);
    print_keys(out, "extra", &import->extra);
    print_keys(out, "changing", &import->changing);
}

/* Prints notes and advice that are not part of the comparison's result. */
static void print_notes(const struct import *import)
{
    const struct cluster_client *client = &import->request->client;
    const struct import_writer *writer = &import->writer;
    if (writer->kept > 0) {
        cluster_error(client, "%llu %s there before, and %s", (wide)writer->kept,
                      plural(writer->kept, "key was", "keys were"),
                      plural(writer->kept, "is as it was", "are as they were"));
    }
    if (writer->refused > 0) {
        cluster_error(
            client, "%llu %s %s, with: %s", (wide)writer->refused,
            plural(writer->refused, "key was refused,", "keys were refused, the first one,"),
            writer->refused_key, writer->refusal);
    }
    if (import->extra.count > 0 && import->request->replaces) {
        cluster_error(client, "--prune deletes the keys that the source lacks");
    }
    if (import->changing.count > 0 && import->request->pause_ms == 0) {
        cluster_error(client, "--pause-ms lets the comparison pause the source for changing keys");
    } else if (import->changing.count > 0) {
        cluster_error(client, "the changing keys take longer to compare than --pause-ms. Raise "
                              "it, or cut over and compare again before you switch the clients");
    }
    const uint64_t found =
        import->check.different.count + import->check.missing.count + import->extra.count;
    if (found > IMPORT_EXAMPLES_MAX && client->output == CLI_TABLE) {
        cluster_error(client, "-o plain lists every key that differs");
    }
    if (import->source->note[0] != '\0') {
        cluster_error(client, "%s", import->source->note);
    }
}

enum cli_exit import_report(const struct import *import, json_t *reports)
{
    const struct cluster_client *client = &import->request->client;
    const struct import_check *check = &import->check;
    struct buf verdict = {0};
    write_verdict(import, &verdict);
    buf_append(&verdict, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(&verdict).data;
    print_notes(import);
    switch (client->output) {
    case CLI_TABLE: (void)fprintf(client->out, "%s\n", text); break;
    case CLI_JSON: (void)json_array_append_new(reports, make_json(import, text)); break;
    case CLI_PLAIN: print_plain(import, text); break;
    }
    buf_deinit(&verdict);
    const bool is_whole = check->missing.count == 0 && import->extra.count == 0 &&
                          import->changing.count == 0 && import->source->left_count == 0 &&
                          check->different.count <= import->writer.kept;
    return is_whole ? CLI_OK : CLI_ERROR;
}
