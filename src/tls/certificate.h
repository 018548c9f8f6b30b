/* Reads certificates and keys from PEM files, and answers what Quorate asks about a certificate. */
#ifndef Q_TLS_CERTIFICATE_H
#define Q_TLS_CERTIFICATE_H

#include <openssl/x509v3.h>
#include <stdbool.h>
#include <stdint.h>

typedef STACK_OF(X509) certificate_list;

/* Every certificate of the file, at least one; other PEM blocks are skipped. NULL: `error` names
 * the file and the cause. The caller owns the result: certificates_free. */
certificate_list *certificates_read(const char *path, char *error, size_t error_size);
/* NULL is fine. */
void certificates_free(certificate_list *certificates);
/* As certificates_read; EVP_PKEY_free. Never asks for a passphrase. */
EVP_PKEY *certificate_read_key(const char *path, char *error, size_t error_size);

/* A node certificate lists both serverAuth and clientAuth as extended key usages. One that lists
 * none is valid for any purpose by RFC 5280, but so are many client certificates: it is no node. */
bool certificate_is_node(X509 *certificate);
/* Whether it is valid for a DNS name or an IP address, by its subject alternative names. */
bool certificate_has_host(X509 *certificate, const char *host);
/* Whether it is valid for one of the comma-separated `names`. "*.example.com" stands for every name
 * below example.com. */
bool certificate_has_any_name(X509 *certificate, const char *names);
/* The end of its validity in Unix seconds. */
int64_t certificate_expiry(const X509 *certificate);

#endif
