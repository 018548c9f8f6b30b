/* libFuzzer target: the readers of text, settings and quantities. UTF-16 becomes valid UTF-8, other
 * bytes lose only their mark, and a quantity that was read can be printed and read again. */
#include "base/check.h"
#include "base/os/buf.h"
#include "base/text/quantity.h"
#include "base/text/setting_line.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "cli/text/rfc3339.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_decoder(struct bytes input)
{
    struct text_decoder decoder = {0};
    struct buf text = {0};
    const bool is_utf16 = text_encoding_of(input) != TEXT_BYTES;
    for (size_t i = 0; i <= input.size; i++) {
        uint8_t out[TEXT_DECODED_SIZE_MAX];
        const size_t size = i < input.size ? text_decoder_push(&decoder, input.data[i], out)
                                           : text_decoder_finish(&decoder, out);
        Q_CHECK(!is_utf16 || size == 0 || utf8_character_size(bytes_of(out, size)) == size);
        buf_append(&text, bytes_of(out, size));
    }
    Q_CHECK(decoder.encoding == text_encoding_of(input));
    Q_CHECK(is_utf16 ||
            (decoder.problem == NULL && bytes_equal(buf_bytes(&text), text_skip_mark(input))));
    buf_deinit(&text);
}

static void check_quantities(struct bytes input)
{
    uint64_t value = 0;
    uint64_t again = 0;
    char text[QUANTITY_TEXT_SIZE];
    if (quantity_parse_size(input, &value)) {
        Q_CHECK(quantity_parse_size(bytes_of_text(quantity_format_size(value, text)), &again));
        Q_CHECK(again == value);
    }
    if (quantity_parse_duration(input, QUANTITY_S, &value)) {
        Q_CHECK(quantity_parse_duration(input, QUANTITY_MS, &again));
        Q_CHECK(again == value * 1000 || again == value); /* The second has no unit. */
    }
    if (rfc3339_read(input, &value) == NULL) {
        Q_CHECK(value < UINT64_C(1) << 48);
        Q_CHECK(rfc3339_read(text_trim(input), &again) == NULL && again == value);
    }
    bool truth = false;
    Q_CHECK(!quantity_parse_boolean(input, &truth) || text_trim(input).size <= strlen("false"));
}

/* A value is a part of its line, and one that needs no quotes has none to lose. */
static void check_setting(struct bytes input)
{
    const struct setting_line line = setting_line_parse(input);
    if (line.kind != SETTING_LINE_VALUE) {
        return;
    }
    Q_CHECK(line.name.size > 0 && line.value.data > line.name.data + line.name.size);
    Q_CHECK(line.value.data + line.value.size <= input.data + input.size);
    Q_CHECK(line.literal.data + line.literal.size <= input.data + input.size);
    Q_CHECK(setting_quote_for(line.value)[0] != '\0' ||
            bytes_equal(setting_unquote(line.value), line.value));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_of(data, size);
    const struct bytes trimmed = text_trim(input);
    Q_CHECK(text_blank_size(trimmed) == 0 && bytes_equal(text_trim(trimmed), trimmed));
    check_decoder(input);
    check_quantities(input);
    check_setting(input);
    return 0;
}
