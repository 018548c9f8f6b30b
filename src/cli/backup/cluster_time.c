#include "cli/backup/cluster_time.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/http_client.h"
#include "cli/connect/locator.h"
#include "cli/connect/metrics_page.h"

#define SECONDS_MAX (INT64_C(1) << 38)

/* Returns cluster time in ms from /metrics, or 0 if the node does not report it. */
static uint64_t ask_metrics(const struct cluster_client *client)
{
    const struct http_call call = {.address = client->http,
                                   .method = "GET",
                                   .path = "/metrics",
                                   .timeout_ms = client->timeout_ms,
                                   .cluster_id = client->locator->cluster_id};
    struct http_answer answer;
    char error[LOCATOR_ERROR_SIZE];
    if (http_call(&call, &answer, error, sizeof error) != Q_OK) {
        return 0;
    }
    buf_append_uint(&answer.body, 0, 1);
    struct bytes page = bytes_of(buf_bytes(&answer.body).data, buf_size(&answer.body) - 1);
    uint64_t time_ms = 0;
    for (struct metrics_line line; answer.status == 200 && metrics_next(&page, &line);) {
        if (bytes_equal(line.name, bytes_of_text("quorate_cluster_time_seconds")) &&
            line.value > 0 && line.value < (double)SECONDS_MAX) {
            time_ms = (uint64_t)(line.value * 1000);
        }
    }
    buf_deinit(&answer.body);
    return time_ms;
}

/* Returns the node's clock in ms from the TIME command, or 0 on failure. */
static uint64_t ask_node_clock(struct cluster_session *session)
{
    if (cluster_session_ask(session, bytes_of_text("TIME\r\n"), 1, NULL, NULL) != Q_OK) {
        return 0;
    }
    const struct resp_connection *reply = session->connection;
    int64_t seconds = 0;
    int64_t microseconds = 0;
    const bool is_time = reply->item_count == 3 &&
                         bytes_to_int64(reply->items[1].bytes, &seconds) &&
                         bytes_to_int64(reply->items[2].bytes, &microseconds) && seconds > 0 &&
                         seconds < SECONDS_MAX && microseconds >= 0;
    return is_time ? (uint64_t)(seconds * 1000 + microseconds / 1000 % 1000) : 0;
}

struct cluster_time cluster_time_ask(const struct cluster_client *client,
                                     struct cluster_session *session)
{
    uint64_t told_ms = ask_metrics(client);
    told_ms = told_ms != 0 ? told_ms : ask_node_clock(session);
    if (told_ms == 0) {
        cluster_error(client, "the cluster answers neither /metrics nor TIME, so it is unknown "
                              "which keys have expired. Allow one of them, and repeat the command");
    }
    return (struct cluster_time){.told_ms = told_ms, .monotonic_ms = clock_monotonic_ms()};
}

uint64_t cluster_time_now_ms(struct cluster_time time)
{
    return time.told_ms != 0 ? time.told_ms + (clock_monotonic_ms() - time.monotonic_ms)
                             : clock_wall_ms();
}
