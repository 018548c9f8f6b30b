#include "server/recover/zone.h"

#include "base/min_max.h"
#include "base/os/binary_text.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/member_addresses.h"

#include <poll.h>

#define RECOVERY_PATH "/v1/cluster/recovery"
#define PAUSE_MS      50
#define TELL_EVERY_MS 4000
/* A report needs no other node, so a host that takes longer is probably gone. */
#define REPORT_TIMEOUT_MS 3000

/* The survivors change their cluster id, so requests name none. */
static struct cluster_client client_of(const struct cluster_client *client, const char *address)
{
    struct cluster_client bound = cluster_client_at(client, address);
    bound.locator = NULL;
    return bound;
}

/* Whether asking again would not help. */
static bool is_refusal(int status)
{
    return status >= 400 && status < 500;
}

static void report_refusal(const struct cluster_client *client,
                           node_id id,
                           int status,
                           const json_t *answer)
{
    (void)cluster_error_of(client, status, answer); /* The caller has its own exit code. */
    cluster_error(client, "node %u at %s has refused the request", id, client->http);
}

static void add_contact(struct zone_failover *failover, const json_t *node)
{
    if (member_address(node) != NULL) {
        failover_add_contact(failover, (node_id)cluster_number(node, "number"),
                             member_address(node));
    }
}

/* Makes the members contacts. The client's own node comes first, because its report tells which of
 * them are in the lost zone. Prints nothing if `errors` is NULL. */
static bool find_contacts(const struct cluster_client *client,
                          struct zone_failover *failover,
                          FILE *errors)
{
    json_t *status = cluster_fetch_members(client, errors);
    const json_t *nodes = json_object_get(status, "nodes");
    add_contact(failover, cluster_node(status, cluster_number(status, "self")));
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        add_contact(failover, json_array_get(nodes, i));
    }
    const bool is_answered = status != NULL;
    json_decref(status);
    return is_answered;
}

static void take_report(struct zone_failover *failover, const json_t *answer, const char *address)
{
    const json_t *report = json_object_get(answer, "report");
    const struct bytes text = bytes_of(json_string_value(report), json_string_length(report));
    uint8_t *decoded = heap_alloc_raw(text.size + 1);
    size_t size = 0;
    if (base64_decode(text, decoded, &size)) {
        /* A node with a malformed report counts as silent. */
        (void)failover_add_report(failover, bytes_of(decoded, size), address);
    }
    heap_free(decoded);
}

/* Returns false after printing a refusal. A report may add contacts. */
static bool collect_reports(const struct cluster_client *client, struct zone_failover *failover)
{
    bool goes_on = true;
    for (size_t i = 0; i < failover->contact_count && goes_on; i++) {
        const struct failover_survivor contact = failover->contacts[i];
        if (node_set_has(&failover->lost, contact.id)) {
            continue;
        }
        struct cluster_client asker = client_of(client, contact.http.text);
        asker.timeout_ms = (int)min_u64((uint64_t)client->timeout_ms, REPORT_TIMEOUT_MS);
        json_t *answer = NULL;
        const int status = cluster_ask(&asker, "GET", RECOVERY_PATH, NULL, &answer);
        if (status == 200) {
            take_report(failover, answer, contact.http.text);
        } else if (is_refusal(status)) {
            report_refusal(&asker, contact.id, status, answer);
            goes_on = false;
        }
        json_decref(answer);
    }
    return goes_on;
}

static const char *address_of(const struct zone_failover *failover, node_id id)
{
    for (size_t i = 0; i < failover->contact_count; i++) {
        if (failover->contacts[i].id == id) {
            return failover->contacts[i].http.text;
        }
    }
    return "";
}

/* Returns false after printing a refusal. After a lost answer, the next reports show whether the
 * order has arrived. */
static bool send_order(const struct cluster_client *client, const struct zone_failover *failover)
{
    struct buf text = {0};
    base64_append(&text, buf_bytes(&failover->order));
    int status = 200;
    for (size_t i = 0; i < failover->recipient_count && status == 200; i++) {
        const node_id id = failover->recipients[i];
        const struct cluster_client sender = client_of(client, address_of(failover, id));
        json_t *answer = NULL;
        status = cluster_ask(
            &sender, "POST", RECOVERY_PATH,
            json_pack("{s:s%}", "order", (const char *)buf_bytes(&text).data, buf_size(&text)),
            &answer);
        if (is_refusal(status)) {
            report_refusal(&sender, id, status, answer);
            cluster_error(client, "repeat the command; --cancel lets stopped nodes go on instead");
        }
        json_decref(answer);
    }
    buf_deinit(&text);
    return !is_refusal(status);
}

