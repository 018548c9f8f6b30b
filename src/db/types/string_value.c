#include "db/types/string_value.h"

#include "base/check.h"
#include "base/err.h"

int string_open(struct machine *machine, struct bytes key, struct string *out_string)
{
    *out_string = (struct string){.machine = machine, .key = key};
    const int err = value_read(machine, key, &out_string->value);
    out_string->is_wrong_type = out_string->value.exists && out_string->value.type != VALUE_STRING;
    out_string->size = out_string->value.contents.size;
    return err;
}

void string_close(struct string *string)
{
    value_release(string->machine, &string->value);
    buf_deinit(&string->edited);
}

int string_view(struct string *string, size_t offset, size_t size, struct bytes *out_part)
{
    const struct bytes all =
        string->is_edited ? buf_bytes(&string->edited) : string->value.contents;
    *out_part = offset >= all.size ? bytes_of(NULL, 0)
                                   : bytes_of(all.data + offset,
                                              size < all.size - offset ? size : all.size - offset);
    return Q_OK;
}

int string_patch(struct string *string, size_t offset, struct bytes part)
{
    const size_t end = offset + part.size;
    Q_CHECK(end <= VALUE_SIZE_MAX);
    if (!string->is_edited) {
        buf_append(&string->edited, string->value.contents);
        string->is_edited = true;
    }
    if (end > string->size) {
        memset(buf_reserve(&string->edited, end - string->size), 0, end - string->size);
        buf_added(&string->edited, end - string->size);
        string->size = end;
    }
    if (part.size > 0) {
        memcpy(string->edited.data + offset, part.data, part.size);
    }
    return Q_OK;
}

int string_save(struct string *string)
{
    return string->is_edited ? string_replace(string, buf_bytes(&string->edited)) : Q_OK;
}

int string_replace(struct string *string, struct bytes contents)
{
    string_write(string->machine, string->key, contents, string->value.expires_ms);
    string->is_edited = false;
    return Q_OK;
}

int string_run(struct machine *machine,
               struct bytes key,
               string_fn work,
               const void *parsed,
               struct buf *reply)
{
    struct string string;
    int err = string_open(machine, key, &string);
    if (err == Q_OK && string.is_wrong_type) {
        reply_wrong_type(reply);
    } else if (err == Q_OK) {
        err = work(&string, parsed, reply);
        err = err == Q_OK ? string_save(&string) : err;
    }
    string_close(&string);
    return err;
}

bool string_size_fits(uint64_t size, struct buf *reply)
{
    if (size > VALUE_SIZE_MAX) {
        reply_error(reply, "TOOBIG", "the value would exceed %zu bytes", VALUE_SIZE_MAX);
    }
    return size <= VALUE_SIZE_MAX;
}
