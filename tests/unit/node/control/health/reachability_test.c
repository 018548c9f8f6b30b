/* node/control/health/reachability, link_graph and link_report: who counts as up when links are
 * broken. */
#include "base/os/heap.h"
#include "base/prng.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/control/health/link_graph.h"
#include "node/control/health/local_status.h"
#include "node/links/upgrade.h"

#define KNOWN_MS (REACHABILITY_SILENT_MS + 2500)

/* Of the connection that one node has dialled to another. */
enum fault { WHOLE, REFUSED, LEADS_NOWHERE };

struct scene {
    struct world world; /* First. */
    enum fault faults[WORLD_NODES_MAX + 1][WORLD_NODES_MAX + 1];
    size_t reports;
};

static enum world_verdict judge(struct world *world, const struct world_message *message)
{
    struct scene *scene = world->judge_context;
    scene->reports += world_message_type(message) == PEER_LINKS;
    return scene->faults[message->from][message->to] == WHOLE ? WORLD_PASS : WORLD_DROP;
}

static void reset_link(void *context, node_id to)
{
    (void)context;
    (void)to;
}

static void send_back(void *context, node_id to, struct bytes body)
{
    struct world_place *place = context;
    struct scene *scene = place->world->judge_context;
    scene->reports++;
    if (scene->faults[to][place->id] != WHOLE) {
        return;
    }
    struct world_message *message = heap_alloc_raw(sizeof *message + body.size);
    *message = (struct world_message){.from = place->id,
                                      .to = to,
                                      .from_id = place->id,
                                      .to_id = to,
                                      .cluster_id = node_cluster_id(place->node->ctx),
                                      .size = body.size};
    memcpy(message->body, body.data, body.size);
    world_post(place->world, message, place->world->now_ms + 1);
    heap_free(message);
}

static struct node *node_of(struct scene *scene, node_id id)
{
    return scene->world.places[id].node;
}

static void open_scene(struct scene *scene, size_t count)
{
    struct world *world = &scene->world;
    *scene = (struct scene){0};
    world_prepare(world, count);
    world->options.replication = 3;
    world->judge = judge;
    world->judge_context = scene;
    root_open(world);
    for (node_id id = 1; id <= count; id++) {
        node_watch_links(node_of(scene, id)->control, send_back, reset_link);
    }
    root_run_for(world, REACHABILITY_CONNECT_MS + 500);
}

static void set_link(struct scene *scene, node_id from, node_id to, enum fault fault)
{
    scene->faults[from][to] = fault;
    node_peer_changed(node_of(scene, from), to, fault != REFUSED);
}

/* `up` has a 1 or a 0 for each node. */
static bool counts(struct scene *scene, node_id asked, const char *up)
{
    for (node_id id = 1; id <= scene->world.count; id++) {
        if (node_is_up(node_of(scene, asked)->control, id) != (up[id - 1] == '1')) {
            print_message("# node %u on node %u\n", asked, id);
            return false;
        }
    }
    return true;
}

/* All the time, for two seconds. */
static bool all_count(struct scene *scene, const char *up)
{
    for (int i = 0; i < 40; i++) {
        for (node_id asked = 1; asked <= scene->world.count; asked++) {
            if (node_of(scene, asked) != NULL && !counts(scene, asked, up)) {
                return false;
            }
        }
        root_run_for(&scene->world, 50);
    }
    return true;
}

TEST(a_member_that_nobody_can_connect_to_is_down_at_every_node_until_it_is_reached_again)
{
    for (enum fault fault = REFUSED; fault <= LEADS_NOWHERE; fault++) {
        struct scene scene;
        open_scene(&scene, 3);
        EXPECT(all_count(&scene, "111") && scene.reports == 0);
        set_link(&scene, 1, 2, fault);
        set_link(&scene, 3, 2, fault);
        root_run_for(&scene.world, KNOWN_MS);
        EXPECT(all_count(&scene, "101"));
        EXPECT(node_is_alive(node_of(&scene, 1)->control, 2) == (fault != REFUSED));
        const struct broken_link *links = NULL;
        REQUIRE(node_broken_links(node_of(&scene, 2)->control, &links) == 2);
        EXPECT(links[0].from == 1 && links[0].to == 2 && links[1].from == 3 && links[1].to == 2);
        set_link(&scene, 1, 2, WHOLE);
        set_link(&scene, 3, 2, WHOLE);
        root_run_for(&scene.world, 2000);
        scene.reports = 0;
        EXPECT(all_count(&scene, "111") && scene.reports == 0);
        world_close(&scene.world);
    }
}

TEST(one_broken_link_costs_one_member_also_at_the_nodes_that_reach_both)
{
    struct scene scene;
    open_scene(&scene, 5);
    set_link(&scene, 5, 1, REFUSED);
    root_run_for(&scene.world, KNOWN_MS);
    EXPECT(all_count(&scene, "01111"));
    world_close(&scene.world);
}

