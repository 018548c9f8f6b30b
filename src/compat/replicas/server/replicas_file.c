#include "compat/replicas/server/replicas_file.h"

#include "cli/text/text_file.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

#define FILE_SIZE_MAX 65536

/* Returns NULL, or what is wrong with the member. The contract defines only the token, so no other
 * member is interpreted. One that restates a default is harmless, whatever it means. */
static const char *take_member(const char *name, const json_t *value, char *out_token)
{
    if (strcmp(name, "API_TOKEN") == 0) {
        const size_t size = json_string_length(value);
        if (size == 0 || size >= OPTION_VALUE_SIZE_MAX) {
            return "must be a string that holds the token";
        }
        memcpy(out_token, json_string_value(value), size + 1);
        return NULL;
    }
    json_t *defaults =
        json_pack("{s:s, s:i, s:i}", "host", "127.0.0.1", "port", 5000, "nodes_db", 3);
    const bool is_default = json_equal(value, json_object_get(defaults, name)) != 0;
    json_decref(defaults);
    return is_default ? NULL
                      : "cannot be honoured: only API_TOKEN is read. Remove it, and give the port, "
                        "the number of nodes and --bind as arguments. If the file is another "
                        "program's, start in another directory";
}

static bool take_members(json_t *root, char *out_token, char *error, size_t error_size)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(root, name, value)
    {
        const char *problem = take_member(name, value, out_token);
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

bool replicas_file_read(char out_token[OPTION_VALUE_SIZE_MAX], char *error, size_t error_size)
{
    out_token[0] = '\0';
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
    const bool is_read = json_is_object(root) && take_members(root, out_token, error, error_size);
    json_decref(root);
    return is_read;
}
