#include "cli/text/rfc3339.h"

#include "base/cursor.h"
#include "base/text/text.h"

#include <time.h>

#define FORMS                                                                                      \
    "a time looks like 2026-03-01T14:05:09Z, 2026-03-01 15:05+01, 2026-03-01 14:05:09.250 UTC, "   \
    "or a Unix time"
#define YEAR_SIZE  5 /* With the space before it. */
#define NAMES_SIZE 8 /* "Sun Mar ". */

static bool at_digit(const struct reader *r)
{
    return !r->failed && reader_left(r) > 0 && *r->at >= '0' && *r->at <= '9';
}

/* Takes the next character if it is one of `set`. */
static bool take_char(struct reader *r, const char *set)
{
    for (; *set != '\0' && !r->failed && reader_left(r) > 0; set++) {
        if (*r->at == (uint8_t)*set) {
            r->at++;
            return true;
        }
    }
    return false;
}

/* Reads `width` digits, and then one of `separators` unless that is NULL. */
static int64_t read_field(struct reader *r, size_t width, const char *separators)
{
    int64_t value = 0;
    for (size_t i = 0; i < width; i++) {
        r->failed = !at_digit(r);
        value = value * 10 + read_u8(r) - '0';
    }
    if (separators != NULL && !take_char(r, separators)) {
        r->failed = true;
    }
    return value;
}

static int64_t read_fraction_ms(struct reader *r)
{
    if (!take_char(r, ".,")) {
        return 0;
    }
    int64_t ms = 100 * read_field(r, 1, NULL);
    for (int64_t weight = 10; at_digit(r); weight /= 10) {
        ms += weight * read_field(r, 1, NULL);
    }
    return ms;
}

/* Takes the rest of the text if it equals `lower_case`, ignoring case. */
static bool take_last_word(struct reader *r, const char *lower_case)
{
    const size_t size = strlen(lower_case);
    bool is_equal = !r->failed && reader_left(r) == size;
    for (size_t i = 0; is_equal && i < size; i++) {
        is_equal = (r->at[i] | 0x20) == (uint8_t)lower_case[i];
    }
    r->at += is_equal ? size : 0;
    return is_equal;
}

static bool is_only_letters(struct reader r)
{
    bool are_letters = !r.failed && reader_left(&r) > 0;
    while (are_letters && reader_left(&r) > 0) {
        const int lower = read_u8(&r) | 0x20;
        are_letters = lower >= 'a' && lower <= 'z';
    }
    return are_letters;
}

/* Reads the rest of the text. Returns NULL, or what is wrong. */
static const char *read_zone(struct reader *r, int64_t *out_minutes)
{
    if (reader_is_done(r)) {
        return "the time has no zone: add Z for UTC, or an offset such as +01:00";
    }
    (void)take_char(r, " ");
    *out_minutes = 0;
    if (take_last_word(r, "z") || take_last_word(r, "utc") || take_last_word(r, "gmt")) {
        return NULL;
    }
    if (is_only_letters(*r)) {
        return "only UTC and GMT are known by name, because other names are ambiguous: give the "
               "hour from 00 to 23, and an offset such as +01:00";
    }
    const int64_t sign = take_char(r, "+") ? 1 : take_char(r, "-") ? -1 : 0;
    const int64_t hours = read_field(r, 2, NULL);
    const int64_t minutes = take_char(r, ":") || at_digit(r) ? read_field(r, 2, NULL) : 0;
    *out_minutes = sign * (hours * 60 + minutes);
    if (*out_minutes == 0 && take_char(r, " ")) {
        r->failed = !take_last_word(r, "utc"); /* Go prints "+0000 UTC". */
    }
    return reader_is_done(r) && sign != 0 && hours <= 23 && minutes <= 59 ? NULL : FORMS;
}

