/* Summarizes a logged request as a short command line, and lists the keys whose data that line
 * shows.
 *
 * Only writes to named keys show their arguments. Any other operation shows its name alone, because
 * it may hold passwords, scripts, messages or the rows of any key.
 */
#ifndef Q_DB_REQUEST_SUMMARY_H
#define Q_DB_REQUEST_SUMMARY_H

#include "db/keys/key_spec.h"

#define SUMMARY_TEXT_MAX      120
#define SUMMARY_KEYS_SIZE_MAX 384

struct request_summary {
    size_t text_size;
    size_t keys_size;
    bool is_cut; /* The text is incomplete. */
    /* The keys did not fit, or a pattern names them. So the text may concern any key. */
    bool has_more_keys;
    uint8_t text[SUMMARY_TEXT_MAX];
    uint8_t keys[SUMMARY_KEYS_SIZE_MAX]; /* Each key is preceded by its u32 size. */
};

/* Cannot fail: a large or malformed request shows at most its name. */
void request_summarize(struct bytes encoded, struct request_summary *out_summary);
/* Returns whether `holds` is true for each stored key. */
bool request_summary_all_keys(const struct request_summary *summary,
                              key_visit_fn holds,
                              void *context);

#endif
