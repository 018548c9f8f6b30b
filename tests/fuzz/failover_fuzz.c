/* Fuzz: the orders, reports and rejoin notices of `quorate recover zone`. What is accepted must
 * encode again. */
#include "base/check.h"
#include "node/control/disaster/rejoin_notice.h"
#include "node/offline/failover/order_plan.h"
#include "node/offline/failover/report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_order(struct bytes in)
{
    static struct failover_order order;
    static struct order_plan made;
    if (!failover_order_read(in, &order)) {
        return;
    }
    struct buf back = {0};
    failover_order_write(&order, &back);
    Q_CHECK(bytes_equal(buf_bytes(&back), in));
    buf_deinit(&back);
    char error[400];
    (void)order_plan_make(&made, &order, error, sizeof error); /* It must only not crash. */
    order_plan_deinit(&made);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes in = bytes_of(data, size);
    try_order(in);
    struct failover_report report;
    if (failover_report_read(in, &report)) {
        struct buf back = {0};
        failover_report_write(&report, &back);
        Q_CHECK(buf_size(&back) == size);
        buf_deinit(&back);
    }
    struct rejoin_notice notice;
    struct reader r = reader_of(in);
    rejoin_notice_read(&r, &notice);
    if (!r.failed) {
        uint8_t back[REJOIN_NOTICE_SIZE_MAX];
        struct writer w = writer_of(back, sizeof back);
        rejoin_notice_write(&w, &notice);
        Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), in));
    }
    return 0;
}
