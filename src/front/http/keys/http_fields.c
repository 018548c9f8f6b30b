#include "front/http/keys/http_fields.h"

#include <stdio.h>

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
    size_t used =
        (size_t)snprintf(error->message, sizeof error->message, "%s is no field of this request%s",
                         error->field, count > 0 ? "; possible are:" : "");
    for (size_t i = 0; i < count && used < sizeof error->message; i++) {
        used += (size_t)snprintf(error->message + used, sizeof error->message - used, "%s %s",
                                 i > 0 ? "," : "", fields[i].name);
    }
    return false;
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
    json_error_t reason;
    json_t *json = json_loadb((const char *)body.data, body.size, JSON_REJECT_DUPLICATES, &reason);
    if (!json_is_object(json)) {
        if (json == NULL) {
            (void)snprintf(out_error->message, sizeof out_error->message,
                           "the body is no JSON: %.150s (line %d, column %d)", reason.text,
                           reason.line, reason.column);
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
