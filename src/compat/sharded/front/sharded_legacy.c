/* The legacy API of the dialect `sharded`: the same operations under longer paths, with differently
 * worded answers. A legacy path is translated to the current one and served as usual, and the
 * answer is then translated to the legacy format. */
#include "base/check.h"
#include "compat/sharded/front/sharded.h"

#include <stdio.h>
#include <string.h>

struct legacy_page {
    const char *older; /* A trailing '/' means that a key or an id follows. */
    const char *path;
};

static const struct legacy_page pages[] = {
    {"/key-value-store/", "/kvs/"},
    {"/key-value-store-view", "/view"},
    {"/key-value-store-shard/shard-ids", "/shard/ids"},
    {"/key-value-store-shard/node-shard-id", "/shard/node-shard-id"},
    {"/key-value-store-shard/shard-id-members/", "/shard/members/"},
    {"/key-value-store-shard/shard-id-key-count/", "/shard/key-count/"},
    {"/key-value-store-shard/add-member/", "/shard/add-member/"},
    {"/key-value-store-shard/reshard", "/shard/reshard"},
};

bool sharded_legacy_path(struct bytes path, struct buf *out_path)
{
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        const struct bytes older = bytes_of_text(pages[i].older);
        const bool goes_on = older.data[older.size - 1] == '/';
        if (path.size < older.size || memcmp(path.data, older.data, older.size) != 0 ||
            (!goes_on && path.size > older.size)) {
            continue;
        }
        buf_append_text(out_path, pages[i].path);
        buf_append(out_path, bytes_of(path.data + older.size, path.size - older.size));
        return true;
    }
    return false;
}

/* Maps a member of a current answer to its legacy form. */
struct legacy_words {
    const char *member;
    const char *text;  /* The value that `member` must have; NULL = any. */
    const char *older; /* Legacy name under which the value is kept; NULL = drop it. */
    const char *message;
};

static const struct legacy_words of_keys[] = {
    {"result", "created", NULL, "Added successfully"},
    {"result", "replaced", NULL, "Updated successfully"},
    {"result", "found", NULL, "Retrieved successfully"},
    {"result", "deleted", NULL, "Deleted successfully"},
    {NULL, NULL, NULL, NULL},
};

static const struct legacy_words of_pages[] = {
    {"result", "added", NULL, "Replica added successfully to the view"},
    {"result", "deleted", NULL, "Replica deleted successfully from the view"},
    {"result", "node added to shard", NULL, "Node added to shard successfully"},
    {"result", "resharded", NULL, "Resharding done successfully"},
    {"view", NULL, "view", "View retrieved successfully"},
    {"shard-ids", NULL, "shard-ids", "Shard IDs retrieved successfully"},
    {"node-shard-id", NULL, "shard-id", "Shard ID of the node retrieved successfully"},
    {"shard-members", NULL, "shard-id-members", "Members of shard ID retrieved successfully"},
    {"shard-key-count", NULL, "shard-id-key-count", "Key count of shard ID retrieved successfully"},
    {NULL, NULL, NULL, NULL},
};

/* Pairs of current and legacy error texts. Other errors are unchanged. */
static const char *const errors[][2] = {
    {"PUT request does not specify a value", "Value is missing"},
    {"View has no such replica", "Socket address does not exist in the view"},
};

static bool has_text(const json_t *json, const char *member, const char *text)
{
    const char *found = json_string_value(json_object_get(json, member));
    return found != NULL && strcmp(found, text) == 0;
}

static void set_text(json_t *json, const char *member, const char *text)
{
    (void)json_object_set_new(json, member, json_string(text));
}

static void reword_error(json_t *json, const char *method)
{
    char message[32];
    if (has_text(json, "error", SHARDED_TOO_FEW)) {
        (void)json_object_clear(json);
        set_text(json, "message",
                 "Not enough nodes to provide fault-tolerance with the given shard count!");
        return;
    }
    if (has_text(json, "error", SHARDED_NO_KEY)) {
        (void)json_object_set_new(json, "doesExist", json_false());
    }
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (has_text(json, "error", errors[i][0])) {
            set_text(json, "error", errors[i][1]);
            break;
        }
    }
    (void)snprintf(message, sizeof message, "Error in %s", method);
    set_text(json, "message", message);
}

static void reword_success(json_t *json, const struct legacy_words *words)
{
    while (words->member != NULL &&
           (words->text != NULL ? !has_text(json, words->member, words->text)
                                : json_object_get(json, words->member) == NULL)) {
        words++;
    }
    Q_CHECK(words->member != NULL); /* The tables have a row for every current answer. */
    if (words->older != NULL) {
        json_t *value = json_incref(json_object_get(json, words->member));
        (void)json_object_del(json, words->member);
        (void)json_object_set_new(json, words->older, value);
    } else {
        (void)json_object_del(json, words->member);
    }
    set_text(json, "message", words->message);
}

int sharded_legacy_answer(enum http_method method, int status, json_t *json)
{
    const char *name = sharded_method_name(method);
    if (has_text(json, "result", "already present")) {
        (void)json_object_clear(json);
        set_text(json, "error", "Socket address already exists in the view");
        status = 404;
    }
    if (json_object_get(json, "error") != NULL) {
        reword_error(json, name);
    } else if (json_object_get(json, SHARDED_METADATA) == NULL) {
        reword_success(json, of_pages);
    } else {
        reword_success(json, of_keys);
        if (method != HTTP_METHOD_PUT) {
            (void)json_object_set_new(json, "doesExist", json_true());
        }
    }
    return status;
}
