#include "server/damage/damage.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "core/cluster/processes.h"
#include "net/address.h"
#include "node/context/identity.h"
#include "node/context/view.h"
#include "server/config/cell_config.h"
#include "server/directory/aside_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define MARK_NAME   "DAMAGED"
#define MOVING_NAME ASIDE_DAMAGED ASIDE_MOVING
#define REASON_SIZE 400

/* If data is damaged again within this time, the disk is suspect, and the node does not heal
 * itself. */
#define AGAIN_WITHIN_S ((int64_t)24 * 3600)
#define CONNECT_MS     500

#define DIRECTORY_SIZE sizeof((struct config *)NULL)->data_directory

/* ---- a cell's directory ---- */

static bool has_entry(const char *directory, const char *name)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

static bool is_marked(const char *directory)
{
    return has_entry(directory, MARK_NAME) || has_entry(directory, MOVING_NAME);
}

enum standing {
    STANDING_UNREADABLE,
    STANDING_WAITING, /* An identity but no cluster yet, and so no data. */
    STANDING_MEMBER
};

/* Reads whether the directory belongs to a cluster member and, if so, the member's id and newest
 * map. The caller deinitializes the view in any case. */
static enum standing read_standing(const char *directory, node_id *out_self, struct view *out_view)
{
    view_init(out_view);
    struct files *files = os_files_new(directory);
    if (files == NULL) {
        return STANDING_UNREADABLE;
    }
    struct identity identity;
    bool is_known = identity_load(files, &identity) == Q_OK;
    const bool is_waiting = is_known && identity.cluster_id == 0;
    is_known = is_known && !is_waiting;
    if (is_known && identity.map.version > 0) {
        view_start(out_view, &identity.map);
    }
    is_known = is_known && view_load(out_view, files) == Q_OK &&
               out_view->map->cluster_id == identity.cluster_id;
    os_files_free(files);
    *out_self = is_known ? identity.self : NODE_NONE;
    return is_known ? STANDING_MEMBER : is_waiting ? STANDING_WAITING : STANDING_UNREADABLE;
}

/* When data were last set aside in the directory, in seconds since 1970; 0 = never. */
static int64_t last_set_aside(const char *directory)
{
    return aside_directory_list(directory, ASIDE_DAMAGED, "").newest;
}

static void read_reason(const char *directory, char out_reason[REASON_SIZE])
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" MARK_NAME, directory);
    FILE *file = fopen(path, "re");
    if (file == NULL || fgets(out_reason, REASON_SIZE, file) == NULL) {
        (void)snprintf(out_reason, REASON_SIZE, "damaged data were found");
    }
    /* Drop the part after the semicolon: it is advice for a node that exits. */
    out_reason[strcspn(out_reason, ";\n")] = '\0';
    if (file != NULL) {
        (void)fclose(file);
    }
}

bool damage_mark(const char *directory, const char *reason)
{
    node_id self = NODE_NONE;
    struct view view;
    const bool is_member = read_standing(directory, &self, &view) == STANDING_MEMBER;
    view_deinit(&view);
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" MARK_NAME, directory);
    /* Not synced: if the mark is lost, the damage is found again. */
    const int fd = is_member ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    if (fd < 0) {
        return false;
    }
    (void)dprintf(fd, "%s\n", reason); /* An empty mark also works. */
    (void)close(fd);
    return true;
}

/* True if the cell's directory must be set aside: it is marked as damaged, or the first cell's is.
 * The other cells are members only as parts of the first cell's process, so they must be replaced
 * with it. */
static bool is_affected(const struct config *config, size_t cell, char out[DIRECTORY_SIZE])
{
    return cell_config_directory(config, cell, out, DIRECTORY_SIZE) &&
           (is_marked(out) || (is_marked(config->data_directory) && has_entry(out, IDENTITY_PATH)));
}

bool damage_is_marked(const struct config *config)
{
    char directory[DIRECTORY_SIZE];
    for (size_t cell = 0; cell < config->cell_count; cell++) {
        if (is_affected(config, cell, directory)) {
            return true;
        }
    }
    return false;
}

