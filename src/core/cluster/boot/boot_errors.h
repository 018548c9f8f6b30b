/* Messages about a founding that needs the operator: different lists, a lost disk, and so on.
 *
 * Only boot.c calls these. Each boot_complain function replaces boot->complaint, which boot_text
 * shows for BOOT_ERROR_KEEP_MS, and sets effects->log unless a complaint is being shown.
 * None can fail.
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

/* Own disk is new, but the cluster of the sender knows this address by another disk. */
void boot_error_disk_lost(struct boot *boot,
                          uint64_t now_ms,
                          const struct hello *hello,
                          struct boot_effects *effects);

void boot_error_not_listed(struct boot *boot,
                           uint64_t now_ms,
                           const struct hello *hello,
                           struct boot_effects *effects);

/* A member without a genesis has answered. */
void boot_error_cluster_exists(struct boot *boot,
                               uint64_t now_ms,
                               const struct cluster_notice *notice,
                               struct boot_effects *effects);

/* This node has a map; the sender has an empty disk that the map does not know. */
void boot_error_nonmember(struct boot *boot,
                          uint64_t now_ms,
                          const struct hello *hello,
                          struct boot_effects *effects);

/* One waits for all listed nodes and the other for a majority. */
void boot_error_rules_differ(struct boot *boot,
                             uint64_t now_ms,
                             const struct hello *hello,
                             struct boot_effects *effects);

/* Its word may have been counted already, and it does not remember that. */
void boot_error_vote_forgotten(struct boot *boot,
                               uint64_t now_ms,
                               const struct hello *hello,
                               struct boot_effects *effects);

void boot_error_duplicate_node(struct boot *boot, uint64_t now_ms, struct boot_effects *effects);

#endif
