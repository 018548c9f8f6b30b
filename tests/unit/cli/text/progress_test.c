/* cli/text/progress on a stream that is no terminal. The clock is turned by moving the start. */
#include "cli/text/progress.h"
#include "harness/test.h"

#include <stdlib.h>
#include <string.h>

#define MEBIBYTE ((uint64_t)1024 * 1024)

static void let_pass(struct progress *progress, uint64_t ms)
{
    progress->began_ms -= ms;
    progress->told_ms -= ms;
}

/* Reports twice in a row, after one period. The caller owns the result. */
static char *output_of(void (*begin)(struct progress *, FILE *, const char *))
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    struct progress progress;
    begin(&progress, out, "backup");
    let_pass(&progress, PROGRESS_LOG_MS);
    progress_update(&progress, 0.25, 100 * MEBIBYTE);
    progress.told_ms += PROGRESS_LOG_MS; /* However long this test is held up. */
    progress_update(&progress, 0.5, 200 * MEBIBYTE);
    progress_end(&progress);
    REQUIRE(fclose(out) == 0);
    return text;
}

TEST(a_log_gets_one_plain_line_for_each_period)
{
    static const char START[] = "backup:  25 %, 100.0 MiB, ";
    char *text = output_of(progress_begin_logged);
    EXPECT(strncmp(text, START, strlen(START)) == 0 && strstr(text, " MiB/s, ") != NULL);
    EXPECT(strstr(text, " left\n") == text + strlen(text) - strlen(" left\n"));
    EXPECT(strpbrk(text, "\r\033") == NULL);
    free(text);
}

TEST(progress_for_terminals_leaves_a_log_empty)
{
    char *text = output_of(progress_begin);
    EXPECT(text[0] == '\0');
    free(text);
}
