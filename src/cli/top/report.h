/* The views of `quorate top` that merge one JSON page of each node: keys, slow commands and users.
 */
#ifndef Q_CLI_TOP_REPORT_H
#define Q_CLI_TOP_REPORT_H

#include "cli/top/picture.h"

enum top_view { TOP_VIEW_NODES, TOP_VIEW_KEYS, TOP_VIEW_SLOW, TOP_VIEW_USERS };

/* Returns the HTTP path that each node is asked for in this view. */
const char *top_view_path(enum top_view view);

/* Returns an empty report with the lists of the view's page and `errors`. The caller owns it. */
json_t *top_report_new(enum top_view view);
/* Merges a node's page, which is JSON text, or records `error` if that is not empty. */
void top_report_add(json_t *report, uint32_t node, struct bytes page, const char *error);
/* Whether a node is still searching for its largest keys. */
bool top_report_is_partial(const json_t *report);
void top_report_draw(const json_t *report, const struct top_frame *frame, struct buf *out);
/* One line for each row, with tabs. */
void top_report_plain(const json_t *report, struct buf *out);

#endif
