#include "front/http/keys/fields.h"

#include "base/text/text.h"
#include "front/http/json_text.h"

#include <stdio.h>

#define EXACT_DOUBLE_LIMIT 0x1p53 /* Below it, a double holds every integer. */

static bool take_member(const char *name,
                        const json_t *value,
                        const struct http_field *fields,
                        size_t count,
                        void *out,
                        struct http_fields_error *error)
{
    (void)snprintf(error->field, sizeof error->field, "%s", name);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(fields[i].name, name) != 0) {
            continue;
        }
        if (fields[i].take(value, out)) {
            return true;
        }
        (void)snprintf(error->message, sizeof error->message, "%s must be %s", name,
                       fields[i].expected);
        return false;
    }
    size_t used = (size_t)snprintf(error->message, sizeof error->message,
                                   "%s is not a field of this request%s", error->field,
                                   count > 0 ? "; possible are:" : "");
    for (size_t i = 0; i < count && used < sizeof error->message; i++) {
        used += (size_t)snprintf(error->message + used, sizeof error->message - used, "%s %s",
                                 i > 0 ? "," : "", fields[i].name);
    }
    return false;
}

bool http_fields_integer(const json_t *value, int64_t *out_number)
{
    const double real = json_real_value(value);
    const bool is_exact =
        json_is_real(value) && real > -EXACT_DOUBLE_LIMIT && real < EXACT_DOUBLE_LIMIT;
    const int64_t number = is_exact ? (int64_t)real : json_integer_value(value);
    if (!json_is_integer(value) && (!is_exact || real < (double)number || real > (double)number)) {
        return false;
    }
    *out_number = number;
    return true;
}

bool http_fields_take(json_t *object,
                      const struct http_field *fields,
                      size_t count,
                      void *out,
                      struct http_fields_error *out_error)
{
    bool is_fine = true;
    void *at = json_object_iter(object);
    while (at != NULL && is_fine) {
        is_fine = take_member(json_object_iter_key(at), json_object_iter_value(at), fields, count,
                              out, out_error);
        at = json_object_iter_next(object, at);
    }
    return is_fine;
}

bool http_fields_read(struct bytes body,
                      const struct http_field *fields,
                      size_t count,
                      void *out,
                      struct http_fields_error *out_error)
{
    *out_error = (struct http_fields_error){0};
    if (body.size == 0) {
        return true;
    }
    struct json_fault fault;
    body = text_skip_mark(body);
    json_t *json = json_text_parse(body, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &fault);
    if (!json_is_object(json)) {
        if (json == NULL) {
            char place[JSON_TEXT_PLACE_SIZE];
            (void)snprintf(out_error->message, sizeof out_error->message,
                           "the body is not valid JSON: %s (%s)", fault.text,
                           json_text_place(body, fault.at, place));
        } else {
            (void)snprintf(out_error->message, sizeof out_error->message,
                           "the body must be a JSON object: {\"field\": value, ...}");
        }
        json_decref(json);
        return false;
    }
    const bool is_fine = http_fields_take(json, fields, count, out, out_error);
    json_decref(json);
    return is_fine;
}
