/* The certificate, key and CAs of a running cell: loads and reloads them.
 *
 * The files are reloaded on SIGHUP, and when they have changed and then stayed the same for one
 * more look, so a certificate and a key that are copied one after the other are read together.
 * Files that cannot be used leave the old ones in force.
 */
#ifndef Q_SERVER_CERTIFICATES_H
#define Q_SERVER_CERTIFICATES_H

#include "net/tls_channel.h"
#include "server/config/tls_config.h"

struct certificates {
    const struct tls_config *config; /* Borrowed. */
    struct tls_policy policy;        /* Its context is owned; NULL without TLS. */
    uint64_t loaded_stamp;           /* Of the files when they were last read, */
    uint64_t seen_stamp;             /* ... and when they were last looked at. */
    uint64_t retry_at_ms;            /* While is_failing. */
    uint64_t warn_at_ms;             /* Of the coming expiry. */
    bool is_failing;
};

/* False: `error` says why. Call certificates_close in any case. */
bool certificates_open(struct certificates *certificates,
                       const struct tls_config *config,
                       char *error,
                       size_t error_size);
void certificates_close(struct certificates *certificates);

/* For listeners and links; NULL without TLS. Borrowed. */
const struct tls_policy *certificates_policy(const struct certificates *certificates);

/* These do nothing without TLS. */
void certificates_reload(struct certificates *certificates);
/* About twice a second. */
void certificates_watch(struct certificates *certificates);

#endif
