#include "sim/dialect/drivers/manager.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "compat/replicas/front/manager/lookups.h"
#include "front/http/session.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/sockets.h"

#include <stdio.h>

#define SUPERVISE_EVERY_MS 20
#define REPAIR_EVERY_MS    250
#define START_WITHIN_MS    30000
#define RESTART_WAIT_MS    2000
/* The manager polls large JSON pages every few ms. Stretching such waits keeps a run cheap. */
#define SHORT_SLEEP_MS     10
#define SHORT_SLEEP_FACTOR 25
#define FILES_MAX          (NODES_MAX + 2)
#define REPLY_ITEMS_MAX    64
#define GATHER_MS          20 /* Long enough for the few clients' reads to meet sometimes. */

struct manager_file {
    char name[32]; /* Empty = unused. */
    struct buf text;
};

struct gathering {
    struct replicas_batch batch;
    bool is_over;
    size_t users; /* The last one frees it. */
};

struct manager {
    struct replicas replicas;
    struct replicas_dialect dialect;
    struct env clock;
    size_t task_count;
    bool is_restarting;
    struct gathering *gathering; /* The batch that further reads may join, or NULL. */
    uint32_t blocked;            /* Hosts that fail to start. */
    bool is_locked[REPLICAS_LOCKS];
    struct manager_file files[FILES_MAX];
};

struct resp_transport {
    struct testbed_socket *socket;
    size_t taken; /* Bytes of the socket's input that earlier replies had. */
    struct resp_reply_item items[REPLY_ITEMS_MAX];
};

struct manager_request {
    struct http_task task;
    struct http_session *http; /* NULL = the client has gone. */
    struct replicas_request request;
};

/* ---- struct replicas_env; each context is the testbed ---- */

static node_id host_of(size_t place)
{
    return (node_id)place + 1;
}

static uint64_t monotonic_ms(void *context)
{
    return testbed_now(context);
}

static void sleep_ms(void *context, uint32_t time_ms)
{
    testbed_sleep(context, time_ms <= SHORT_SLEEP_MS ? SHORT_SLEEP_FACTOR * time_ms : time_ms);
}

static void lock(void *context, size_t which)
{
    struct testbed *bed = context;
    while (bed->manager->is_locked[which]) {
        testbed_sleep(bed, 5);
    }
    bed->manager->is_locked[which] = true;
}

static void unlock(void *context, size_t which)
{
    ((struct testbed *)context)->manager->is_locked[which] = false;
}

static bool node_has_file(void *context, size_t place, const char *name)
{
    const struct disk *disk = ((struct testbed *)context)->hosts[host_of(place)].storage.disk;
    return disk != NULL && (strcmp(name, ".") == 0 || disk_has_file(disk, name));
}

static struct manager_file *find_file(const struct testbed *bed, const char *name)
{
    for (size_t i = 0; i < FILES_MAX; i++) {
        if (strcmp(bed->manager->files[i].name, name) == 0) {
            return &bed->manager->files[i];
        }
    }
    return NULL;
}

static bool read_file(void *context, const char *name, struct buf *out)
{
    const struct manager_file *file = find_file(context, name);
    if (file != NULL && out != NULL) {
        buf_append(out, buf_bytes(&file->text));
    }
    return file != NULL;
}

static void remove_file(void *context, const char *name)
{
    struct manager_file *file = find_file(context, name);
    if (file != NULL) {
        buf_deinit(&file->text);
        *file = (struct manager_file){0};
    }
}

static bool write_file(void *context, const char *name, const char *text)
{
    if (((struct testbed *)context)->manager->replicas.is_stopping) {
        return false; /* The process counts as killed. */
    }
    remove_file(context, name);
    struct manager_file *file = find_file(context, "");
    Q_CHECK(file != NULL);
    (void)snprintf(file->name, sizeof file->name, "%s", name);
    buf_append_text(&file->text, text);
    return true;
}

