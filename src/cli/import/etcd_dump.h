/* What `etcdctl get -w json` prints, read a key at a time:
 *
 *   {"header":{...},"kvs":[{"key":"Zm9v","value":"YmFy","lease":7,...},...],"count":2}
 *
 * Keys and values are base64; an empty value is left out. Several such documents may follow each
 * other, as a client prints them that fetches a part at a time.
 */
#ifndef Q_CLI_IMPORT_ETCD_DUMP_H
#define Q_CLI_IMPORT_ETCD_DUMP_H

#include "base/os/buf.h"

#include <stdio.h>

struct etcd_dump {
    /* Each key; borrowed until it returns. Not Q_OK: the reading ends with that. */
    int (*visit)(void *context, struct bytes key, struct bytes value);
    void *context;
    /* Out. */
    uint64_t keys;
    uint64_t values; /* That are not empty. */
    uint64_t leased; /* Keys with a lease, which says when they go. */
    /* etcd had keys in the range that the dump lacks: by `more` of the last document, or by the
     * `count` of any. */
    bool has_more;
};

/* From where `in` stands to its end. Q_OK; Q_EPROTO: `error` says what is wrong, and where. */
int etcd_dump_read(struct etcd_dump *dump, FILE *in, char *error, size_t error_size);

/* Standard base64 with its padding. False when it is none. */
bool etcd_base64(struct bytes text, struct buf *out);

#endif
