/* Snapshots for scans at a fake node: their pages are requests like any other. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_SCAN_SNAPSHOT_H
#define Q_TESTS_UNIT_FRONT_FAKE_SCAN_SNAPSHOT_H

#include "base/os/heap.h"
#include "node/router/router.h"
#include "node/router/scan/scan_snapshot.h"

struct scan_snapshot {
    struct router *router;
    struct node_request *page; /* Waits for ... */
    struct node_request ask;   /* ... this one; NULL = none. */
};

struct scan_snapshot *scan_snapshot_new(struct router *router, const struct node_request *like)
{
    (void)like;
    struct scan_snapshot *snapshot = heap_alloc(sizeof *snapshot);
    snapshot->router = router;
    return snapshot;
}

static void fake_snapshot_answered(struct node_request *ask, struct bytes reply)
{
    struct scan_snapshot *snapshot = LIST_ITEM(ask, struct scan_snapshot, ask);
    struct node_request *page = snapshot->page;
    snapshot->page = NULL;
    page->done(page, reply);
}

void scan_snapshot_read(struct scan_snapshot *snapshot, struct node_request *page)
{
    snapshot->page = page;
    snapshot->ask = *page;
    snapshot->ask.done = fake_snapshot_answered;
    router_submit(snapshot->router, &snapshot->ask);
}

void scan_snapshot_free(struct scan_snapshot *snapshot)
{
    if (snapshot->page != NULL) {
        router_cancel(snapshot->router, &snapshot->ask);
    }
    heap_free(snapshot);
}

#endif
