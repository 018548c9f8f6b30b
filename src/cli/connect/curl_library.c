#include "cli/connect/curl_library.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

struct curl_functions curl;
static bool is_loaded;

static void load_curl(void)
{
    void *library = dlopen(CURL_LIBRARY, RTLD_NOW);
    bool has_all = library != NULL;
#define X(name) has_all = has_all && (*(void **)&curl.name = dlsym(library, "curl_" #name)) != NULL;
    CURL_FUNCTIONS(X)
#undef X
    is_loaded = has_all && curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

bool curl_library_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, load_curl);
    return is_loaded;
}

CURL *curl_library_new_handle(void)
{
    return curl_library_load() ? curl.easy_init() : NULL;
}

/* libcurl ignores SSL_CERT_FILE and SSL_CERT_DIR, with which OpenSSL, and so the CLI's RESP client,
 * finds the system's CAs. */
static void set_from_environment(CURL *handle, CURLoption option, const char *variable)
{
    const char *path = getenv(variable);
    if (path != NULL && (option == CURLOPT_CAPATH ? path[0] != '\0' : access(path, R_OK) == 0)) {
        (void)curl.easy_setopt(handle, option, path);
    }
}

void curl_library_set_trust(CURL *handle, const char *ca_file)
{
    (void)curl.easy_setopt(handle, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    /* libcurl would keep the CAs for a day, and miss their rotation. */
    (void)curl.easy_setopt(handle, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    if (ca_file != NULL) {
        (void)curl.easy_setopt(handle, CURLOPT_CAINFO, ca_file);
        (void)curl.easy_setopt(handle, CURLOPT_CAPATH, NULL); /* Exclude the system's CAs. */
    } else {
        set_from_environment(handle, CURLOPT_CAINFO, "SSL_CERT_FILE");
        set_from_environment(handle, CURLOPT_CAPATH, "SSL_CERT_DIR");
    }
}
