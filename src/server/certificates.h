/* The certificates, keys and CAs of a running cell: loads and reloads them.
 *
 * The files are reloaded on SIGHUP, and when they have changed and then stayed the same for one
 * more look, so a certificate and a key that are copied one after the other are read together.
 * One file that cannot be used leaves all old ones in force.
 */
#ifndef Q_SERVER_CERTIFICATES_H
#define Q_SERVER_CERTIFICATES_H

#include "net/tls_channel.h"
#include "server/config/tls_config.h"

struct certificates {
    const struct tls_config *config; /* Borrowed. */
    struct tls_policy peers;         /* Its context is owned; NULL without a node certificate. */
    struct tls_policy clients;       /* Likewise; NULL without TLS. */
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

/* For listeners and links; NULL where they have no TLS. Borrowed. */
const struct tls_policy *certificates_for_peers(const struct certificates *certificates);
const struct tls_policy *certificates_for_clients(const struct certificates *certificates);

/* The "node" certificate, the first to expire of its "ca"s, or the "serving" certificate. */
struct certificate_expiry {
    const char *name;
    int64_t unix_s;
};

#define CERTIFICATE_EXPIRIES_MAX 3

/* Of the certificates that are in use. Returns their count. */
size_t certificates_expiries(const struct certificates *certificates,
                             struct certificate_expiry out[CERTIFICATE_EXPIRIES_MAX]);

/* These do nothing without TLS. */
void certificates_reload(struct certificates *certificates);
/* About twice a second. */
void certificates_watch(struct certificates *certificates);

#endif
