#include "cli/cert/issue.h"

#include "base/err.h"
#include "base/os/buf.h"
#include "tls/certificate.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Certificates are backdated, so that they are valid at once even on a machine whose clock is
 * behind. */
#define BACKDATE_S  3600
#define SERIAL_BITS 127
/* RFC 5280's limit of a common name. */
#define COMMON_NAME_MAX 64
#define HOST_MAX        240
#define LETTERS         "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

struct identity {
    X509 *certificate;
    EVP_PKEY *key;
};

struct paths {
    char certificate[PATH_MAX];
    char key[PATH_MAX];
};

static void identity_deinit(struct identity *identity)
{
    X509_free(identity->certificate);
    EVP_PKEY_free(identity->key);
}

static bool make_paths(const char *directory, const char *name, struct paths *out_paths)
{
    return snprintf(out_paths->certificate, PATH_MAX, "%s/%s.crt", directory, name) < PATH_MAX &&
           snprintf(out_paths->key, PATH_MAX, "%s/%s.key", directory, name) < PATH_MAX;
}

/* ---- names ---- */

static bool is_address(const char *text)
{
    struct in6_addr address;
    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

static bool is_dns_name(const char *text)
{
    const size_t size = strlen(text);
    return size > 0 && size <= HOST_MAX && strspn(text, LETTERS) == size && text[0] != '.' &&
           text[0] != '-' && text[size - 1] != '.' && strstr(text, "..") == NULL;
}

static bool is_host(const char *text)
{
    const char *name = strncmp(text, "*.", 2) == 0 ? text + 2 : text;
    return is_address(text) || (is_dns_name(name) && name[strspn(name, "0123456789.")] != '\0');
}

bool cert_can_name_host(const char *name)
{
    return is_host(name) && name[0] != '*' && strcmp(name, CERT_CA_NAME) != 0;
}

/* Appends "DNS:name," or "IP:address,", unless the list has it. */
static void list_host(struct buf *list, const char *host)
{
    char entry[HOST_MAX + 16];
    const int size = snprintf(entry, sizeof entry, "%s:%s,", is_address(host) ? "IP" : "DNS", host);
    if (memmem(buf_bytes(list).data, buf_size(list), entry, (size_t)size) == NULL) {
        buf_append_text(list, entry);
    }
}

/* Adds hosts as people write them: separated by commas, with IPv6 addresses in brackets, or with a
 * final dot. */
static bool list_hosts(struct buf *list, const char *text, char *error, size_t error_size)
{
    for (text += strspn(text, ", "); *text != '\0'; text += strspn(text, ", ")) {
        const size_t size = strcspn(text, ", ");
        const size_t before = text[0] == '[' && text[size - 1] == ']' ? 1 : 0;
        const size_t after = before > 0 || text[size - 1] == '.' ? 1 : 0;
        char host[HOST_MAX + 8];
        (void)snprintf(host, sizeof host, "%.*s", (int)(size - before - after), text + before);
        if (!is_host(host)) {
            (void)snprintf(error, error_size,
                           "'%.*s' is not a DNS name, *.DOMAIN or an IP address; leave out a port "
                           "or a scheme",
                           (int)(size < HOST_MAX ? size : HOST_MAX), text);
            return false;
        }
        list_host(list, host);
        text += size;
    }
    return true;
}

/* Validates the request's names. For a node, writes the value of subjectAltName to `out_list` as a
 * C string. */
static bool read_names(const struct cert_request *request,
                       struct buf *out_list,
                       char *error,
                       size_t error_size)
{
    if (!is_dns_name(request->name) && !is_address(request->name)) {
        (void)snprintf(error, error_size,
                       "the name '%.100s' is not letters, digits, '-', '_' and inner dots, or an "
                       "IP address",
                       request->name);
        return false;
    }
    if (request->kind != CERT_CA && strcmp(request->name, CERT_CA_NAME) == 0) {
        (void)snprintf(error, error_size, "the name '" CERT_CA_NAME "' is that of the CA's files");
        return false;
    }
    if (request->kind != CERT_NODE) {
        return true;
    }
    if (is_host(request->name)) {
        list_host(out_list, request->name);
    }
    for (size_t i = 0; i < request->host_count; i++) {
        if (!list_hosts(out_list, request->hosts[i], error, error_size)) {
            return false;
        }
    }
    (void)list_hosts(out_list, "localhost,127.0.0.1,::1", error, error_size); /* Cannot fail. */
    buf_chop_to(out_list, buf_size(out_list) - 1);
    buf_append(out_list, bytes_of("", 1));
    return true;
}

/* ---- the certificate ---- */

static bool extend(X509 *certificate, X509 *issuer, int extension, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *made = X509V3_EXT_conf_nid(NULL, &context, extension, value);
    const bool is_added = made != NULL && X509_add_ext(certificate, made, -1) == 1;
    X509_EXTENSION_free(made);
    return is_added;
}

static bool set_purpose(X509 *certificate, X509 *issuer, enum cert_kind kind, const char *hosts)
{
    if (!extend(certificate, issuer, NID_subject_key_identifier, "hash") ||
        !extend(certificate, issuer, NID_authority_key_identifier, "keyid")) {
        return false;
    }
    if (kind == CERT_CA) {
        return extend(certificate, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               extend(certificate, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
    }
    return extend(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           extend(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
           extend(certificate, issuer, NID_ext_key_usage,
                  kind == CERT_NODE ? "serverAuth,clientAuth" : "clientAuth") &&
           (kind != CERT_NODE || extend(certificate, issuer, NID_subject_alt_name, hosts));
}

/* A CA's subject gets a random tag, because some TLS libraries cannot tell two CAs of one bundle
 * apart if their subjects are equal. */
static bool set_serial_and_subject(X509 *certificate, const struct cert_request *request)
{
    char name[COMMON_NAME_MAX + 1];
    uint32_t tag = 0;
    BIGNUM *serial = BN_new();
    const bool has_serial =
        serial != NULL && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
        BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL &&
        RAND_bytes((unsigned char *)&tag, sizeof tag) == 1;
    BN_free(serial);
    if (request->kind == CERT_CA) {
        (void)snprintf(name, sizeof name, "Quorate CA %08x", tag);
    } else {
        (void)snprintf(name, sizeof name, "%.*s", COMMON_NAME_MAX, request->name);
    }
    return has_serial &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                                      (const unsigned char *)name, -1, -1, 0) == 1;
}

static bool set_validity(X509 *certificate, const X509 *issuer, uint32_t days)
{
    if (X509_gmtime_adj(X509_getm_notBefore(certificate), -BACKDATE_S) == NULL ||
        X509_time_adj_ex(X509_getm_notAfter(certificate), (int)days, 0, NULL) == NULL) {
        return false;
    }
    return certificate_expiry(certificate) <= certificate_expiry(issuer) ||
           X509_set1_notAfter(certificate, X509_get0_notAfter(issuer)) == 1;
}

/* `ca` is empty for a CA, which signs itself. */
static bool make_identity(const struct cert_request *request,
                          const char *hosts,
                          const struct identity *ca,
                          struct identity *made)
{
    made->key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    made->certificate = X509_new();
    const struct identity *issuer = ca->key != NULL ? ca : made;
    X509 *certificate = made->certificate;
    if (made->key == NULL || certificate == NULL) {
        return false;
    }
    const bool has_own_digest =
        EVP_PKEY_is_a(issuer->key, "ED25519") == 1 || EVP_PKEY_is_a(issuer->key, "ED448") == 1;
    return X509_set_version(certificate, X509_VERSION_3) == 1 &&
           X509_set_pubkey(certificate, made->key) == 1 &&
           set_serial_and_subject(certificate, request) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer->certificate)) == 1 &&
           set_validity(certificate, issuer->certificate, request->days) &&
           set_purpose(certificate, issuer->certificate, request->kind, hosts) &&
           X509_sign(certificate, issuer->key, has_own_digest ? NULL : EVP_sha256()) > 0;
}

/* ---- files ---- */

/* ca.crt may be a bundle, as it is during a rotation. The CA that matches ca.key signs. */
static bool read_ca(const char *directory, struct identity *ca, char *error, size_t error_size)
{
    struct paths paths;
    if (!make_paths(directory, CERT_CA_NAME, &paths) ||
        (access(paths.certificate, F_OK) != 0 && errno == ENOENT)) {
        (void)snprintf(error, error_size, "%s has no ca.crt; `quorate cert ca` makes a CA",
                       directory);
        return false;
    }
    certificate_list *all = certificates_read(paths.certificate, error, error_size);
    ca->key = all != NULL ? certificate_read_key(paths.key, error, error_size) : NULL;
    for (int i = 0; ca->key != NULL && ca->certificate == NULL && i < sk_X509_num(all); i++) {
        X509 *next = sk_X509_value(all, i);
        if (X509_check_private_key(next, ca->key) == 1 && X509_check_ca(next) != 0 &&
            X509_cmp_current_time(X509_get0_notAfter(next)) > 0) {
            ca->certificate = sk_X509_delete(all, i);
        }
    }
    certificates_free(all);
    if (ca->key != NULL && ca->certificate == NULL) {
        (void)snprintf(error, error_size,
                       "%s/ca.crt has expired, is no CA, or does not belong to ca.key", directory);
    }
    return ca->certificate != NULL;
}

bool cert_write_file(const char *path, struct bytes contents, mode_t mode)
{
    char temporary[PATH_MAX + 8];
    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    const int fd = mkostemp(temporary, O_CLOEXEC); /* Mode 0600. */
    if (fd < 0) {
        return false;
    }
    errno = ENOSPC; /* A short write sets no reason. */
    const bool is_written = write(fd, contents.data, contents.size) == (ssize_t)contents.size &&
                            fchmod(fd, mode) == 0 && fsync(fd) == 0 && rename(temporary, path) == 0;
    const int reason = errno;
    (void)close(fd);
    if (!is_written) {
        (void)unlink(temporary);
    }
    errno = reason;
    return is_written;
}

static bool write_pem(const char *path, const struct identity *identity, bool is_key)
{
    BIO *memory = BIO_new(BIO_s_secmem());
    const bool is_printed =
        memory != NULL &&
        (is_key ? PEM_write_bio_PrivateKey(memory, identity->key, NULL, NULL, 0, NULL, NULL)
                : PEM_write_bio_X509(memory, identity->certificate)) == 1;
    char *text = NULL;
    const long size = is_printed ? BIO_get_mem_data(memory, &text) : 0;
    const bool is_written =
        is_printed && cert_write_file(path, bytes_of(text, (size_t)size), is_key ? 0600 : 0644);
    const int reason = errno;
    BIO_free(memory);
    errno = reason;
    return is_written;
}

/* Creates the directory with mode 0700, and any missing parents with mode 0755. */
static bool make_directory(const char *directory)
{
    char parent[PATH_MAX];
    for (const char *at = strchr(directory, '/'); at != NULL && at[strspn(at, "/")] != '\0';
         at = strchr(at + 1, '/')) {
        (void)snprintf(parent, sizeof parent, "%.*s", (int)(at - directory), directory);
        (void)mkdir(parent, 0755); /* If a failure matters, the last mkdir fails too. */
    }
    return mkdir(directory, 0700) == 0 || errno == EEXIST;
}

static int prepare_files(const struct cert_request *request,
                         struct paths *out_paths,
                         char *error,
                         size_t error_size)
{
    if (request->directory[0] == '\0' ||
        !make_paths(request->directory, request->name, out_paths)) {
        (void)snprintf(error, error_size, "the path of the directory is empty or too long");
        return Q_EINVAL;
    }
    if (request->kind == CERT_CA && !make_directory(request->directory)) {
        (void)snprintf(error, error_size, "cannot make %s: %s", request->directory,
                       strerrordesc_np(errno));
        return Q_EIO;
    }
    struct stat status;
    const bool has_certificate = lstat(out_paths->certificate, &status) == 0;
    if (!request->replaces && (has_certificate || lstat(out_paths->key, &status) == 0)) {
        (void)snprintf(error, error_size, "%s/%s.%s exists; --force replaces it",
                       request->directory, request->name, has_certificate ? "crt" : "key");
        return Q_EEXIST;
    }
    return Q_OK;
}

int cert_issue(const struct cert_request *request, char *error, size_t error_size)
{
    struct buf hosts = {0};
    struct identity ca = {0};
    struct identity made = {0};
    struct paths paths;
    int result = read_names(request, &hosts, error, error_size)
                     ? prepare_files(request, &paths, error, error_size)
                     : Q_EINVAL;
    if (result != Q_OK) {
        goto out;
    }
    result = Q_EIO;
    if (request->kind != CERT_CA && !read_ca(request->directory, &ca, error, error_size)) {
        goto out;
    }
    if (!make_identity(request, (const char *)buf_bytes(&hosts).data, &ca, &made)) {
        (void)snprintf(error, error_size, "OpenSSL cannot make or sign the certificate");
    } else if (!write_pem(paths.key, &made, true) || !write_pem(paths.certificate, &made, false)) {
        (void)snprintf(error, error_size, "cannot write to %s: %s", request->directory,
                       strerrordesc_np(errno));
    } else {
        result = Q_OK;
    }
out:
    identity_deinit(&made);
    identity_deinit(&ca);
    buf_deinit(&hosts);
    return result;
}
