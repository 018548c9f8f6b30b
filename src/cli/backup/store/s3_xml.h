/* Handles the encodings that S3 uses: XML answers, parsed with Expat, and percent-encoded keys. */
#ifndef Q_CLI_BACKUP_STORE_S3_XML_H
#define Q_CLI_BACKUP_STORE_S3_XML_H

#include "base/os/buf.h"

struct xml_element {
    char name[32];   /* Without its namespace. */
    struct buf text; /* NUL-terminated. */
    struct xml_element *parent;
    struct xml_element *first_child;
    struct xml_element *last_child;
    struct xml_element *next;
};

/* Returns the root element, which the caller frees. Returns NULL if the text is malformed, has a
 * DTD, or has far more elements than a page of a listing. */
struct xml_element *s3_xml_parse(struct bytes text);
/* These three functions accept NULL as the element. */
void s3_xml_free(struct xml_element *root);
bool s3_xml_is(const struct xml_element *element, const char *name);
/* NULL if `element` is NULL or has no such child. */
const struct xml_element *s3_xml_child(const struct xml_element *element, const char *name);
/* Returns the text of the first child with that name, or "". */
const char *s3_xml_text(const struct xml_element *element, const char *name);
void s3_xml_append_escaped(struct buf *out, const char *text);

/* Appends `text` percent-encoded, in the canonical form of Signature Version 4. A path keeps its
 * slashes. */
void s3_url_encode(struct buf *out, const char *text, bool is_path);
/* Decodes a key in a listing, where + is a space. Returns false if it is malformed or does not
 * fit. */
bool s3_url_decode(const char *text, char *out, size_t size);

#endif
