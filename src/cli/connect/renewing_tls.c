#include "cli/connect/renewing_tls.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "tls/context.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>

enum { CA, CERT, KEY, FILE_COUNT };

struct renewing_tls {
    /* Must be first, so that a transport's `tls` points to this object. */
    struct transport_tls tls;
    struct renewing_tls *self;    /* A mutable pointer, since transports only have a const one. */
    struct transport_tls *loaded; /* Owned. tls.context equals loaded->context. */
    pthread_mutex_t mutex;        /* Protects the context and `stamp`. */
    uint64_t stamp;               /* stamp_files from just before the context was loaded. */
    char paths[FILE_COUNT][PATH_MAX];
};

static struct renewing_tls *renewing_of(const struct transport_tls *tls)
{
    return ((const struct renewing_tls *)(const void *)tls)->self;
}

/* Returns a hash that changes when a file is written or replaced, or 0 if a file is missing or not
 * regular. */
static uint64_t stamp_files(const struct renewing_tls *renewing)
{
    uint64_t stamp = 1;
    for (size_t i = 0; i < FILE_COUNT; i++) {
        struct stat status;
        if (renewing->paths[i][0] == '\0') {
            continue;
        }
        if (stat(renewing->paths[i], &status) != 0 || !S_ISREG(status.st_mode)) {
            return 0;
        }
        const uint64_t facts[] = {status.st_ino, (uint64_t)status.st_size,
                                  (uint64_t)status.st_ctim.tv_sec,
                                  (uint64_t)status.st_ctim.tv_nsec};
        stamp = hash_bytes_seeded(bytes_of(facts, sizeof facts), stamp);
    }
    return stamp;
}

/* The caller holds the mutex. Open connections keep their own reference to the old context. */
static void reload(struct renewing_tls *renewing)
{
    const uint64_t stamp = stamp_files(renewing);
    if (stamp == 0 || stamp == renewing->stamp) {
        return;
    }
    char ignored[600];
    const struct tls_settings settings = {
        .ca = renewing->paths[CA], .cert = renewing->paths[CERT], .key = renewing->paths[KEY]};
    struct tls_context *context = tls_context_new(&settings, ignored, sizeof ignored);
    if (context != NULL) {
        tls_context_release(renewing->loaded->context);
        renewing->loaded->context = context;
        renewing->tls.context = context;
        renewing->stamp = stamp;
    }
}

/* Only the first step of a handshake reads tls.context and so needs the mutex. No step waits for
 * the network. */
static bool handshake(struct transport *transport, char *error, size_t size)
{
    struct renewing_tls *renewing = renewing_of(transport->tls);
    if (transport->stream != NULL) {
        return renewing->loaded->handshake(transport, error, size);
    }
    (void)pthread_mutex_lock(&renewing->mutex);
    reload(renewing);
    const bool goes_on = renewing->loaded->handshake(transport, error, size);
    (void)pthread_mutex_unlock(&renewing->mutex);
    return goes_on;
}

static void release(struct transport_tls *tls)
{
    struct renewing_tls *renewing = renewing_of(tls);
    transport_tls_free(renewing->loaded);
    (void)pthread_mutex_destroy(&renewing->mutex);
    heap_free(renewing);
}

struct transport_tls *renewing_tls_new(
    const char *ca, const char *cert, const char *key, char *error, size_t size)
{
    struct renewing_tls *renewing = heap_alloc(sizeof *renewing);
    const char *paths[FILE_COUNT] = {[CA] = ca, [CERT] = cert, [KEY] = key};
    for (size_t i = 0; i < FILE_COUNT; i++) {
        (void)snprintf(renewing->paths[i], PATH_MAX, "%s", paths[i] != NULL ? paths[i] : "");
    }
    renewing->stamp = stamp_files(renewing);
    renewing->loaded = transport_tls_new(ca, cert, key, error, size);
    if (renewing->loaded == NULL) {
        heap_free(renewing);
        return NULL;
    }
    (void)pthread_mutex_init(&renewing->mutex, NULL);
    renewing->self = renewing;
    renewing->tls = *renewing->loaded;
    renewing->tls.handshake = handshake;
    renewing->tls.release = release;
    return &renewing->tls;
}

char *renewing_tls_chain_pem(const struct transport_tls *tls)
{
    struct renewing_tls *renewing = renewing_of(tls);
    if (renewing->paths[CERT][0] == '\0') {
        return NULL;
    }
    (void)pthread_mutex_lock(&renewing->mutex);
    reload(renewing);
    char *chain = tls_context_chain_pem(renewing->tls.context);
    (void)pthread_mutex_unlock(&renewing->mutex);
    return chain;
}
