/* Loads and reloads the TLS certificates, keys and CAs of a running node.
 *
 * The files are reloaded on SIGHUP, and when they have changed and then stayed the same for one
 * more check, so that a certificate and a key that are copied one after the other are read
 * together. If any file is unusable, all old ones stay in use.
 */
#ifndef Q_SERVER_CERTIFICATES_H
#define Q_SERVER_CERTIFICATES_H

#include "net/tls_channel.h"
#include "server/config/tls_config.h"

struct certificates {
    const struct tls_config *config; /* Borrowed. */
    struct tls_policy peers;         /* Its context is owned; NULL without a node certificate. */
    struct tls_policy clients;       /* Its context is owned; NULL without TLS. */
    uint64_t loaded_stamp;           /* Hash of the files' metadata at the last load. */
    uint64_t seen_stamp;             /* Hash of the files' metadata at the last check. */
    uint64_t retry_at_ms;            /* When to load again, while `is_failing`. */
    uint64_t warn_at_ms;             /* When to check next for certificates that expire soon. */
    bool is_failing;
};

/* False: `error` says why. Call certificates_close in any case. */
bool certificates_open(struct certificates *certificates,
                       const struct tls_config *config,
                       char *error,
                       size_t error_size);
void certificates_close(struct certificates *certificates);

/* Return the borrowed TLS policy for peer links or client listeners, or NULL if those have no
 * TLS. */
const struct tls_policy *certificates_for_peers(const struct certificates *certificates);
const struct tls_policy *certificates_for_clients(const struct certificates *certificates);

/* An expiry time. `name` is "node" (the node certificate), "ca" (the first of its CAs to expire),
 * "serving" (the certificate shown to clients) or "serving_ca" (the first in its chain to expire).
 */
struct certificate_expiry {
    const char *name;
    int64_t unix_s;
    char subject[128]; /* Of a CA; else empty. */
};

#define CERTIFICATE_EXPIRIES_MAX 4

/* Lists the expiry times of the certificates in use, and returns their count. */
size_t certificates_expiries(const struct certificates *certificates,
                             struct certificate_expiry out[CERTIFICATE_EXPIRIES_MAX]);

/* Reloads the files. Does nothing without TLS. */
void certificates_reload(struct certificates *certificates);
/* Reloads changed files and warns of expiry. Call it about twice a second. Does nothing without
 * TLS. */
void certificates_watch(struct certificates *certificates);

#endif
