#include "server/certificates.h"

#include "base/hash.h"
#include "base/os/clock.h"
#include "base/os/log.h"

#include <inttypes.h>
#include <sys/stat.h>

/* A certificate that is not valid yet becomes so without a change of its file. */
#define RETRY_MS        60000
#define WARN_EVERY_MS   ((uint64_t)3600 * 1000)
#define WARN_AHEAD_DAYS 14
#define DAY_S           86400

/* Changes when a file is written or replaced, or a symbolic link leads elsewhere. */
static uint64_t stamp_files(const struct tls_config *config)
{
    const char *paths[] = {config->ca, config->cert, config->key};
    uint64_t facts[3][4] = {{0}};
    for (size_t i = 0; i < 3; i++) {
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

static bool load(struct certificates *certificates, char *error, size_t error_size)
{
    const struct tls_config *config = certificates->config;
    certificates->loaded_stamp = stamp_files(config);
    certificates->seen_stamp = certificates->loaded_stamp;
    const struct tls_settings settings = tls_config_settings(config);
    struct tls_context *context = tls_context_new(&settings, error, error_size);
    if (context == NULL) {
        return false;
    }
    tls_context_release(certificates->policy.context);
    certificates->policy.context = context;
    certificates->warn_at_ms = 0;
    struct stat status;
    if (stat(config->key, &status) == 0 && (status.st_mode & S_IRWXO) != 0) {
        log_event(LOG_WARN, "tls_key_exposed", "file=\"%s\" reason=\"%s\"", config->key,
                  "every user of this machine may read it; chmod 600");
    }
    return true;
}

bool certificates_open(struct certificates *certificates,
                       const struct tls_config *config,
                       char *error,
                       size_t error_size)
{
    *certificates =
        (struct certificates){.config = config, .policy = {.allows_plain = config->allows_plain}};
    return !config->is_on || load(certificates, error, error_size);
}

void certificates_close(struct certificates *certificates)
{
    tls_context_release(certificates->policy.context);
    certificates->policy.context = NULL;
}

const struct tls_policy *certificates_policy(const struct certificates *certificates)
{
    return certificates->policy.context != NULL ? &certificates->policy : NULL;
}

static int64_t days_until(int64_t unix_s)
{
    return (unix_s - (int64_t)(clock_wall_ms() / 1000)) / DAY_S;
}

void certificates_reload(struct certificates *certificates)
{
    if (certificates->policy.context == NULL) {
        return;
    }
    char error[700];
    certificates->is_failing = !load(certificates, error, sizeof error);
    if (certificates->is_failing) {
        certificates->retry_at_ms = clock_monotonic_ms() + RETRY_MS;
        log_event(LOG_ERROR, "tls_reload_failed", "reason=\"%s\"", error);
        return;
    }
    certificates->policy.generation++;
    log_event(LOG_INFO, "tls_reloaded", "certificate=\"%s\" days_left=%" PRId64,
              certificates->config->cert,
              days_until(tls_context_expiry(certificates->policy.context).own));
}

static void warn_of_expiry(const struct certificates *certificates)
{
    const struct tls_expiry expiry = tls_context_expiry(certificates->policy.context);
    const bool is_own = expiry.own <= expiry.ca;
    const int64_t days = days_until(is_own ? expiry.own : expiry.ca);
    if (days < WARN_AHEAD_DAYS) {
        log_event(LOG_WARN, "tls_expiring", "certificate=%s days_left=%" PRId64,
                  is_own ? "node" : "ca", days);
    }
}

void certificates_watch(struct certificates *certificates)
{
    if (certificates->policy.context == NULL) {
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
