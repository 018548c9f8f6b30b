#include "cli/credentials.h"

#include "base/base64.h"
#include "base/text.h"
#include "cli/text_file.h"

#include <stdlib.h>

static bool is_suspended;

/* `$(cat FILE)` keeps the byte order mark and the CR of a file from Windows. They were dropped
 * when the password was set from that file. */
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
        (void)unsetenv(name); /* Fails only for a name that is none. */
    }
    buf_deinit(&text);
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
    /* /proc shows only the environment that a process was started with. */
    set_variable(CREDENTIALS_PASSWORD, buf_bytes(&password));
    (void)unsetenv(CREDENTIALS_PASSWORD_FILE);
    buf_deinit(&password);
    return is_read;
}

bool credentials_command(struct bytes out_words[3])
{
    const struct bytes user = get_variable(CREDENTIALS_USER);
    const struct bytes password = get_variable(CREDENTIALS_PASSWORD);
    if (is_suspended || (user.size == 0 && password.size == 0)) {
        return false;
    }
    out_words[0] = bytes_of_text("AUTH");
    out_words[1] = user.size > 0 ? user : bytes_of_text("default");
    out_words[2] = password;
    return true;
}

void credentials_append_header(struct buf *out)
{
    struct bytes words[3];
    if (!credentials_command(words)) {
        return;
    }
    struct buf pair = {0};
    buf_append(&pair, words[1]);
    buf_append_text(&pair, ":");
    buf_append(&pair, words[2]);
    const size_t size = base64_size(buf_size(&pair));
    buf_append_text(out, "Authorization: Basic ");
    base64_encode(buf_bytes(&pair), buf_reserve(out, size));
    buf_added(out, size);
    buf_append_text(out, "\r\n");
    buf_deinit(&pair);
}

const char *credentials_hint(int status)
{
    return status == 401 || status == 403 ? CREDENTIALS_HINT : "";
}

void credentials_replace(struct bytes user, struct bytes password)
{
    set_variable(CREDENTIALS_USER, user);
    set_variable(CREDENTIALS_PASSWORD, password);
}

void credentials_suspend(bool suspends)
{
    is_suspended = suspends;
}
