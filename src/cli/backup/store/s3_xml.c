#include "cli/backup/store/s3_xml.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/percent.h"
#include "base/text/text.h"

#include <expat.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>

#define ELEMENT_COUNT_MAX 50000

struct builder {
    XML_Parser parser;
    struct xml_element *root;
    struct xml_element *open;
    size_t count;
};

static void begin_element(void *context, const char *name, const char **attributes)
{
    (void)attributes;
    struct builder *builder = context;
    struct xml_element *parent = builder->open;
    struct xml_element *element = heap_alloc(sizeof *element);
    const char *colon = strrchr(name, ':');
    (void)snprintf(element->name, sizeof element->name, "%s", colon != NULL ? colon + 1 : name);
    element->parent = parent;
    if (parent == NULL) {
        builder->root = element;
    } else {
        *(parent->last_child != NULL ? &parent->last_child->next : &parent->first_child) = element;
        parent->last_child = element;
    }
    builder->open = element;
    if (++builder->count > ELEMENT_COUNT_MAX) {
        (void)XML_StopParser(builder->parser, XML_FALSE);
    }
}

static void end_element(void *context, const char *name)
{
    (void)name;
    struct builder *builder = context;
    buf_append_uint(&builder->open->text, 0, 1);
    builder->open = builder->open->parent;
}

static void add_text(void *context, const char *text, int size)
{
    struct builder *builder = context;
    buf_append(&builder->open->text, bytes_of(text, (size_t)size));
}

static void refuse_dtd(
    void *context, const char *name, const char *system_id, const char *public_id, int has_subset)
{
    (void)name;
    (void)system_id;
    (void)public_id;
    (void)has_subset;
    const struct builder *builder = context;
    (void)XML_StopParser(builder->parser, XML_FALSE);
}

struct xml_element *s3_xml_parse(struct bytes text)
{
    text = text_trim_start(text); /* S3 sends blanks to keep a slow request alive. */
    if (text.size == 0 || text.size > INT_MAX) {
        return NULL;
    }
    struct builder builder = {.parser = XML_ParserCreate(NULL)};
    Q_CHECK(builder.parser != NULL);
    XML_SetUserData(builder.parser, &builder);
    XML_SetElementHandler(builder.parser, begin_element, end_element);
    XML_SetCharacterDataHandler(builder.parser, add_text);
    XML_SetStartDoctypeDeclHandler(builder.parser, refuse_dtd);
    if (XML_Parse(builder.parser, (const char *)text.data, (int)text.size, XML_TRUE) !=
        XML_STATUS_OK) {
        s3_xml_free(builder.root);
        builder.root = NULL;
    }
    XML_ParserFree(builder.parser);
    return builder.root;
}

void s3_xml_free(struct xml_element *root)
{
    for (struct xml_element *element = root; element != NULL;) {
        struct xml_element *next = element->next;
        if (element->first_child !=
            NULL) { /* The children take their parent's place in the list. */
            element->last_child->next = next;
            next = element->first_child;
        }
        buf_deinit(&element->text);
        heap_free(element);
        element = next;
    }
}

bool s3_xml_is(const struct xml_element *element, const char *name)
{
    return element != NULL && strcmp(element->name, name) == 0;
}

const struct xml_element *s3_xml_child(const struct xml_element *element, const char *name)
{
    const struct xml_element *child = element != NULL ? element->first_child : NULL;
    while (child != NULL && !s3_xml_is(child, name)) {
        child = child->next;
    }
    return child;
}

const char *s3_xml_text(const struct xml_element *element, const char *name)
{
    const struct xml_element *child = s3_xml_child(element, name);
    return child != NULL ? (const char *)buf_bytes(&child->text).data : "";
}

void s3_xml_append_escaped(struct buf *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (strchr("&<>", *text) != NULL) {
            buf_append_format(out, "&#%d;", *text);
        } else {
            buf_append(out, bytes_of(text, 1));
        }
    }
}

void s3_url_encode(struct buf *out, const char *text, bool is_path)
{
    percent_encode(out, bytes_of_text(text), is_path ? "-._~/" : "-._~");
}

bool s3_url_decode(const char *text, char *out, size_t size)
{
    size_t used = 0;
    for (; *text != '\0' && used + 1 < size; text += *text == '%' ? 3 : 1) {
        uint8_t byte = *text == '+' ? (uint8_t)' ' : (uint8_t)*text;
        if (*text == '%' &&
            (strnlen(text, 3) < 3 || sodium_hex2bin(&byte, 1, text + 1, 2, NULL, NULL, NULL) != 0 ||
             byte == 0)) {
            return false;
        }
        out[used++] = (char)byte;
    }
    out[used] = '\0';
    return *text == '\0';
}
