/* TLS metrics. A node without TLS declares the families too, but gives no samples. */
#include "front/stats/metrics.h"
#include "server/server_private.h"

#include <inttypes.h>

struct family {
    const char *name;
    const char *type;
    const char *help;
    const char *labels[2]; /* Of each sample; NULL = no such sample. */
    uint64_t values[2];
};

static struct listener_stats sum_client_ports(struct server *server)
{
    struct listener_stats sum = {0};
    const char *name = NULL;
    for (size_t i = 0; server_listener_at(server, i, &name) != NULL; i++) {
        const struct listener *listener = server_listener_at(server, i, &name)->listener;
        if (listener != NULL) {
            sum.tls_failed += listener_stats(listener).tls_failed;
            sum.plain += listener_stats(listener).plain;
        }
    }
    return sum;
}

static void print_expiries(const struct certificates *certificates, struct buf *out)
{
    const char *name = "quorate_tls_expiry_timestamp_seconds";
    metrics_family(out, name, "gauge",
                   "When the node's certificate, the serving certificate, and the first of the CAs "
                   "above each expire.");
    struct certificate_expiry expiries[CERTIFICATE_EXPIRIES_MAX];
    const size_t count = certificates_expiries(certificates, expiries);
    for (size_t i = 0; i < count; i++) {
        buf_append_format(out, "%s{certificate=\"%s\"} %" PRId64 "\n", name, expiries[i].name,
                          expiries[i].unix_s);
    }
}

void server_print_tls(struct server *server, struct buf *out)
{
    const struct tls_policy *policy = &server->certificates.clients;
    const bool is_on = policy->context != NULL;
    const struct listener_stats clients = sum_client_ports(server);
    const struct listener_stats peers = peer_input_listener_stats(server->peer_input);
    const struct family families[] = {
        {"quorate_tls_reloads_total",
         "counter",
         "Reloads of the TLS files that took effect.",
         {""},
         {policy->generation}},
        {"quorate_tls_reload_failing",
         "gauge",
         "1 while the TLS files cannot be used, and older ones are in force.",
         {""},
         {server->certificates.is_failing}},
        {"quorate_tls_handshake_failures_total",
         "counter",
         "Incoming connections that were refused for their TLS, or for having none.",
         {"{port=\"client\"}", "{port=\"peer\"}"},
         {clients.tls_failed, peers.tls_failed}},
        {"quorate_tls_plain_connections",
         "gauge",
         "Incoming connections without TLS, which tls-mode optional allows.",
         {"{port=\"client\"}", "{port=\"peer\"}"},
         {clients.plain, peers.plain}},
    };
    metrics_number(out, "quorate_insecure", "gauge",
                   "1 when the node runs with --insecure or a profile.",
                   server->config.is_insecure || server->config.profile != NULL ? 1 : 0);
    print_expiries(&server->certificates, out);
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        const struct family *family = &families[i];
        metrics_family(out, family->name, family->type, family->help);
        for (size_t k = 0; is_on && k < 2 && family->labels[k] != NULL; k++) {
            buf_append_format(out, "%s%s %" PRIu64 "\n", family->name, family->labels[k],
                              family->values[k]);
        }
    }
}