static void report_progress(const struct cluster_client *client,
                            const struct zone_failover *failover)
{
    if (failover->phase == FAILOVER_STOPPING) {
        cluster_error(client, "stopping and surveying the surviving nodes (%zu)",
                      failover->contact_count);
    } else if (failover->phase == FAILOVER_APPLYING) {
        recover_zone_print_still_accepted(failover, client->errors);
        cluster_error(client, "%s plan %016llx",
                      failover->was_planned ? "an earlier run has begun" : "applying",
                      (unsigned long long)failover->plan.hash);
    }
}

static void report_waiting(const struct cluster_client *client,
                           const struct zone_failover *failover)
{
    if (failover->awaited == NODE_NONE) {
        cluster_error(client, "waiting to see which nodes still run");
    } else {
        cluster_error(client, "waiting for node %u at %s", failover->awaited,
                      address_of(failover, failover->awaited));
    }
}

/* Returns DONE, or REFUSED; `text` is empty if the reason has been printed. */
static enum failover_step run_rounds(const struct cluster_client *client,
                                     struct zone_failover *failover)
{
    uint64_t tell_at_ms = clock_monotonic_ms() + TELL_EVERY_MS;
    while (collect_reports(client, failover)) {
        const enum failover_phase before = failover->phase;
        const enum failover_step step = failover_decide(failover, clock_monotonic_ms());
        if (failover->phase != before) {
            report_progress(client, failover);
            tell_at_ms = clock_monotonic_ms() + TELL_EVERY_MS;
        } else if (clock_monotonic_ms() >= tell_at_ms) {
            report_waiting(client, failover);
            tell_at_ms = clock_monotonic_ms() + TELL_EVERY_MS;
        }
        if (step == FAILOVER_DONE || step == FAILOVER_REFUSED) {
            return step;
        }
        if (step == FAILOVER_SEND && !send_order(client, failover)) {
            break;
        }
        (void)poll(NULL, 0, PAUSE_MS);
        if (failover->phase == FAILOVER_CHOOSING) {
            /* Nodes that have just started learn more addresses. The known ones remain. */
            (void)find_contacts(client, failover, NULL);
        }
    }
    failover->text[0] = '\0';
    return FAILOVER_REFUSED;
}

/* A keyspace or node that has been removed since counts as ready. */
static bool await_ready(const struct cluster_client *client,
                        const char *address,
                        const char *keyspace,
                        uint64_t until_ms)
{
    const struct cluster_client asker = client_of(client, address);
    char path[16 + CLUSTER_NAME_SIZE_MAX];
    (void)snprintf(path, sizeof path, "/readyz/%s", keyspace);
    for (;;) {
        json_t *answer = NULL;
        const int status = cluster_ask(&asker, "GET", path, NULL, &answer);
        const bool is_ready = status == 200 || is_refusal(status);
        const bool is_late = !is_ready && clock_monotonic_ms() >= until_ms;
        if (is_late) {
            (void)cluster_error_of(&asker, status, answer); /* The caller has its own exit code. */
            cluster_error(client, "the zone is recovered, but %s does not serve keyspace %s yet",
                          address, keyspace);
        }
        json_decref(answer);
        if (is_ready || is_late) {
            return is_ready;
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
}

static bool await_service(const struct cluster_client *client, const struct zone_failover *failover)
{
    const struct cluster_map *map = failover->plan.map;
    const uint64_t until_ms = clock_monotonic_ms() + FAILOVER_RESTART_MS;
    for (size_t i = 0; i < failover->contact_count; i++) {
        for (size_t k = 0; k < map->keyspace_count; k++) {
            if (!await_ready(client, failover->contacts[i].http.text, map->keyspaces[k].name.text,
                             until_ms)) {
                return false;
            }
        }
    }
    return true;
}

static void print_outcome(const struct cluster_client *client,
                          const struct zone_failover *failover,
                          bool is_done)
{
    const bool is_json = client->output == CLI_JSON;
    if (failover->options.cancels && is_done) {
        (void)fprintf(client->out,
                      is_json ? "{\"released\": %zu}\n"
                              : "stopped nodes that take part in their cluster again: %zu\n",
                      failover->released_count);
    } else if ((is_done || failover->is_at_risk) && is_json) {
        recover_zone_print_json(failover, is_done, client->out);
    } else if (is_done || failover->is_at_risk) {
        recover_zone_print_text(failover, is_done, client->out);
    }
}

enum cli_exit recover_zone_run(const struct cluster_client *client,
                               const struct failover_options *options)
{
    struct zone_failover *failover = failover_new(options);
    const bool is_done = find_contacts(client, failover, client->errors) &&
                         run_rounds(client, failover) == FAILOVER_DONE;
    const bool is_served = is_done && (options->cancels || await_service(client, failover));
    print_outcome(client, failover, is_done);
    if (!is_done && failover->text[0] != '\0') {
        cluster_error(client, "refused: %s", failover->text);
    }
    failover_free(failover);
    return is_served ? CLI_OK : CLI_ERROR;
}
