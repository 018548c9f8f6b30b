/* The archives of a fake node: it has none, and takes none. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_ARCHIVES_H
#define Q_TESTS_UNIT_FRONT_FAKE_ARCHIVES_H

#include "base/err.h"
#include "node/control/backup/log_feed.h"
#include "node/control/backup/unarchived.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/retention/retention.h"

int node_log_read(struct control *control, struct log_read *read, struct bytes request)
{
    (void)control;
    (void)read;
    return request.size > 0 ? Q_EBUSY : Q_EPROTO;
}

void node_log_read_cancel(struct control *control, const struct log_read *read)
{
    (void)control;
    (void)read;
}

int node_archive_report(struct groups *groups,
                        const struct cluster_name *name,
                        const struct log_report *report)
{
    (void)groups;
    (void)name;
    (void)report;
    return Q_ETOOBIG;
}

bool node_archive_retire(struct groups *groups, const struct cluster_name *name)
{
    (void)groups;
    (void)name;
    return false;
}

bool node_archive_status(const struct groups *groups,
                         size_t place,
                         struct archive_status *out_status)
{
    (void)groups;
    (void)place;
    (void)out_status;
    return false;
}

void node_list_unarchived(const struct control *control, unarchived_fn visit, void *context)
{
    (void)control;
    (void)visit;
    (void)context;
}

#endif