TEST(a_member_that_can_connect_to_nobody_blames_itself)
{
    struct scene scene;
    open_scene(&scene, 3);
    set_link(&scene, 1, 2, REFUSED);
    set_link(&scene, 1, 3, REFUSED);
    root_run_for(&scene.world, KNOWN_MS);
    EXPECT(all_count(&scene, "011"));
    world_close(&scene.world);
}

TEST(a_member_that_ends_or_hangs_takes_no_other_with_it)
{
    for (enum fault fault = REFUSED; fault <= LEADS_NOWHERE; fault++) {
        struct scene scene;
        open_scene(&scene, 3);
        for (node_id other = 2; other <= 3; other++) {
            set_link(&scene, 1, other, LEADS_NOWHERE);
            set_link(&scene, other, 1, fault);
        }
        for (int ms = 0; ms < KNOWN_MS; ms += 50) {
            root_run_for(&scene.world, 50);
            EXPECT(node_is_up(node_of(&scene, 2)->control, 2) &&
                   node_is_up(node_of(&scene, 2)->control, 3));
            EXPECT(node_is_up(node_of(&scene, 3)->control, 2) &&
                   node_is_up(node_of(&scene, 3)->control, 3));
        }
        const struct broken_link *links = NULL;
        EXPECT(counts(&scene, 2, "011") && counts(&scene, 3, "011") && counts(&scene, 1, "100"));
        EXPECT(node_broken_links(node_of(&scene, 2)->control, &links) == 0);
        world_close(&scene.world);
    }
}

TEST(those_that_remain_of_any_graph_are_linked_and_nobody_is_left_out_without_a_reason)
{
    static struct link_graph graph;
    struct prng prng;
    prng_init(&prng, 53);
    for (int round = 0; round < 500; round++) {
        graph.count = (size_t)prng_between(&prng, 1, 9);
        const uint64_t percent = prng_below(&prng, 40);
        for (size_t a = 0; a < graph.count; a++) {
            for (size_t b = 0; b < graph.count; b++) {
                const bool is_faulty = a != b && prng_below(&prng, 100) < percent;
                graph.faults[a][b] = is_faulty ? (uint8_t)prng_between(&prng, 1, 3) : 0;
            }
        }
        bool is_excluded[CLUSTER_NODES_MAX];
        link_graph_exclude(&graph, is_excluded);
        size_t left = 0;
        for (size_t a = 0; a < graph.count; a++) {
            bool has_reason = false;
            bool is_linked = true;
            for (size_t b = 0; b < graph.count; b++) {
                is_linked &= is_excluded[b] || !link_graph_is_broken(&graph, a, b);
                has_reason |= graph.faults[a][b] != 0 || graph.faults[b][a] != 0;
            }
            EXPECT(is_linked || is_excluded[a]);
            EXPECT(has_reason || !is_excluded[a]);
            left += !is_excluded[a];
        }
        EXPECT(left > 0);
    }
}

static bool is_read(const uint8_t *data, size_t size, struct link_report *out_report)
{
    struct reader r = reader_of(bytes_of(data, size));
    link_report_read(&r, out_report);
    return !r.failed;
}

TEST(a_report_reads_back_and_a_cut_unordered_or_unknown_one_is_refused)
{
    struct prng prng;
    prng_init(&prng, 51);
    for (size_t count = 0; count <= CLUSTER_NODES_MAX; count++) {
        struct link_report report = {.count = count};
        struct link_report again;
        node_id id = NODE_NONE;
        for (size_t i = 0; i < count; i++) {
            id += (node_id)prng_between(&prng, 1, 1000);
            report.rows[i] = (struct link_fault){id, (uint8_t)prng_between(&prng, 1, 3)};
        }
        uint8_t data[LINK_REPORT_SIZE_MAX + 1] = {0};
        struct writer w = writer_of(data, sizeof data);
        link_report_write(&w, &report);
        const size_t size = writer_size(&w);
        REQUIRE(is_read(data, size, &again) && again.count == count);
        for (size_t i = 0; i < count; i++) {
            EXPECT(link_report_faults(&again, report.rows[i].node) == report.rows[i].faults);
        }
        EXPECT(!is_read(data, size - 1, &again) && !is_read(data, size + 1, &again));
    }
    struct link_report report;
    EXPECT(!is_read((const uint8_t[]){2, 7, 0, 0, 0, 1, 7, 0, 0, 0, 1}, 11, &report));
    EXPECT(!is_read((const uint8_t[]){1, 7, 0, 0, 0, 8}, 6, &report));
    EXPECT(!is_read((const uint8_t[]){1, 7, 0, 0, 0, 0}, 6, &report));
    EXPECT(!is_read((const uint8_t[]){255}, 1, &report));
}
