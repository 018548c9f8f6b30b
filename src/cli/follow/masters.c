#include "cli/follow/masters.h"

#include "base/err.h"

#include <stdio.h>
#include <stdlib.h>

/* The reply timeout when other servers are known, so that a dead one does not delay the search for
 * long. */
#define ANSWER_MS 5000

static uint64_t number_of(struct bytes text)
{
    int64_t number = 0;
    return bytes_to_int64(text, &number) && number > 0 ? (uint64_t)number : 0;
}

/* Returns the server's index in `known`, or KNOWN_MAX if there is no room. */
static size_t add_known_server(struct masters *masters, const char *address)
{
    size_t place = 0;
    while (place < masters->known_count && strcmp(masters->known[place], address) != 0) {
        place++;
    }
    if (place == masters->known_count && place < KNOWN_MAX) {
        bytes_to_text(bytes_of_text(address), masters->known[masters->known_count++],
                      IMPORT_NAME_SIZE);
    }
    return place;
}

static void format_address(struct bytes host, struct bytes port, char out[IMPORT_NAME_SIZE])
{
    const bool is_ipv6 = host.size > 0 && memchr(host.data, ':', host.size) != NULL;
    (void)snprintf(out, IMPORT_NAME_SIZE, is_ipv6 ? "[%.*s]:%llu" : "%.*s:%llu", (int)host.size,
                   (const char *)host.data, (unsigned long long)number_of(port));
}

static void disconnect(struct master *master)
{
    redis_free(master->redis);
    master->redis = NULL;
}

void masters_close(struct masters *masters)
{
    for (size_t i = 0; i < masters->count; i++) {
        disconnect(&masters->items[i]);
    }
    masters->count = 0;
}

int masters_ask(struct masters *masters, struct master *master, const char *line)
{
    const bool is_hurried = masters->known_count > 1 && masters->options->timeout_ms > ANSWER_MS;
    const int timeout_ms = is_hurried ? ANSWER_MS : masters->options->timeout_ms;
    if (master->redis == NULL) {
        struct import_redis_options options = *masters->options;
        options.address = master->address;
        options.timeout_ms = timeout_ms;
        master->redis = redis_connect(&options, masters->error);
        if (master->redis == NULL) {
            return Q_EUNAVAILABLE;
        }
    }
    char name[16];
    bytes_to_text(bytes_of(line, strcspn(line, " ")), name, sizeof name);
    master->redis->options.timeout_ms = timeout_ms;
    int result = redis_try(master->redis, line);
    if (result == Q_OK && redis_reply(master->redis)->type == RESP_TYPE_ERROR) {
        result = redis_fail(master->redis, Q_OK, name);
    }
    if (result == Q_OK) {
        return Q_OK;
    }
    memcpy(masters->error, master->redis->source.error, IMPORT_ERROR_SIZE);
    if (result != Q_EINVAL) {
        disconnect(master);
    }
    return result == Q_EINVAL ? Q_EINVAL : Q_EUNAVAILABLE;
}

/* *out_text is borrowed until the next command. */
static int ask_text(struct masters *masters,
                    struct master *master,
                    const char *line,
                    struct bytes *out_text)
{
    if (masters_ask(masters, master, line) != Q_OK) {
        return Q_EUNAVAILABLE;
    }
    *out_text = redis_reply(master->redis)->bytes;
    return Q_OK;
}

bool master_has_history(const struct master *master, const char *id, uint64_t offset)
{
    return (strcmp(id, master->id) == 0 && offset <= master->offset) ||
           (strcmp(id, master->former_id) == 0 && offset <= master->former_offset);
}

/* ---- INFO replication ---- */

/* Lines such as "slave0:ip=10.0.0.8,port=6379,state=online". An importer has port 0. */
bool masters_next_replica(struct bytes *info, char out_address[IMPORT_NAME_SIZE])
{
    while (info->size > 0) {
        struct bytes line = resp_info_take(info, '\n');
        (void)resp_info_take(&line, ':');
        if (resp_info_equals(resp_info_take(&line, '='), "ip")) {
            const struct bytes host = resp_info_take(&line, ',');
            (void)resp_info_take(&line, '=');
            const struct bytes port = resp_info_take(&line, ',');
            out_address[0] = '\0';
            if (number_of(port) != 0) {
                format_address(host, port, out_address);
            }
            return true;
        }
    }
    return false;
}

static void remember_replicas(struct masters *masters, struct master *master, struct bytes info)
{
    char address[IMPORT_NAME_SIZE];
    master->has_importer = false;
    while (masters_next_replica(&info, address)) {
        if (address[0] != '\0') {
            (void)add_known_server(masters, address);
        } else {
            master->has_importer = true;
        }
    }
}

/* Returns Q_ESTALE if the server is a replica; *out_leader is then its master's index in
 * `known`. */
static int read_info(struct masters *masters, struct master *master, size_t *out_leader)
{
    struct bytes info;
    const int result = ask_text(masters, master, "INFO replication", &info);
    if (result != Q_OK) {
        return result;
    }
    if (!resp_info_equals(resp_info_field(info, "role"), "master")) {
        char address[IMPORT_NAME_SIZE];
        format_address(resp_info_field(info, "master_host"), resp_info_field(info, "master_port"),
                       address);
        *out_leader = add_known_server(masters, address);
        (void)snprintf(masters->error, IMPORT_ERROR_SIZE, "%.200s is a replica of %.200s",
                       master->address, address);
        return Q_ESTALE;
    }
    const uint64_t former_end = number_of(resp_info_field(info, "second_repl_offset"));
    const uint64_t backlog_start =
        number_of(resp_info_field(info, "repl_backlog_first_byte_offset"));
    bytes_to_text(resp_info_field(info, "master_replid"), master->id, MASTER_ID_SIZE);
    bytes_to_text(resp_info_field(info, "master_replid2"), master->former_id, MASTER_ID_SIZE);
    master->offset = number_of(resp_info_field(info, "master_repl_offset"));
    master->former_offset = former_end > 0 ? former_end - 1 : 0;
    master->backlog_offset = backlog_start > 0 ? backlog_start - 1 : UINT64_MAX;
    remember_replicas(masters, master, info);
    return Q_OK;
}

