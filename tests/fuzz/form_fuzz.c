/* libFuzzer target: forms. The first line is the Content-Type and the rest the body. A value is
 * UTF-8 and within its limit, and the limit changes nothing else. */
#include "base/check.h"
#include "front/http/form.h"
#include "front/http/json_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    if (end == NULL) {
        return 0;
    }
    const size_t type_size = (size_t)(end - data);
    const struct form form =
        form_of(bytes_of(data, type_size), bytes_of(end + 1, size - type_size - 1));
    Q_CHECK(form_problem(&form) == NULL || form.kind == FORM_MULTIPART);
    struct buf whole = {0};
    struct buf bounded = {0};
    const enum form_result result = form_get(&form, "value", 3 * size, &whole);
    Q_CHECK(result != FORM_TOO_LARGE && json_text_is_sound(buf_bytes(&whole)));
    if (buf_size(&whole) > 0) {
        Q_CHECK(form_get(&form, "value", buf_size(&whole) - 1, &bounded) == FORM_TOO_LARGE);
    }
    Q_CHECK(form_get(&form, "value", buf_size(&whole), &bounded) == result);
    Q_CHECK(bytes_equal(buf_bytes(&whole), buf_bytes(&bounded)));
    buf_deinit(&whole);
    buf_deinit(&bounded);
    return 0;
}
