/* node/control/disaster/failover_order: the encoding of orders. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/test.h"
#include "node/control/disaster/failover_order.h"

static struct failover_order order;
static struct failover_order back;

static void draw_order(struct prng *prng)
{
    order = (struct failover_order){
        .kind = (enum failover_kind)prng_between(prng, FAILOVER_STOP, FAILOVER_CANCEL),
        .cluster_id = prng_next(prng) | 1,
        .zone = {"west"}};
    order.attempt = prng_next(prng);
    order.allows_loss = prng_chance(prng, 1, 2);
    order.survivor_count = prng_between(prng, 1, CLUSTER_NODES_MAX);
    node_id id = NODE_NONE;
    for (size_t i = 0; i < order.survivor_count; i++) {
        id += (node_id)prng_between(prng, 1, 9);
        order.survivors[i].id = id;
        order.survivors[i].is_unchecked = prng_chance(prng, 1, 2);
        if (prng_chance(prng, 1, 2)) {
            REQUIRE(cluster_address_set(&order.survivors[i].http, bytes_of_text("db:1")) == Q_OK);
        }
    }
    if (order.kind == FAILOVER_APPLY) {
        order.new_cluster_id = prng_next(prng);
        order.is_lossless = prng_chance(prng, 1, 2);
        order.plan_hash = prng_next(prng);
    }
}

TEST(an_order_is_read_back_whole_and_never_from_a_part)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 200; i++) {
        draw_order(&prng);
        struct buf bytes = {0};
        failover_order_write(&order, &bytes);
        const struct bytes all = buf_bytes(&bytes);
        REQUIRE(failover_order_read(all, &back));
        EXPECT(back.kind == order.kind && back.is_lossless == order.is_lossless &&
               back.allows_loss == order.allows_loss && back.cluster_id == order.cluster_id &&
               back.attempt == order.attempt && back.new_cluster_id == order.new_cluster_id &&
               back.plan_hash == order.plan_hash && back.survivor_count == order.survivor_count);
        for (size_t k = 0; k < order.survivor_count; k++) {
            EXPECT(failover_order_find(&back, order.survivors[k].id) == k &&
                   back.survivors[k].is_unchecked == order.survivors[k].is_unchecked &&
                   strcmp(back.survivors[k].http.text, order.survivors[k].http.text) == 0);
        }
        EXPECT(
            !failover_order_read(bytes_of(all.data, prng_between(&prng, 0, all.size - 1)), &back));
        buf_deinit(&bytes);
    }
}

TEST(survivors_that_are_out_of_order_are_refused)
{
    order = (struct failover_order){.kind = FAILOVER_STOP,
                                    .cluster_id = 1,
                                    .zone = {"west"},
                                    .survivor_count = 2,
                                    .survivors = {{.id = 2}, {.id = 2}}};
    struct buf bytes = {0};
    failover_order_write(&order, &bytes);
    EXPECT(!failover_order_read(buf_bytes(&bytes), &back));
    buf_deinit(&bytes);
}
