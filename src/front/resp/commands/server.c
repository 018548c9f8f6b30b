/* Small commands about the server: its time, role, persistence and memory. */
#include "base/err.h"
#include "db/redis_version.h"
#include "front/memory_limit.h"
#include "front/resp/cluster/isolation.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/commands/info.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/stats/metrics.h"
#include "node/control/lifecycle/checkpoint.h"

#include <stdio.h>

void answer_time(struct call *call)
{
    const uint64_t ms = front_wall_ms(call->resp->session->front);
    char text[32];
    resp_print_array(call->out, 2);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(ms / 1000));
    resp_print_text(call->out, text);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(ms % 1000 * 1000));
    resp_print_text(call->out, text);
}

void answer_role(struct call *call)
{
    if (call->resp->session->listener->mode == LISTENER_SENTINEL) {
        resp_print_array(call->out, 2);
        resp_print_text(call->out, "sentinel");
        resp_print_array(call->out, 1);
        resp_print_text(call->out, SENTINEL_MASTER_NAME);
        return;
    }
    /* An isolated node appears as a replica that has lost its master. */
    struct client_address master = {.host = "?"};
    const bool is_isolated = isolation_affects(call->resp);
    if (is_isolated || topology_is_replica(call->resp, &master)) {
        resp_print_array(call->out, 5);
        resp_print_text(call->out, "slave");
        resp_print_text(call->out, master.host);
        resp_print_integer(call->out, master.port);
        resp_print_text(call->out, is_isolated ? "connect" : "connected");
        resp_print_integer(call->out, is_isolated ? -1 : 0);
        return;
    }
    resp_print_array(call->out, 3);
    resp_print_text(call->out, "master");
    resp_print_integer(call->out, 0);
    resp_print_array(call->out, 0);
}

void answer_replicaof(struct call *call)
{
    if (bytes_equal_word(call->args[1], "NO") && bytes_equal_word(call->args[2], "ONE")) {
        resp_print_ok(call->out);
        return;
    }
    resp_print_error_format(call->out, "ERR",
                            "a node cannot replicate another server: `quorate member add` adds "
                            "nodes, and `quorate import` copies a Redis");
}

void answer_module_list(struct call *call)
{
    resp_print_array(call->out, 0);
}

void answer_lolwut(struct call *call)
{
    int64_t version = 0;
    if (call->arg_count > 2 && bytes_equal_word(call->args[1], "VERSION") &&
        !call_integer(call, call->args[2], &version)) {
        return;
    }
    struct buf text = {0};
    buf_append_text(&text,
                    "Quorate " QUORATE_VERSION ", speaking Redis ver. " REDIS_VERSION_TEXT "\n");
    client_print_page(call->resp, call->protocol, call->out, buf_bytes(&text));
    buf_deinit(&text);
}

/* ---- persistence: a write is on disk before it is acknowledged ---- */

/* SAVE and BGSAVE. After an OK, a backup script would copy no file, or one that Redis has left. */
void answer_save(struct call *call)
{
    resp_print_error_format(call->out, "ERR",
                            "Quorate writes no dump.rdb: use `quorate backup`, or `quorate export "
                            "rdb` for that file. Every acknowledged write is on disk already");
}

/* It never changes, because scripts take a change for the end of a save. */
void answer_lastsave(struct call *call)
{
    resp_print_integer(call->out, (int64_t)call->resp->session->front->started_at_s);
}

void answer_bgrewriteaof(struct call *call)
{
    const int err = node_checkpoint(call->resp->session->front->node->control);
    if (err == Q_OK) {
        /* Redis's exact reply, which libraries check for. */
        resp_print_status(call->out,
                          bytes_of_text("Background append only file rewriting started"));
    } else if (err == Q_EBUSY) {
        resp_print_error_format(call->out, "ERR",
                                "Background append only file rewriting already in progress");
    } else {
        resp_print_error_format(call->out, "ERR", "the checkpoint failed: %s", err_text(err));
    }
}

/* ---- memory ---- */

static struct process_usage usage_of(const struct metrics *metrics)
{
    return metrics != NULL && metrics->process_usage != NULL ? metrics->process_usage()
                                                             : (struct process_usage){0};
}

void answer_memory_doctor(struct call *call)
{
    struct front *front = call->resp->session->front;
    const struct process_usage usage = usage_of(front->metrics);
    struct buf text = {0};
    buf_append_format(&text, "This node has allocated %llu bytes, and %llu are resident.\n",
                      (unsigned long long)usage.allocated_bytes,
                      (unsigned long long)usage.resident_bytes);
    if (memory_limit_is_reached(front)) {
        buf_append_text(&text, "That is above maxmemory, so it refuses commands that add data.\n");
    }
    buf_append_text(&text, "`quorate doctor` checks the whole cluster.\n");
    client_print_page(call->resp, call->protocol, call->out, buf_bytes(&text));
    buf_deinit(&text);
}

void answer_memory_purge(struct call *call)
{
    const struct metrics *metrics = call->resp->session->front->metrics;
    if (metrics != NULL && metrics->release_memory != NULL) {
        metrics->release_memory();
    }
    resp_print_ok(call->out);
}

void answer_memory_stats(struct call *call)
{
    const struct front *front = call->resp->session->front;
    const struct process_usage usage = usage_of(front->metrics);
    const struct {
        const char *name;
        uint64_t bytes;
    } rows[] = {
        {"peak.allocated", usage.resident_peak_bytes > usage.allocated_bytes
                               ? usage.resident_peak_bytes
                               : usage.allocated_bytes},
        {"total.allocated", usage.allocated_bytes},
        {"clients.slaves", 0},
        {"clients.normal", info_client_memory(front)},
        {"allocator.allocated", usage.allocated_bytes},
        {"allocator.resident", usage.resident_bytes},
    };
    resp_print_map(call->out, call->protocol, sizeof rows / sizeof rows[0]);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        resp_print_integer_field(call->out, rows[i].name, (int64_t)rows[i].bytes);
    }
}
