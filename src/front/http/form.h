/* Fields of HTML forms, read as Werkzeug (Flask) reads them: urlencoded or multipart/form-data.
 *
 * If several fields have the same name, the first counts. A '%' that begins no escape is literal, a
 * name without '=' has an empty value, uploaded files are not fields, and a line of a multipart
 * body may end in CR, LF or both. Values are text: what is not UTF-8 becomes U+FFFD.
 *
 * Unlike Werkzeug, this reads a body of any other type as urlencoded unless it is JSON, because
 * many clients send forms unlabelled; and a malformed multipart body is an error, not an empty
 * form.
 */
#ifndef Q_FRONT_HTTP_FORM_H
#define Q_FRONT_HTTP_FORM_H

#include "base/os/buf.h"

enum form_kind { FORM_URLENCODED, FORM_MULTIPART, FORM_JSON /* Has no fields. */ };

/* Borrows the request's bytes. */
struct form {
    enum form_kind kind;
    struct bytes text;
    struct bytes boundary;
};

enum form_result { FORM_FOUND, FORM_ABSENT, FORM_TOO_LARGE };

/* `content_type` is empty for a query string, and when the request has none. Cannot fail. */
struct form form_of(struct bytes content_type, struct bytes text);
/* NULL, or a static sentence that says why the form cannot be read. */
const char *form_problem(const struct form *form);
/* Appends the field's value as UTF-8. Nothing is appended unless the result is FORM_FOUND, and
 * decoding stops at `size_max` bytes. */
enum form_result form_get(const struct form *form,
                          const char *name,
                          size_t size_max,
                          struct buf *out);

#endif
