/* Leases, rule by rule: when a leader may read, and for how long its successor commits nothing. */
#include "harness/raft_one.h"

/* Far longer than an election takes, so that a wait can be seen. */
#define LEASE_MS 2000
#define READ_MS  1635

static struct one one;
static uint8_t announcement[RAFT_CONFIGURATION_SIZE_MAX];

static bool reads_at(uint64_t now_ms)
{
    raft_index index = 0;
    return raft_lease_read(&one.raft, now_ms, &index);
}

static bool lease_ends_at(uint64_t at_ms)
{
    return reads_at(at_ms - 1) && !reads_at(at_ms);
}

/* The whole log gets onto every disk. */
static void replicate(void)
{
    one_collect(&one);
    one_persist(&one);
    one_ack(&one, 2, one.raft.log.last_index);
    one_ack(&one, 3, one.raft.log.last_index);
}

/* Time passes for a leader that hears from a follower. */
static void lead_until(uint64_t at_ms)
{
    while (one.now_ms < at_ms) {
        one_ack(&one, 2, raft_progress_of(&one.raft, 2)->match_index);
        one_advance(&one, 1);
    }
}

static void announce(void)
{
    struct writer w = writer_of(announcement, sizeof announcement);
    raft_index index = 0;
    REQUIRE(raft_lease_needs_announcing(&one.raft));
    REQUIRE(raft_propose_configuration(&one.raft, 1, &one.raft.configuration, &w, &index) == Q_OK);
    REQUIRE(!raft_lease_needs_announcing(&one.raft));
}

static void lead(void)
{
    one_start_empty(&one, 3);
    one.raft.config.lease_ms = LEASE_MS;
    one_win_and_settle(&one);
}

static void lead_with_lease(void)
{
    lead();
    announce();
    replicate();
    one_collect(&one);
    REQUIRE(reads_at(one.now_ms));
}

/* Has just started, with one entry of term 1, in a group whose leaders take leases. */
static void follow(uint32_t own_lease_ms)
{
    const raft_term terms[] = {1};
    one_start(&one, 3, (struct raft_hard_state){.term = 1}, terms, 1);
    one.raft.config.lease_ms = own_lease_ms;
    one.raft.base.lease_ms = LEASE_MS;
    one.raft.configuration.lease_ms = LEASE_MS;
}

/* A moment later an entry of `term` comes, behind one of term 1. Returns when. */
static uint64_t receive_entry(raft_term term, raft_index index)
{
    const struct raft_message append = {
        .from = 2, .term = term, .prev_index = index - 1, .prev_term = 1, .commit = 1};
    one.now_ms += 100;
    one_append(&one, append, term, 1);
    one_collect(&one);
    one_persist(&one);
    REQUIRE(one.raft.log.last_index == index && raft_log_last_term(&one.raft.log) == term);
    return one.now_ms;
}

/* Wins, has its log on every disk at once, and returns when its commit index first moves. */
static uint64_t first_commit_at(void)
{
    const raft_index before = one.raft.commit_index;
    one_win(&one);
    replicate();
    for (int i = 0; i < 2 * LEASE_MS && one.raft.commit_index == before; i++) {
        lead_until(one.now_ms + 1);
    }
    return one.now_ms;
}

static struct raft_message hand_over(void)
{
    REQUIRE(raft_transfer(&one.raft, one.now_ms, 2) == Q_OK);
    one_collect(&one);
    const struct raft_effect *sent = one_sent(&one, RAFT_MSG_TIMEOUT_NOW, 2, 0);
    REQUIRE(sent != NULL);
    return sent->message;
}

static void take_over(bool released, raft_index index)
{
    const struct raft_message go = {
        .kind = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 1, .released = released, .index = index};
    one_receive(&one, go);
    REQUIRE(one.raft.role == RAFT_CANDIDATE);
}

/* ---- the holder ---- */

