/* Pages of several nodes at the same time: a thread asks each, so that one that is slow or gone
 * costs the others nothing. */
#ifndef Q_CLI_TOP_FETCH_H
#define Q_CLI_TOP_FETCH_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/http_client.h"

#include <pthread.h>
#include <stdbool.h>

#define TOP_ERROR_SIZE 400

struct top_page {
    const char *address; /* In: borrowed until the fetch has ended. */
    const char *path;
    struct buf body;            /* Out, with a terminator; owned by whoever began. */
    char error[TOP_ERROR_SIZE]; /* Out: not empty when there is no page. */
    double taken_s;          /* Half way between question and answer, by a clock without jumps. */
    struct top_fetch *fetch; /* Private from here. */
    pthread_t thread;
    bool has_thread;
};

struct top_fetch {
    struct top_page *pages; /* Borrowed. */
    size_t count;
    const struct cluster_client *client; /* Borrowed: has the timeout and the cluster id. */
    int done_fd;                         /* Can be read as soon as another one has ended. */
    size_t done;
};

/* False: no descriptor is left. */
bool top_fetch_begin(struct top_fetch *fetch,
                     struct top_page *pages,
                     size_t count,
                     const struct cluster_client *client);
/* True when all have ended. Call it when done_fd can be read. */
bool top_fetch_is_done(struct top_fetch *fetch);
/* Waits for those that have not, and releases what began. */
void top_fetch_end(struct top_fetch *fetch);

#endif
