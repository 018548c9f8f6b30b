#include "base/text/url.h"

#include "base/text/hex.h"

#define LOCAL_HOST "127.0.0.1"

static const struct {
    const char *name; /* Upper case. */
    enum url_protocol protocol;
    bool is_tls;
} SCHEMES[] = {
    {"REDIS", URL_RESP, false},  {"REDISS", URL_RESP, true}, {"VALKEY", URL_RESP, false},
    {"VALKEYS", URL_RESP, true}, {"HTTP", URL_HTTP, false},  {"HTTPS", URL_HTTP, true},
};

/* Returns the index of the first `wanted`, or text.size if there is none. */
static size_t find_char(struct bytes text, uint8_t wanted)
{
    size_t at = 0;
    while (at < text.size && text.data[at] != wanted) {
        at++;
    }
    return at;
}

static struct bytes skip_bytes(struct bytes text, size_t count)
{
    return count < text.size ? bytes_of(text.data + count, text.size - count) : bytes_of_text("");
}

static const char *percent_decode(struct bytes text, char *out, size_t size)
{
    size_t used = 0;
    for (size_t i = 0; i < text.size; i++) {
        int c = text.data[i];
        if (c == '%') {
            c = hex_byte_at(text, i + 1);
            if (c < 0) {
                return "'%' must be followed by two hexadecimal digits; write % itself as %25";
            }
            i += 2;
        }
        if (c == 0) {
            return "it contains a zero byte";
        }
        if (used + 1 == size) {
            return "its user, password or path is too long";
        }
        out[used++] = (char)c;
    }
    out[used] = '\0';
    return NULL;
}

static const char *take_scheme(struct bytes *rest, struct url *url)
{
    const size_t colon = find_char(*rest, ':');
    if (!bytes_starts_with(skip_bytes(*rest, colon), "://")) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof SCHEMES / sizeof SCHEMES[0]; i++) {
        if (bytes_equal_word(bytes_of(rest->data, colon), SCHEMES[i].name)) {
            url->protocol = SCHEMES[i].protocol;
            url->is_tls = SCHEMES[i].is_tls;
            *rest = skip_bytes(*rest, colon + 3);
            return NULL;
        }
    }
    return "the scheme is none of redis, rediss, http and https";
}

/* The login ends at the last '@', so that a password may contain '@' and '/' as they are. */
static const char *take_login(struct bytes *rest, struct url *url)
{
    size_t end = rest->size;
    while (end > 0 && rest->data[end - 1] != '@') {
        end--;
    }
    if (end == 0) {
        return NULL;
    }
    const struct bytes login = bytes_of(rest->data, end - 1);
    const size_t colon = find_char(login, ':');
    *rest = skip_bytes(*rest, end);
    url->has_password = colon < login.size;
    const char *problem = percent_decode(bytes_of(login.data, colon), url->user, sizeof url->user);
    return problem != NULL
               ? problem
               : percent_decode(skip_bytes(login, colon + 1), url->password, sizeof url->password);
}

static const char *take_address(struct bytes *rest, struct url *url)
{
    if (find_char(*rest, '?') < rest->size || find_char(*rest, '#') < rest->size) {
        return "it takes no query and no fragment";
    }
    const struct bytes text = bytes_of(rest->data, find_char(*rest, '/'));
    *rest = skip_bytes(*rest, text.size);
    if (text.size == 0) {
        return "the host is missing";
    }
    const bool has_port = address_read(text, 0, &url->address) == NULL;
    const char *problem = has_port ? NULL : address_read(text, UINT16_MAX, &url->address);
    if (problem != NULL) {
        return problem;
    }
    if (has_port && url->address.port == 0) {
        return "nothing listens on port 0";
    }
    url->address.port = has_port ? url->address.port : 0;
    if (text.data[0] == ':') {
        memcpy(url->address.host, LOCAL_HOST, sizeof LOCAL_HOST);
    }
    return NULL;
}

static const char *take_database(struct bytes path, struct url *url)
{
    if (url->protocol == URL_HTTP && bytes_starts_with(path, "/v1/")) {
        path = skip_bytes(path, 3);
    }
    struct bytes name = skip_bytes(path, 1);
    if (name.size > 0 && name.data[name.size - 1] == '/') {
        name.size--;
    }
    if (find_char(name, '/') < name.size) {
        return "its path is more than the name or number of a keyspace";
    }
    return percent_decode(name, url->database, sizeof url->database);
}

const char *url_read(struct bytes text, struct url *out_url)
{
    struct url url = {0};
    const char *problem = take_scheme(&text, &url);
    problem = problem != NULL ? problem : take_login(&text, &url);
    problem = problem != NULL ? problem : take_address(&text, &url);
    problem = problem != NULL ? problem : take_database(text, &url);
    if (problem == NULL) {
        *out_url = url;
    }
    return problem;
}

void url_take_user_as_password(struct url *url)
{
    if (url->protocol == URL_RESP && !url->has_password && url->user[0] != '\0') {
        memcpy(url->password, url->user, sizeof url->user);
        url->user[0] = '\0';
        url->has_password = true;
    }
}
