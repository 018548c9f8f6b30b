#include "cli/backup/format/manifest.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/text/hex.h"
#include "cli/backup/format/rows_file.h"
#include "cli/backup/format/shard_reader.h"
#include "cli/backup/scripts.h"

#include <errno.h>
#include <string.h>

/* The file is {"checksum":"0123456789abcdef","backup":BODY}, and the checksum covers the bytes of
 * BODY. */
#define HEAD     "{\"checksum\":\""
#define BETWEEN  "\",\"backup\":"
#define TAIL     "}\n"
#define HEX_SIZE 16
#define BODY_AT  (sizeof HEAD - 1 + HEX_SIZE + sizeof BETWEEN - 1)
#define TEXT_MAX ((size_t)64 * 1024 * 1024)

json_t *manifest_hex(uint64_t value)
{
    return json_sprintf("%016llx", (unsigned long long)value);
}

bool manifest_read_hex(const char *text, uint64_t *out_value)
{
    return text != NULL && hex_read_u64(bytes_of(text, strnlen(text, HEX_SIZE)), out_value);
}

/* ---- writing ---- */

int manifest_store(struct object_store *store, const json_t *manifest)
{
    struct buf body = {0};
    struct buf text = {0};
    (void)json_dump_callback(manifest, cluster_append_json, &body, JSON_COMPACT);
    buf_append_format(&text, HEAD "%016llx" BETWEEN,
                      (unsigned long long)hash_bytes(buf_bytes(&body)));
    buf_append(&text, buf_bytes(&body));
    buf_append_text(&text, TAIL);
    const int result = object_store_put(store, MANIFEST_NAME, OBJECT_CREATE, buf_bytes(&text));
    buf_deinit(&body);
    buf_deinit(&text);
    return result;
}

/* ---- reading ---- */

static bool has_hex(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    uint64_t number = 0;
    return json_is_string(value) && json_string_length(value) == HEX_SIZE &&
           manifest_read_hex(json_string_value(value), &number);
}

static bool has_number(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

/* Names are checked strictly, because they become part of request paths. */
static bool is_name(const char *text)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "._-";
    const size_t size = text != NULL ? strlen(text) : 0;
    return size > 0 && size <= 63 && strspn(text, allowed) == size;
}

bool manifest_is_folder_name(const char *name)
{
    return is_name(name) && name[0] != '.';
}

static bool is_file(const json_t *file)
{
    const json_t *folder = json_object_get(file, "in");
    return has_number(file, "file") && cluster_number(file, "file") <= UINT32_MAX &&
           has_number(file, "size") && has_hex(file, "checksum") &&
           (folder == NULL || manifest_is_folder_name(json_string_value(folder)));
}

static bool is_data(const json_t *data)
{
    const json_t *deltas = json_object_get(data, "deltas");
    bool is_sound = is_file(data) && has_number(data, "shard") && has_number(data, "index") &&
                    has_number(data, "keys") && has_number(data, "time_ms") &&
                    has_hex(data, "digest") && (deltas == NULL || json_is_array(deltas)) &&
                    json_array_size(deltas) <= SHARD_DELTAS_MAX;
    for (size_t i = 0; i < json_array_size(deltas) && is_sound; i++) {
        is_sound = is_file(json_array_get(deltas, i));
    }
    return is_sound;
}

static bool is_keyspace(const json_t *keyspace)
{
    const json_t *data = json_object_get(keyspace, "data");
    bool is_sound = is_name(cluster_string(keyspace, "name")) &&
                    json_is_string(json_object_get(keyspace, "placement")) &&
                    json_is_string(json_object_get(keyspace, "level")) &&
                    json_is_string(json_object_get(keyspace, "floor")) &&
                    has_number(keyspace, "shards") && has_number(keyspace, "virtual_nodes") &&
                    has_number(keyspace, "value_size_max") &&
                    json_is_array(json_object_get(keyspace, "splits")) && json_is_array(data);
    for (size_t i = 0; i < json_array_size(data) && is_sound; i++) {
        is_sound = is_data(json_array_get(data, i));
    }
    return is_sound;
}

