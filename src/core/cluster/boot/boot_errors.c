#include "core/cluster/boot/boot_errors.h"

/* Literals only; sizeof keeps strlen out of core. */
#define TEXT(text, literal) text_bytes((text), bytes_of((literal), sizeof(literal) - 1))

void text_address(struct text *text, const struct cluster_address *address)
{
    text_bytes(text, cluster_address_bytes(address));
}

void text_list(struct text *text, const struct cluster_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        if (i > 0) {
            TEXT(text, ",");
        }
        text_address(text, &list->addresses[i]);
    }
}

/* Starts a new complaint and returns its empty text. Asks for a log line only if there was no
 * recent complaint: two peers that cause different complaints in turn would otherwise fill the log
 * at the rate of their hellos. */
static struct text begin_error(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    const bool complained =
        boot->complaint[0] != '\0' && now_ms < boot->error_at_ms + BOOT_ERROR_KEEP_MS;
    boot->error_at_ms = now_ms;
    if (!complained) {
        effects->log = true;
        boot->log_at_ms = now_ms + BOOT_LOG_EVERY_MS;
    }
    return text_of(boot->complaint, sizeof boot->complaint);
}

/* Appends the list's addresses or, with `only_settings`, its other fields. */
static void text_start(struct text *text, const struct cluster_list *list, bool only_settings)
{
    if (!only_settings) {
        text_list(text, list);
        return;
    }
    text_number(text, list->shard_count > 0 ? list->shard_count : 1);
    TEXT(text, " shards and replication ");
    if (list->replication > 0) {
        text_number(text, list->replication);
    } else {
        TEXT(text, "all");
    }
    if (list->awaits_restore) {
        TEXT(text, ", with --await-restore");
    }
}

void boot_error_lists_differ(struct boot *boot,
                             uint64_t now_ms,
                             const struct hello *hello,
                             struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    const bool same_nodes = cluster_list_same_nodes(&boot->config.list, &hello->map.list);
    TEXT(&text, "this node (");
    text_address(&text, &boot->config.self);
    if (same_nodes) {
        TEXT(&text, ") was started with ");
    } else {
        TEXT(&text, ") was started with the list ");
    }
    text_start(&text, &boot->config.list, same_nodes);
    TEXT(&text, ", but ");
    text_address(&text, &hello->self);
    TEXT(&text, " with ");
    text_start(&text, &hello->map.list, same_nodes);
    if (same_nodes) {
        TEXT(&text, ": start all nodes with the same --shards and --replication");
    } else {
        TEXT(&text, ": start both with the same list");
    }
}

void boot_error_clusters_differ(struct boot *boot,
                                uint64_t now_ms,
                                const struct hello *hello,
                                struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, "this node (");
    text_address(&text, &boot->config.self);
    TEXT(&text, ") belongs to cluster ");
    text_hex(&text, boot->map.cluster_id);
    TEXT(&text, ", but ");
    text_address(&text, &hello->self);
    TEXT(&text, " to cluster ");
    text_hex(&text, hello->map.cluster_id);
    TEXT(&text, ": one of the two was started on the wrong data directory or address");
}

/* Whether a majority founded the cluster without the listed node at `address`. */
static bool was_absent(const struct cluster_genesis *map, const struct cluster_address *address)
{
    const node_id id = cluster_list_find(&map->list, cluster_address_bytes(address));
    return id != NODE_NONE && map->nonces[id - 1] == cluster_vacant_nonce(id);
}

/* An empty node cannot always tell whether it is only late, or has joined before. */
static void text_late(struct text *text)
{
    TEXT(text,
         "the cluster has formed already, and this node joins it now; if it has joined before, "
         "its disk was lost or replaced");
}

void boot_error_disk_lost(struct boot *boot,
                          uint64_t now_ms,
                          const struct hello *hello,
                          struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    if (was_absent(&hello->map, &boot->config.self)) {
        text_late(&text);
        return;
    }
    TEXT(&text, "this node's disk was lost or replaced: ");
    text_address(&text, &hello->self);
    TEXT(&text, " of cluster ");
    text_hex(&text, hello->map.cluster_id);
    TEXT(&text, " knows ");
    text_address(&text, &boot->config.self);
    TEXT(&text, " by another data directory; with an empty one it can only rejoin as a new member");
}

