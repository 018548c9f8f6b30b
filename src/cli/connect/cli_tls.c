#include "cli/connect/cli_tls.h"

#include "cli/connect/renewing_tls.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static struct {
    bool is_configured;
    bool is_on;
    char ca[PATH_MAX];
    char cert[PATH_MAX];
    char key[PATH_MAX];
    struct transport_tls *tls; /* Owned. If NULL although `is_on` is set, `error` says why. */
    char error[600];
} state;

static void choose_file(const char *given, const char *variable, char out[PATH_MAX])
{
    const char *path = given != NULL && given[0] != '\0' ? given : getenv(variable);
    (void)snprintf(out, PATH_MAX, "%s", path != NULL ? path : "");
}

static bool is_one_of(const char *text, const char *const words[4])
{
    for (size_t i = 0; i < 4; i++) {
        if (strcasecmp(text, words[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Sets state.is_on. Returns false if QUORATE_TLS has an invalid value. */
static bool choose_use(enum cli_tls_use use)
{
    static const char *const yes[] = {"true", "yes", "on", "1"};
    static const char *const no[] = {"false", "no", "off", "0"};
    const char *word = getenv("QUORATE_TLS");
    if (use != CLI_TLS_AUTO) {
        state.is_on = use == CLI_TLS_ON;
    } else if (word == NULL || word[0] == '\0') {
        state.is_on = state.ca[0] != '\0' || state.cert[0] != '\0' || state.key[0] != '\0';
    } else {
        state.is_on = !is_one_of(word, no);
        return !state.is_on || is_one_of(word, yes);
    }
    return true;
}

static bool is_given(const char *path)
{
    return path != NULL && path[0] != '\0';
}

static void configure(const struct cli_tls *settings)
{
    transport_tls_free(state.tls);
    state.tls = NULL;
    state.is_configured = true;
    choose_file(settings->ca, "QUORATE_TLS_CA", state.ca);
    choose_file(settings->cert, "QUORATE_TLS_CERT", state.cert);
    choose_file(settings->key, "QUORATE_TLS_KEY", state.key);
    const bool has_flag =
        is_given(settings->ca) || is_given(settings->cert) || is_given(settings->key);
    if (!choose_use(settings->use == CLI_TLS_AUTO && has_flag ? CLI_TLS_ON : settings->use)) {
        (void)snprintf(state.error, sizeof state.error, "QUORATE_TLS is neither true nor false");
    } else if (state.is_on) {
        state.tls =
            renewing_tls_new(state.ca, state.cert, state.key, state.error, sizeof state.error);
    }
}

static void configure_by_environment(void)
{
    if (!state.is_configured) {
        configure(&(struct cli_tls){.use = CLI_TLS_AUTO});
    }
}

bool cli_tls_configure(const struct cli_tls *settings, char *error, size_t error_size)
{
    const struct transport_tls *tls = NULL;
    configure(settings);
    return cli_tls_transport(&tls, error, error_size);
}

void cli_tls_turn_off(void)
{
    configure(&(struct cli_tls){.use = CLI_TLS_OFF});
}

bool cli_tls_is_on(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, configure_by_environment);
    return state.is_on;
}

bool cli_tls_is_file_variable(struct bytes name)
{
    return bytes_equal(name, bytes_of_text("QUORATE_TLS_CA")) ||
           bytes_equal(name, bytes_of_text("QUORATE_TLS_CERT")) ||
           bytes_equal(name, bytes_of_text("QUORATE_TLS_KEY"));
}

bool cli_tls_transport(const struct transport_tls **out_tls, char *error, size_t error_size)
{
    if (cli_tls_is_on() && state.tls == NULL) {
        (void)snprintf(error, error_size, "%s", state.error);
        return false;
    }
    *out_tls = state.tls;
    return true;
}

struct cli_tls cli_tls_files(void)
{
    const bool is_on = cli_tls_is_on();
    return (struct cli_tls){.use = is_on ? CLI_TLS_ON : CLI_TLS_OFF,
                            .ca = is_given(state.ca) ? state.ca : NULL,
                            .cert = is_given(state.cert) ? state.cert : NULL,
                            .key = is_given(state.key) ? state.key : NULL};
}
