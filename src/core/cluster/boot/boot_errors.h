/* Error messages for bootstrap problems that need the operator, such as different lists or a lost
 * disk.
 *
 * Only boot.c calls these functions. Each boot_error function replaces boot->complaint, which
 * boot_text shows for BOOT_ERROR_KEEP_MS, and sets effects->log unless a complaint is already being
 * shown. None can fail.
 */
#ifndef Q_CORE_CLUSTER_BOOT_BOOT_ERRORS_H
#define Q_CORE_CLUSTER_BOOT_BOOT_ERRORS_H

#include "core/cluster/boot/boot.h"
#include "core/cluster/boot/hello.h"
#include "core/cluster/text.h"

void text_address(struct text *text, const struct cluster_address *address);
/* The addresses, separated by commas. */
void text_list(struct text *text, const struct cluster_list *list);

void boot_error_lists_differ(struct boot *boot,
                             uint64_t now_ms,
                             const struct hello *hello,
                             struct boot_effects *effects);

void boot_error_clusters_differ(struct boot *boot,
                                uint64_t now_ms,
                                const struct hello *hello,
                                struct boot_effects *effects);

/* This node's directory is new, but the sender's cluster knows this address by another
 * directory. */
void boot_error_disk_lost(struct boot *boot,
                          uint64_t now_ms,
                          const struct hello *hello,
                          struct boot_effects *effects);

void boot_error_not_listed(struct boot *boot,
                           uint64_t now_ms,
                           const struct hello *hello,
                           struct boot_effects *effects);

/* A member that joined after the founding, and so lacks map 1, has answered. */
void boot_error_cluster_exists(struct boot *boot,
                               uint64_t now_ms,
                               const struct cluster_notice *notice,
                               struct boot_effects *effects);

/* This node has a map; the sender has an empty disk that the map does not know. */
void boot_error_nonmember(struct boot *boot,
                          uint64_t now_ms,
                          const struct hello *hello,
                          struct boot_effects *effects);

/* One node uses `--bootstrap all`, and the other `--bootstrap majority`. */
void boot_error_rules_differ(struct boot *boot,
                             uint64_t now_ms,
                             const struct hello *hello,
                             struct boot_effects *effects);

/* The sender's nonce has the tag of another release than this node's. */
void boot_error_releases_differ(struct boot *boot,
                                uint64_t now_ms,
                                const struct hello *hello,
                                struct boot_effects *effects);

/* The map that this node would form is below config.version_min. */
void boot_error_directory_is_old(struct boot *boot, uint64_t now_ms, struct boot_effects *effects);

/* The map that this node would adopt is below config.version_min. */
void boot_error_cluster_is_old(struct boot *boot, uint64_t now_ms, struct boot_effects *effects);

/* The sender has lost its disk during the founding, so it has forgotten a vote that may have been
 * counted. */
void boot_error_vote_forgotten(struct boot *boot,
                               uint64_t now_ms,
                               const struct hello *hello,
                               struct boot_effects *effects);

void boot_error_duplicate_node(struct boot *boot, uint64_t now_ms, struct boot_effects *effects);

#endif
