#include "server/dev/ready.h"

#include "base/err.h"
#include "cli/connect/http_client.h"
#include "compat/ring/cli/ring_client.h"

#include <jansson.h>
#include <string.h>

/* A node without a majority takes 500 ms to say so. */
#define ANSWER_WAIT_MS 800

/* A ring server answers once the cluster has formed and has the ring's keyspace. */
static bool serves_ring(struct dev_child *child)
{
    struct ring_client client = {.address = child->server, .timeout_ms = ANSWER_WAIT_MS};
    const struct thrift_call call = {.method = THRIFT_SERVER_GET, .kv = {.has_key = true}};
    struct thrift_reply reply;
    const int result =
        ring_client_call(&client, &call, &reply, child->reason, sizeof child->reason);
    const bool is_ready = result == Q_OK && reply.kind == THRIFT_RESPONSE;
    if (result == Q_OK && !is_ready) {
        (void)snprintf(child->reason, sizeof child->reason, "%.*s", (int)reply.text.size,
                       (const char *)reply.text.data);
    }
    ring_client_close(&client);
    return is_ready;
}

/* Returns the HTTP status, or 0 without an answer. An error's detail becomes the child's reason. */
static int get_status(struct dev_child *child, const char *address, const char *path)
{
    char error[400];
    struct http_answer answer;
    if (http_get(address, path, ANSWER_WAIT_MS, &answer, error, sizeof error) != Q_OK) {
        return 0;
    }
    const struct bytes body = buf_bytes(&answer.body);
    json_t *json = json_loadb((const char *)body.data, body.size, 0, NULL);
    const char *detail = json_string_value(json_object_get(json, "detail"));
    (void)snprintf(child->reason, sizeof child->reason, "%s", detail != NULL ? detail : "");
    json_decref(json);
    buf_deinit(&answer.body);
    return answer.status;
}

/* Whether `member` answers with a status that does not mention the child's peer address. */
static bool is_unknown_to(const struct dev_child *member, const struct dev_child *child)
{
    char address[32];
    char error[400];
    struct http_answer answer;
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", member->port + 1U);
    if (http_get(address, "/status", ANSWER_WAIT_MS, &answer, error, sizeof error) != Q_OK) {
        return false;
    }
    const struct bytes body = buf_bytes(&answer.body);
    const bool is_unknown = answer.status == 200 && body.size > 0 &&
                            memmem(body.data, body.size, child->peer, strlen(child->peer)) == NULL;
    buf_deinit(&answer.body);
    return is_unknown;
}

/* True if the node is outside the profile's view (its list of members), where it waits until a
 * client adds it. A removed founder of `partitioned` still has its VIEW and keeps asking to join,
 * so only a member can tell that it is outside. */
static bool is_idle(const struct dev_layout *layout, const struct dev_child *child)
{
    if (strstr(child->reason, "waiting to be invited") != NULL) {
        return true;
    }
    if (layout->profile->system != DEV_PARTITIONED ||
        strstr(child->reason, "let into the cluster") == NULL) {
        return false;
    }
    for (size_t i = 0; i < layout->count; i++) {
        const struct dev_child *other = &layout->children[i];
        if (other->is_ready && !other->is_idle && is_unknown_to(other, child)) {
            return true;
        }
    }
    return false;
}

static bool query_readiness(const struct dev_layout *layout,
                            struct dev_child *child,
                            bool needs_all_shards)
{
    const struct dev_profile *profile = layout->profile;
    if (child->is_manager) {
        /* The manager answers nothing, not even with 403, before its nodes serve. */
        return get_status(child, child->server, "/nodes") != 0;
    }
    if (profile->system == DEV_RING && needs_all_shards) {
        return serves_ring(child);
    }
    char address[32];
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", child->port + 1U);
    if (get_status(child, address, "/readyz") != 200) {
        child->is_idle = profile->variable != NULL && is_idle(layout, child);
        return child->is_idle;
    }
    if (!needs_all_shards || profile->keyspace == NULL) {
        return true;
    }
    char path[64];
    (void)snprintf(path, sizeof path, "/readyz/%s", profile->keyspace);
    return get_status(child, address, path) == 200;
}

bool dev_ready_check(const struct dev_layout *layout,
                     struct dev_child *child,
                     bool needs_all_shards)
{
    child->reason[0] = '\0';
    child->is_idle = false;
    child->is_ready = child->pid != 0 && query_readiness(layout, child, needs_all_shards);
    child->was_ready = child->was_ready || child->is_ready;
    return child->is_ready;
}
