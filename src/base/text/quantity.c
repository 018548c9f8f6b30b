#include "base/text/quantity.h"

#include "base/check.h"
#include "base/text/text.h"

/* With more digits, the square of a term's scale would not fit into 64 bits. */
#define FRACTION_DIGITS_MAX 9

__extension__ typedef unsigned __int128 wide;

/* A number and the letters after it. The number is whole + fraction / scale. */
struct term {
    uint64_t whole;
    uint64_t fraction;
    uint64_t scale; /* 1: there was no point. */
    struct bytes unit;
};

static const char size_prefixes[] = "KMGTP";

static const struct {
    char names[5][13];
    uint64_t us;
} duration_units[] = {
    {{"US", "USEC", "\xc2\xb5S", "MICROSECOND", "MICROSECONDS"}, QUANTITY_US},
    {{"MS", "MSEC", "MILLIS", "MILLISECOND", "MILLISECONDS"}, QUANTITY_MS},
    {{"S", "SEC", "SECS", "SECOND", "SECONDS"}, QUANTITY_S},
    {{"M", "MIN", "MINS", "MINUTE", "MINUTES"}, QUANTITY_S * 60},
    {{"H", "HR", "HRS", "HOUR", "HOURS"}, QUANTITY_S * 3600},
    {{"D", "DAY", "DAYS"}, QUANTITY_S * 86400},
    {{"W", "WEEK", "WEEKS"}, QUANTITY_S * 604800},
};

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* Takes the longest prefix of digits if `of_digits`, else the longest prefix without digits. */
static struct bytes take_run(struct bytes *rest, bool of_digits)
{
    size_t size = 0;
    while (size < rest->size && is_digit(rest->data[size]) == of_digits) {
        size++;
    }
    const struct bytes run = bytes_of(rest->data, size);
    *rest = bytes_of(rest->data + size, rest->size - size);
    return run;
}

static bool digits_to_number(struct bytes digits, uint64_t *out_number)
{
    wide number = 0;
    for (size_t i = 0; i < digits.size && number <= UINT64_MAX; i++) {
        number = number * 10 + (digits.data[i] & 0x0fU);
    }
    *out_number = (uint64_t)number;
    return number <= UINT64_MAX;
}

/* `rest` is not empty. */
static bool take_term(struct bytes *rest, struct term *out_term)
{
    struct term term = {.scale = 1};
    const struct bytes whole = take_run(rest, true);
    const bool has_point = rest->size > 0 && rest->data[0] == '.';
    if ((whole.size == 0 && !has_point) || !digits_to_number(whole, &term.whole)) {
        return false;
    }
    if (has_point) {
        *rest = bytes_of(rest->data + 1, rest->size - 1);
        const struct bytes fraction = take_run(rest, true);
        if (fraction.size == 0 || fraction.size > FRACTION_DIGITS_MAX) {
            return false;
        }
        (void)digits_to_number(fraction, &term.fraction); /* Nine digits cannot overflow. */
        for (size_t i = 0; i < fraction.size; i++) {
            term.scale *= 10;
        }
    }
    term.unit = text_trim(take_run(rest, false));
    *out_term = term;
    return !has_point || term.unit.size > 0;
}

/* Returns the term's fraction times `factor`, rounded down. */
static uint64_t fraction_times(const struct term *term, uint64_t factor)
{
    return factor / term->scale * term->fraction +
           factor % term->scale * term->fraction / term->scale;
}

static wide term_times(const struct term *term, uint64_t factor)
{
    return (wide)term->whole * factor + fraction_times(term, factor);
}

/* Returns the unit's size in bytes, or 0 for an unknown unit. */
static uint64_t size_factor(struct bytes unit)
{
    if (unit.size == 0 || bytes_equal_word(unit, "B")) {
        return 1;
    }
    const struct bytes tail = bytes_of(unit.data + 1, unit.size - 1);
    if (tail.size > 0 && !bytes_equal_word(tail, "B") && !bytes_equal_word(tail, "I") &&
        !bytes_equal_word(tail, "IB")) {
        return 0;
    }
    for (size_t i = 0; size_prefixes[i] != '\0'; i++) {
        const char prefix[2] = {size_prefixes[i], '\0'};
        if (bytes_equal_word(bytes_of(unit.data, 1), prefix)) {
            return (uint64_t)1 << (10 * (i + 1));
        }
    }
    return 0;
}

/* Returns the unit's length in microseconds, or 0 for an unknown unit. */
static uint64_t duration_factor(struct bytes unit)
{
    for (size_t i = 0; unit.size > 0 && i < sizeof duration_units / sizeof duration_units[0]; i++) {
        for (size_t k = 0; k < sizeof duration_units[i].names / sizeof duration_units[i].names[0];
             k++) {
            if (bytes_equal_word(unit, duration_units[i].names[k])) {
                return duration_units[i].us;
            }
        }
    }
    return 0;
}

bool quantity_parse_size(struct bytes text, uint64_t *out_size)
{
    struct bytes rest = text_trim(text);
    struct term term;
    if (rest.size == 0 || !take_term(&rest, &term) || rest.size > 0) {
        return false;
    }
    const uint64_t factor = size_factor(term.unit);
    const wide size = term_times(&term, factor);
    if (factor == 0 || (factor == 1 && term.scale > 1) || size > UINT64_MAX) {
        return false;
    }
    *out_size = (uint64_t)size;
    return true;
}

bool quantity_parse_duration(struct bytes text, uint64_t unit, uint64_t *out_count)
{
    Q_CHECK(unit > 0);
    struct bytes rest = text_trim(text);
    wide us = 0;
    uint64_t last_factor = UINT64_MAX;
    while (rest.size > 0) {
        struct term term;
        if (!take_term(&rest, &term)) {
            return false;
        }
        const bool is_bare = term.unit.size == 0 && rest.size == 0 && last_factor == UINT64_MAX;
        const uint64_t factor = is_bare ? unit : duration_factor(term.unit);
        /* Units must descend, which also bounds the sum. */
        if (factor == 0 || factor >= last_factor ||
            factor % term.scale * term.fraction % term.scale != 0) {
            return false;
        }
        us += term_times(&term, factor);
        last_factor = factor;
    }
    if (last_factor == UINT64_MAX || us > UINT64_MAX || (uint64_t)us % unit != 0) {
        return false;
    }
    *out_count = (uint64_t)us / unit;
    return true;
}

bool quantity_parse_boolean(struct bytes text, bool *out_value)
{
    static const char words[][2][6] = {{"FALSE", "TRUE"}, {"NO", "YES"}, {"OFF", "ON"}, {"0", "1"}};
    const struct bytes word = text_trim(text);
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (bytes_equal_word(word, words[i][0]) || bytes_equal_word(word, words[i][1])) {
            *out_value = bytes_equal_word(word, words[i][1]);
            return true;
        }
    }
    return false;
}

const char *quantity_format_size(uint64_t size, char out[QUANTITY_TEXT_SIZE])
{
    size_t power = 0;
    while (size_prefixes[power] != '\0' && size > 0 && size % 1024 == 0) {
        size /= 1024;
        power++;
    }
    size_t digits = 1;
    for (uint64_t rest = size; rest >= 10; rest /= 10) {
        digits++;
    }
    for (size_t i = digits; i > 0; i--, size /= 10) {
        out[i - 1] = (char)('0' + size % 10);
    }
    if (power > 0) {
        out[digits++] = size_prefixes[power - 1];
    }
    out[digits] = '\0';
    return out;
}
