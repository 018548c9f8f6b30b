/* Fuzz: reports of known members. Whatever is read is written again as the same bytes, and one
 * report never proves that a listed node is empty. */
#include "base/check.h"
#include "core/cluster/boot/empty_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct cluster_list list = {.addresses = {{"a:1"}, {"b:1"}}, .count = 2};
    struct members_report report;
    struct known_members known;
    if (!members_report_read(bytes_of(data, size), &report, &known)) {
        return 0;
    }
    uint8_t back[MEMBERS_REPORT_SIZE_MAX];
    struct writer w = writer_of(back, sizeof back);
    members_report_write(&w, &report, &known);
    Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), bytes_of(data, size)));
    struct empty_check check;
    empty_check_init(&check, &list.addresses[0], &list, 0, 0);
    empty_check_receive(&check, 0, &report, &known);
    const bool passes = empty_check_tick(&check, EMPTY_CHECK_QUIET_MS);
    Q_CHECK(!passes);
    return 0;
}