/* The number of digits gives the unit. Other counts would let 202603011405 pass for a Unix time. */
static const char *read_unix_time(struct reader r, uint64_t *out_ms)
{
    uint64_t ms = 0;
    size_t digit_count = 0;
    for (; at_digit(&r); digit_count++) {
        const uint64_t digit = (uint64_t)(read_u8(&r) - '0');
        ms = digit_count < 13 ? ms * 10 + digit : ms;
    }
    if (digit_count == 10) {
        ms = ms * 1000 + (uint64_t)read_fraction_ms(&r);
    }
    if (!reader_is_done(&r)) {
        return FORMS;
    }
    if (digit_count != 10 && digit_count != 13 && digit_count != 16 && digit_count != 19) {
        return "a Unix time has 10 digits for seconds, or 13, 16 or 19 for smaller units";
    }
    *out_ms = ms;
    return NULL;
}

/* `r` has the time of day and the zone. */
static const char *read_time_on(
    struct reader r, int64_t year, int64_t month, int64_t day, uint64_t *out_ms)
{
    const int64_t hour = read_field(&r, 2, ":");
    const int64_t minute = read_field(&r, 2, NULL);
    const bool has_seconds = take_char(&r, ":");
    const int64_t second = has_seconds ? read_field(&r, 2, NULL) : 0;
    const int64_t fraction_ms = has_seconds ? read_fraction_ms(&r) : 0;
    int64_t zone = 0;
    const char *problem = read_zone(&r, &zone);
    if (problem != NULL) {
        return problem;
    }
    struct tm date = {.tm_year = (int)year - 1900, .tm_mon = (int)month - 1, .tm_mday = (int)day};
    const int64_t midnight_s = timegm(&date); /* It moves a day that does not exist. */
    if (date.tm_mon != month - 1 || date.tm_mday != day || hour > 23 || minute > 59 ||
        second > 60) {
        return "there is no such date or time of day";
    }
    const int64_t minutes = midnight_s / 60 + hour * 60 + minute - zone;
    if (minutes < 0) {
        return "the time is before 1970";
    }
    /* Unix time has no leap seconds, so second 60 becomes the last millisecond of the minute. */
    *out_ms = (uint64_t)(minutes * 60000 + (second < 60 ? second * 1000 + fraction_ms : 59999));
    return NULL;
}

static const char *read_date_and_time(struct reader r, uint64_t *out_ms)
{
    const int64_t year = read_field(&r, 4, "-");
    const int64_t month = read_field(&r, 2, "-");
    const int64_t day = read_field(&r, 2, "Tt ");
    return read_time_on(r, year, month, day, out_ms);
}

/* Takes the names of a weekday and a month, if both are there. Returns the month from 1, or 0. */
static int64_t take_names(struct reader *r)
{
    char names[NAMES_SIZE + 1];
    struct tm date = {0};
    bytes_to_text(bytes_of(r->at, reader_left(r)), names, sizeof names);
    if (strptime(names, "%a %b", &date) != names + NAMES_SIZE - 1 || names[3] != ' ' ||
        names[NAMES_SIZE - 1] != ' ') {
        return 0;
    }
    r->at += NAMES_SIZE;
    return date.tm_mon + 1;
}

/* What date(1) prints after the names: " 1 14:05:09 UTC 2026". */
static const char *read_date_output(struct reader r, int64_t month, uint64_t *out_ms)
{
    (void)take_char(&r, " ");
    int64_t day = read_field(&r, 1, NULL);
    day = at_digit(&r) ? 10 * day + read_field(&r, 1, NULL) : day;
    if (!take_char(&r, " ") || reader_left(&r) < YEAR_SIZE) {
        return FORMS;
    }
    const struct reader time = reader_of(read_bytes(&r, reader_left(&r) - YEAR_SIZE));
    r.failed = !take_char(&r, " ");
    const int64_t year = read_field(&r, 4, NULL);
    return r.failed ? FORMS : read_time_on(time, year, month, day, out_ms);
}

const char *rfc3339_read(struct bytes text, uint64_t *out_ms)
{
    struct reader r = reader_of(text_trim(text));
    const int64_t month = take_names(&r);
    if (month > 0) {
        return read_date_output(r, month, out_ms);
    }
    const bool has_prefix = take_char(&r, "@"); /* date(1) accepts @ before a Unix time. */
    const bool is_date = reader_left(&r) > 4 && r.at[4] == '-';
    return has_prefix || (at_digit(&r) && !is_date) ? read_unix_time(r, out_ms)
                                                    : read_date_and_time(r, out_ms);
}
