#include "cli/backup/format/delta_file.h"

#include "base/err.h"
#include "base/varint.h"

#define INSERT_SIZE_MAX ((size_t)64 * 1024)

static const uint8_t head[10] = {'Q', 'R', 'T', 'D', 'E', 'L', 'T', 'A', 4, 0};

void delta_edit_write(struct writer *w, struct delta_edit edit)
{
    write_varint(w, edit.size << 2 | edit.action);
}

struct delta_edit delta_edit_read(struct reader *r)
{
    const uint64_t number = read_varint_within(r, DELTA_EDIT_SIZE_MAX);
    const struct delta_edit edit = {.action = (enum delta_action)(number & 3), .size = number >> 2};
    r->failed = r->failed || (edit.action == DELTA_END) != (edit.size == 0);
    return edit;
}

/* ---- writing ---- */

static int put_edit(struct delta_writer *writer, struct delta_edit edit, struct bytes inserted)
{
    uint8_t bytes[DELTA_EDIT_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    delta_edit_write(&w, edit);
    const int err = data_writer_append(&writer->out, bytes_of(bytes, writer_size(&w)));
    return err == Q_OK ? data_writer_append(&writer->out, inserted) : err;
}

static int flush(struct delta_writer *writer)
{
    const int err = writer->pending.size > 0
                        ? put_edit(writer, writer->pending, buf_bytes(&writer->inserted))
                        : Q_OK;
    writer->pending.size = 0;
    buf_clear(&writer->inserted);
    return err;
}

int delta_writer_open(struct delta_writer *writer,
                      struct object_store *store,
                      struct data_file file)
{
    *writer = (struct delta_writer){0};
    const int err = data_writer_open(&writer->out, store, file);
    return err == Q_OK ? data_writer_append(&writer->out, bytes_of(head, sizeof head)) : err;
}

int delta_writer_pass(struct delta_writer *writer, enum delta_action action, uint64_t size)
{
    if (size == 0) {
        return Q_OK;
    }
    const int err = writer->pending.action != action ? flush(writer) : Q_OK;
    writer->pending.action = action;
    writer->pending.size += size;
    return err;
}

int delta_writer_insert(struct delta_writer *writer, struct bytes bytes)
{
    if (buf_size(&writer->inserted) + bytes.size > INSERT_SIZE_MAX) {
        const struct delta_edit edit = {.action = DELTA_INSERT, .size = bytes.size};
        const int err = flush(writer);
        return err == Q_OK ? put_edit(writer, edit, bytes) : err;
    }
    const int err = delta_writer_pass(writer, DELTA_INSERT, bytes.size);
    buf_append(&writer->inserted, bytes);
    return err;
}

int delta_writer_commit(struct delta_writer *writer)
{
    int err = flush(writer);
    if (err == Q_OK) {
        err = put_edit(writer, (struct delta_edit){.action = DELTA_END}, bytes_of(NULL, 0));
    }
    return err == Q_OK ? data_writer_commit(&writer->out) : err;
}

void delta_writer_close(struct delta_writer *writer)
{
    data_writer_close(&writer->out);
    buf_deinit(&writer->inserted);
}

/* ---- reading ---- */

int delta_read_head(struct data_reader *reader)
{
    struct bytes found = {0};
    const int err = data_reader_take(reader, sizeof head, &found);
    return err == Q_OK && !bytes_equal(found, bytes_of(head, sizeof head)) ? Q_EPROTO : err;
}

int delta_read_edit(struct data_reader *reader, struct delta_edit *out_edit)
{
    const uint64_t left = data_reader_left(reader);
    const int err =
        data_reader_need(reader, left < DELTA_EDIT_SIZE_MAX ? (size_t)left : DELTA_EDIT_SIZE_MAX);
    if (err != Q_OK) {
        return err;
    }
    struct reader r = reader_of(buf_bytes(&reader->bytes));
    *out_edit = delta_edit_read(&r);
    buf_trim(&reader->bytes, buf_size(&reader->bytes) - reader_left(&r));
    return r.failed ? Q_ECORRUPT : Q_OK;
}
