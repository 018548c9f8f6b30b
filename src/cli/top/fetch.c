#include "cli/top/fetch.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/credentials.h"
#include "cli/connect/locator.h"

#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

static void *fetch_page(void *context)
{
    struct top_page *page = context;
    struct http_answer answer;
    const uint64_t began_us = clock_monotonic_us();
    const struct http_call call = {page->address, "GET", page->path,
                                   .timeout_ms = page->fetch->client->timeout_ms,
                                   .cluster_id = page->fetch->client->locator->cluster_id};
    const int result = http_call(&call, &answer, page->error, sizeof page->error);
    page->taken_s = (double)(began_us + clock_monotonic_us()) / 2e6;
    if (result == Q_OK) {
        page->body = answer.body;
        buf_append(&page->body, bytes_of("", 1));
    }
    if (result == Q_OK && answer.status != 200) {
        (void)snprintf(page->error, sizeof page->error, "%s answered %d%s", page->address,
                       answer.status,
                       answer.status == STATUS_OTHER_CLUSTER ? ": another cluster"
                                                             : credentials_hint(answer.status));
    }
    (void)eventfd_write(page->fetch->done_fd, 1);
    return NULL;
}

bool top_fetch_begin(struct top_fetch *fetch,
                     struct top_page *pages,
                     size_t count,
                     const struct cluster_client *client)
{
    *fetch = (struct top_fetch){.pages = pages, .count = count, .client = client};
    fetch->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fetch->done_fd < 0) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        pages[i].fetch = fetch;
        pages[i].has_thread = pthread_create(&pages[i].thread, NULL, fetch_page, &pages[i]) == 0;
        if (!pages[i].has_thread) {
            (void)snprintf(pages[i].error, sizeof pages[i].error, "no thread can be started");
            (void)eventfd_write(fetch->done_fd, 1);
        }
    }
    return true;
}

bool top_fetch_is_done(struct top_fetch *fetch)
{
    eventfd_t ended = 0;
    if (eventfd_read(fetch->done_fd, &ended) == 0) {
        fetch->done += ended;
    }
    return fetch->done >= fetch->count;
}

void top_fetch_end(struct top_fetch *fetch)
{
    for (size_t i = 0; i < fetch->count; i++) {
        if (fetch->pages[i].has_thread) {
            (void)pthread_join(fetch->pages[i].thread, NULL);
        }
    }
    (void)close(fetch->done_fd);
}
