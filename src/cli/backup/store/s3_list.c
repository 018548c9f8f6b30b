/* Reads the paged listings of S3: objects (ListObjectsV2), and unfinished multipart uploads, which
 * are then aborted. */
#include "base/err.h"
#include "cli/backup/store/s3.h"

#include <stdio.h>
#include <stdlib.h>

struct listed {
    char name[OBJECT_NAME_SIZE];
    uint64_t size;
    bool is_folder;
};

struct listing {
    struct object_store *store;
    const struct object_query *query;
    object_visit_fn visit;
    void *context;
    char last[OBJECT_NAME_SIZE]; /* The last name that was visited. */
    bool is_stopped;
};

static int refuse_page(struct object_store *store, const char *why)
{
    return object_store_fail(store, Q_EIO, "", "cannot be listed: the server %s", why);
}

static bool is_truncated(const struct xml_element *page)
{
    return strcmp(s3_xml_text(page, "IsTruncated"), "true") == 0;
}

static const char *unless_empty(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

/* Not every server encodes keys when it is asked to. */
static bool decode_key(const struct xml_element *page, const char *text, char out[S3_KEY_SIZE])
{
    if (strcmp(s3_xml_text(page, "EncodingType"), "url") == 0) {
        return s3_url_decode(text, out, S3_KEY_SIZE);
    }
    return snprintf(out, S3_KEY_SIZE, "%s", text) < S3_KEY_SIZE;
}

/* Converts a listed key to a name in the store. Returns false if the key is outside the store's
 * prefix. A name too long for an object store comes back empty. */
static bool read_name(const struct object_store *store,
                      const struct xml_element *item,
                      const char *field,
                      char out[OBJECT_NAME_SIZE])
{
    char prefix[S3_KEY_SIZE];
    char key[S3_KEY_SIZE];
    s3_key(store, "", prefix);
    if (!decode_key(item->parent, s3_xml_text(item, field), key) ||
        !object_has_prefix(key, prefix)) {
        return false;
    }
    if (snprintf(out, OBJECT_NAME_SIZE, "%s", key + strlen(prefix)) >= OBJECT_NAME_SIZE) {
        out[0] = '\0';
    }
    return true;
}

/* Appends a struct listed for each entry. */
static int read_page(const struct listing *listing, const struct xml_element *page, struct buf *out)
{
    for (const struct xml_element *item = page->first_child; item != NULL; item = item->next) {
        struct listed entry = {.is_folder = s3_xml_is(item, "CommonPrefixes")};
        if (!entry.is_folder && !s3_xml_is(item, "Contents")) {
            continue;
        }
        int64_t size = 0;
        if (!read_name(listing->store, item, entry.is_folder ? "Prefix" : "Key", entry.name) ||
            (!entry.is_folder &&
             !bytes_to_int64(bytes_of_text(s3_xml_text(item, "Size")), &size)) ||
            size < 0) {
            return refuse_page(listing->store, "sent a malformed entry");
        }
        entry.size = (uint64_t)size;
        if (object_has_prefix(entry.name, listing->query->prefix)) {
            buf_append(out, bytes_of(&entry, sizeof entry));
        }
    }
    return Q_OK;
}

static int compare_listed(const void *a, const void *b)
{
    return strcmp(((const struct listed *)a)->name, ((const struct listed *)b)->name);
}

static int visit_page(struct listing *listing, const struct xml_element *page)
{
    struct buf memory = {0};
    int err = read_page(listing, page, &memory);
    struct listed *entries = (void *)memory.data;
    const size_t count = buf_size(&memory) / sizeof *entries;
    if (count > 0) { /* A page has its objects first, and then its folders. */
        qsort(entries, count, sizeof *entries, compare_listed);
    }
    for (size_t i = 0; i < count && err == Q_OK && !listing->is_stopped; i++) {
        const int order = strcmp(entries[i].name, listing->last);
        if (order < 0) {
            err = refuse_page(listing->store, "does not list keys in order");
        } else if (order > 0) {
            memcpy(listing->last, entries[i].name, sizeof listing->last);
            const struct object_entry entry = {entries[i].name, entries[i].size,
                                               entries[i].is_folder};
            listing->is_stopped = !listing->visit(listing->context, &entry);
        }
    }
    buf_deinit(&memory);
    return err;
}

int s3_list(struct object_store *store,
            const struct object_query *query,
            object_visit_fn visit,
            void *context)
{
    struct listing listing = {.store = store, .query = query, .visit = visit, .context = context};
    char prefix[S3_KEY_SIZE];
    char token[S3_KEY_SIZE] = "";
    s3_key(store, query->prefix, prefix);
    struct s3_response response = {0};
    int err = Q_OK;
    while (err == Q_OK) {
        const struct s3_request request = {
            .method = "GET",
            .name = "",
            .query = {{"continuation-token", unless_empty(token)},
                      {"delimiter", query->is_recursive ? NULL : "/"},
                      {"encoding-type", "url"},
                      {"list-type", "2"},
                      {"prefix", unless_empty(prefix)}},
            .action = "listed",
            .root = "ListBucketResult"};
        err = s3_call(store, &request, &response);
        err = err == Q_OK ? visit_page(&listing, response.xml) : err;
        if (err != Q_OK || listing.is_stopped || !is_truncated(response.xml)) {
            break;
        }
        const char *next = s3_xml_text(response.xml, "NextContinuationToken");
        if (next[0] == '\0' || strcmp(next, token) == 0 ||
            snprintf(token, sizeof token, "%s", next) >= S3_KEY_SIZE) {
            err = refuse_page(store, "gave no new continuation token");
        }
    }
    s3_response_deinit(&response);
    return err;
}

static void abort_page(struct object_store *store, const struct xml_element *page)
{
    for (const struct xml_element *item = page->first_child; item != NULL; item = item->next) {
        char name[OBJECT_NAME_SIZE];
        if (s3_xml_is(item, "Upload") && read_name(store, item, "Key", name) &&
            object_store_check_name(store, name) == Q_OK) {
            s3_abort_upload(store, name, s3_xml_text(item, "UploadId"));
        }
    }
}

/* Updates the markers for the next page. Returns false if there is no further page. */
static bool advance_markers(const struct xml_element *page,
                            char key[S3_KEY_SIZE],
                            char id[S3_KEY_SIZE])
{
    const char *next_id = s3_xml_text(page, "NextUploadIdMarker");
    return is_truncated(page) && next_id[0] != '\0' && strcmp(next_id, id) != 0 &&
           snprintf(id, S3_KEY_SIZE, "%s", next_id) < S3_KEY_SIZE &&
           decode_key(page, s3_xml_text(page, "NextKeyMarker"), key);
}

int s3_sweep(struct object_store *store)
{
    char prefix[S3_KEY_SIZE];
    char key[S3_KEY_SIZE] = "";
    char id[S3_KEY_SIZE] = "";
    s3_key(store, "", prefix);
    struct s3_response response = {0};
    int err = Q_OK;
    /* Without a prefix, the uploads may be those of other programs. */
    for (bool has_more = prefix[0] != '\0'; has_more && err == Q_OK;) {
        const struct s3_request request = {.method = "GET",
                                           .name = "",
                                           .query = {{"encoding-type", "url"},
                                                     {"key-marker", unless_empty(key)},
                                                     {"max-uploads", "1000"},
                                                     {"prefix", prefix},
                                                     {"upload-id-marker", unless_empty(id)},
                                                     {"uploads", ""}},
                                           .action = "listed",
                                           .root = "ListMultipartUploadsResult"};
        err = s3_call(store, &request, &response);
        if (err == Q_OK) {
            abort_page(store, response.xml);
            has_more = advance_markers(response.xml, key, id);
        }
    }
    /* A backup must not fail for lack of this permission; a lifecycle rule can do the same work. */
    const bool is_optional =
        s3_response_is_unimplemented(&response) || s3_response_has_code(&response, "AccessDenied");
    s3_response_deinit(&response);
    return is_optional ? Q_OK : err;
}
