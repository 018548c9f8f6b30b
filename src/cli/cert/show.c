#include "cli/cert/show.h"

#include "tls/certificate.h"

#include <arpa/inet.h>
#include <time.h>

static const char *kind_of(X509 *certificate)
{
    if (certificate_is_node(certificate)) {
        return "node";
    }
    if ((X509_get_extension_flags(certificate) & EXFLAG_CA) != 0) {
        return "ca";
    }
    return X509_check_purpose(certificate, X509_PURPOSE_SSL_CLIENT, 0) == 1 ? "client" : "other";
}

/* Converts and frees `memory`. The text is valid in JSON, because OpenSSL has escaped control
 * characters and everything that is not ASCII. */
static json_t *take_text(BIO *memory)
{
    char *data = NULL;
    const long size = BIO_get_mem_data(memory, &data);
    json_t *text = json_stringn(size > 0 ? data : "", size > 0 ? (size_t)size : 0);
    BIO_free(memory);
    return text;
}

static json_t *name_text(const X509_NAME *name)
{
    BIO *memory = BIO_new(BIO_s_mem());
    (void)X509_NAME_print_ex(memory, name, 0, XN_FLAG_RFC2253);
    return take_text(memory);
}

static json_t *hosts_of(const X509 *certificate)
{
    json_t *hosts = json_array();
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type = 0;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        const int size = type == GEN_IPADD ? ASN1_STRING_length(value) : 0;
        char address[INET6_ADDRSTRLEN];
        if (type == GEN_DNS) {
            BIO *memory = BIO_new(BIO_s_mem());
            (void)ASN1_STRING_print_ex(memory, value, ASN1_STRFLGS_ESC_CTRL | ASN1_STRFLGS_ESC_MSB);
            (void)json_array_append_new(hosts, take_text(memory));
        } else if ((size == 4 || size == 16) &&
                   inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(value), address,
                             sizeof address) != NULL) {
            (void)json_array_append_new(hosts, json_string(address));
        }
    }
    GENERAL_NAMES_free(names);
    return hosts;
}

static json_t *describe(X509 *certificate)
{
    struct tm end = {0};
    char expires[32] = "";
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1) {
        (void)strftime(expires, sizeof expires, "%Y-%m-%dT%H:%M:%SZ", &end);
    }
    return json_pack("{s:s, s:o, s:o, s:o, s:s, s:b}", "kind", kind_of(certificate), "subject",
                     name_text(X509_get_subject_name(certificate)), "issuer",
                     name_text(X509_get_issuer_name(certificate)), "hosts", hosts_of(certificate),
                     "expires", expires, "expired",
                     X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0);
}

static void print_one(const json_t *one, FILE *out)
{
    (void)fprintf(out, "  kind     %s\n  subject  %s\n  issuer   %s\n", cluster_text(one, "kind"),
                  cluster_text(one, "subject"), cluster_text(one, "issuer"));
    const json_t *hosts = json_object_get(one, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        (void)fprintf(out, "%s%s%s", i == 0 ? "  hosts    " : ", ",
                      json_string_value(json_array_get(hosts, i)),
                      i + 1 == json_array_size(hosts) ? "\n" : "");
    }
    (void)fprintf(out, "  expires  %s%s\n", cluster_text(one, "expires"),
                  cluster_truth(one, "expired") ? " (expired)" : "");
}

enum cli_exit cert_show(const struct cluster_client *client, const char *path)
{
    char error[700];
    certificate_list *all = certificates_read(path, error, sizeof error);
    if (all == NULL) {
        cluster_error(client, "%s", error);
        return CLI_ERROR;
    }
    json_t *list = json_array();
    for (int i = 0; i < sk_X509_num(all); i++) {
        (void)json_array_append_new(list, describe(sk_X509_value(all, i)));
    }
    certificates_free(all);
    if (client->output == CLI_JSON) {
        (void)json_dumpf(list, client->out, JSON_INDENT(2));
        (void)fputc('\n', client->out);
    }
    for (size_t i = 0; client->output != CLI_JSON && i < json_array_size(list); i++) {
        (void)fprintf(client->out, "%s\n", path);
        print_one(json_array_get(list, i), client->out);
    }
    json_decref(list);
    return CLI_OK;
}
