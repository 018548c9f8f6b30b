#include "cli/backup/manifest.h"

#include "base/err.h"
#include "base/hash.h"
#include "cli/backup/backup_scripts.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* {"checksum":"0123456789abcdef","backup":...}: the checksum is of what stands for the dots. */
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

/* False: these are not 16 digits. */
static bool read_hex(const char *text, uint64_t *out_value)
{
    uint64_t value = 0;
    for (size_t i = 0; i < HEX_SIZE; i++) {
        const char c = text[i];
        const bool is_digit = c >= '0' && c <= '9';
        if (!is_digit && !(c >= 'a' && c <= 'f')) {
            return false;
        }
        value = value << 4 | (uint64_t)(is_digit ? c - '0' : c - 'a' + 10);
    }
    *out_value = value;
    return true;
}

/* ---- writing ---- */

static int write_file(int fd, struct bytes bytes)
{
    return shard_file_write_all(fd, bytes) == Q_OK && fsync(fd) == 0 ? Q_OK : Q_EIO;
}

int manifest_store(int directory_fd, const json_t *manifest)
{
    struct buf body = {0};
    struct buf text = {0};
    (void)json_dump_callback(manifest, cluster_append_json, &body, JSON_COMPACT);
    buf_append_format(&text, HEAD "%016llx" BETWEEN,
                      (unsigned long long)hash_bytes(buf_bytes(&body)));
    buf_append(&text, buf_bytes(&body));
    buf_append_text(&text, TAIL);
    const int fd = openat(directory_fd, MANIFEST_NAME,
                          O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    int result = fd >= 0 ? write_file(fd, buf_bytes(&text)) : Q_EIO;
    if (fd >= 0) {
        (void)close(fd); /* It was synced. */
    }
    buf_deinit(&body);
    buf_deinit(&text);
    return result == Q_OK && fsync(directory_fd) != 0 ? Q_EIO : result;
}

/* ---- reading ---- */

static bool has_hex(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    uint64_t number = 0;
    return json_is_string(value) && json_string_length(value) == HEX_SIZE &&
           read_hex(json_string_value(value), &number);
}

static bool has_number(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

static bool is_data(const json_t *data)
{
    return has_number(data, "file") &&
           json_integer_value(json_object_get(data, "file")) <= UINT32_MAX &&
           has_number(data, "shard") && has_number(data, "index") && has_number(data, "size") &&
           has_number(data, "keys") && has_number(data, "time_ms") && has_hex(data, "checksum") &&
           has_hex(data, "digest");
}

/* It becomes a part of requests. */
static bool is_name(const json_t *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "._-";
    const char *text = json_string_value(name);
    const size_t size = json_string_length(name);
    return text != NULL && size > 0 && size <= 63 && strspn(text, allowed) == size;
}

static bool is_keyspace(const json_t *keyspace)
{
    const json_t *data = json_object_get(keyspace, "data");
    bool is_sound = is_name(json_object_get(keyspace, "name")) &&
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
    return is_sound && (users == NULL || json_is_array(users)) &&
           backup_scripts_are_sound(manifest);
}

static int read_all(int fd, struct buf *out)
{
    for (;;) {
        const size_t step = (size_t)64 * 1024;
        uint8_t *room = buf_reserve(out, step);
        const ssize_t count = read(fd, room, step);
        if (count == 0) {
            return Q_OK;
        }
        if ((count < 0 && errno != EINTR) || buf_size(out) > TEXT_MAX) {
            return Q_EIO;
        }
        buf_added(out, count > 0 ? (size_t)count : 0);
    }
}

/* What stands for the dots; false when it is not what was written. */
static bool find_body(struct bytes text, struct bytes *out_body, uint64_t *out_checksum)
{
    const size_t tail = sizeof TAIL - 1;
    if (text.size < BODY_AT + tail || memcmp(text.data, HEAD, sizeof HEAD - 1) != 0 ||
        !read_hex((const char *)text.data + sizeof HEAD - 1, out_checksum)) {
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
    const json_int_t format = json_integer_value(json_object_get(manifest, "format"));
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

static void explain_missing(const char *directory, int directory_fd, char *error, size_t size)
{
    if (faccessat(directory_fd, SERIES_LATEST "/" MANIFEST_NAME, F_OK, 0) == 0) {
        (void)snprintf(error, size,
                       "%s is a series of backups: name one, such as %s/" SERIES_LATEST, directory,
                       directory);
    } else {
        (void)snprintf(error, size,
                       "%s holds no complete backup: there is no " MANIFEST_NAME
                       ", which is written last",
                       directory);
    }
}

json_t *manifest_load(
    const char *directory, int *out_directory_fd, uint64_t *out_id, char *error, size_t error_size)
{
    const int directory_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory_fd < 0) {
        (void)snprintf(error, error_size, "%s cannot be opened: %s", directory, strerror(errno));
        return NULL;
    }
    json_t *manifest = NULL;
    struct buf text = {0};
    const int fd = openat(directory_fd, MANIFEST_NAME, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        explain_missing(directory, directory_fd, error, error_size);
    } else if (fd < 0 || read_all(fd, &text) != Q_OK) {
        (void)snprintf(error, error_size, "%s/" MANIFEST_NAME " cannot be read: %s", directory,
                       strerror(errno));
    } else {
        manifest = parse(buf_bytes(&text), directory, out_id, error, error_size);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    buf_deinit(&text);
    if (manifest == NULL) {
        (void)close(directory_fd);
    } else {
        *out_directory_fd = directory_fd;
    }
    return manifest;
}

void manifest_file(const json_t *data, struct shard_file *out_file)
{
    *out_file = (struct shard_file){
        .number = (uint32_t)json_integer_value(json_object_get(data, "file")),
        .size = (uint64_t)json_integer_value(json_object_get(data, "size")),
        .keys = (uint64_t)json_integer_value(json_object_get(data, "keys")),
    };
    (void)read_hex(json_string_value(json_object_get(data, "checksum")), &out_file->checksum);
    (void)read_hex(json_string_value(json_object_get(data, "digest")), &out_file->digest);
}

int manifest_verify(int directory_fd,
                    const json_t *manifest,
                    uint64_t *out_keys,
                    uint64_t *out_bytes,
                    char *error,
                    size_t error_size)
{
    const json_t *keyspaces = json_object_get(manifest, "keyspaces");
    int result = Q_OK;
    *out_keys = 0;
    *out_bytes = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *data = json_object_get(json_array_get(keyspaces, i), "data");
        for (size_t j = 0; j < json_array_size(data) && result == Q_OK; j++) {
            struct shard_file file;
            manifest_file(json_array_get(data, j), &file);
            result = shard_file_read(directory_fd, &file, NULL, NULL, error, error_size);
            *out_keys += file.keys;
            *out_bytes += file.size;
        }
    }
    return result;
}
