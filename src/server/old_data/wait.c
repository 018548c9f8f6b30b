#include "server/old_data/wait.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/data_version.h"
#include "node/context/view.h"
#include "node/control/map/removal.h"
#include "server/config/cell_config.h"
#include "server/notify.h"
#include "server/server_private.h"
#include "server/standby.h"

#include <stdio.h>
#include <unistd.h>

/* The addresses in the map, those in the settings, and those that members have moved to. */
#define LINKS_MAX ((size_t)4 * CLUSTER_NODES_MAX)
/* The first line waits for the answers of members that already run. */
#define LOG_FIRST_MS 1000
#define LOG_EVERY_MS 10000

#define ADVICE                                                                                     \
    ". Start every member with this release, or finalize the upgrade to 0.7.0 if they run that. "  \
    "Name members that are lost for good in --upgrade-without. Until then the data is unchanged, " \
    "and its old release can start on it"

struct old_cell {
    struct config config;
    struct data_directory directory;
    struct files *files; /* Owned; NULL if the cell has no directory. */
    struct view view;
    struct member_wait wait;
    struct loop *loop;            /* Borrowed, like the next. */
    const struct tls_policy *tls; /* NULL = plain. */
    struct peer_input *input;
    struct peer_link *links[LINKS_MAX];
    size_t link_count;
};

struct old_cells {
    struct old_cell *all[PROCESS_CELLS_MAX];
    size_t count;
};

/* ---- the directories ---- */

/* Returns Q_OK if the directory is a member's and old, and Q_ENOTFOUND if its node need not wait.
 * A removed, abandoned or damaged one is left to the node, which then does not start on it. */
static int load_membership(struct old_cell *cell)
{
    struct member_wait *wait = &cell->wait;
    struct removal removal;
    int err = data_version_load(cell->files, &wait->data_version);
    if (err == Q_OK && wait->data_version >= CLUSTER_VERSION_MIN) {
        return Q_ENOTFOUND;
    }
    err = err == Q_OK ? identity_load(cell->files, &wait->identity) : err;
    if (err == Q_OK && wait->identity.map.version > 0) {
        view_start(&cell->view, &wait->identity.map);
    }
    err = err == Q_OK ? view_load(&cell->view, cell->files) : err;
    if (err != Q_OK) {
        return err == Q_ECORRUPT ? Q_ENOTFOUND : err;
    }
    wait->map = cell->view.map;
    const struct cluster_node *self = cluster_map_node(wait->map, wait->identity.self);
    const bool is_member = self != NULL && self->nonce == wait->identity.nonce &&
                           wait->map->cluster_id == wait->identity.cluster_id &&
                           !removal_is_pending(cell->files, &removal) &&
                           !data_directory_is_abandoned(cell->config.data_directory);
    return is_member && wait->map->cluster_version < CLUSTER_VERSION_MIN ? Q_OK : Q_ENOTFOUND;
}

static void free_cell(struct old_cell *cell)
{
    data_directory_close(&cell->directory);
    os_files_free(cell->files);
    view_deinit(&cell->view);
    heap_free(cell);
}

