/* Parses the output of `etcdctl get -w json`, one key at a time:
 *
 *   {"header":{...},"kvs":[{"key":"Zm9v","value":"YmFy","lease":7,...},...],"count":2}
 *
 * Keys and values are base64; an empty value is left out. Several such documents may follow each
 * other, as printed by a client that fetches one page at a time.
 */
#ifndef Q_CLI_IMPORT_ETCD_DUMP_H
#define Q_CLI_IMPORT_ETCD_DUMP_H

#include "base/os/buf.h"

#include <stdio.h>

struct etcd_dump {
    /* Called for each key; the arguments are valid until it returns. Any result but Q_OK ends the
     * reading with that result. */
    int (*visit)(void *context, struct bytes key, struct bytes value);
    void *context;
    bool skips_leased; /* Keys with a lease are counted, but not visited. */
    /* Output. */
    uint64_t keys;
    uint64_t values; /* Values that are not empty. */
    uint64_t leased; /* Keys with a lease, which would expire in etcd. */
    /* etcd had keys in the range that the dump lacks, according to `more` of the last document or
     * to `count` of any. */
    bool has_more;
};

/* Reads `in` from its current position to its end. Returns Q_OK, the visitor's error, or Q_EPROTO
 * with what is wrong and where in `error`. */
int etcd_dump_read(struct etcd_dump *dump, FILE *in, char *error, size_t error_size);

/* Decodes standard base64 with padding, appending to `out`. Returns false if it is malformed. */
bool etcd_base64(struct bytes text, struct buf *out);

#endif
