#include "server/dev/tls.h"

#include "base/err.h"
#include "cli/cert/issue.h"
#include "cli/connect/cli_tls.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

static void path_in(const char *certs, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.*s/%s", PATH_MAX - 16, certs, name);
}

bool dev_tls_prepare(const char *certs, char *error, size_t error_size)
{
    const struct cert_request requests[] = {
        {.kind = CERT_CA, .name = CERT_CA_NAME, .days = CERT_CA_DAYS},
        {.kind = CERT_NODE, .name = "node", .days = CERT_DAYS, .replaces = true},
        {.kind = CERT_CLIENT, .name = "client", .days = CERT_DAYS, .replaces = true},
    };
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        struct cert_request request = requests[i];
        request.directory = certs;
        const int result = cert_issue(&request, error, error_size);
        if (result != Q_OK && result != Q_EEXIST) {
            return false;
        }
    }
    char ca[PATH_MAX];
    char cert[PATH_MAX];
    char key[PATH_MAX];
    path_in(certs, "ca.crt", ca);
    path_in(certs, "client.crt", cert);
    path_in(certs, "client.key", key);
    return cli_tls_configure(&(struct cli_tls){CLI_TLS_ON, ca, cert, key}, error, error_size);
}

void dev_tls_remove(const char *certs)
{
    const char *names[] = {"ca.crt", "ca.key", "node.crt", "node.key", "client.crt", "client.key"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        char path[PATH_MAX];
        path_in(certs, names[i], path);
        (void)unlink(path);
    }
    (void)rmdir(certs); /* Fails if other files remain, which are not ours. */
}
