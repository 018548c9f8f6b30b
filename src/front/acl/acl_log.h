/* The last failed logins and refused commands of this node, for ACL LOG. */
#ifndef Q_FRONT_ACL_ACL_LOG_H
#define Q_FRONT_ACL_ACL_LOG_H

#include "base/bytes.h"
#include "base/list.h"

#define ACL_LOG_COUNT_DEFAULT 128
#define ACL_LOG_COUNT_MAX     4096

struct session;

enum acl_reason {
    ACL_REASON_AUTH,
    ACL_REASON_COMMAND,
    ACL_REASON_KEY,
    ACL_REASON_CHANNEL,
    ACL_REASON_KEYSPACE
};

struct acl_log {
    struct list entries; /* Owned; the newest is first. */
    size_t count;
    size_t count_max; /* acllog-max-len. */
    uint64_t next_id;
};

void acl_log_init(struct acl_log *log);
void acl_log_clear(struct acl_log *log);

/* Adds an entry to the node's ACL log. The arguments are copied. */
void acl_log_add(const struct session *session,
                 const char *user,
                 enum acl_reason reason,
                 struct bytes object);

#endif
