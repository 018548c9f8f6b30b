/* Makes a CA, and certificates for nodes and clients: ECDSA P-256 keys in PEM files of a directory.
 */
#ifndef Q_CLI_CERT_ISSUE_H
#define Q_CLI_CERT_ISSUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CERT_CA_NAME "ca"
#define CERT_CA_DAYS 3650
#define CERT_DAYS    365

enum cert_kind { CERT_CA, CERT_NODE, CERT_CLIENT };

struct cert_request {
    enum cert_kind kind;
    const char *directory;    /* Made for a CA; for the others it has ca.crt and ca.key. */
    const char *name;         /* Of the files NAME.crt and NAME.key, and the common name. */
    const char *const *hosts; /* Of a node, besides its name and the loopback addresses. */
    size_t host_count;
    uint32_t days; /* Cut to the end of the CA's validity. */
    bool replaces; /* Files that are there; else they are an error. */
};

/* Q_OK; Q_EINVAL: a name or a host is none; Q_EEXIST, Q_EIO. `error` says what and why. */
int cert_issue(const struct cert_request *request, char *error, size_t error_size);

#endif
