#include "front/http/admin/split_brain.h"

#include "base/err.h"
#include "base/text/hex.h"
#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/fields.h"
#include "front/stats/metrics.h"
#include "node/control/membership/boot/ignored_list.h"
#include "node/control/membership/split_brain.h"

#include <string.h>

static json_t *make_id(uint64_t cluster_id)
{
    return cluster_id != 0 ? json_sprintf("%016llx", (unsigned long long)cluster_id) : json_null();
}

static json_t *make_foreign(const struct foreign_status *foreign)
{
    static const char *const STATES[] = {
        [FOREIGN_SEEN] = "seen",           [FOREIGN_OLDER] = "older",
        [FOREIGN_OVERRULED] = "overruled", [FOREIGN_CONCEDED] = "conceded",
        [FOREIGN_KEPT] = "kept",           [FOREIGN_FORMER] = "former",
        [FOREIGN_FAILED_OVER] = "former"};
    const struct bytes member = cluster_address_bytes(&foreign->member);
    json_t *json = json_object();
    http_json_set(json, "cluster_id", make_id(foreign->cluster_id));
    http_json_set(json, "member", member.size > 0 ? http_json_of_bytes(member) : json_null());
    const bool is_twin = foreign->is_twin && foreign->verdict == FOREIGN_SEEN;
    http_json_set(json, "state",
                  json_string(foreign->has_diverged ? "diverged"
                              : is_twin             ? "twin"
                                                    : STATES[foreign->verdict]));
    http_json_set(json, "in_contact", json_boolean(foreign->is_in_contact));
    return json;
}

static json_t *make_former(const struct node *node)
{
    uint64_t ids[FOREIGN_CLUSTERS_MAX];
    const size_t count = node_former_clusters(node->control, ids);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        http_json_append(list, make_id(ids[i]));
    }
    return list;
}

static json_t *make_ignored_list(const struct front *front)
{
    struct cluster_address nonmember;
    const enum ignored_list ignored = node_ignored_list(front->node->control, &nonmember);
    if (ignored == IGNORED_LIST_NONE) {
        return json_null();
    }
    json_t *json = json_object();
    http_json_set(json, "own", json_boolean(ignored == IGNORED_LIST_OWN));
    http_json_set(json, "address", http_json_of_bytes(cluster_address_bytes(&nonmember)));
    http_json_set(json, "data_directory", http_json_of_bytes(bytes_of_text(front->data_directory)));
    return json;
}

void http_split_brain_add(json_t *status, const struct front *front)
{
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    const size_t count = node_foreign_clusters(front->node->control, foreign);
    const struct cluster_map *map = node_map(front->node->ctx);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        http_json_append(list, make_foreign(&foreign[i]));
    }
    http_json_set(status, "cluster_id", make_id(map != NULL ? map->cluster_id : 0));
    http_json_set(status, "former_clusters", make_former(front->node));
    http_json_set(status, "refuses_writes", json_boolean(node_refuses_writes(front->node->ctx)));
    http_json_set(status, "foreign_clusters", list);
    http_json_set(status, "ignored_list", make_ignored_list(front));
}

void http_split_brain_add_findings(struct status_findings *findings, const struct node *node)
{
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    const size_t count = node_foreign_clusters(node->control, foreign);
    if (count == 0) {
        return;
    }
    bool has_twin = false;
    for (size_t i = 0; i < count; i++) {
        has_twin |= foreign[i].is_twin;
    }
    const char *split = node_refuses_writes(node->ctx) ? "split brain, writes are refused"
                        : foreign[0].has_diverged ? "split brain, two maps have this cluster id"
                        : has_twin                ? "split brain, another zone was recovered too"
                                                  : NULL;
    buf_append_format(
        status_findings_add(findings, split != NULL ? STATUS_SPLIT_BRAIN : STATUS_FOREIGN_CLUSTER),
        "%s: see quorate split-brain status",
        split != NULL ? split : "another cluster has a node in common");
}

void http_split_brain_print_metrics(struct buf *out, const struct node *node)
{
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    struct cluster_address nonmember;
    metrics_number(out, "quorate_foreign_clusters", "gauge",
                   "Other clusters that have a peer address or the id in common with this one.",
                   (double)node_foreign_clusters(node->control, foreign));
    metrics_number(out, "quorate_split_brain", "gauge",
                   "1 while the node refuses writes because of another cluster.",
                   node_refuses_writes(node->ctx) ? 1 : 0);
    metrics_number(out, "quorate_cluster_list_ignored", "gauge",
                   "1 when a --cluster list is meant to form a cluster, but this node has one.",
                   node_ignored_list(node->control, &nonmember) != IGNORED_LIST_NONE ? 1 : 0);
}

static bool take_id(const json_t *value, void *out)
{
    return hex_read_u64(json_text_bytes(value), out);
}

void http_split_brain_keep(struct http_session *http, const struct http_words *words)
{
    static const struct http_field fields[] = {
        {"cluster_id", "the 16 hexadecimal digits of a cluster id", take_id}};
    (void)words;
    struct http_fields_error error = {"say the id of the cluster to keep", "cluster_id"};
    uint64_t cluster_id = 0;
    if (!http_cluster_may_change(http)) {
        return;
    }
    struct http_fields_error malformed;
    const bool is_read = http_fields_read(http->request.body, fields, 1, &cluster_id, &malformed);
    if (!is_read || cluster_id == 0) {
        error = is_read ? error : malformed;
        http_answer_error(http, 400, "bad_field", error.message, bytes_of_text(error.field));
        return;
    }
    struct node *node = http->session->front->node;
    char reason[256];
    const int err = node_keep_cluster(node->control, cluster_id, reason, sizeof reason);
    if (err != Q_OK) {
        http_answer_error(http, err == Q_EINVAL ? 409 : 503,
                          err == Q_EINVAL ? "refused" : "not_ready", reason, bytes_of(NULL, 0));
        return;
    }
    http_answer(http, 200,
                bytes_of_text(cluster_id == node_map(node->ctx)->cluster_id
                                  ? "{\"stops\":false}\n"
                                  : "{\"stops\":true}\n"));
}