TEST(the_slowest_reader_stops_before_the_fastest_waiter_goes_on)
{
    for (uint32_t lease_ms = 1; lease_ms <= RAFT_LEASE_MS_MAX; lease_ms++) {
        REQUIRE(raft_lease_read_ms(lease_ms) * 110 <= (lease_ms - 1) * 90);
    }
    EXPECT(raft_lease_read_ms(LEASE_MS) == READ_MS);
}

TEST(there_is_no_lease_before_its_announcement_is_committed)
{
    lead();
    EXPECT(!reads_at(one.now_ms) && !raft_lease_needs_renewal(&one.raft, one.now_ms));
    announce();
    EXPECT(one.raft.configuration.lease_ms == LEASE_MS && !reads_at(one.now_ms));
    replicate();
    EXPECT(reads_at(one.now_ms));
}

TEST(a_lease_ends_while_its_holder_stands_still)
{
    lead_with_lease();
    EXPECT(lease_ends_at(one.now_ms + READ_MS));
}

TEST(a_lease_counts_from_the_append_of_a_committed_entry)
{
    lead_with_lease();
    const uint64_t first_ms = one.now_ms;
    lead_until(first_ms + 100);
    (void)one_propose(&one, 1);
    lead_until(first_ms + 300);
    EXPECT(lease_ends_at(first_ms + READ_MS));
    replicate();
    EXPECT(lease_ends_at(first_ms + 100 + READ_MS));
}

TEST(a_read_waits_for_what_is_committed_and_not_applied)
{
    lead_with_lease();
    const raft_index written = one_propose(&one, 1);
    replicate();
    raft_index index = 0;
    REQUIRE(one.raft.applied_index < written);
    EXPECT(raft_lease_read(&one.raft, one.now_ms, &index) && index == written);
}

TEST(one_entry_renews_a_lease_that_is_half_over)
{
    lead_with_lease();
    lead_until(one.now_ms + READ_MS / 2);
    EXPECT(!raft_lease_needs_renewal(&one.raft, one.now_ms));
    lead_until(one.now_ms + 2);
    REQUIRE(raft_lease_needs_renewal(&one.raft, one.now_ms));
    raft_lease_renew(&one.raft);
    EXPECT(!raft_lease_needs_renewal(&one.raft, one.now_ms));
    replicate();
    EXPECT(lease_ends_at(one.now_ms + READ_MS));
}

TEST(a_lease_is_of_one_term)
{
    lead_with_lease();
    (void)receive_entry(2, one.raft.log.last_index + 1);
    EXPECT(!reads_at(one.now_ms));
    one_win(&one);
    EXPECT(!reads_at(one.now_ms));
}

/* ---- the successor ---- */

TEST(the_wait_counts_from_the_last_entry_received_committed_or_not)
{
    follow(LEASE_MS);
    (void)receive_entry(1, 2);
    const uint64_t received_ms = receive_entry(1, 3);
    EXPECT(first_commit_at() == received_ms + LEASE_MS);
}

TEST(the_wait_counts_from_an_entry_that_replaced_another)
{
    follow(LEASE_MS);
    (void)receive_entry(1, 2);
    const uint64_t received_ms = receive_entry(2, 2);
    EXPECT(first_commit_at() == received_ms + LEASE_MS);
}

TEST(the_wait_counts_from_a_restart_whatever_is_compacted)
{
    follow(LEASE_MS);
    const uint64_t started_ms = one.now_ms;
    one_receive(
        &one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 2, .term = 1, .commit = 1});
    one_collect(&one);
    raft_compact(&one.raft, 1);
    EXPECT(first_commit_at() == started_ms + LEASE_MS);
}

TEST(a_snapshot_brings_the_wait_along)
{
    one_start_empty(&one, 3);
    struct raft_configuration told = one.raft.base;
    told.lease_ms = LEASE_MS;
    one.now_ms += 5000; /* No ticks while it is installed. */
    const uint64_t received_ms = one.now_ms;
    REQUIRE(raft_restore(&one.raft, 10, 1, &told));
    EXPECT(first_commit_at() >= received_ms + LEASE_MS);
    EXPECT(one.raft.commit_index == 11);
}