static bool is_manifest(const json_t *manifest)
{
    const json_t *keyspaces = json_object_get(manifest, "keyspaces");
    bool is_sound = json_is_string(json_object_get(manifest, "cluster")) &&
                    has_number(manifest, "began_ms") && json_is_array(keyspaces);
    for (size_t i = 0; i < json_array_size(keyspaces) && is_sound; i++) {
        is_sound = is_keyspace(json_array_get(keyspaces, i));
    }
    const json_t *users = json_object_get(manifest, "users");
    for (size_t i = 0; i < json_array_size(users) && is_sound; i++) {
        const json_t *user = json_array_get(users, i);
        is_sound = json_is_string(json_object_get(user, "name")) &&
                   json_is_string(json_object_get(user, "record"));
    }
    const json_t *root = json_object_get(manifest, "root");
    return is_sound && (root == NULL || is_data(root)) && (users == NULL || json_is_array(users)) &&
           backup_scripts_are_sound(manifest);
}

/* Finds BODY in the file's text. Returns false if the framing or the checksum is wrong. */
static bool find_body(struct bytes text, struct bytes *out_body, uint64_t *out_checksum)
{
    const size_t tail = sizeof TAIL - 1;
    if (text.size < BODY_AT + tail || memcmp(text.data, HEAD, sizeof HEAD - 1) != 0 ||
        !manifest_read_hex((const char *)text.data + sizeof HEAD - 1, out_checksum)) {
        return false;
    }
    *out_body = bytes_of(text.data + BODY_AT, text.size - BODY_AT - tail);
    return memcmp(text.data + BODY_AT - (sizeof BETWEEN - 1), BETWEEN, sizeof BETWEEN - 1) == 0 &&
           memcmp(text.data + text.size - tail, TAIL, tail) == 0 &&
           hash_bytes(*out_body) == *out_checksum;
}

static json_t *parse(
    struct bytes text, const char *directory, uint64_t *out_id, char *error, size_t size)
{
    struct bytes body = {0};
    if (!find_body(text, &body, out_id)) {
        (void)snprintf(error, size,
                       "%s/" MANIFEST_NAME " is damaged, or not of a backup: its checksum is wrong",
                       directory);
        return NULL;
    }
    json_t *manifest = json_loadb((const char *)body.data, body.size, 0, NULL);
    const json_int_t format = cluster_number(manifest, "format");
    if (format >= 1 && format <= MANIFEST_FORMAT && is_manifest(manifest)) {
        return manifest;
    }
    if (format > MANIFEST_FORMAT) {
        (void)snprintf(error, size,
                       "%s was written by a later version of quorate (format %lld, known is %d): "
                       "use that one",
                       directory, (long long)format, MANIFEST_FORMAT);
    } else {
        (void)snprintf(error, size, "%s/" MANIFEST_NAME " is not that of a backup", directory);
    }
    json_decref(manifest);
    return NULL;
}

static void explain_missing(struct object_store *store, char *error, size_t size)
{
    const char *location = object_store_location(store);
    if (object_store_is_missing(store)) {
        (void)snprintf(error, size, "%s cannot be opened: %s", location, strerror(errno));
    } else if (object_store_stat(store, SERIES_LATEST "/" MANIFEST_NAME, NULL) == Q_OK ||
               object_store_stat(store, SERIES_LATEST, NULL) == Q_OK) {
        (void)snprintf(error, size,
                       "%s is a series of backups: name one, such as %s/" SERIES_LATEST, location,
                       location);
    } else {
        (void)snprintf(error, size,
                       "%s holds no complete backup: there is no " MANIFEST_NAME
                       ", which is written last",
                       location);
    }
}

int manifest_read(struct object_store *store,
                  json_t **out_manifest,
                  uint64_t *out_id,
                  char *error,
                  size_t error_size)
{
    struct buf text = {0};
    int result = object_store_get(store, MANIFEST_NAME, TEXT_MAX, &text);
    if (result == Q_ENOTFOUND) {
        explain_missing(store, error, error_size);
    } else if (result != Q_OK) {
        (void)snprintf(error, error_size, "%s", object_store_error(store));
    } else {
        *out_manifest =
            parse(buf_bytes(&text), object_store_location(store), out_id, error, error_size);
        result = *out_manifest != NULL ? Q_OK : Q_ECORRUPT;
    }
    buf_deinit(&text);
    return result;
}

json_t *manifest_load(struct object_store *store, uint64_t *out_id, char *error, size_t error_size)
{
    json_t *manifest = NULL;
    return manifest_read(store, &manifest, out_id, error, error_size) == Q_OK ? manifest : NULL;
}

