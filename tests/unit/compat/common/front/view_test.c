/* compat/common/front/view: the one address by which clients know a node, and where the others find
 * it.
 */
#include "compat/common/front/view.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

static bool leads_to(const char *client, const char *peer)
{
    char out[NODE_ADDRESS_SIZE_MAX] = "";
    return view_peer_address(bytes_of_text(client), out) && strcmp(out, peer) == 0;
}

TEST(peers_are_ten_thousand_ports_up_or_down)
{
    EXPECT(leads_to("10.0.0.2:8090", "10.0.0.2:18090"));
    EXPECT(leads_to("[::1]:1", "[::1]:10001"));
    EXPECT(leads_to("a:55535", "a:65535"));
    EXPECT(leads_to("a:55536", "a:45536"));
    EXPECT(leads_to("a:65535", "a:55535"));
}

TEST(what_is_no_address_is_refused)
{
    static const char *const BAD[] = {"",        "a",   ":1",    "a:",   "a:0",
                                      "a:65536", "a:x", "a b:1", "a/b:1"};
    char out[NODE_ADDRESS_SIZE_MAX];
    for (size_t i = 0; i < sizeof BAD / sizeof BAD[0]; i++) {
        EXPECT(!view_peer_address(bytes_of_text(BAD[i]), out));
    }
    EXPECT(!view_peer_address(bytes_of("a\0:1", 4), out));
    char large[NODE_ADDRESS_SIZE_MAX + 8];
    memset(large, 'a', sizeof large);
    memcpy(large + sizeof large - 3, ":1", 3);
    EXPECT(!view_peer_address(bytes_of_text(large), out));
}

static struct cluster_node member_at(const char *peer)
{
    struct cluster_node member = {.id = 1, .state = CLUSTER_NODE_NORMAL};
    REQUIRE(cluster_address_set(&member.peer, bytes_of_text(peer)) == Q_OK);
    return member;
}

/* Both ways of the rule may lead to one peer address: who has spoken has said which it is. */
TEST(a_member_is_where_it_says_or_else_where_the_rule_leads)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    const struct cluster_node member = member_at("10.0.0.2:50000");
    char out[NODE_ADDRESS_SIZE_MAX];
    view_client_address(bench->node.parts.control, &member, out);
    EXPECT(strcmp(out, "10.0.0.2:40000") == 0);
    bench->node.addresses[1][0] =
        (struct client_address){.name = "http", .host = "10.0.0.2", .port = 7481};
    bench->node.addresses[1][1] =
        (struct client_address){.name = "sharded", .host = "10.0.0.2", .port = 60000};
    bench->node.address_count[1] = 2;
    view_client_address(bench->node.parts.control, &member, out);
    EXPECT(strcmp(out, "10.0.0.2:60000") == 0);
    bench_free(bench);
}
