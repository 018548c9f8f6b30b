#include "tls/certificate.h"

#include "base/cursor.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Debian's bundle of all public CAs has about 220 KiB. */
#define FILE_SIZE_MAX (4 * 1024 * 1024)
#define HOST_FLAGS    (X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS)

/* Opens only regular files, because a node reads them on its event loop, where a pipe could
 * block. */
static BIO *open_file(const char *path, char *error, size_t error_size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat status;
    const char *reason = NULL;
    if (fd < 0 || fstat(fd, &status) != 0) {
        reason = strerrordesc_np(errno);
    } else if (!S_ISREG(status.st_mode)) {
        reason = "it is not a regular file";
    } else if (status.st_size > (off_t)FILE_SIZE_MAX) {
        reason = "it is larger than 4 MiB";
    }
    FILE *stream = reason == NULL ? fdopen(fd, "r") : NULL;
    BIO *file = stream != NULL ? BIO_new_fp(stream, BIO_CLOSE) : NULL;
    if (file != NULL) {
        return file;
    }
    (void)snprintf(error, error_size, "cannot read %s: %s", path,
                   reason != NULL ? reason : "out of memory");
    if (stream != NULL) {
        (void)fclose(stream);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    return NULL;
}

/* Returns the file's text without indentation, and converted to ASCII if it was UTF-16. OpenSSL
 * would silently skip PEM blocks in either form. The memory is wiped when it is freed, since it may
 * hold a key. */
static BIO *open_text(const char *path, char *error, size_t error_size)
{
    BIO *file = open_file(path, error, error_size);
    if (file == NULL) {
        return NULL;
    }
    BIO *text = BIO_new(BIO_s_secmem());
    bool is_whole = text != NULL;
    bool is_line_start = true;
    unsigned char block[4096];
    int count = 0;
    while (is_whole && (count = BIO_read(file, block, sizeof block)) > 0) {
        int kept = 0;
        for (int i = 0; i < count; i++) {
            const unsigned char byte = block[i];
            const bool is_indentation = is_line_start && (byte == ' ' || byte == '\t');
            if (byte != 0 && byte < 0x80 && !is_indentation) {
                block[kept++] = byte;
                is_line_start = byte == '\n';
            }
        }
        is_whole = kept == 0 || BIO_write(text, block, kept) == kept;
    }
    OPENSSL_cleanse(block, sizeof block);
    BIO_free(file);
    if (!is_whole) {
        (void)snprintf(error, error_size, "cannot read %s: out of memory", path);
        BIO_free(text);
        return NULL;
    }
    (void)BIO_set_mem_eof_return(text, 0);
    return text;
}

/* For a file without a usable PEM block, returns a suffix for the error message that names the
 * file's actual format, or "". */
static const char *other_format(const char *path)
{
    static const char pkcs7_pem[] = "-----BEGIN PKCS7";
    static const char pkcs7_oid[] = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
    static const char pkcs12_version[] = "\x02\x01\x03\x30";
    char head[16] = {0};
    BIO *file = open_file(path, NULL, 0);
    const bool has_head = file != NULL && BIO_read(file, head, sizeof head) == (int)sizeof head;
    BIO_free(file);
    /* A DER sequence, whose length takes one to three bytes here. */
    const uint8_t length = (uint8_t)head[1];
    const size_t start = length == 0x82 ? 4 : length == 0x81 ? 3 : 2;
    const bool is_der = has_head && head[0] == 0x30 &&
                        (head[start] == 0x02 || head[start] == 0x06 || length >= 0x80);
    if (memcmp(head, pkcs7_pem, sizeof head) == 0) {
        return "; it is PKCS#7: convert it with `openssl pkcs7 -print_certs`";
    }
    if (!is_der) {
        return "";
    }
    if (memcmp(head + start, pkcs7_oid, sizeof pkcs7_oid - 1) == 0) {
        return "; it is PKCS#7: convert it with `openssl pkcs7 -inform der -print_certs`";
    }
    if (memcmp(head + start, pkcs12_version, sizeof pkcs12_version - 1) == 0) {
        return "; it is PKCS#12: convert it with `openssl pkcs12 -noenc`";
    }
    return "; it is DER: convert it with `openssl x509 -inform der`, or a key with `openssl pkey`";
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the type is OpenSSL's. */
static int refuse_passphrase(char *passphrase, int size, int is_writing, void *out_was_asked)
{
    (void)passphrase;
    (void)size;
    (void)is_writing;
    *(bool *)out_was_asked = true;
    return -1;
}

certificate_list *certificates_read(const char *path, char *error, size_t error_size)
{
    BIO *file = open_text(path, error, error_size);
    if (file == NULL) {
        return NULL;
    }
    ERR_clear_error();
    certificate_list *list = sk_X509_new_null();
    bool was_asked = false;
    X509 *next = PEM_read_bio_X509_AUX(file, NULL, refuse_passphrase, &was_asked);
    while (next != NULL && sk_X509_push(list, next) > 0) {
        next = PEM_read_bio_X509_AUX(file, NULL, refuse_passphrase, &was_asked);
    }
    const bool is_at_end =
        next == NULL && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    X509_free(next);
    BIO_free(file);
    ERR_clear_error();
    if (is_at_end && sk_X509_num(list) > 0) {
        return list;
    }
    if (is_at_end) {
        (void)snprintf(error, error_size,
                       "%s has no certificate in PEM format (-----BEGIN CERTIFICATE-----)%s", path,
                       other_format(path));
    } else {
        (void)snprintf(error, error_size, "certificate %d in %s is damaged or cut off",
                       sk_X509_num(list) + 1, path);
    }
    certificates_free(list);
    return NULL;
}

void certificates_free(certificate_list *certificates)
{
    sk_X509_pop_free(certificates, X509_free);
}

EVP_PKEY *certificate_read_key(const char *path, char *error, size_t error_size)
{
    BIO *file = open_text(path, error, error_size);
    if (file == NULL) {
        return NULL;
    }
    bool is_encrypted = false;
    EVP_PKEY *key = PEM_read_bio_PrivateKey(file, NULL, refuse_passphrase, &is_encrypted);
    BIO_free(file);
    ERR_clear_error();
    if (key == NULL) {
        (void)snprintf(error, error_size, "%s %s%s", path,
                       is_encrypted ? "is encrypted; `openssl pkey` writes it without a passphrase"
                                    : "has no private key in PEM format",
                       other_format(path));
    }
    return key;
}

bool certificate_is_node(X509 *certificate)
{
    const uint32_t both = XKU_SSL_SERVER | XKU_SSL_CLIENT;
    return (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
           (X509_get_extended_key_usage(certificate) & both) == both;
}

bool certificate_has_host(X509 *certificate, const char *host)
{
    const int as_address = X509_check_ip_asc(certificate, host, 0);
    if (as_address >= 0) {
        return as_address == 1;
    }
    size_t size = strlen(host);
    size -= size > 1 && host[size - 1] == '.' ? 1 : 0;
    return size > 0 && X509_check_host(certificate, host, size, HOST_FLAGS, NULL) == 1;
}

bool certificate_has_any_name(X509 *certificate, const char *names)
{
    const char *separators = ", \t";
    for (names += strspn(names, separators); *names != '\0'; names += strspn(names, separators)) {
        const size_t size = strcspn(names, separators);
        char name[256];
        (void)snprintf(name, sizeof name, "%.*s", (int)size, names);
        /* To OpenSSL a leading dot means any subdomain. */
        if (certificate_has_host(certificate, strncmp(name, "*.", 2) == 0 ? name + 1 : name)) {
            return true;
        }
        names += size;
    }
    return false;
}

static void write_name(struct writer *w, const char *prefix, const ASN1_STRING *name)
{
    unsigned char *text = NULL;
    const int size = ASN1_STRING_to_UTF8(&text, name);
    /* A common name must not pass for an alternative one. */
    const bool imitates = prefix[0] == '\0' && size >= 4 &&
                          (memcmp(text, "dns:", 4) == 0 || memcmp(text, "uri:", 4) == 0);
    w->failed |= size < 0;
    write_bytes(w, bytes_of_text(prefix));
    for (int i = 0; i < size; i++) {
        char escaped[4];
        (void)snprintf(escaped, sizeof escaped, "%%%02X", text[i]);
        const bool is_plain = text[i] > ' ' && text[i] != '%' && text[i] != 0x7f;
        write_bytes(w, is_plain && !(imitates && i == 3) ? bytes_of(text + i, 1)
                                                         : bytes_of_text(escaped));
    }
    write_u8(w, ' ');
    OPENSSL_free(text);
}

void certificate_print_names(X509 *certificate, char *out, size_t size)
{
    struct writer w = writer_of((uint8_t *)out, size);
    const X509_NAME *subject = X509_get_subject_name(certificate);
    for (int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1); at >= 0;
         at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) {
        write_name(&w, "", X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    }
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_DNS || name->type == GEN_URI) {
            write_name(&w, name->type == GEN_DNS ? "dns:" : "uri:", name->d.ia5);
        }
    }
    GENERAL_NAMES_free(names);
    write_u8(&w, 0);
    if (w.failed) {
        out[0] = '\0';
    }
}

int64_t certificate_expiry(const X509 *certificate)
{
    struct tm end = {0};
    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? (int64_t)timegm(&end) : 0;
}
