#include "cli/connect/credentials.h"

#include "base/os/binary_text.h"
#include "base/os/heap.h"
#include "base/text/text.h"
#include "cli/text/text_file.h"

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A password that replaced the first one. It is never freed, because other threads borrow it. */
struct renewal {
    const struct renewal *previous;
    unsigned generation;
    struct buf password;
};

static bool is_suspended;
static bool is_anonymous;
static char password_path[PATH_MAX]; /* Empty = the password is not from a file. */
static const struct renewal *_Atomic newest;
static pthread_mutex_t rereading = PTHREAD_MUTEX_INITIALIZER;

/* Returns a variable without a byte order mark or line end. `$(cat FILE)` keeps the mark and the CR
 * of a file from Windows, but they were dropped when the password was set from that file. */
static struct bytes get_variable(const char *name)
{
    const char *text = getenv(name);
    struct bytes value = bytes_of_text(text != NULL ? text : "");
    while (value.size > 0 && strchr("\r\n", value.data[value.size - 1]) != NULL) {
        value.size--;
    }
    return text_skip_mark(value);
}

static void set_variable(const char *name, struct bytes value)
{
    struct buf text = {0};
    buf_append(&text, value);
    buf_append(&text, bytes_of("", 1));
    if (value.size == 0 || setenv(name, (const char *)buf_bytes(&text).data, 1) != 0) {
        (void)unsetenv(name); /* Fails only for an invalid name. */
    }
    buf_deinit(&text);
}

static struct bytes get_password(void)
{
    const struct renewal *renewal = newest;
    return renewal != NULL && password_path[0] != '\0' ? buf_bytes(&renewal->password)
                                                       : get_variable(CREDENTIALS_PASSWORD);
}

bool credentials_load(char *error, size_t error_size)
{
    if (get_variable(CREDENTIALS_PASSWORD_FILE).size == 0) {
        return true;
    }
    if (get_variable(CREDENTIALS_PASSWORD).size > 0) {
        (void)snprintf(error, error_size, CREDENTIALS_PASSWORD " is set too; unset one of them");
        return false;
    }
    struct buf password = {0};
    const bool is_read =
        text_file_read_secret(getenv(CREDENTIALS_PASSWORD_FILE), &password, error, error_size);
    /* The variable is safe here: /proc shows only the environment that a process was started
     * with. */
    set_variable(CREDENTIALS_PASSWORD, buf_bytes(&password));
    (void)snprintf(password_path, sizeof password_path, "%s", getenv(CREDENTIALS_PASSWORD_FILE));
    (void)unsetenv(CREDENTIALS_PASSWORD_FILE);
    buf_deinit(&password);
    return is_read;
}

bool credentials_command(struct bytes out_words[3])
{
    const struct bytes user = get_variable(CREDENTIALS_USER);
    const struct bytes password = get_password();
    if (is_suspended || (user.size == 0 && password.size == 0)) {
        return false;
    }
    out_words[0] = bytes_of_text("AUTH");
    out_words[1] = user.size > 0 ? user : bytes_of_text("default");
    out_words[2] = password;
    return true;
}

unsigned credentials_generation(void)
{
    const struct renewal *renewal = newest;
    return renewal != NULL ? renewal->generation : 0;
}

bool credentials_reread(unsigned generation)
{
    struct stat status;
    if (is_suspended || stat(password_path, &status) != 0 || !S_ISREG(status.st_mode)) {
        return false;
    }
    struct buf password = {0};
    char ignored[64]; /* The refusal of the login is reported instead. */
    (void)pthread_mutex_lock(&rereading);
    if (text_file_read_secret(password_path, &password, ignored, sizeof ignored) &&
        !bytes_equal(buf_bytes(&password), get_password())) {
        struct renewal *renewal = heap_alloc(sizeof *renewal);
        *renewal = (struct renewal){newest, credentials_generation() + 1, password};
        newest = renewal;
    } else {
        buf_deinit(&password);
    }
    (void)pthread_mutex_unlock(&rereading);
    return credentials_generation() != generation;
}

void credentials_append_header(struct buf *out)
{
    struct bytes words[3];
    if (!credentials_command(words)) {
        /* A request with an Origin is not logged in by the client's certificate. */
        buf_append_text(out, is_anonymous ? "Origin: null\r\n" : "");
        return;
    }
    struct buf pair = {0};
    buf_append(&pair, words[1]);
    buf_append_text(&pair, ":");
    buf_append(&pair, words[2]);
    buf_append_text(out, "Authorization: Basic ");
    base64_append(out, buf_bytes(&pair));
    buf_append_text(out, "\r\n");
    buf_deinit(&pair);
}

const char *credentials_hint(int status)
{
    if (status == 401 && text_secret_warning(get_password()) != NULL) {
        return CREDENTIALS_HINT "; the password has a blank at an end or an invisible character, "
                                "which counts as a part of it";
    }
    return status == 401 || status == 403 ? CREDENTIALS_HINT : "";
}

void credentials_replace(struct bytes user, struct bytes password)
{
    if (!bytes_equal(password, get_password())) {
        password_path[0] = '\0';
    }
    set_variable(CREDENTIALS_USER, user);
    set_variable(CREDENTIALS_PASSWORD, password);
}

void credentials_suspend(bool suspends)
{
    is_suspended = suspends;
}

void credentials_go_anonymous(bool goes)
{
    is_suspended = goes;
    is_anonymous = goes;
}
