#include "server/certificates.h"

#include "base/hash.h"
#include "base/os/clock.h"
#include "base/os/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

/* A failed load is retried, because a certificate that is not valid yet becomes valid without a
 * change of its file. */
#define RETRY_MS        60000
#define WARN_EVERY_MS   ((uint64_t)3600 * 1000)
#define WARN_AHEAD_DAYS 14
#define DAY_S           86400

/* Returns a hash that changes when a file is written or replaced, or a symbolic link gets a new
 * target. */
static uint64_t stamp_files(const struct tls_config *config)
{
    const char *paths[] = {config->ca, config->cert, config->key, config->serving_cert,
                           config->serving_key};
    uint64_t facts[sizeof paths / sizeof paths[0]][4] = {{0}};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct stat status;
        if (stat(paths[i], &status) == 0) {
            facts[i][0] = status.st_ino;
            facts[i][1] = (uint64_t)status.st_size;
            facts[i][2] = (uint64_t)status.st_ctim.tv_sec;
            facts[i][3] = (uint64_t)status.st_ctim.tv_nsec;
        }
    }
    return hash_bytes(bytes_of(facts, sizeof facts));
}

static void warn_if_exposed(const char *key)
{
    struct stat status;
    if (stat(key, &status) == 0 && (status.st_mode & S_IRWXO) != 0) {
        log_event(LOG_WARN, "tls_key_exposed", "file=\"%s\" reason=\"%s\"", key,
                  "every user of this machine may read it; chmod 600");
    }
}

static bool load(struct certificates *certificates, char *error, size_t error_size)
{
    const struct tls_config *config = certificates->config;
    certificates->loaded_stamp = stamp_files(config);
    certificates->seen_stamp = certificates->loaded_stamp;
    struct tls_context *for_peers = NULL;
    struct tls_context *for_clients = NULL;
    if (!tls_config_load(config, &for_peers, &for_clients, error, error_size)) {
        return false;
    }
    certificates_close(certificates);
    certificates->peers.context = for_peers;
    certificates->clients.context = for_clients;
    certificates->warn_at_ms = 0;
    warn_if_exposed(config->key);
    warn_if_exposed(config->serving_key);
    return true;
}

bool certificates_open(struct certificates *certificates,
                       const struct tls_config *config,
                       char *error,
                       size_t error_size)
{
    *certificates = (struct certificates){.config = config,
                                          .peers = {.allows_plain = config->allows_plain},
                                          .clients = {.allows_plain = config->allows_plain}};
    return !config->is_on || load(certificates, error, error_size);
}

void certificates_close(struct certificates *certificates)
{
    tls_context_release(certificates->peers.context);
    tls_context_release(certificates->clients.context);
    certificates->peers.context = NULL;
    certificates->clients.context = NULL;
}

const struct tls_policy *certificates_for_peers(const struct certificates *certificates)
{
    return certificates->peers.context != NULL ? &certificates->peers : NULL;
}

const struct tls_policy *certificates_for_clients(const struct certificates *certificates)
{
    return certificates->clients.context != NULL ? &certificates->clients : NULL;
}

static struct certificate_expiry expiry_of_ca(const char *name, const struct tls_expiry *expiry)
{
    struct certificate_expiry ca = {.name = name, .unix_s = expiry->ca};
    (void)snprintf(ca.subject, sizeof ca.subject, "%s", expiry->ca_name);
    return ca;
}

size_t certificates_expiries(const struct certificates *certificates,
                             struct certificate_expiry out[CERTIFICATE_EXPIRIES_MAX])
{
    size_t count = 0;
    if (certificates->peers.context != NULL) {
        const struct tls_expiry expiry = tls_context_expiry(certificates->peers.context);
        out[count++] = (struct certificate_expiry){"node", expiry.own, ""};
        out[count++] = expiry_of_ca("ca", &expiry);
    }
    if (certificates->clients.context != certificates->peers.context) {
        const struct tls_expiry expiry = tls_context_expiry(certificates->clients.context);
        out[count++] = (struct certificate_expiry){"serving", expiry.own, ""};
        if (expiry.ca_name[0] != '\0') {
            out[count++] = expiry_of_ca("serving_ca", &expiry);
        }
    }
    return count;
}

static int64_t days_until(int64_t unix_s)
{
    return (unix_s - (int64_t)(clock_wall_ms() / 1000)) / DAY_S;
}

static void log_reloaded(const char *path, const struct tls_context *context)
{
    log_event(LOG_INFO, "tls_reloaded", "certificate=\"%s\" days_left=%" PRId64, path,
              days_until(tls_context_expiry(context).own));
}

void certificates_reload(struct certificates *certificates)
{
    if (certificates->clients.context == NULL) {
        return;
    }
    char error[700];
    certificates->is_failing = !load(certificates, error, sizeof error);
    if (certificates->is_failing) {
        certificates->retry_at_ms = clock_monotonic_ms() + RETRY_MS;
        log_event(LOG_ERROR, "tls_reload_failed", "reason=\"%s\"", error);
        return;
    }
    certificates->peers.generation++;
    certificates->clients.generation++;
    const struct tls_config *config = certificates->config;
    if (certificates->peers.context != NULL) {
        log_reloaded(config->cert, certificates->peers.context);
    }
    if (certificates->clients.context != certificates->peers.context) {
        log_reloaded(config->serving_cert, certificates->clients.context);
    }
}

static void warn_of_expiry(const struct certificates *certificates)
{
    struct certificate_expiry expiries[CERTIFICATE_EXPIRIES_MAX];
    const size_t count = certificates_expiries(certificates, expiries);
    for (size_t i = 0; i < count; i++) {
        const int64_t days = days_until(expiries[i].unix_s);
        if (days < WARN_AHEAD_DAYS && expiries[i].subject[0] != '\0') {
            log_event(LOG_WARN, "tls_expiring",
                      "certificate=%s days_left=%" PRId64 " subject=\"%s\"", expiries[i].name, days,
                      expiries[i].subject);
        } else if (days < WARN_AHEAD_DAYS) {
            log_event(LOG_WARN, "tls_expiring", "certificate=%s days_left=%" PRId64,
                      expiries[i].name, days);
        }
    }
}

void certificates_watch(struct certificates *certificates)
{
    if (certificates->clients.context == NULL) {
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t stamp = stamp_files(certificates->config);
    const bool has_settled = stamp == certificates->seen_stamp;
    const bool is_due = certificates->is_failing && now_ms >= certificates->retry_at_ms;
    certificates->seen_stamp = stamp;
    if (has_settled && (stamp != certificates->loaded_stamp || is_due)) {
        certificates_reload(certificates);
    }
    if (now_ms >= certificates->warn_at_ms) {
        certificates->warn_at_ms = now_ms + WARN_EVERY_MS;
        warn_of_expiry(certificates);
    }
}
