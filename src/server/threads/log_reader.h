/* The thread that reads old entries of the log for replicas that lag (node/raft/log/log_sender.h).
 */
#ifndef Q_SERVER_THREADS_LOG_READER_H
#define Q_SERVER_THREADS_LOG_READER_H

struct wal_scan;

/* Zeroed = no thread yet; the first read starts one. */
struct log_reader {
    struct worker *thread; /* Owned. */
    struct wal_scan *scan; /* Borrowed from the node while it runs. */
};

/* Implements env.log_read_start; `context` is the server. */
void log_reader_start(void *context, struct wal_scan *scan);
/* Waits for the running read, whose result is dropped. Call it before the node is freed. */
void log_reader_stop(struct log_reader *reader);

#endif
