/* Fetches HTTP pages from several nodes in parallel, for `quorate top`. Each page has its own
 * thread, so a slow or dead node does not delay the others. */
#ifndef Q_CLI_TOP_FETCH_H
#define Q_CLI_TOP_FETCH_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/http_client.h"

#include <pthread.h>
#include <stdbool.h>

#define TOP_ERROR_SIZE 400

struct top_page {
    const char *address; /* Input: borrowed until the fetch has ended. */
    const char *path;
    struct buf body;            /* Output: NUL-terminated, and owned by the caller. */
    char error[TOP_ERROR_SIZE]; /* Output: not empty if the fetch failed. */
    double taken_s;             /* Output: the monotonic time halfway between request and answer. */
    struct top_fetch *fetch;    /* The remaining fields are private. */
    pthread_t thread;
    bool has_thread;
};

struct top_fetch {
    struct top_page *pages; /* Borrowed. */
    size_t count;
    const struct cluster_client *client; /* Borrowed: has the timeout and the cluster id. */
    int done_fd;                         /* Becomes readable whenever another page has finished. */
    size_t done;
};

/* Starts the threads. Returns false if no file descriptor is available. */
bool top_fetch_begin(struct top_fetch *fetch,
                     struct top_page *pages,
                     size_t count,
                     const struct cluster_client *client);
/* Returns true when all pages have finished. Call it when done_fd is readable. */
bool top_fetch_is_done(struct top_fetch *fetch);
/* Waits for the remaining pages, and releases the fetch's resources. */
void top_fetch_end(struct top_fetch *fetch);

#endif
