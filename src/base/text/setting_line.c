#include "base/text/setting_line.h"

#include "base/text/text.h"

/* The last two pairs are what word processors and web pages make of the first two. */
static const struct quote {
    const char *open;
    const char *close;
} quotes[] = {
    {"\"", "\""}, {"'", "'"}, {"\xe2\x80\x9c", "\xe2\x80\x9d"}, {"\xe2\x80\x98", "\xe2\x80\x99"}};

static struct bytes skip_bytes(struct bytes text, size_t size)
{
    return bytes_of(text.data + size, text.size - size);
}

static bool is_empty_or_comment(struct bytes text)
{
    text = text_trim_start(text);
    return text.size == 0 || text.data[0] == '#' || text.data[0] == ';';
}

static const struct quote *find_quote(struct bytes text)
{
    for (size_t i = 0; i < sizeof quotes / sizeof quotes[0]; i++) {
        if (bytes_starts_with(text, quotes[i].open)) {
            return &quotes[i];
        }
    }
    return NULL;
}

/* The value ends at the first closing quote that only a comment follows. There are no escapes. */
static bool take_quoted(struct bytes text, const struct quote *quote, struct bytes *out_value)
{
    const struct bytes inside = skip_bytes(text, strlen(quote->open));
    for (size_t at = 0; at < inside.size; at++) {
        if (bytes_starts_with(skip_bytes(inside, at), quote->close) &&
            is_empty_or_comment(skip_bytes(inside, at + strlen(quote->close)))) {
            *out_value = bytes_of(inside.data, at);
            return true;
        }
    }
    return false;
}

static bool is_ascii_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static struct bytes literal_of(struct bytes text)
{
    size_t start = 0;
    while (start < text.size && is_ascii_blank(text.data[start])) {
        start++;
    }
    size_t end = start;
    for (size_t at = start; at < text.size; at++) {
        if (text.data[at] == ';' && at > 0 && is_ascii_blank(text.data[at - 1])) {
            break;
        }
        end = is_ascii_blank(text.data[at]) ? end : at + 1;
    }
    return bytes_of(text.data + start, end - start);
}

static bool ends_name(struct bytes rest)
{
    return rest.size == 0 || rest.data[0] == '=' || rest.data[0] == ':' ||
           text_blank_size(rest) > 0;
}

struct setting_line setting_line_parse(struct bytes line)
{
    struct setting_line result = {.kind = SETTING_LINE_EMPTY};
    line = text_trim_start(line);
    if (is_empty_or_comment(line)) {
        return result;
    }
    if (line.data[0] == '[') {
        const uint8_t *close = memchr(line.data, ']', line.size);
        result.kind = close != NULL ? SETTING_LINE_SECTION : SETTING_LINE_MALFORMED;
        result.name = bytes_of(line.data + 1, close != NULL ? (size_t)(close - line.data) - 1 : 0);
        return result;
    }
    size_t size = 0;
    while (!ends_name(skip_bytes(line, size))) {
        size++;
    }
    result.name = bytes_of(line.data, size);
    const struct bytes rest = text_trim_start(skip_bytes(line, size));
    if (size == 0 || is_empty_or_comment(rest)) {
        result.kind = SETTING_LINE_MALFORMED;
        return result;
    }
    if (rest.data[0] != '=' && rest.data[0] != ':') {
        result.kind = SETTING_LINE_NO_EQUALS;
        return result;
    }
    const struct bytes text = text_trim_start(skip_bytes(rest, 1));
    const struct quote *quote = find_quote(text);
    result.literal = literal_of(skip_bytes(rest, 1));
    result.value = setting_strip_comment(skip_bytes(rest, 1));
    result.kind = quote == NULL || take_quoted(text, quote, &result.value) ? SETTING_LINE_VALUE
                                                                           : SETTING_LINE_BAD_QUOTE;
    return result;
}

struct bytes setting_strip_comment(struct bytes text)
{
    const size_t start = text.size - text_trim_start(text).size;
    for (size_t at = 0; at < text.size; at++) {
        const size_t blank = text_blank_size(skip_bytes(text, at));
        const struct bytes rest = skip_bytes(text, at + blank);
        /* A value may begin with #, as in `token = #x7`. */
        const bool is_value =
            at + blank == start && rest.size > 1 && text_blank_size(skip_bytes(rest, 1)) == 0;
        if (blank > 0 &&
            (bytes_starts_with(rest, ";") || (bytes_starts_with(rest, "#") && !is_value))) {
            return text_trim(bytes_of(text.data, at));
        }
    }
    return text_trim(text);
}

struct bytes setting_unquote(struct bytes text)
{
    text = text_trim(text);
    const struct quote *quote = find_quote(text);
    struct bytes value = text;
    return quote != NULL && take_quoted(text, quote, &value) ? value : text;
}

const char *setting_quote_for(struct bytes value)
{
    const bool is_plain = bytes_equal(setting_strip_comment(value), value) &&
                          find_quote(value) == NULL &&
                          (value.size == 0 || !is_empty_or_comment(value));
    if (is_plain) {
        return "";
    }
    return memchr(value.data, '"', value.size) == NULL ? "\"" : "'";
}
