/* `quorate cert`: creates a CA, and certificates for nodes and clients, as PEM files in a
 * directory. Keys are ECDSA P-256. */
#ifndef Q_CLI_CERT_ISSUE_H
#define Q_CLI_CERT_ISSUE_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define CERT_CA_NAME "ca"
#define CERT_CA_DAYS 3650
#define CERT_DAYS    365

enum cert_kind { CERT_CA, CERT_NODE, CERT_CLIENT };

struct cert_request {
    enum cert_kind kind;
    const char *directory;    /* Created for a CA; otherwise it must contain ca.crt and ca.key. */
    const char *name;         /* Names the files NAME.crt and NAME.key, and the subject. */
    const char *const *hosts; /* A node's hosts, besides its name and the loopback addresses. */
    size_t host_count;
    uint32_t days; /* Shortened to the end of the CA's validity. */
    bool replaces; /* Overwrite existing files instead of failing. */
};

/* Returns Q_OK; Q_EINVAL for an invalid name or host; Q_EEXIST; or Q_EIO. On failure, `error` has a
 * message. */
int cert_issue(const struct cert_request *request, char *error, size_t error_size);

/* Whether a node's certificate with this name is valid for a host of the same name. */
bool cert_can_name_host(const char *name);

/* Writes a temporary file and renames it, so that a node that reloads never sees half a file, and a
 * symbolic link is not followed. After false, errno has the reason. */
bool cert_write_file(const char *path, struct bytes contents, mode_t mode);

#endif