/* ---- shards ---- */

static void get_file(const json_t *json, size_t layer, struct data_file *out_file)
{
    const char *folder = cluster_string(json, "in");
    *out_file = (struct data_file){.number = (uint32_t)cluster_number(json, "file"),
                                   .layer = (unsigned)layer,
                                   .has_rows = cluster_truth(json, "rows"),
                                   .size = (uint64_t)cluster_number(json, "size")};
    (void)snprintf(out_file->folder, sizeof out_file->folder, "%s", folder != NULL ? folder : "");
    (void)manifest_read_hex(cluster_string(json, "checksum"), &out_file->checksum);
}

static json_t *make_file(const struct data_file *file)
{
    return json_pack("{sI sI so ss* so*}", "file", (json_int_t)file->number, "size",
                     (json_int_t)file->size, "checksum", manifest_hex(file->checksum), "in",
                     file->folder[0] != '\0' ? file->folder : NULL, "rows",
                     file->has_rows ? json_true() : NULL);
}

void manifest_get_chain(const json_t *data, struct shard_chain *out_chain)
{
    const json_t *deltas = json_object_get(data, "deltas");
    *out_chain = (struct shard_chain){.count = 1 + json_array_size(deltas),
                                      .keys = (uint64_t)cluster_number(data, "keys")};
    (void)manifest_read_hex(cluster_string(data, "digest"), &out_chain->digest);
    for (size_t i = 0; i < out_chain->count; i++) {
        get_file(i == 0 ? data : json_array_get(deltas, i - 1), i, &out_chain->files[i]);
    }
}

void manifest_set_chain(json_t *data, const struct shard_chain *chain)
{
    (void)json_object_del(data, "in");
    (void)json_object_del(data, "rows");
    (void)json_object_del(data, "deltas");
    (void)json_object_update_new(data, make_file(&chain->files[0]));
    (void)json_object_set_new(data, "keys", json_integer((json_int_t)chain->keys));
    (void)json_object_set_new(data, "digest", manifest_hex(chain->digest));
    if (chain->count > 1) {
        (void)json_object_set_new(data, "deltas", json_array());
    }
    for (size_t i = 1; i < chain->count; i++) {
        (void)json_array_append_new(json_object_get(data, "deltas"), make_file(&chain->files[i]));
    }
}

uint64_t shard_chain_size(const struct shard_chain *chain)
{
    uint64_t size = 0;
    for (size_t i = 0; i < chain->count; i++) {
        size += chain->files[i].size;
    }
    return size;
}

json_t *manifest_entries(const json_t *manifest)
{
    const json_t *keyspaces = json_object_get(manifest, "keyspaces");
    json_t *entries = json_pack("[O*]", json_object_get(manifest, "root"));
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        (void)json_array_extend(entries, json_object_get(json_array_get(keyspaces, i), "data"));
    }
    return entries;
}

void manifest_add_split(json_t *splits, json_t *split)
{
    size_t place = json_array_size(splits);
    while (place > 0 && strcmp(json_string_value(json_array_get(splits, place - 1)),
                               json_string_value(split)) > 0) {
        place--;
    }
    (void)json_array_insert_new(splits, place, split);
}

int manifest_verify_entry(const struct object_store *store,
                          const json_t *data,
                          char *error,
                          size_t error_size)
{
    return cluster_truth(data, "rows") ? shard_read_rows(store, data, NULL, NULL, error, error_size)
                                       : shard_read(store, data, NULL, NULL, error, error_size);
}

int manifest_verify(const struct object_store *store,
                    const json_t *manifest,
                    uint64_t *out_keys,
                    uint64_t *out_bytes,
                    char *error,
                    size_t error_size)
{
    json_t *entries = manifest_entries(manifest);
    int result = Q_OK;
    *out_keys = 0;
    *out_bytes = 0;
    for (size_t i = 0; i < json_array_size(entries) && result == Q_OK; i++) {
        const json_t *data = json_array_get(entries, i);
        struct shard_chain chain;
        manifest_get_chain(data, &chain);
        result = manifest_verify_entry(store, data, error, error_size);
        *out_keys += chain.keys;
        *out_bytes += shard_chain_size(&chain);
    }
    json_decref(entries);
    return result;
}
