/* LD_PRELOAD: looking up the name stalled.test never ends, as if its name server were unreachable.
 * The file $STALLED_LOOKUP_FILE appears when such a lookup has begun. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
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
    if (path != NULL && name != NULL && strcmp(name, "stalled.test") == 0 &&
        (flags & AI_NUMERICHOST) == 0) {
        (void)close(open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
        for (;;) {
            (void)pause();
        }
    }
    int (*next)(const char *, const char *, const struct addrinfo *, struct addrinfo **) = NULL;
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy((void *)&next, (const void *)&symbol, sizeof next);
    return next(name, service, req, pai);
}
