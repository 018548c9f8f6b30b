/* HyperLogLog sketches in the byte format of Redis, so that values can be moved between the two
 * (docs/formats/storage.md). Stored bytes depend on integer arithmetic only.
 */
#ifndef Q_DB_TYPES_HYPERLOGLOG_HLL_H
#define Q_DB_TYPES_HYPERLOGLOG_HLL_H

#include "base/os/buf.h"

#define HLL_REGISTERS       16384
#define HLL_HEADER_SIZE     16
#define HLL_DENSE_SIZE      (HLL_HEADER_SIZE + HLL_REGISTERS * 6 / 8)
#define HLL_SPARSE_SIZE_MAX 3000 /* Larger sketches are written dense, as by default in Redis. */
/* No valid sketch is longer: a sparse one takes at most two bytes for a register. */
#define HLL_SIZE_MAX (HLL_HEADER_SIZE + 2 * HLL_REGISTERS)

/* A zeroed struct is the empty sketch. */
struct hll {
    uint8_t registers[HLL_REGISTERS];
    bool is_dense; /* A dense sketch was merged in; it never becomes sparse again. */
};

/* What an element does to a sketch: it raises one register to at least `rank`. */
struct hll_update {
    uint16_t index;
    uint8_t rank;
};

struct hll_update hll_update_of(struct bytes element);

/* Whether the header is that of a sketch. The functions below need that. */
bool hll_has_header(struct bytes stored);
bool hll_is_dense(struct bytes stored);
uint8_t hll_dense_register(struct bytes stored, size_t index);
/* Sets a register of a dense sketch in place, and drops its cached count. */
void hll_dense_set(uint8_t *stored, struct hll_update update);
/* Returns the bytes that hll_dense_set changes for this register, besides the header. */
struct bytes hll_dense_part(struct bytes stored, size_t index);
/* hll_sparse_raise applies an update to a sparse sketch by rewriting the runs around its register,
 * and drops the cached count if the sketch changes. HLL_FAILED means that the sketch is corrupt, or
 * has to become dense. */
enum hll_edit { HLL_UNCHANGED, HLL_CHANGED, HLL_FAILED };
enum hll_edit hll_sparse_raise(struct buf *stored, struct hll_update update);
/* False when the header holds no current count. */
bool hll_cached_count(struct bytes stored, int64_t *out_count);
/* Raises each register to that of a stored sketch. Returns false if that is corrupt, and `hll` is
 * then unusable. */
bool hll_merge(struct hll *hll, struct bytes stored);

/* Appends the stored form, without a cached count. */
void hll_encode(const struct hll *hll, struct buf *out);
/* The estimated number of distinct elements. */
int64_t hll_count(const struct hll *hll);
/* As hll_count for a stored sketch, ignoring any count in its header. Returns false if it is
 * corrupt. */
bool hll_count_stored(struct bytes stored, int64_t *out_count);

#endif