static bool start(void *context, size_t place, struct replicas_launch launch)
{
    struct testbed *bed = context;
    struct testbed_host *host = &bed->hosts[host_of(place)];
    if (((bed->round.held_down | bed->manager->blocked) & host_bit(host_of(place))) != 0) {
        return false;
    }
    host->is_installed = true;
    host->awaits_invite = launch.awaits_invite;
    host->contacts = launch.contacts << 1;
    host->is_founder = launch.contacts == 0 && !launch.awaits_invite;
    host->listed = host->is_founder ? host_bit(bed->founder_count + 1) - host_bit(1) : 0;
    hosts_start(bed, host_of(place));
    return true;
}

static void kill_host(void *context, size_t place)
{
    struct testbed *bed = context;
    bed->round.impaired |= host_bit(host_of(place));
    hosts_crash(bed, host_of(place), false);
}

static bool reap(void *context, size_t place, bool is_expected)
{
    (void)is_expected;
    return testnet_node(&((struct testbed *)context)->testnet, host_of(place)) == NULL;
}

static uint64_t plan_restart(void *context, size_t place)
{
    (void)place;
    return testbed_now(context) + 100;
}

static bool send_commands(void *context,
                          struct replicas_connection *connection,
                          struct bytes commands)
{
    struct resp_transport *transport = connection->transport;
    buf_clear(&transport->socket->in);
    transport->taken = 0;
    buf_append(&transport->socket->out, commands);
    struct buf text = {0};
    struct resp_reply_item item;
    for (size_t at = 0; at < commands.size && resp_reply_item(commands, &at, &item) == Q_OK;) {
        buf_append_text(&text, item.type == RESP_TYPE_ARRAY ? ";" : " ");
        buf_append(&text, item.type == RESP_TYPE_ARRAY ? bytes_of(NULL, 0) : item.bytes);
    }
    testbed_trace(context, "manager to %u%.*s", transport->socket->place, (int)buf_size(&text),
                  (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
    return true;
}

static struct bytes unread_of(const struct resp_transport *transport)
{
    const struct bytes all = buf_bytes(&transport->socket->in);
    return all.size > 0 ? bytes_of(all.data + transport->taken, all.size - transport->taken) : all;
}

static bool receive_reply(void *context, struct replicas_connection *connection)
{
    struct resp_transport *transport = connection->transport;
    const uint64_t until_ms = testbed_now(context) + REPLICAS_ASK_MS;
    struct resp_reply_scanner scanner = {0};
    int err =
        unread_of(transport).size > 0 ? resp_reply_scan(&scanner, unread_of(transport)) : Q_EAGAIN;
    while (err == Q_EAGAIN && sockets_await(context, transport->socket, until_ms)) {
        err = resp_reply_scan(&scanner, unread_of(transport));
    }
    Q_CHECK(scanner.item_count <= REPLY_ITEMS_MAX);
    for (size_t i = 0; i < scanner.item_count && err == Q_OK; i++) {
        err = resp_reply_item(buf_bytes(&transport->socket->in), &transport->taken,
                              &transport->items[i]);
    }
    const struct bytes reply =
        err == Q_OK ? transport->items[scanner.item_count > 1].bytes : bytes_of_text("no reply");
    testbed_trace(context, "manager from %u: %.*s", transport->socket->place, (int)reply.size,
                  reply.size > 0 ? (const char *)reply.data : "");
    connection->items = transport->items;
    connection->item_count = scanner.item_count;
    return err == Q_OK;
}

static void disconnect(void *context, void *transport)
{
    (void)context;
    sockets_close(((struct resp_transport *)transport)->socket);
    heap_free(transport);
}

static void *connect_to(void *context, size_t place)
{
    struct testbed_socket *socket = sockets_open(context, host_of(place), SESSION_RESP);
    if (socket == NULL) {
        return NULL;
    }
    struct resp_transport *transport = heap_alloc(sizeof *transport);
    transport->socket = socket;
    const char number = '0' + REPLICAS_KEYSPACE_NUMBER;
    const struct bytes select[] = {bytes_of_text("SELECT"), bytes_of(&number, 1)};
    struct replicas_connection connection = {.transport = transport};
    struct buf command = {0};
    replicas_print_command(&command, select, 2);
    const bool is_answered = replicas_exchange(&((struct testbed *)context)->manager->replicas,
                                               &connection, buf_bytes(&command));
    buf_deinit(&command);
    if (!is_answered || transport->items[0].type == RESP_TYPE_ERROR) {
        disconnect(context, transport);
        return NULL;
    }
    return transport;
}

static int send_http(void *context,
                     size_t place,
                     const struct replicas_http_call *call,
                     struct buf *out_body)
{
    struct http_trip trip = {.method = call->method, .timeout_ms = call->timeout_ms};
    buf_append_text(&trip.path, call->path);
    buf_append_text(&trip.headers,
                    call->body[0] != '\0' ? "Content-Type: application/json\r\n" : "");
    buf_append_text(&trip.body, call->body);
    const int status = http_trip_send(context, host_of(place), &trip);
    buf_append(out_body, buf_bytes(&trip.answer));
    http_trip_deinit(&trip);
    return status > 0 ? status : 0;
}

/* ---- tasks in place of the server's threads ---- */

/* Tries the read in a batch, as the server does. Returns whether it is answered. */
static bool read_in_batch(struct testbed *bed,
                          const struct replicas_request *request,
                          struct replicas_answer *answer)
{
    struct manager *manager = bed->manager;
    if (manager->gathering == NULL || manager->gathering->batch.count == REPLICAS_BATCH_MAX) {
        manager->gathering = heap_alloc(sizeof *manager->gathering);
    }
    struct gathering *gathering = manager->gathering;
    const size_t index = gathering->batch.count++;
    gathering->batch.reads[index] =
        (struct replicas_batched_read){.request = request, .answer = answer};
    gathering->users++;
    if (index == 0) {
        testbed_sleep(bed, prng_below(&bed->prng, GATHER_MS));
        manager->gathering = NULL;
        replicas_read_batch(&manager->replicas, &gathering->batch);
        gathering->is_over = true;
    }
    while (!gathering->is_over) {
        testbed_sleep(bed, 5);
    }
    const bool is_done = gathering->batch.reads[index].is_done;
    if (--gathering->users == 0) {
        heap_free(gathering);
    }
    return is_done;
}

static void run_request(struct testbed *bed, void *argument)
{
    struct manager_request *request = argument;
    struct replicas_answer answer = {0};
    while (bed->manager->is_restarting) {
        testbed_sleep(bed, SUPERVISE_EVERY_MS);
    }
    bed->manager->task_count++;
    if (request->request.verb != REPLICAS_READ || !read_in_batch(bed, &request->request, &answer)) {
        replicas_carry_out(&bed->manager->replicas, &request->request, &answer);
    }
    if (request->http != NULL) {
        http_task_ended(request->http);
        replicas_answer(request->http, &request->request, &answer);
    }
    replicas_request_deinit(&request->request);
    replicas_answer_deinit(&answer);
    heap_free(request);
    bed->manager->task_count--;
}

static void abandon(struct http_task *task)
{
    LIST_ITEM(task, struct manager_request, task)->http = NULL;
}

static void carry_out(void *context,
                      struct http_session *http,
                      const struct replicas_request *wanted)
{
    struct testbed *bed = context;
    struct manager_request *request = heap_alloc(sizeof *request);
    *request = (struct manager_request){.task.abandon = abandon, .http = http, .request = *wanted};
    http_await(http, &request->task);
    testbed_spawn(bed, run_request, request);
}

static void supervise(struct testbed *bed, void *argument)
{
    struct manager *manager = argument;
    while (!manager->replicas.is_stopping) {
        replicas_look_after(&manager->replicas);
        testbed_sleep(bed, SUPERVISE_EVERY_MS);
    }
    manager->task_count--;
}

static void repair(struct testbed *bed, void *argument)
{
    struct manager *manager = argument;
    while (!manager->replicas.is_stopping) {
        if (replicas_needs_repair(&manager->replicas)) {
            replicas_repair(&manager->replicas);
        }
        testbed_sleep(bed, REPAIR_EVERY_MS);
    }
    manager->task_count--;
}

/* Starts the manager's process. Returns true when its cluster is complete, or false at
 * `until_ms`. */
static bool start_process(struct testbed *bed, uint64_t until_ms)
{
    struct manager *manager = bed->manager;
    struct replicas *replicas = &manager->replicas;
    *replicas = (struct replicas){0};
    replicas->env = (struct replicas_env){.context = bed,
                                          .monotonic_ms = monotonic_ms,
                                          .sleep = sleep_ms,
                                          .lock = lock,
                                          .unlock = unlock,
                                          .node_has_file = node_has_file,
                                          .read_file = read_file,
                                          .write_file = write_file,
                                          .remove_file = remove_file,
                                          .start = start,
                                          .kill = kill_host,
                                          .reap = reap,
                                          .plan_restart = plan_restart,
                                          .connect = connect_to,
                                          .send = send_commands,
                                          .receive = receive_reply,
                                          .disconnect = disconnect,
                                          .http = send_http};
    replicas->shard_count = bed->layout;
    replicas_find_members(replicas, bed->founder_count);
    for (size_t i = 0; i < replicas->count; i++) {
        (void)snprintf(replicas->nodes[i].peer, sizeof replicas->nodes[i].peer, "10.0.0.%u:%d",
                       host_of(i), TESTBED_PEER_PORT);
    }
    manager->task_count = 2;
    testbed_spawn(bed, supervise, manager);
    bool is_complete = false;
    while (!is_complete && !testbed_has_failed(bed) && testbed_now(bed) < until_ms) {
        testbed_sleep(bed, REPAIR_EVERY_MS);
        is_complete = replicas_open(replicas) == REPLICAS_COMPLETE;
    }
    testbed_spawn(bed, repair, manager);
    return is_complete;
}

static void end_process(struct testbed *bed)
{
    replicas_stop(&bed->manager->replicas);
    while (bed->manager->task_count > 0) {
        testbed_sleep(bed, SUPERVISE_EVERY_MS);
    }
    up_to_date_deinit(&bed->manager->replicas);
}

void manager_start(struct testbed *bed)
{
    struct manager *manager = heap_alloc(sizeof *manager);
    bed->manager = manager;
    bed->manager_http = &manager->dialect.http;
    front_init(&bed->hosts[TESTBED_MANAGER].front);
    bed->hosts[TESTBED_MANAGER].front.env = &manager->clock;
    manager->clock = (struct env){.context = bed, .monotonic_ms = monotonic_ms};
    manager->dialect = (struct replicas_dialect){
        .token = REPLICAS_TOKEN_DEFAULT, .context = bed, .carry_out = carry_out};
    replicas_dialect_init(&manager->dialect);
    if (!start_process(bed, START_WITHIN_MS)) {
        violation_report(&bed->violation, "liveness", "the manager's cluster does not form");
    }
}

void manager_restart(struct testbed *bed, uint32_t blocked)
{
    struct manager *manager = bed->manager;
    testbed_trace(bed, "the manager restarts");
    manager->is_restarting = true;
    manager->blocked = blocked;
    for (size_t i = 0; i < manager->replicas.count; i++) {
        kill_host(bed, i);
    }
    end_process(bed);
    (void)start_process(bed, testbed_now(bed) + RESTART_WAIT_MS); /* It serves without some. */
    manager->is_restarting = false;
}

void manager_unblock(struct testbed *bed)
{
    bed->manager->blocked = 0;
}

uint32_t manager_hosts_since(const struct testbed *bed, uint64_t since_ms)
{
    const struct replicas *replicas = &bed->manager->replicas;
    uint32_t hosts = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        const struct replicas_node *node = &replicas->nodes[i];
        if (node->is_running && !node->is_failed && !node->is_empty &&
            node->started_at_ms < since_ms && hosts_map(bed, host_of(i)) != NULL) {
            hosts |= host_bit(host_of(i));
        }
    }
    return hosts;
}

void manager_stop(struct testbed *bed)
{
    end_process(bed);
    sockets_reset(bed, TESTBED_MANAGER);
    for (size_t i = 0; i < FILES_MAX; i++) {
        buf_deinit(&bed->manager->files[i].text);
    }
    heap_free(bed->manager);
    bed->manager = NULL;
}
