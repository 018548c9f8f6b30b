#include "front/http/admin/archive.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "front/http/answer.h"
#include "front/stats/metrics.h"
#include "node/control/backup/log_feed.h"
#include "node/control/backup/unarchived.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/retention/retention.h"

struct log_task {
    struct http_task task; /* Must be the first member. */
    struct http_session *http;
    struct log_read read;
};

static void refuse(struct http_session *http, int status, const char *error, const char *message)
{
    http_answer_error(http, status, error, message, bytes_of(NULL, 0));
}

/* Returns false after answering with an error. */
static bool is_available(struct http_session *http)
{
    if (node_map(http->session->front->node->ctx) == NULL) {
        refuse(http, 503, "not_ready", "this node does not know its cluster yet");
        return false;
    }
    return true;
}

/* Returns false after answering with an error. */
static bool read_name(struct http_session *http, struct bytes word, struct cluster_name *out_name)
{
    if (word.size == 0 || cluster_name_set(out_name, word) != Q_OK) {
        http_answer_error(
            http, 400, "bad_field",
            "an archive's name has 1 to 63 of A-Z a-z 0-9 . _ - and does not begin with . or -",
            word);
        return false;
    }
    return true;
}

static void abandon(struct http_task *task)
{
    struct log_task *log = (struct log_task *)task;
    node_log_read_cancel(log->http->session->front->node->control, &log->read);
    heap_free(log);
}

static void on_page(struct log_read *read, struct bytes page)
{
    struct log_task *log = read->owner;
    struct http_session *http = log->http;
    http_task_ended(http);
    heap_free(log);
    if (page.size > 0) {
        http_answer_value(http, page);
    } else {
        refuse(http, 503, "unavailable", "this node is stopping");
    }
    session_wake(http->session);
}

void http_archive_read_log(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!is_available(http)) {
        return;
    }
    struct log_task *log = heap_alloc(sizeof *log);
    *log = (struct log_task){.task.abandon = abandon, .http = http, .read = {on_page, log}};
    const int err =
        node_log_read(http->session->front->node->control, &log->read, http->request.body);
    if (err == Q_OK) {
        http_await(http, &log->task);
        return;
    }
    heap_free(log);
    if (err == Q_EBUSY) {
        refuse(http, 503, "busy", "too many reads of the log are under way: ask again");
    } else {
        refuse(http, 400, "bad_request", "the body is not a list of log positions in format 1");
    }
}

static void add_unarchived(void *list, const struct unarchived_range *range)
{
    http_json_append(list, json_pack("{sosososo}", "shard", http_json_of_count(range->group),
                                     "archived", http_json_of_count(range->archived), "first",
                                     http_json_of_count(range->first), "last",
                                     http_json_of_count(range->last)));
}

void http_archive_list(struct http_session *http, const struct http_words *words)
{
    (void)words;
    json_t *list = json_array();
    struct archive_status status;
    for (size_t i = 0; node_archive_status(http->session->front->node->groups, i, &status); i++) {
        http_json_append(list,
                         json_pack("{sssososb}", "name", status.name.text, "lag_ms",
                                   http_json_of_count(status.lag_ms), "silent_ms",
                                   http_json_of_count(status.silent_ms), "held", status.is_held));
    }
    json_t *unarchived = json_array();
    node_list_unarchived(http->session->front->node->control, add_unarchived, unarchived);
    http_answer_json(http, 200, json_pack("{soso}", "archives", list, "unarchived", unarchived));
}

void http_archive_report(struct http_session *http, const struct http_words *words)
{
    struct cluster_name name;
    struct log_report report;
    if (!is_available(http) || !read_name(http, words->at[0], &name)) {
        return;
    }
    if (!log_report_read(http->request.body, &report)) {
        refuse(http, 400, "bad_request", "the body is not an archiver's report in format 1");
        return;
    }
    const int err = node_archive_report(http->session->front->node->groups, &name, &report);
    if (err == Q_OK) {
        http_answer(http, 200, bytes_of_text("{\"held\":true}\n"));
    } else {
        refuse(
            http, 409, "refused",
            err == Q_ETOOBIG
                ? "a cluster has at most 8 archives: retire one of GET /v1/cluster/archives first"
                : "these log positions are of another cluster");
    }
}

void http_archive_retire(struct http_session *http, const struct http_words *words)
{
    struct cluster_name name;
    if (!read_name(http, words->at[0], &name)) {
        return;
    }
    if (node_archive_retire(http->session->front->node->groups, &name)) {
        http_answer(http, 200, bytes_of_text("{\"held\":false}\n"));
    } else {
        http_answer_error(http, 404, "not_found", "there is no such archive", words->at[0]);
    }
}

void http_archive_print_metrics(struct buf *out, const struct node *node)
{
    struct archive_status status;
    metrics_family(out, "quorate_archive_lag_seconds", "gauge",
                   "Age of the latest time that the archive can restore.");
    for (size_t i = 0; node_archive_status(node->groups, i, &status); i++) {
        buf_append_format(out, "quorate_archive_lag_seconds{archive=\"%s\"} %.3f\n",
                          status.name.text, (double)status.lag_ms / 1000);
    }
}
