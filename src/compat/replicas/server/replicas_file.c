#include "compat/replicas/server/replicas_file.h"

#include "base/limits.h"
#include "cli/text/text_file.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

#define FILE_SIZE_MAX 65536

static bool take_text(const json_t *value, char out[OPTION_VALUE_SIZE_MAX])
{
    const size_t size = json_string_length(value);
    if (size == 0 || size >= OPTION_VALUE_SIZE_MAX) {
        return false;
    }
    memcpy(out, json_string_value(value), size + 1);
    return true;
}

static bool take_number(const json_t *value, uint16_t most, uint16_t *out_number)
{
    const json_int_t number = json_integer_value(value);
    *out_number = (uint16_t)number;
    return number >= 1 && number <= most;
}

/* Returns NULL, or what is wrong with the member. */
static const char *take_member(struct replicas_file *file, const char *name, const json_t *value)
{
    static const char not_text[] = "must be a string of 1 to 4095 bytes";
    _Static_assert(OPTION_VALUE_SIZE_MAX == 4096 && NODES_MAX == 7, "the messages say so");
    if (strcmp(name, "API_TOKEN") == 0) {
        return take_text(value, file->token) ? NULL : not_text;
    }
    if (strcmp(name, "host") == 0) {
        return take_text(value, file->host) ? NULL : not_text;
    }
    if (strcmp(name, "port") == 0) {
        return take_number(value, UINT16_MAX, &file->port)
                   ? NULL
                   : "must be a whole number from 1 to 65535, without quotes";
    }
    if (strcmp(name, "nodes_db") == 0) {
        return take_number(value, NODES_MAX, &file->node_count)
                   ? NULL
                   : "must be a whole number from 1 to 7, without quotes";
    }
    return "is unknown: profile replicas takes API_TOKEN, host, port and nodes_db. If the file is "
           "another program's, start in another directory";
}

static bool take_members(json_t *root, struct replicas_file *file, char *error, size_t error_size)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(root, name, value)
    {
        const char *problem = take_member(file, name, value);
        if (problem != NULL) {
            json_t *text = json_string(name);
            char quoted[80] = "";
            (void)json_dumpb(text, quoted, sizeof quoted - 1, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
            json_decref(text);
            (void)snprintf(error, error_size, REPLICAS_FILE ": %s %s", quoted, problem);
            return false;
        }
    }
    return true;
}

bool replicas_file_read(struct replicas_file *out_file, char *error, size_t error_size)
{
    *out_file = (struct replicas_file){0};
    struct stat status;
    if (lstat(REPLICAS_FILE, &status) != 0 && (errno == ENOENT || errno == ENOTDIR)) {
        return true;
    }
    struct buf text = {0};
    if (!text_file_read(REPLICAS_FILE, FILE_SIZE_MAX, &text, error, error_size)) {
        buf_deinit(&text);
        return false;
    }
    json_error_t fault;
    json_t *root = json_loadb(buf_size(&text) > 0 ? (const char *)buf_bytes(&text).data : "",
                              buf_size(&text), JSON_REJECT_DUPLICATES, &fault);
    buf_deinit(&text);
    if (root == NULL) {
        /* The message goes on with a quote from the file, which may be the token. */
        char *quote = strstr(fault.text, " near '");
        (void)snprintf(error, error_size, REPLICAS_FILE ":%d: this is not JSON: %.*s", fault.line,
                       (int)(quote != NULL ? (size_t)(quote - fault.text) : strlen(fault.text)),
                       fault.text);
    } else if (!json_is_object(root)) {
        (void)snprintf(error, error_size, REPLICAS_FILE ": this must be a JSON object");
    }
    const bool is_read = json_is_object(root) && take_members(root, out_file, error, error_size);
    json_decref(root);
    return is_read;
}
