#include "server/threads/log_reader.h"

#include "net/worker.h"
#include "node/raft/log/log_sender.h"
#include "server/server_private.h"
#include "store/wal/history.h"

static int run_scan(void *context)
{
    const struct server *server = context;
    return wal_scan_run(server->log_reader.scan);
}

static void scan_done(void *context, int result)
{
    const struct server *server = context;
    log_sender_read_done(server->node->groups, result);
}

void log_reader_start(void *context, struct wal_scan *scan)
{
    struct server *server = context;
    struct log_reader *reader = &server->log_reader;
    if (reader->thread == NULL) {
        const struct worker_owner owner = {server, run_scan, scan_done};
        reader->thread = worker_new(server->loop, "log-reader", &owner);
    }
    reader->scan = scan;
    worker_start(reader->thread, LOOP_PEERS);
}

void log_reader_stop(struct log_reader *reader)
{
    int result = 0;
    if (reader->thread != NULL) {
        (void)worker_close(reader->thread, &result); /* The result is dropped. */
    }
    *reader = (struct log_reader){0};
}
