#include "front/http/accept.h"

#include "base/text/decimal.h"
#include "base/text/text.h"

/* Takes what precedes the first `separator`, and the separator; everything if there is none. */
static struct bytes take_part(struct bytes *text, uint8_t separator)
{
    const uint8_t *end = memchr(text->data, separator, text->size);
    const size_t size = end != NULL ? (size_t)(end - text->data) : text->size;
    const size_t taken = end != NULL ? size + 1 : size;
    const struct bytes part = bytes_of(text->data, size);
    *text = bytes_of(text->data + taken, text->size - taken);
    return text_trim(part);
}

static decimal weight_of(struct bytes parameters)
{
    struct bytes weight = bytes_of_text("1");
    while (parameters.size > 0) {
        struct bytes parameter = take_part(&parameters, ';');
        if (bytes_equal_word(take_part(&parameter, '='), "Q")) {
            weight = parameter;
        }
    }
    decimal value = 0;
    return decimal_read(weight, &value) ? value : 0;
}

bool http_accept_prefers(const struct http_request *request, const char *upper_type)
{
    struct bytes list = {0};
    decimal best = 0;
    bool is_preferred = false;
    (void)http_header_find(request, "ACCEPT", &list); /* If absent, `list` stays empty. */
    while (list.size > 0) {
        struct bytes entry = take_part(&list, ',');
        const struct bytes type = take_part(&entry, ';');
        const bool is_wanted = bytes_equal_word(type, upper_type);
        if ((is_wanted || bytes_equal_word(type, "APPLICATION/JSON")) && weight_of(entry) > best) {
            best = weight_of(entry);
            is_preferred = is_wanted;
        }
    }
    return is_preferred;
}