/* Locks the cell's directory and adds the cell, if it must wait. */
static int add_cell(
    const struct config *config, size_t index, struct old_cells *cells, char *error, size_t size)
{
    struct old_cell *cell = heap_alloc(sizeof *cell);
    cell_config_make(config, index, &cell->config);
    cell->directory.lock_fd = -1;
    view_init(&cell->view);
    const char *path = cell->config.data_directory;
    cell->files = access(path, F_OK) == 0 ? os_files_new(path) : NULL;
    int err = cell->files != NULL ? load_membership(cell) : Q_ENOTFOUND;
    if (err != Q_ENOTFOUND) {
        const int load_err = err;
        (void)snprintf(error, size, "cannot read data directory %s: %s", path, err_text(err));
        err = data_directory_open(path, &cell->directory, error, size); /* It explains better. */
        err = err == Q_OK ? load_err : err;
    }
    if (err != Q_OK) {
        free_cell(cell);
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    err = cluster_address_set(&cell->wait.address, bytes_of_text(cell->config.node.self));
    if (err != Q_OK) {
        cell->wait.address = cell->wait.identity.address; /* The node will refuse the setting. */
    }
    cell->wait.absent = config->upgrade_without;
    cells->all[cells->count++] = cell;
    return Q_OK;
}

static int raise_version(const struct old_cell *cell, char *error, size_t error_size)
{
    const char *path = cell->config.data_directory;
    const int err = data_version_raise(cell->files, CLUSTER_VERSION_MIN);
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "writing %s/" DATA_VERSION_PATH " failed: %s", path,
                       err_text(err));
        return err;
    }
    log_event(LOG_INFO, "old_data_opens", "data=\"%s\" cluster_version=%u", path,
              cell->wait.map->cluster_version);
    return Q_OK;
}

/* ---- the peers ---- */

static node_id self_of(void *context)
{
    const struct old_cell *cell = context;
    return cell->wait.identity.self;
}

static uint64_t cluster_of(void *context)
{
    const struct old_cell *cell = context;
    return cell->wait.identity.cluster_id;
}

static void ignore_change(void *context, node_id peer, bool connected)
{
    (void)context;
    (void)peer;
    (void)connected;
}

/* Links to whichever node is at the address, unless the cell has such a link. */
static void dial(struct old_cell *cell, const char *address)
{
    struct peer_link_options options = {.peer = LINK_NONMEMBER_FIRST + (node_id)cell->link_count,
                                        .tls = cell->tls,
                                        .context = cell,
                                        .self = self_of,
                                        .cluster_id = cluster_of,
                                        .changed = ignore_change};
    if (cell->link_count == LINKS_MAX || strcmp(address, cell->wait.address.text) == 0 ||
        !address_parse(address, &options.address)) {
        return;
    }
    for (size_t i = 0; i < cell->link_count; i++) {
        const struct address *dialled = &peer_link_options(cell->links[i])->address;
        if (dialled->port == options.address.port &&
            strcmp(dialled->host, options.address.host) == 0) {
            return;
        }
    }
    cell->links[cell->link_count++] = peer_link_new(cell->loop, &options);
}

static void receive(void *context, const struct frame *frame)
{
    struct old_cell *cell = context;
    struct cluster_address address;
    if (member_wait_receive(&cell->wait, clock_monotonic_ms(), frame->from, frame->cluster_id,
                            frame->body, &address)) {
        dial(cell, address.text);
    }
}

static int open_peers(struct old_cell *cell, char *error, size_t error_size)
{
    const struct peer_input_options options = {.address = cell->config.peer,
                                               .awaits_address = cell->config.profile != NULL,
                                               .tls = cell->tls,
                                               .context = cell,
                                               .self = self_of,
                                               .cluster_id = cluster_of,
                                               .receive = receive};
    const int err = peer_input_new(cell->loop, &options, &cell->input, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    const struct cluster_map *map = cell->wait.map;
    const struct node_options *node = &cell->config.node;
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].id != cell->wait.identity.self) {
            dial(cell, map->nodes[i].peer.text);
        }
    }
    for (size_t i = 0; i < node->address_count; i++) {
        dial(cell, node->addresses[i]);
    }
    for (size_t i = 0; i < node->contact_count; i++) {
        dial(cell, node->contacts[i]);
    }
    return Q_OK;
}

static void close_peers(struct old_cell *cell)
{
    for (size_t i = 0; i < cell->link_count; i++) {
        peer_link_close(cell->links[i]);
    }
    peer_input_close(cell->input);
}

static void announce(const struct old_cell *cell, enum peer_message_type type)
{
    for (size_t i = 0; i < cell->link_count; i++) {
        struct buf *out = peer_link_begin(cell->links[i]);
        if (out != NULL) {
            member_wait_announce(&cell->wait, type, out);
            peer_link_end(cell->links[i]);
        }
    }
}

