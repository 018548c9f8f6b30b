/* core/cluster/boot/claim: seeded round trips, and how verdicts merge. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/boot/claim.h"
#include "harness/test.h"

static struct foreign_cluster random_cluster(struct prng *prng)
{
    struct foreign_cluster cluster = {
        .id = prng_between(prng, 1, FOREIGN_CLUSTERS_MAX),
        .verdict = (enum foreign_verdict)prng_between(prng, FOREIGN_SEEN, FOREIGN_FORMER)};
    if (prng_chance(prng, 1, 2)) {
        cluster.member = (struct cluster_address){"db1:7482"};
    }
    return cluster;
}

static bool agree(const struct foreign_clusters *a, const struct foreign_clusters *b)
{
    return !foreign_clusters_are_ahead(a, b) && !foreign_clusters_are_ahead(b, a);
}

TEST(a_claim_is_read_as_written_and_at_no_other_size)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int run = 0; run < 50; run++) {
        struct claim claim = {.is_answer = run % 2 == 0, .sender_nonce = 9};
        claim.member_nonce = prng_next(&prng);
        claim.age_ms = prng_next(&prng);
        EXPECT(cluster_address_set(&claim.sender, bytes_of_text("10.0.0.1:7482")) == Q_OK);
        for (int i = 0; i < run; i++) {
            const struct foreign_cluster cluster = random_cluster(&prng);
            (void)foreign_clusters_note(&claim.verdicts, &cluster);
        }
        uint8_t bytes[CLAIM_SIZE_MAX + 1] = {0};
        struct writer w = writer_of(bytes, CLAIM_SIZE_MAX);
        claim_write(&w, &claim);
        for (size_t size = 0; size <= writer_size(&w) + 1; size++) {
            struct claim got;
            struct reader r = reader_of(bytes_of(bytes, size));
            claim_read(&r, &got);
            EXPECT(r.failed == (size != writer_size(&w)));
            EXPECT(r.failed || (got.is_answer == claim.is_answer && got.age_ms == claim.age_ms &&
                                got.member_nonce == claim.member_nonce && got.sender_nonce == 9 &&
                                agree(&got.verdicts, &claim.verdicts) &&
                                cluster_address_compare(&got.sender, &claim.sender) == 0));
        }
    }
}

TEST(members_agree_on_verdicts_whatever_order_they_hear_them_in)
{
    struct prng prng;
    prng_init(&prng, 2);
    for (int run = 0; run < 200; run++) {
        struct foreign_cluster heard[20];
        struct foreign_clusters forwards = {0};
        struct foreign_clusters backwards = {0};
        for (size_t i = 0; i < 20; i++) {
            heard[i] = random_cluster(&prng);
            (void)foreign_clusters_note(&forwards, &heard[i]);
        }
        for (size_t i = 20; i > 0; i--) {
            (void)foreign_clusters_note(&backwards, &heard[i - 1]);
            EXPECT(!foreign_clusters_note(&forwards, &heard[i - 1]));
        }
        EXPECT(agree(&forwards, &backwards));
    }
}

TEST(a_full_table_forgets_what_matters_least)
{
    struct foreign_clusters table = {0};
    for (uint64_t id = 1; id <= FOREIGN_CLUSTERS_MAX; id++) {
        const struct foreign_cluster cluster = {.id = id, .verdict = FOREIGN_OVERRULED};
        EXPECT(foreign_clusters_note(&table, &cluster));
    }
    EXPECT(foreign_clusters_note(&table,
                                 &(struct foreign_cluster){.id = 100, .verdict = FOREIGN_OLDER}));
    for (uint64_t id = 200; id < 300; id++) {
        const struct foreign_cluster cluster = {
            .id = id, .verdict = id % 2 == 0 ? FOREIGN_SEEN : FOREIGN_FORMER};
        EXPECT(!foreign_clusters_note(&table, &cluster));
    }
    EXPECT(table.count == FOREIGN_CLUSTERS_MAX);
    EXPECT(foreign_clusters_verdict(&table, 100) == FOREIGN_OLDER);
}