TEST(a_leader_with_another_setting_waits_in_full_and_then_announces_it)
{
    for (uint32_t own_ms = 0; own_ms < LEASE_MS; own_ms += LEASE_MS / 2) {
        follow(own_ms);
        const uint64_t received_ms = receive_entry(1, 2);
        EXPECT(first_commit_at() == received_ms + LEASE_MS);
        announce();
        replicate();
        EXPECT(one.raft.configuration.lease_ms == own_ms);
        EXPECT(reads_at(one.now_ms) == (own_ms > 0));
    }
}

TEST(a_waiting_leader_announces_nothing_and_is_woken_in_time)
{
    follow(0);
    one.now_ms += 7; /* Between two heartbeats. */
    const uint64_t over_ms = receive_entry(1, 2) + LEASE_MS;
    one_win(&one);
    replicate();
    lead_until(over_ms - 1);
    EXPECT(!raft_lease_needs_announcing(&one.raft));
    EXPECT(raft_next_deadline(&one.raft) == over_ms);
}

/* ---- handing over ---- */

TEST(who_releases_reads_only_by_later_entries)
{
    lead_with_lease();
    const struct raft_message go = hand_over();
    EXPECT(go.released && go.index == one.raft.log.last_index);
    EXPECT(!reads_at(one.now_ms) && !raft_lease_needs_renewal(&one.raft, one.now_ms));
    lead_until(one.raft.transfer_deadline_ms);
    EXPECT(!reads_at(one.now_ms));
    (void)one_propose(&one, 1);
    replicate();
    EXPECT(reads_at(one.now_ms));
}

TEST(an_entry_that_commits_after_its_release_gives_no_lease)
{
    lead_with_lease();
    const raft_index index = one_propose(&one, 1);
    one_collect(&one);
    one_ack(&one, 2, index);
    REQUIRE(hand_over().released && one.raft.commit_index < index);
    replicate();
    EXPECT(one.raft.commit_index == index && !reads_at(one.now_ms));
}

TEST(a_leader_that_still_waits_releases_nothing)
{
    follow(LEASE_MS);
    one_win(&one);
    replicate();
    EXPECT(!hand_over().released);
}

TEST(a_transfer_spares_the_wait_only_with_a_release)
{
    for (int released = 0; released <= 1; released++) {
        follow(LEASE_MS);
        const uint64_t received_ms = receive_entry(1, 2);
        take_over(released == 1, 2);
        EXPECT(first_commit_at() == received_ms + (released == 1 ? 0 : LEASE_MS));
    }
}

TEST(a_release_that_later_entries_have_overtaken_is_void)
{
    follow(LEASE_MS);
    const uint64_t received_ms = receive_entry(1, 2);
    take_over(true, 1);
    EXPECT(first_commit_at() == received_ms + LEASE_MS);
}

TEST(a_release_is_for_one_election)
{
    follow(LEASE_MS);
    (void)receive_entry(1, 2);
    take_over(true, 2);
    const uint64_t received_ms = receive_entry(3, 2);
    EXPECT(first_commit_at() == received_ms + LEASE_MS);
}

/* ---- bytes ---- */

TEST(a_configuration_carries_its_lease_up_to_the_limit)
{
    const uint32_t lengths[] = {0, 1, RAFT_LEASE_MS_MAX, RAFT_LEASE_MS_MAX + 1};
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        uint8_t bytes[12] = {0x81, 0, 0, 0, 1, 0, 0, 0};
        struct writer w = writer_of(bytes + 8, 4);
        write_u32(&w, lengths[i]);
        struct reader r = reader_of(bytes_of(bytes, sizeof bytes));
        struct raft_configuration back = {0};
        const bool fits = i == 1 || i == 2;
        EXPECT(raft_configuration_decode(&r, &back) == (fits ? Q_OK : Q_EPROTO));
        EXPECT(back.lease_ms == (fits ? lengths[i] : 0));
    }
}
