/* LD_PRELOAD: looking up the name stalled.test never ends, as if its name server were unreachable.
 * For once.test only the first lookup stalls, and later ones give 127.0.0.1.
 * The file $STALLED_LOOKUP_FILE appears when such a lookup has begun. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name,
                const char *service,
                const struct addrinfo *req,
                struct addrinfo **pai)
{
    const char *path = getenv("STALLED_LOOKUP_FILE");
    const int flags = req != NULL ? req->ai_flags : 0;
    const bool is_query = path != NULL && name != NULL && (flags & AI_NUMERICHOST) == 0;
    const bool is_once = is_query && strcmp(name, "once.test") == 0;
    if (is_once ? access(path, F_OK) != 0 : is_query && strcmp(name, "stalled.test") == 0) {
        (void)close(open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
        for (;;) {
            (void)pause();
        }
    }
    int (*next)(const char *, const char *, const struct addrinfo *, struct addrinfo **) = NULL;
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy((void *)&next, (const void *)&symbol, sizeof next);
    return next(is_once ? "127.0.0.1" : name, service, req, pai);
}