/* ---- a Redis Cluster ---- */

/* Returns Q_ESTALE unless the master still has the slots that it was found with, and is migrating
 * none. */
static int check_slots(struct masters *masters, struct master *master)
{
    struct bytes nodes;
    const int result = ask_text(masters, master, "CLUSTER NODES", &nodes);
    while (result == Q_OK && nodes.size > 0) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        const struct redis_slots slots = redis_slots_of(&line);
        if (line.is_myself && slots.digest == master->slots_digest && !slots.are_moving) {
            return Q_OK;
        }
    }
    if (result == Q_OK) {
        (void)snprintf(masters->error, IMPORT_ERROR_SIZE, "slots are moving to or from %.300s",
                       master->address);
    }
    return result == Q_OK ? Q_ESTALE : result;
}

static int compare_masters(const void *a, const void *b)
{
    return ((const struct master *)a)->first_slot - ((const struct master *)b)->first_slot;
}

static int list_masters(struct masters *masters, const char *contact, struct bytes nodes)
{
    size_t slot_count = 0;
    while (nodes.size > 0) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        struct master master = {0};
        const struct redis_slots slots = redis_slots_of(&line);
        if (line.is_myself) {
            bytes_to_text(bytes_of_text(contact), master.address, IMPORT_NAME_SIZE);
        } else {
            redis_node_address(&line, masters->options, master.address);
        }
        (void)add_known_server(masters, master.address);
        if (line.slots.size == 0) {
            continue;
        }
        if (masters->count == MASTERS_MAX) {
            (void)snprintf(masters->error, IMPORT_ERROR_SIZE,
                           "the cluster has more than %d masters", MASTERS_MAX);
            return Q_EUNAVAILABLE;
        }
        struct bytes rest = line.slots;
        struct bytes range = resp_info_take(&rest, ' ');
        master.first_slot = (uint16_t)number_of(resp_info_take(&range, '-'));
        master.slots_digest = slots.digest;
        slot_count += slots.count;
        masters->slots_digest += master.slots_digest;
        masters->items[masters->count++] = master;
    }
    qsort(masters->items, masters->count, sizeof masters->items[0], compare_masters);
    return redis_has_all_slots(slot_count, masters->error) ? Q_OK : Q_EUNAVAILABLE;
}

static int find_in_cluster(struct masters *masters, struct master *contact)
{
    struct bytes nodes;
    int result = ask_text(masters, contact, "CLUSTER NODES", &nodes);
    result = result == Q_OK ? list_masters(masters, contact->address, nodes) : result;
    return result == Q_OK ? masters_refresh(masters) : result;
}

/* ---- finding ---- */

int masters_refresh(struct masters *masters)
{
    int result = Q_OK;
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        size_t leader = 0;
        result = read_info(masters, &masters->items[i], &leader);
        if (result == Q_OK && masters->slots_digest != 0) {
            result = check_slots(masters, &masters->items[i]);
        }
    }
    return result;
}

/* Sets the masters to the known server with index `place`, or to the masters of its cluster.
 * Results are as for read_info. */
static int try_server(struct masters *masters, size_t place, size_t *out_leader)
{
    struct master server = {0};
    struct bytes info;
    masters_close(masters);
    masters->slots_digest = 0;
    memcpy(server.address, masters->known[place], IMPORT_NAME_SIZE);
    int result = ask_text(masters, &server, "INFO cluster", &info);
    if (result == Q_OK && resp_info_equals(resp_info_field(info, "cluster_enabled"), "1")) {
        result = find_in_cluster(masters, &server);
        disconnect(&server);
        return result == Q_OK ? Q_OK : Q_EUNAVAILABLE;
    }
    masters->items[masters->count++] = server;
    return result == Q_OK ? read_info(masters, &masters->items[0], out_leader) : result;
}

int masters_find(struct masters *masters, const char *id)
{
    char first_error[IMPORT_ERROR_SIZE] = "";
    /* The server that the user has named, or the master that it replicates. */
    size_t named = add_known_server(masters, masters->options->address);
    for (size_t place = 0; place < masters->known_count; place++) {
        size_t leader = KNOWN_MAX;
        const int result = try_server(masters, place, &leader);
        const struct master *first = &masters->items[0];
        const bool continues = strcmp(id, first->id) == 0 || strcmp(id, first->former_id) == 0;
        if (result == Q_OK &&
            (masters->slots_digest != 0 || (id[0] != '\0' ? continues : place == named))) {
            return Q_OK;
        }
        if (place == named) {
            memcpy(first_error, masters->error, IMPORT_ERROR_SIZE);
            named = result == Q_OK ? named : leader;
        }
    }
    size_t leader = KNOWN_MAX;
    if (named < KNOWN_MAX && try_server(masters, named, &leader) == Q_OK) {
        return Q_OK;
    }
    masters_close(masters);
    if (named == KNOWN_MAX) {
        memcpy(masters->error, first_error, IMPORT_ERROR_SIZE);
    }
    return Q_EUNAVAILABLE;
}
