/* A TLS policy for tests of connections between nodes. */
#ifndef Q_TESTS_UNIT_NET_NODE_POLICY_H
#define Q_TESTS_UNIT_NET_NODE_POLICY_H

#include "base/err.h"
#include "cli/cert/issue.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "net/tls_channel.h"

/* A node of a new CA. */
static inline struct tls_policy make_policy(void)
{
    struct temporary_directory directory;
    temporary_directory_prefer_memory();
    temporary_directory_make(&directory);
    char error[700];
    struct cert_request request = {
        .kind = CERT_CA, .directory = directory.path, .name = CERT_CA_NAME, .days = 1};
    REQUIRE(cert_issue(&request, error, sizeof error) == Q_OK);
    request.kind = CERT_NODE;
    request.name = "db1";
    REQUIRE(cert_issue(&request, error, sizeof error) == Q_OK);
    char ca[100];
    char cert[100];
    char key[100];
    (void)snprintf(ca, sizeof ca, "%s/ca.crt", directory.path);
    (void)snprintf(cert, sizeof cert, "%s/db1.crt", directory.path);
    (void)snprintf(key, sizeof key, "%s/db1.key", directory.path);
    const struct tls_settings settings = {.ca = ca, .cert = cert, .key = key, .node_host = "db1"};
    const struct tls_policy policy = {.context = tls_context_new(&settings, error, sizeof error)};
    REQUIRE(policy.context != NULL);
    temporary_directory_remove(&directory);
    return policy;
}

#endif