/* ---- waiting ---- */

/* If no cell may open, `why` gets the first cell's reason as a C string. */
static bool is_over(const struct old_cells *cells, struct buf *why)
{
    for (size_t i = cells->count; i > 0; i--) {
        buf_clear(why);
        if (member_wait_is_over(&cells->all[i - 1]->wait, clock_monotonic_ms(), why)) {
            return true;
        }
    }
    buf_append(why, bytes_of(ADVICE, sizeof ADVICE));
    return false;
}

/* Returns false after a stop signal. */
static bool announce_until_over(const struct old_cells *cells,
                                struct standby *standby,
                                struct certificates *certificates,
                                struct buf *why)
{
    uint64_t log_at_ms = clock_monotonic_ms() + LOG_FIRST_MS;
    bool goes_on = true;
    while (goes_on && !is_over(cells, why)) {
        const char *reason = (const char *)buf_bytes(why).data;
        if (clock_monotonic_ms() >= log_at_ms) {
            log_at_ms = clock_monotonic_ms() + LOG_EVERY_MS;
            log_event(LOG_WARN, "old_data_waits", "cluster_version=%u reason=\"%s\"",
                      cells->all[0]->wait.map->cluster_version, reason);
        }
        for (size_t i = 0; i < cells->count; i++) {
            announce(cells->all[i], PEER_JOIN);
            announce(cells->all[i], PEER_VERSION);
        }
        certificates_watch(certificates);
        goes_on = standby_serve_for(standby, reason, MEMBER_WAIT_ANNOUNCE_MS);
    }
    return goes_on;
}

static int wait_for_members(const struct config *config,
                            const struct old_cells *cells,
                            struct buf *why,
                            char *error,
                            size_t error_size)
{
    struct certificates certificates = {0};
    int err = certificates_open(&certificates, &config->tls, error, error_size) ? Q_OK : Q_EINVAL;
    struct standby *standby =
        standby_new(config, "this node has data of an earlier release, and waits for its peers");
    notify_send("STATUS=waiting for peers to upgrade old data; see the log");
    for (size_t i = 0; i < cells->count && err == Q_OK; i++) {
        cells->all[i]->loop = standby_loop(standby);
        cells->all[i]->tls = certificates_for_peers(&certificates);
        err = open_peers(cells->all[i], error, error_size);
    }
    if (err == Q_OK && !announce_until_over(cells, standby, &certificates, why)) {
        err = Q_EAGAIN;
    }
    for (size_t i = 0; i < cells->count; i++) {
        close_peers(cells->all[i]);
    }
    standby_free(standby);
    for (size_t i = 0; i < cells->count; i++) {
        peer_input_free(cells->all[i]->input);
    }
    certificates_close(&certificates);
    return err;
}

/* The first cell's version is raised first, and a crash may have kept the others from following. */
static bool is_first_cell_upgraded(const struct config *config)
{
    struct files *files = os_files_new(config->data_directory);
    uint16_t version = 0;
    const int err = files != NULL ? data_version_load(files, &version) : Q_EIO;
    os_files_free(files);
    return err == Q_OK && version >= CLUSTER_VERSION_MIN;
}

int old_data_wait(const struct config *config, char *error, size_t error_size)
{
    struct old_cells cells = {0};
    struct buf why = {0};
    int err = Q_OK;
    for (size_t i = 0; i < config->cell_count && err == Q_OK; i++) {
        err = add_cell(config, i, &cells, error, error_size);
    }
    if (err == Q_OK && cells.count > 0 && !is_first_cell_upgraded(config) &&
        !is_over(&cells, &why)) {
        err = wait_for_members(config, &cells, &why, error, error_size);
    }
    for (size_t i = 0; i < cells.count; i++) {
        err = err == Q_OK ? raise_version(cells.all[i], error, error_size) : err;
        free_cell(cells.all[i]);
    }
    buf_deinit(&why);
    return err;
}