void boot_error_not_listed(struct boot *boot,
                           uint64_t now_ms,
                           const struct hello *hello,
                           struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, "this node (");
    text_address(&text, &boot->config.self);
    TEXT(&text, ") is not a member of cluster ");
    text_hex(&text, hello->map.cluster_id);
    TEXT(&text, ", whose member ");
    text_address(&text, &hello->self);
    TEXT(&text, " lists ");
    text_list(&text, &hello->map.list);
    if (hello->map.list.count == 1) {
        TEXT(&text,
             ": that node was once started alone, and ignores its list now. Stop all listed "
             "nodes and empty their data directories; or, to keep its data, correct the list "
             "of this node or start it with --join to add it");
    } else {
        TEXT(&text, ": correct the list of this node, or start it with --join to add it");
    }
}

void boot_error_cluster_exists(struct boot *boot,
                               uint64_t now_ms,
                               const struct cluster_notice *notice,
                               struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    if (notice->standing == NOTICE_LISTED && boot->config.by_majority) {
        text_late(&text);
    } else if (notice->standing == NOTICE_LISTED) {
        TEXT(&text, "this node's disk was lost or replaced: the cluster knows its address by "
                    "another data directory");
    } else {
        TEXT(&text, "this node is not a member of the cluster of ");
        text_address(&text, &notice->sender);
        TEXT(&text, ": correct the list of this node, or start it with --join to add it");
    }
}

void boot_error_nonmember(struct boot *boot,
                          uint64_t now_ms,
                          const struct hello *hello,
                          struct boot_effects *effects)
{
    if (was_absent(&boot->map, &hello->self)) {
        return; /* Such a node is expected to arrive with an empty directory. */
    }
    struct text text = begin_error(boot, now_ms, effects);
    text_address(&text, &hello->self);
    if (cluster_list_find(&boot->map.list, cluster_address_bytes(&hello->self)) == NODE_NONE) {
        TEXT(&text, " wants to boot with this node (");
        text_address(&text, &boot->config.self);
        TEXT(&text, ") but is not a member of its cluster ");
        text_hex(&text, boot->map.cluster_id);
        TEXT(&text, " of ");
        text_list(&text, &boot->map.list);
        TEXT(&text, ": start that node with --join, or empty the data directories of both");
        boot->refused = hello->self;
        boot->refused_until_ms = now_ms + BOOT_ERROR_KEEP_MS;
    } else {
        TEXT(&text, " came back with an empty data directory, but this node (");
        text_address(&text, &boot->config.self);
        TEXT(&text, ") and cluster ");
        text_hex(&text, boot->map.cluster_id);
        TEXT(&text, " know it by another one: its disk was lost or replaced, and without it the "
                    "node can only rejoin as a new member");
    }
}

void boot_error_rules_differ(struct boot *boot,
                             uint64_t now_ms,
                             const struct hello *hello,
                             struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, "this node (");
    text_address(&text, &boot->config.self);
    TEXT(&text, ") and ");
    text_address(&text, &hello->self);
    TEXT(&text, " do not agree whether a majority may form the cluster: start all nodes with the "
                "same --bootstrap");
}

void boot_error_releases_differ(struct boot *boot,
                                uint64_t now_ms,
                                const struct hello *hello,
                                struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, "different releases have created the data directories of this node and of ");
    text_address(&text, &hello->self);
    TEXT(&text, ": to found a cluster, start all nodes with one release, on empty directories");
}

void boot_error_directory_is_old(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, "an earlier release has begun to found this cluster, and has stored no keys: start "
                "all nodes on empty data directories");
}

void boot_error_cluster_is_old(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, BOOT_CLUSTER_IS_OLD);
}

void boot_error_vote_forgotten(struct boot *boot,
                               uint64_t now_ms,
                               const struct hello *hello,
                               struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    text_address(&text, &hello->self);
    TEXT(&text, " came back with an empty data directory while the cluster forms: the others form "
                "it, then it is let in as a new node");
}

void boot_error_duplicate_node(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    struct text text = begin_error(boot, now_ms, effects);
    TEXT(&text, "another node also calls itself ");
    text_address(&text, &boot->config.self);
    TEXT(&text, ": give each node its own address and data directory");
}
