#include "server/dev/banner.h"

#include "compat/replicas/front/replicas.h"

#include <errno.h>
#include <string.h>

static void print_urls(const struct dev_layout *layout,
                       const char *secure,
                       unsigned offset,
                       FILE *out)
{
    for (size_t i = 0; i < layout->count; i++) {
        if (!layout->children[i].has_left) {
            (void)fprintf(out, " redis%s://127.0.0.1:%u", secure,
                          layout->children[i].port + offset);
        }
    }
    (void)fprintf(out, "\n");
}

static void print_native(const struct dev_layout *layout,
                         const struct dev_launch *launch,
                         FILE *out)
{
    const char *secure = launch->certs != NULL ? "s" : "";
    if (launch->has_standalone) {
        (void)fprintf(out, "for applications, as one Redis server:");
        print_urls(layout, secure, DEV_STANDALONE_OFFSET, out);
    }
    if (launch->has_redis_cluster) {
        (void)fprintf(out, "for Redis Cluster libraries:");
        print_urls(layout, secure, DEV_REDIS_CLUSTER_OFFSET, out);
    }
    for (size_t i = 0; i < layout->count; i++) {
        const struct dev_child *child = &layout->children[i];
        if (child->has_left) {
            continue;
        }
        (void)fprintf(out, "%s: redis-cli -p %u", child->name, child->port);
        if (launch->certs != NULL) {
            (void)fprintf(out, " --tls --cacert %s/ca.crt", launch->certs);
        }
        (void)fprintf(out, " | http%s://127.0.0.1:%u | log %s/log%s%s\n", secure, child->port + 1U,
                      child->directory, child->zone.text[0] != '\0' ? " | zone " : "",
                      child->zone.text);
    }
    if (launch->certs != NULL) {
        (void)fprintf(out, "for the other commands: export QUORATE_TLS_CA=%s/ca.crt\n",
                      launch->certs);
    }
    (void)fprintf(out, "console: http%s://127.0.0.1:%u/\n", secure, layout->children[0].port + 1U);
}

/* Prints `text` so that a shell reads it as one word. */
static void print_word(const char *text, FILE *out)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "/._-:";
    if (text[strspn(text, plain)] == '\0') {
        (void)fputs(text, out);
        return;
    }
    (void)fputc('\'', out);
    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '\'') {
            (void)fputs("'\\'", out);
        }
        (void)fputc(*at, out);
    }
    (void)fputc('\'', out);
}

static void print_ring_request(const char *line, const char *server, FILE *out)
{
    (void)fprintf(out, "  echo '%s' | ", line);
    print_word(program_invocation_name, out);
    (void)fprintf(out, " shell --profile ring ");
    print_word(server, out);
    (void)fprintf(out, "\n");
}

/* Prints example commands for a write and a read. They have retries for the profiles that may
 * answer 503 when the cluster is briefly slow. A token that the user has chosen stays out of the
 * output. */
