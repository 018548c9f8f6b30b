#include "base/err.h"
#include "base/os/heap.h"
#include "harness/test.h"
#include "server/gate/peer_login.h"
#include "server/threads/password_worker.h"

/* A member and a node that asks it. Both use one directory, whose only user is `admin`. */
struct bench {
    struct env env;
    struct front front;
    struct directory directory;
    struct user admin;
    struct user *only_user;
    struct peer_login member;
    struct peer_login guest;
    struct greeting acceptor;
    struct greeting dialler;
    uint8_t salt[GREETING_SALT_SIZE];
    struct greeting_sender responder;
    struct buf login;
    size_t hash_count;
};

static struct password_hash hash_of(struct bytes password)
{
    const struct secret mac = secret_mac(&(struct secret){0}, password);
    struct password_hash hash;
    memcpy(hash.bytes, mac.bytes, sizeof hash.bytes);
    return hash;
}

static void hash_at_once(void *context, struct password_job *job)
{
    ((struct bench *)context)->hash_count++;
    job->hash = hash_of(job->password);
    job->done(job);
}

static uint64_t monotonic_ms(void *context)
{
    (void)context;
    return 1000;
}

static struct frame frame_in(const struct buf *sent)
{
    struct frame frame;
    size_t size = 0;
    REQUIRE(frame_parse(buf_bytes(sent), &frame, &size) == Q_OK);
    return frame;
}

/* Returns a bench after its greeting. The administrator's password is "right". */
static struct bench *bench_new(const char *password, uint32_t iterations)
{
    struct bench *bench = heap_alloc(sizeof *bench);
    const struct cluster_user record = {.name = "admin",
                                        .is_enabled = true,
                                        .password_count = 1,
                                        .salt.iterations = iterations,
                                        .passwords = {hash_of(bytes_of_text("right"))},
                                        .commands = "+@all"};
    user_init(&bench->admin, &record);
    bench->env.monotonic_ms = monotonic_ms;
    front_init(&bench->front);
    bench->front.env = &bench->env;
    bench->responder.private_key = secret_draw();
    bench->directory.front = &bench->front;
    bench->only_user = &bench->admin;
    bench->directory.users = &bench->only_user;
    bench->directory.user_count = 1;
    bench->directory.hasher = (struct password_hasher){.context = bench, .start = hash_at_once};
    bench->member.directory = &bench->directory;
    bench->guest.directory = &bench->directory;
    bench->guest.password = bytes_of_text(password);
    struct buf challenge = {0};
    struct buf response = {0};
    peer_login_add_salt(&bench->member, bench->salt, &bench->responder);
    greeting_challenge(&bench->dialler, &(struct greeting_sender){.private_key = secret_draw()},
                       &challenge);
    struct frame frame = frame_in(&challenge);
    greeting_respond(&bench->acceptor, &frame, &bench->responder, &response);
    frame = frame_in(&response);
    REQUIRE(!greeting_prove(&bench->dialler, &frame, NULL, &bench->login));
    buf_deinit(&challenge);
    buf_deinit(&response);
    return bench;
}

static void bench_free(struct bench *bench)
{
    buf_deinit(&bench->login);
    heap_free(bench);
}

static void send_login(struct bench *bench)
{
    const struct greeting_message response = {.text = bench->responder.text};
    peer_login_send(&bench->guest, &bench->dialler, &response, &bench->login);
}

static bool is_admitted(struct bench *bench)
{
    struct greeting_message message;
    REQUIRE(greeting_read(frame_in(&bench->login).body, &message));
    return peer_login_check(&bench->member, &bench->acceptor, &message);
}

TEST(the_right_password_is_admitted_once_both_sides_have_hashed_it)
{
    struct bench *bench = bench_new("right", PASSWORD_ITERATIONS);
    send_login(bench);
    EXPECT(buf_size(&bench->login) == 0 && peer_login_has_news(&bench->guest));
    send_login(bench);
    EXPECT(!is_admitted(bench) && peer_login_has_news(&bench->member));
    EXPECT(is_admitted(bench) && bench->hash_count == 2);
    bench->admin.record.is_enabled = false;
    EXPECT(!is_admitted(bench));
    bench_free(bench);
}

TEST(a_wrong_password_costs_the_member_no_hash_and_delays_the_next_guess)
{
    struct bench *bench = bench_new("wrong", PASSWORD_ITERATIONS);
    send_login(bench);
    send_login(bench);
    EXPECT(!is_admitted(bench) && bench->hash_count == 1 && bench->member.check_at_ms > 0);
    bench_free(bench);
}

TEST(the_stored_hash_admits_nobody_without_the_password)
{
    struct bench *bench = bench_new("wrong", PASSWORD_ITERATIONS);
    send_login(bench);
    bench->guest.own.job.hash = bench->admin.record.passwords[0];
    send_login(bench);
    EXPECT(!is_admitted(bench) && bench->hash_count == 2);
    EXPECT(!is_admitted(bench));
    bench_free(bench);
}

TEST(no_password_is_sent_for_a_weak_or_an_endless_hash)
{
    static const uint32_t iterations[] = {PASSWORD_ITERATIONS - 1, INT32_MAX};
    for (size_t i = 0; i < 2; i++) {
        struct bench *bench = bench_new("right", iterations[i]);
        send_login(bench);
        send_login(bench);
        EXPECT(buf_size(&bench->login) == 0 && bench->hash_count == 0);
        bench_free(bench);
    }
}
