/* Cluster versions: which log entries, peer messages and stored formats a cluster may use.
 *
 * The cluster map holds the version at which the cluster is finalized. It only grows, and only when
 * every member supports the new one (docs/decisions/0039-cluster-versions.md).
 *
 * A new cluster starts at its founders' version. Founders of different releases would get version
 * 1, so this program founds no cluster with them (boot/boot.h).
 * Founders exchange only their nonces (the random ids of their data directories), so a nonce
 * carries a tag for the version of the program that drew it. Every release reads a tag that it does
 * not know as version 1, so all founders compute the same version. Release 0.1.0 draws its nonces
 * at random, without a tag.
 *
 * Pure.
 */
#ifndef Q_CORE_CLUSTER_VERSION_H
#define Q_CORE_CLUSTER_VERSION_H

#include <stdint.h>

#define CLUSTER_VERSION_1 ((uint16_t)1) /* Release 0.1.0. */
#define CLUSTER_VERSION_2 ((uint16_t)2) /* Release 0.2.0. */
#define CLUSTER_VERSION_3 ((uint16_t)3) /* Release 0.3.0. */
#define CLUSTER_VERSION_4 ((uint16_t)4) /* Release 0.4.0. */
#define CLUSTER_VERSION_5 ((uint16_t)5) /* Release 0.5.0. */
#define CLUSTER_VERSION_6 ((uint16_t)6) /* Release 0.6.0. */
#define CLUSTER_VERSION_7 ((uint16_t)7) /* Release 0.7.0. */
#define CLUSTER_VERSION_8 ((uint16_t)8) /* Release 0.8.0. */
/* The previous release's version, and the oldest at which this program runs a cluster. */
#define CLUSTER_VERSION_MIN CLUSTER_VERSION_7
/* The newest version that this program supports. */
#define CLUSTER_VERSION_MAX CLUSTER_VERSION_8

/* A nonce made from `random` and tagged with `version`, in 1..CLUSTER_VERSION_MAX. Never 0. */
uint64_t cluster_nonce_new(uint64_t random, uint16_t version);
/* The version that a nonce is tagged with, at most CLUSTER_VERSION_MAX. */
uint16_t cluster_nonce_version(uint64_t nonce);

#endif