static void print_requests(const struct dev_layout *layout,
                           const char *scheme,
                           const char *server,
                           FILE *out)
{
    char url[sizeof(dev_word) + 16];
    (void)snprintf(url, sizeof url, "%s://%s", scheme, server);
    const bool is_public = strcmp(layout->token, REPLICAS_TOKEN_DEFAULT) == 0;
    const char *token = is_public ? REPLICAS_TOKEN_DEFAULT : "$QUORATE_TOKEN";
    switch (layout->profile->system) {
    case DEV_NATIVE: break;
    case DEV_RAFT_KEYS:
        (void)fprintf(out,
                      "  curl -d '{\"type\": \"PUT\", \"value\": [\"hello\"]}' "
                      "%s/keys/greeting\n  curl %s/keys/greeting\n",
                      url, url);
        break;
    case DEV_RING:
        print_ring_request("put 1 hello quorum", server, out);
        print_ring_request("get 1 quorum", server, out);
        break;
    case DEV_PARTITIONED:
        (void)fprintf(out,
                      "  curl --retry 5 -X PUT -d 'key=greeting&value=hello&causal_payload=' "
                      "%s/kvs\n"
                      "  curl --retry 5 '%s/kvs?key=greeting&causal_payload='\n",
                      url, url);
        break;
    case DEV_SHARDED:
        (void)fprintf(out,
                      "  curl --retry 5 -X PUT "
                      "-d '{\"value\": \"hello\", \"causal-metadata\": null}' %s/kvs/greeting\n"
                      "  curl --retry 5 -X GET -d '{\"causal-metadata\": null}' %s/kvs/greeting\n",
                      url, url);
        break;
    case DEV_REPLICAS:
        (void)fprintf(out,
                      "  curl -H \"Authorization: Bearer %s\" "
                      "-d '{\"key\": \"greeting\", \"value\": \"hello\"}' %s/write\n"
                      "  curl -H \"Authorization: Bearer %s\" %s/read/greeting\n",
                      token, url, token, url);
        break;
    }
}

static void print_node_command(const char *verb, unsigned id, const char *directory, FILE *out)
{
    (void)fprintf(out, "  ");
    print_word(program_invocation_name, out);
    (void)fprintf(out, " dev %s %u", verb, id);
    if (directory != NULL) {
        (void)fprintf(out, " --dir ");
        print_word(directory, out);
    }
    (void)fprintf(out, "\n");
}

void dev_banner_print(const struct dev_layout *layout,
                      const struct dev_launch *launch,
                      const char *directory,
                      FILE *out)
{
    const struct dev_profile *profile = layout->profile;
    if (profile->system == DEV_NATIVE) {
        print_native(layout, launch, out);
        return;
    }
    const struct dev_child *member = &layout->children[0];
    for (size_t i = 0; i < layout->count; i++) {
        const struct dev_child *child = &layout->children[i];
        if (child->has_left) {
            continue;
        }
        (void)fprintf(out, "%s: %s | log %s/log | pid %ld%s\n", child->name, child->server,
                      child->directory, (long)child->pid,
                      child->is_idle ? " | not in the view" : "");
        if (member->has_left || member->is_idle) {
            member = child;
        }
    }
    const char *scheme = launch->certs != NULL ? "https" : "http";
    const bool is_raft = profile->system == DEV_RAFT_KEYS;
    (void)fprintf(out, "console: %s://127.0.0.1:%u/#/%s%s\n", scheme, member->port + 1U,
                  is_raft ? "raft" : "topology?keyspace=", is_raft ? "" : profile->keyspace);
    if (launch->is_open && member->is_manager) {
        (void)fprintf(out, "--bind opens only the manager's port: the console stays on loopback\n");
    }
    (void)fprintf(out, "for status, doctor and top: export QUORATE_URL=%s://", scheme);
    for (size_t i = 0; i < dev_layout_node_count(layout); i++) {
        (void)fprintf(out, "%s127.0.0.1:%zu", i > 0 ? "," : "",
                      layout->children[0].port + 1U + DEV_PORTS_PER_NODE * i);
    }
    if (member->is_manager && strcmp(layout->token, REPLICAS_TOKEN_DEFAULT) != 0) {
        (void)fprintf(
            out,
            "\nthey need your token in QUORATE_PASSWORD, and the console as the password of admin");
    }
    (void)fprintf(out, "\nWrite and read a key:\n");
    if (launch->certs != NULL) {
        (void)fprintf(out, "  export CURL_CA_BUNDLE=");
        print_word(launch->certs, out);
        (void)fprintf(out, "/ca.crt\n");
    }
    print_requests(layout, scheme, member->server, out);
    (void)fprintf(out, "Crash a %s, and bring it back:\n", profile->noun);
    const unsigned last = profile->first_id + layout->founder_count - 1;
    print_node_command("kill", last, directory, out);
    print_node_command("start", last, directory, out);
}
