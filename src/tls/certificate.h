/* Reads certificates and keys from PEM files, and checks the properties of a certificate that
 * Quorate needs. */
#ifndef Q_TLS_CERTIFICATE_H
#define Q_TLS_CERTIFICATE_H

#include <openssl/x509v3.h>
#include <stdbool.h>
#include <stdint.h>

typedef STACK_OF(X509) certificate_list;

/* Returns all certificates in the file, at least one; other PEM blocks are skipped. On failure
 * returns NULL, and `error` names the file and the cause. Free the result with
 * certificates_free. */
certificate_list *certificates_read(const char *path, char *error, size_t error_size);
/* `certificates` may be NULL. */
void certificates_free(certificate_list *certificates);
/* Reads a private key, and reports errors as certificates_read does. Never asks for a passphrase.
 * Free the result with EVP_PKEY_free. */
EVP_PKEY *certificate_read_key(const char *path, char *error, size_t error_size);

/* Whether this is a node certificate: one that lists both serverAuth and clientAuth as extended key
 * usages. By RFC 5280 a certificate that lists none is valid for any purpose, but many client
 * certificates list none, so it does not count. */
bool certificate_is_node(X509 *certificate);
/* Whether the certificate's subject alternative names cover `host`, a DNS name or an IP address. */
bool certificate_has_host(X509 *certificate, const char *host);
/* Whether the certificate is valid for one of the comma-separated `names`. "*.example.com" stands
 * for every name below example.com. */
bool certificate_has_any_name(X509 *certificate, const char *names);
/* Writes the names by which a client is known, each followed by a space: the common name, and
 * "dns:NAME" and "uri:NAME" for alternative names. Blanks, control characters and '%' become %XX.
 * If they do not all fit, it writes none. */
void certificate_print_names(X509 *certificate, char *out, size_t size);
/* The end of the certificate's validity, in Unix seconds. */
int64_t certificate_expiry(const X509 *certificate);

#endif
