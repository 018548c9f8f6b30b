/* Loads libcurl on first use, so that a node never maps it and its many dependencies. */
#ifndef Q_CLI_CONNECT_CURL_LIBRARY_H
#define Q_CLI_CONNECT_CURL_LIBRARY_H

#include <curl/curl.h>
#include <stdbool.h>

#define CURL_LIBRARY         "libcurl.so.4"
#define CURL_LIBRARY_MISSING "cannot load " CURL_LIBRARY ": install libcurl"

/* clang-format off */
#define CURL_FUNCTIONS(X) X(global_init) X(easy_init) X(easy_setopt) X(easy_perform) \
    X(easy_getinfo) X(easy_reset) X(easy_cleanup) X(easy_strerror) X(slist_append) \
    X(slist_free_all) X(getdate) X(url) X(url_set) X(url_get) X(url_cleanup) X(free)
/* clang-format on */

struct curl_functions {
#define X(name) __typeof__(curl_##name) *name; /* NOLINT(bugprone-macro-parentheses) */
    CURL_FUNCTIONS(X)
#undef X
};

/* Constant once curl_library_load has succeeded. */
extern struct curl_functions curl;

/* Returns false if the library cannot be loaded. */
bool curl_library_load(void);
/* Returns a new handle, which the caller frees with curl.easy_cleanup, or NULL if the library
 * cannot be loaded. */
CURL *curl_library_new_handle(void);
/* Requires at least TLS 1.2, and trusts only the CAs in `ca_file`, or the system's if that is
 * NULL. */
void curl_library_set_trust(CURL *handle, const char *ca_file);

#endif
