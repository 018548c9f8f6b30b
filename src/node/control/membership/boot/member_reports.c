#include "node/control/membership/boot/member_reports.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/control/membership/boot/founding_file.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"

/* Limit per round of hellos. More questions would evict each other's temporary links before these
 * have connected. */
#define UNLISTED_QUESTIONS_MAX 4

static void write_as_member(const struct node_context *ctx,
                            struct members_report report,
                            struct writer *w)
{
    const struct cluster_map *map = ctx->view.map;
    struct known_members known = {.maps = {{ctx->identity.cluster_id, ctx->identity.map.version}},
                                  .map_count = 1};
    if (ctx->booted) {
        known.maps[0].version = map->version;
        for (size_t i = 0; i < map->node_count; i++) {
            /* A member and its replacement have the same address. */
            (void)known_members_add_address(&known, &map->nodes[i].peer);
        }
    } else if (ctx->identity.map.version > 0) {
        known.addresses = ctx->identity.map.list;
    }
    /* The address is new if the node has moved. */
    (void)known_members_add_address(&known, &report.sender);
    report.kind = MEMBERS_OF_MEMBER;
    members_report_write(w, &report, &known);
}

/* `kind` applies only to a node without a cluster. */
static void send_report(struct control *control,
                        const struct cluster_address *to,
                        enum members_report_kind kind,
                        uint64_t round)
{
    const struct node_context *ctx = control->ctx;
    const struct members_report report = {.kind = kind,
                                          .nonce = ctx->identity.nonce,
                                          .round = round,
                                          .sender = membership_own_address(ctx)};
    uint8_t memory[MEMBERS_REPORT_SIZE_MAX];
    struct writer w = writer_of(memory, sizeof memory);
    if (ctx->identity.cluster_id != 0) {
        write_as_member(ctx, report, &w);
    } else {
        members_report_write(&w, &report, &control->membership->empty_check->known);
    }
    Q_CHECK(!w.failed);
    boot_driver_send(control, to, bytes_of(memory, writer_size(&w)));
}

void member_reports_start(struct control *control)
{
    const struct node_context *ctx = control->ctx;
    struct membership *membership = control->membership;
    if (!ctx->options.founds_anew || ctx->identity.cluster_id != 0) {
        return;
    }
    const struct cluster_address self = membership_own_address(ctx);
    membership->empty_check = heap_alloc(sizeof *membership->empty_check);
    empty_check_init(membership->empty_check, &self, &membership->boot.config.list,
                     ctx->identity.nonce ^ ctx->identity.incarnation, ctx->now_ms);
}

void member_reports_send(struct control *control, const struct cluster_address *to, bool asks)
{
    if (!control->ctx->options.founds_anew) {
        return;
    }
    if (asks && control->ctx->identity.cluster_id == 0) {
        send_report(control, to, MEMBERS_QUESTION, control->membership->empty_check->round);
    } else {
        send_report(control, to, MEMBERS_EMPTY, 0);
    }
}

void member_reports_ask_unlisted(struct control *control)
{
    struct empty_check *check = control->membership->empty_check;
    const struct cluster_address *addresses[UNLISTED_QUESTIONS_MAX];
    const size_t count =
        check != NULL ? empty_check_next_unlisted(check, addresses, UNLISTED_QUESTIONS_MAX) : 0;
    for (size_t i = 0; i < count; i++) {
        member_reports_send(control, addresses[i], true);
    }
}

bool member_reports_receive(struct control *control, struct bytes body)
{
    struct members_report report;
    struct known_members known;
    if (!control->ctx->options.founds_anew || !members_report_read(body, &report, &known)) {
        return false;
    }
    if (control->ctx->identity.cluster_id == 0) {
        empty_check_receive(control->membership->empty_check, control->ctx->now_ms, &report,
                            &known);
        member_reports_store(control);
    }
    if (report.kind == MEMBERS_QUESTION && control->ctx->failure == Q_OK) {
        send_report(control, &report.sender, MEMBERS_EMPTY, report.round);
    }
    return true;
}

void member_reports_store(struct control *control)
{
    struct empty_check *check = control->membership->empty_check;
    if (check == NULL || !check->is_unstored || !boot_knows_existing(&control->membership->boot)) {
        return;
    }
    check->is_unstored = false;
    const int err = founding_file_store_members(control->ctx->files, &check->known);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the file " KNOWN_MEMBERS_PATH " failed");
    }
}
