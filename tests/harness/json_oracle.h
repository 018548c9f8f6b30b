/* Checks front/http/json_scan against jansson on any text, for the property test and the fuzz
 * target. */
#ifndef Q_TESTS_HARNESS_JSON_ORACLE_H
#define Q_TESTS_HARNESS_JSON_ORACLE_H

#include "base/check.h"
#include "front/http/json_text.h"

static inline json_t *json_oracle_load(struct bytes text, json_error_t *out_error)
{
    return json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY | JSON_ALLOW_NUL,
                      out_error);
}

static inline void json_oracle_check_same(struct bytes text, const json_t *expected)
{
    json_t *json = json_oracle_load(text, NULL);
    Q_CHECK(json != NULL && json_equal(json, expected));
    json_decref(json);
}

static inline void json_oracle_check_member(struct bytes value, const json_t *expected)
{
    Q_CHECK((value.size > 0) == (expected != NULL));
    if (expected == NULL) {
        return;
    }
    json_oracle_check_same(value, expected);
    Q_CHECK(json_scan_array_size(value) == json_array_size(expected));
    struct buf out = {0};
    Q_CHECK(json_scan_string(value, &out) == json_is_string(expected));
    Q_CHECK(bytes_equal(buf_bytes(&out),
                        bytes_of(json_string_value(expected), json_string_length(expected))));
    buf_clear(&out);
    if (json_scan_fit(value, value.size - 1, &out)) {
        Q_CHECK(buf_size(&out) < value.size);
        json_oracle_check_same(buf_bytes(&out), expected);
    } else {
        Q_CHECK(buf_size(&out) == 0);
    }
    buf_deinit(&out);
}

/* Returns whether the text is JSON. */
static inline bool json_oracle_check(struct bytes text)
{
    struct json_member members[] = {{.name = "a"}, {.name = "value"}};
    struct json_fault fault;
    json_error_t error;
    const bool is_valid = json_scan(text, members, 2, &fault);
    json_t *json = json_oracle_load(text, &error);
    if (json != NULL && is_valid) {
        json_oracle_check_member(members[0].value, json_object_get(json, "a"));
        json_oracle_check_member(members[1].value, json_object_get(json, "value"));
    } else if (json != NULL) {
        /* jansson skips a NUL byte after a number or a word. */
        Q_CHECK(memchr(text.data, '\0', text.size) != NULL);
    } else if (is_valid) {
        /* Valid by the RFC, but beyond what a tree holds. */
        const enum json_error_code code = json_error_code(&error);
        Q_CHECK(code == json_error_numeric_overflow || code == json_error_null_byte_in_key ||
                code == json_error_stack_overflow || strstr(error.text, "invalid Unicode") != NULL);
    }
    json_decref(json);
    return is_valid;
}

#endif