/* ---- whether the other replicas can do without this node ---- */

static bool accepts_connections(const char *text)
{
    struct address address;
    struct sockaddr_storage where;
    if (!address_parse(text, &address) || !address_resolve(&address, &where)) {
        return false;
    }
    struct pollfd peer = {socket(where.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
                          POLLOUT, 0};
    if (peer.fd < 0) {
        return false;
    }
    const socklen_t size =
        where.ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    const bool is_up =
        (connect(peer.fd, (const struct sockaddr *)&where, size) == 0 || errno == EINPROGRESS) &&
        poll(&peer, 1, CONNECT_MS) == 1 && peer.revents == POLLOUT;
    (void)close(peer.fd);
    return is_up;
}

/* Finds the other nodes that accept connections and are not being replaced. A node that is waiting
 * with damaged data does not listen for peers. */
static void find_sound(const struct cluster_map *map, node_id self, bool *out_is_sound)
{
    for (size_t i = 0; i < map->node_count; i++) {
        bool is_replaced = false;
        for (size_t j = 0; j < map->node_count; j++) {
            is_replaced = is_replaced || map->nodes[j].replaces == map->nodes[i].id;
        }
        out_is_sound[i] = map->nodes[i].id != self && !is_replaced &&
                          accepts_connections(map->nodes[i].peer.text);
    }
}

/* Returns NULL if the shard can refill the node's replica, or else the reason why not. */
static const char *shard_lacks(const struct cluster_map *map,
                               const struct cluster_shard *shard,
                               node_id self,
                               const bool *is_sound)
{
    const struct cluster_members *replicas = &shard->replicas;
    if (!cluster_members_have(replicas, self) && shard != &map->root) {
        return NULL;
    }
    size_t sound = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        const struct cluster_node *member = cluster_map_node(map, replicas->nodes[i]);
        sound += member != NULL && is_sound[member - map->nodes];
    }
    const size_t others = replicas->count - (cluster_members_have(replicas, self) ? 1U : 0U);
    const bool is_leaderless = cluster_shard_is_leaderless(map, shard);
    /* A leaderless write at quorum may be on this replica and on as few as half of the others.
     * Enough others must run to include one that has it. */
    const size_t needed = is_leaderless ? (replicas->count + 1U) / 2 : replicas->count / 2U + 1;
    if (others < needed) {
        return "has too few other replicas to refill it. Restore a backup into a new cluster, or "
               "run quorate recover on the other nodes";
    }
    return sound >= needed ? NULL
                           : "has too few other replicas running. Start them, and this node heals "
                             "by itself; if they are lost, see quorate recover";
}

static bool is_dispensable(const char *directory, char *out_why, size_t size)
{
    node_id self = NODE_NONE;
    struct view view;
    const char *lack = NULL;
    const enum standing standing = read_standing(directory, &self, &view);
    if (standing == STANDING_MEMBER) {
        const struct cluster_map *map = view.map;
        bool is_sound[CLUSTER_NODES_MAX];
        find_sound(map, self, is_sound);
        for (size_t i = 0; i <= map->shard_count && lack == NULL; i++) {
            const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
            lack = shard_lacks(map, shard, self, is_sound);
            (void)snprintf(out_why, size, "shard %u %s", shard->group, lack != NULL ? lack : "");
        }
    } else if (standing == STANDING_UNREADABLE) {
        (void)snprintf(out_why, size, "its identity or map cannot be read. Replace the directory");
    }
    view_deinit(&view);
    return standing != STANDING_UNREADABLE && lack == NULL;
}

