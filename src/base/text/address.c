#include "base/text/address.h"

#define ANY_HOST "0.0.0.0"

/* The pieces of an address, borrowed from its text. */
struct parts {
    struct bytes host;
    struct bytes port;
    bool has_port;
    bool has_brackets;
};

static size_t count_of(struct bytes text, uint8_t wanted)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        count += text.data[i] == wanted ? 1 : 0;
    }
    return count;
}

static struct bytes trim_blanks(struct bytes text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t')) {
        text.size--;
    }
    return text;
}

static struct parts split_host_port(struct bytes text)
{
    struct parts parts = {.host = text};
    for (size_t i = text.size; i > 0 && text.data[i - 1] != ']' && !parts.has_port; i--) {
        if (text.data[i - 1] == ':') {
            parts = (struct parts){.host = bytes_of(text.data, i - 1),
                                   .port = bytes_of(text.data + i, text.size - i),
                                   .has_port = true};
        }
    }
    const struct bytes host = parts.host;
    parts.has_brackets = host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
    if (parts.has_brackets) {
        parts.host = bytes_of(host.data + 1, host.size - 2);
    }
    return parts;
}

static const char *assemble_address(const struct parts *parts,
                                    uint16_t default_port,
                                    struct address *out)
{
    int64_t port = default_port;
    if (!parts->has_brackets && count_of(parts->host, ':') > 0) {
        return "an IPv6 address needs brackets, as in [::1]:7480";
    }
    if (parts->has_port && (!bytes_to_int64(parts->port, &port) || port < 0 || port > UINT16_MAX)) {
        return "the port is not a number up to 65535";
    }
    if (!parts->has_port && default_port == 0) {
        return "the port is missing";
    }
    const struct bytes host = parts->host.size > 0 ? parts->host : bytes_of_text(ANY_HOST);
    if (host.size >= ADDRESS_HOST_SIZE_MAX) {
        return "the host name is too long";
    }
    *out = (struct address){.port = (uint16_t)port};
    memcpy(out->host, host.data, host.size);
    return NULL;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static const char *check_host(const struct parts *parts)
{
    bool is_number = true;
    for (size_t i = 0; i < parts->host.size; i++) {
        const uint8_t c = parts->host.data[i];
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        const bool is_of_ipv6 = c == ':' || (c == '%' && parts->has_brackets);
        if (c == '=') {
            return "a host has no '='; nodes have no names, so give the address alone";
        }
        if (!is_letter && !is_digit(c) && !is_of_ipv6 && c != '.' && c != '-' && c != '_') {
            return "a host has only letters, digits, '.', '-' and '_'";
        }
        is_number = is_number && is_digit(c);
    }
    if (parts->has_port) {
        return NULL;
    }
    if (parts->host.size == 0) {
        return "it is empty";
    }
    /* The resolver would take 7480 for the IPv4 address 0.0.29.56. */
    return is_number ? "a port needs a host in front of it, as in 127.0.0.1:7480" : NULL;
}

bool address_parse(const char *text, struct address *out_address)
{
    const struct parts parts = split_host_port(bytes_of_text(text));
    return assemble_address(&parts, 0, out_address) == NULL;
}

const char *address_read(struct bytes text, uint16_t default_port, struct address *out_address)
{
    if (count_of(text, '/') > 0) {
        return "it takes no scheme and no path";
    }
    const struct parts parts = split_host_port(trim_blanks(text));
    const char *problem = check_host(&parts);
    return problem != NULL ? problem : assemble_address(&parts, default_port, out_address);
}

bool address_list_take(const char **rest, struct bytes *out_entry)
{
    if (*rest == NULL) {
        return false;
    }
    const char *at = *rest;
    size_t size = 0;
    while (at[size] != '\0' && at[size] != ',') {
        size++;
    }
    *out_entry = trim_blanks(bytes_of(at, size));
    *rest = at[size] == ',' ? at + size + 1 : NULL;
    return true;
}

bool address_names_loopback(const char *host)
{
    const struct bytes text = bytes_of_text(host);
    size_t digit_count = 0;
    for (size_t i = 0; i < text.size; i++) {
        digit_count += is_digit(text.data[i]) ? 1 : 0;
    }
    const bool is_ipv4 = text.size > 4 && digit_count + count_of(text, '.') == text.size;
    return (is_ipv4 && bytes_equal(bytes_of(host, 4), bytes_of_text("127."))) ||
           bytes_equal_word(text, "LOCALHOST") || bytes_equal(text, bytes_of_text("::1"));
}

void address_format(const struct address *address, char out[ADDRESS_SIZE_MAX])
{
    const struct bytes host = bytes_of_text(address->host);
    const bool has_brackets = count_of(host, ':') + count_of(host, '%') > 0;
    uint8_t digits[20];
    const size_t digit_count = bytes_from_int64(address->port, digits);
    size_t used = 0;
    if (has_brackets) {
        out[used++] = '[';
    }
    memcpy(out + used, host.data, host.size);
    used += host.size;
    if (has_brackets) {
        out[used++] = ']';
    }
    out[used++] = ':';
    memcpy(out + used, digits, digit_count);
    out[used + digit_count] = '\0';
}
