#include "cli/backup/scripts.h"

#include "base/err.h"
#include "base/os/binary_text.h"

/* The count is as many scripts as SCRIPT LOAD keeps, and the size leaves room in a manifest. Nodes
 * list the scripts from SCRIPT LOAD first. */
#define SCRIPT_COUNT_MAX  4096
#define SCRIPT_BASE64_MAX ((size_t)24 * 1024 * 1024)

bool backup_scripts_add_page(const struct cluster_client *client,
                             const json_t *page,
                             json_t *manifest,
                             size_t *size)
{
    const json_t *listed = json_object_get(page, "scripts");
    if (json_is_string(json_object_get(page, "functions"))) {
        (void)json_object_set(manifest, "functions", json_object_get(page, "functions"));
    }
    if (json_array_size(listed) > 0 && json_object_get(manifest, "scripts") == NULL) {
        (void)json_object_set_new(manifest, "scripts", json_array());
    }
    json_t *scripts = json_object_get(manifest, "scripts");
    for (size_t i = 0; i < json_array_size(listed); i++) {
        json_t *script = json_array_get(listed, i);
        *size += json_string_length(script);
        if (json_array_size(scripts) == SCRIPT_COUNT_MAX || *size > SCRIPT_BASE64_MAX) {
            cluster_error(client,
                          "warning: the backup has room for only %zu of the stored scripts; "
                          "after a restore, EVALSHA of the others replies NOSCRIPT",
                          json_array_size(scripts));
            return false;
        }
        (void)json_array_append(scripts, script);
    }
    return true;
}

bool backup_scripts_fetch(const struct cluster_client *client, json_t *manifest)
{
    size_t size = 0;
    char path[80] = "/v1/cluster/scripts";
    int status = 200;
    for (bool has_more = true; has_more;) {
        json_t *page = NULL;
        status = cluster_ask(client, "GET", path, NULL, &page);
        const char *cursor = cluster_string(page, "cursor");
        has_more = status == 200 && cursor != NULL;
        if (status != 200) {
            (void)cluster_error_of(client, status, page);
            cluster_error(client, "the functions and scripts could not be read");
        } else if (!backup_scripts_add_page(client, page, manifest, &size)) {
            has_more = false;
        }
        (void)snprintf(path, sizeof path, "/v1/cluster/scripts?cursor=%.20s",
                       has_more ? cursor : "");
        json_decref(page);
    }
    return status == 200;
}

/* Decodes a base64 JSON string, replacing the contents of `out`. */
static bool decode(const json_t *json, struct buf *out)
{
    const struct bytes text = bytes_of(json_string_value(json), json_string_length(json));
    size_t size = 0;
    buf_clear(out);
    if (!json_is_string(json) || !base64_decode(text, buf_reserve(out, text.size + 1), &size)) {
        return false;
    }
    buf_added(out, size);
    return true;
}

bool backup_scripts_are_sound(const json_t *manifest)
{
    const json_t *functions = json_object_get(manifest, "functions");
    const json_t *scripts = json_object_get(manifest, "scripts");
    struct buf decoded = {0};
    bool is_sound = (functions == NULL || decode(functions, &decoded)) &&
                    (scripts == NULL || json_is_array(scripts));
    for (size_t i = 0; i < json_array_size(scripts) && is_sound; i++) {
        is_sound = decode(json_array_get(scripts, i), &decoded);
    }
    buf_deinit(&decoded);
    return is_sound;
}

bool backup_scripts_restore(const struct cluster_client *client,
                            struct cluster_session *session,
                            const json_t *manifest)
{
    const json_t *scripts = json_object_get(manifest, "scripts");
    struct resp_batch batch = {0};
    struct buf decoded = {0};
    bool is_done = true;
    cluster_session_select(session, "0");
    if (decode(json_object_get(manifest, "functions"), &decoded)) {
        const struct bytes words[] = {bytes_of_text("FUNCTION"), bytes_of_text("RESTORE"),
                                      buf_bytes(&decoded), bytes_of_text("REPLACE")};
        resp_batch_add(&batch, words, 4);
        is_done = cluster_session_write(session, &batch, NULL, NULL) == Q_OK;
    }
    if (!is_done) {
        cluster_error(client,
                      "the functions could not be restored: %s. Repeat the command when that is "
                      "put right",
                      session->error);
    }
    for (size_t i = 0; is_done && decode(json_array_get(scripts, i), &decoded); i++) {
        const struct bytes words[] = {bytes_of_text("SCRIPT"), bytes_of_text("LOAD"),
                                      buf_bytes(&decoded)};
        resp_batch_add(&batch, words, 3);
    }
    if (is_done && cluster_session_write(session, &batch, NULL, NULL) != Q_OK) {
        cluster_error(client, "warning: not all stored scripts were restored: %s", session->error);
    }
    resp_batch_deinit(&batch);
    buf_deinit(&decoded);
    return is_done;
}
