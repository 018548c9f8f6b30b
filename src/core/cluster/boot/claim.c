/* Keeps a cluster's verdicts on other clusters that claim its nodes, and encodes the CLAIM message
 * that spreads them (claim.h). */
#include "core/cluster/boot/claim.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/map_codec.h"

/* ---- verdicts ---- */

/* Returns the cluster's index in the table, or table->count if it is absent. */
static size_t place_of(const struct foreign_clusters *table, uint64_t id)
{
    size_t place = 0;
    while (place < table->count && table->all[place].id != id) {
        place++;
    }
    return place;
}

/* The importance of an entry, for eviction from a full table. A verdict that stops our cluster
 * matters most. */
static unsigned weight_of(const struct foreign_cluster *cluster)
{
    static const unsigned WEIGHTS[] = {
        [FOREIGN_SEEN] = 0,  [FOREIGN_FORMER] = 1, [FOREIGN_OVERRULED] = 1,  [FOREIGN_CONCEDED] = 1,
        [FOREIGN_OLDER] = 2, [FOREIGN_KEPT] = 3,   [FOREIGN_FAILED_OVER] = 1};
    return WEIGHTS[cluster->verdict];
}

static size_t lightest_place(const struct foreign_clusters *table)
{
    size_t lightest = 0;
    for (size_t i = 1; i < table->count; i++) {
        const struct foreign_cluster *a = &table->all[i];
        const struct foreign_cluster *b = &table->all[lightest];
        if (weight_of(a) < weight_of(b) ||
            (weight_of(a) == weight_of(b) && a->contact_until_ms < b->contact_until_ms)) {
            lightest = i;
        }
    }
    return lightest;
}

enum foreign_verdict foreign_clusters_verdict(const struct foreign_clusters *table, uint64_t id)
{
    const size_t place = place_of(table, id);
    return place < table->count ? table->all[place].verdict : FOREIGN_SEEN;
}

const struct foreign_cluster *foreign_clusters_with(const struct foreign_clusters *table,
                                                    enum foreign_verdict verdict)
{
    for (size_t i = 0; i < table->count; i++) {
        if (table->all[i].verdict == verdict) {
            return &table->all[i];
        }
    }
    return NULL;
}

bool foreign_clusters_note(struct foreign_clusters *table, const struct foreign_cluster *cluster)
{
    Q_CHECK(cluster->id != 0 && cluster->verdict <= FOREIGN_FAILED_OVER);
    size_t place = place_of(table, cluster->id);
    if (place == table->count) {
        place = table->count < FOREIGN_CLUSTERS_MAX ? table->count++ : lightest_place(table);
        /* Entries of equal weight do not evict each other, or two members would exchange them
         * forever. */
        if (table->all[place].verdict != FOREIGN_SEEN &&
            weight_of(&table->all[place]) >= weight_of(cluster)) {
            return false;
        }
        table->all[place] = (struct foreign_cluster){.id = cluster->id};
    }
    struct foreign_cluster *known = &table->all[place];
    const bool is_fresher = cluster->contact_until_ms > known->contact_until_ms;
    if (cluster->member.text[0] != '\0' && (known->member.text[0] == '\0' || is_fresher)) {
        known->member = cluster->member;
    }
    if (is_fresher) {
        known->contact_until_ms = cluster->contact_until_ms;
    }
    const bool rises = cluster->verdict > known->verdict;
    known->verdict = rises ? cluster->verdict : known->verdict;
    return rises;
}

bool foreign_clusters_are_ahead(const struct foreign_clusters *table,
                                const struct foreign_clusters *other)
{
    for (size_t i = 0; i < table->count; i++) {
        if (table->all[i].verdict > foreign_clusters_verdict(other, table->all[i].id)) {
            return true;
        }
    }
    return false;
}

/* ---- bytes ---- */

/* An empty address leaves `out_address` as it is. */
static void read_address(struct reader *r, struct cluster_address *out_address)
{
    const struct bytes text = read_bytes(r, read_u16(r));
    r->failed = r->failed || (text.size > 0 && cluster_address_set(out_address, text) != Q_OK);
}

void foreign_clusters_write(struct writer *w, const struct foreign_clusters *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        count += table->all[i].verdict != FOREIGN_SEEN;
    }
    write_u8(w, (uint8_t)count);
    for (size_t i = 0; i < table->count; i++) {
        if (table->all[i].verdict != FOREIGN_SEEN) {
            write_u64(w, table->all[i].id);
            write_u8(w, (uint8_t)table->all[i].verdict);
            map_write_address(w, &table->all[i].member);
        }
    }
}

void foreign_clusters_read(struct reader *r, struct foreign_clusters *out_table)
{
    memset(out_table, 0, sizeof *out_table);
    const size_t count = read_u8(r);
    r->failed = r->failed || count > FOREIGN_CLUSTERS_MAX;
    while (!r->failed && out_table->count < count) {
        struct foreign_cluster *cluster = &out_table->all[out_table->count];
        const uint64_t id = read_u64(r);
        const uint8_t verdict = read_u8(r);
        read_address(r, &cluster->member);
        if (id == 0 || verdict == FOREIGN_SEEN || verdict > FOREIGN_FAILED_OVER ||
            place_of(out_table, id) < out_table->count) {
            r->failed = true;
            return;
        }
        cluster->id = id;
        cluster->verdict = (enum foreign_verdict)verdict;
        out_table->count++;
    }
}

void claim_write(struct writer *w, const struct claim *claim)
{
    write_u8(w, claim->is_answer);
    write_u64(w, claim->member_nonce);
    write_u64(w, claim->sender_nonce);
    map_write_address(w, &claim->sender);
    write_u64(w, claim->age_ms);
    foreign_clusters_write(w, &claim->verdicts);
}

void claim_read(struct reader *r, struct claim *out_claim)
{
    const uint8_t is_answer = read_u8(r);
    *out_claim = (struct claim){.is_answer = is_answer == 1};
    out_claim->member_nonce = read_u64(r);
    out_claim->sender_nonce = read_u64(r);
    read_address(r, &out_claim->sender);
    out_claim->age_ms = read_u64(r);
    foreign_clusters_read(r, &out_claim->verdicts);
    r->failed = !reader_is_done(r) || is_answer > 1 || out_claim->sender_nonce == 0 ||
                out_claim->sender.text[0] == '\0';
}