static bool can_heal(const struct config *config, const char *directory, char *out_why, size_t size)
{
    if (has_entry(directory, MOVING_NAME)) {
        return true; /* A crash has interrupted the move. */
    }
    if (config->profile != NULL) {
        (void)snprintf(out_why, size,
                       "a node of a profile is not refilled unasked. While the other nodes run, "
                       "restart it on an empty directory");
        return false;
    }
    const int64_t last = last_set_aside(directory);
    if (is_marked(directory) && last > (int64_t)(clock_wall_ms() / 1000) - AGAIN_WITHIN_S) {
        (void)snprintf(out_why, size,
                       "this is the second damage within a day. Test the disk and the memory, then "
                       "delete " ASIDE_DAMAGED "%" PRId64 " there, and this node heals by itself",
                       last);
        return false;
    }
    return is_dispensable(directory, out_why, size);
}

bool damage_can_heal(const struct config *config, char out_why[DAMAGE_TEXT_SIZE])
{
    char directory[DIRECTORY_SIZE];
    for (size_t cell = 0; cell < config->cell_count; cell++) {
        char why[200];
        if (is_affected(config, cell, directory) && !can_heal(config, directory, why, sizeof why)) {
            char reason[REASON_SIZE];
            read_reason(is_marked(directory) ? directory : config->data_directory, reason);
            (void)snprintf(out_why, DAMAGE_TEXT_SIZE,
                           "%s. The data in %s are left as they are, because %s. To try them "
                           "again, delete the file " MARK_NAME " there",
                           reason, directory, why);
            return false;
        }
    }
    return true;
}

/* ---- setting aside ---- */

static bool set_aside(const char *directory, char out_why[DAMAGE_TEXT_SIZE])
{
    char reason[REASON_SIZE];
    char name[ASIDE_NAME_SIZE];
    read_reason(directory, reason);
    const bool is_done = aside_directory_fill(directory, ASIDE_DAMAGED) &&
                         aside_directory_commit(directory, ASIDE_DAMAGED, ASIDE_MOVING, name);
    if (is_done) {
        log_event(LOG_WARN, "damage_set_aside", "data=\"%s/%s\" reason=\"%s\" action=\"%s\"",
                  directory, name, reason,
                  "this node is refilled as a new member; delete that directory once it is ready");
    } else {
        (void)snprintf(out_why, DAMAGE_TEXT_SIZE,
                       "%s. The data in %s cannot be moved aside: %s. Replace the directory",
                       reason, directory, strerror(errno));
    }
    return is_done;
}

bool damage_set_aside(const struct config *config, char out_why[DAMAGE_TEXT_SIZE])
{
    char directory[DIRECTORY_SIZE];
    /* The first cell goes last, because its mark covers the other cells. */
    for (size_t cell = config->cell_count; cell > 0; cell--) {
        if (is_affected(config, cell - 1, directory) && !set_aside(directory, out_why)) {
            return false;
        }
    }
    return true;
}

static void take_contacts(const struct cluster_map *map, node_id self, struct node_options *node)
{
    const uint64_t process = cluster_node_process(cluster_map_node(map, self));
    node->contact_count = 0;
    node->address_count = 0;
    node->await_invite = false;
    for (size_t i = 0; i < map->node_count && node->contact_count < NODES_MAX; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (member->first_cell == 0 && member->nonce != process &&
            strcmp(member->peer.text, node->self) != 0) {
            (void)snprintf(node->contacts[node->contact_count++], NODE_ADDRESS_SIZE_MAX, "%s",
                           member->peer.text);
        }
    }
}

void damage_choose_contacts(struct config *config)
{
    const int64_t last = last_set_aside(config->data_directory);
    if (last == 0) {
        return;
    }
    node_id self = NODE_NONE;
    struct view view;
    const bool has_joined = read_standing(config->data_directory, &self, &view) == STANDING_MEMBER;
    view_deinit(&view);
    char aside[PATH_MAX];
    (void)snprintf(aside, sizeof aside, "%s/" ASIDE_DAMAGED "%" PRId64, config->data_directory,
                   last);
    if (read_standing(aside, &self, &view) == STANDING_MEMBER && !has_joined &&
        cluster_map_node(view.map, self) != NULL) {
        take_contacts(view.map, self, &config->node);
    }
    view_deinit(&view);
}
