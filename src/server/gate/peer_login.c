#include "server/gate/peer_login.h"

#include "base/cursor.h"
#include "base/os/log.h"
#include "front/acl/initial_admin.h"
#include "server/threads/password_worker.h"

/* A wrong password costs the member no hash, so it pauses for about the time of one. */
#define WRONG_PAUSE_MS 200
#define LOG_EVERY_MS   5000
/* The other end chooses the iterations. Fewer would make it easy to guess the password from a
 * LOGIN, and more would hold up the logins of clients. */
#define ITERATIONS_MAX (4 * PASSWORD_ITERATIONS)
/* A LOGIN has the password's size, and is padded to hide it. */
#define LOGIN_SIZE (2 + PASSWORD_SIZE_MAX)

static void on_hashed(struct password_job *job)
{
    struct login_hash *hash = LIST_ITEM(job, struct login_hash, job);
    hash->is_running = false;
    hash->is_new = true;
}

/* Returns whether `hash` is that of the password, and otherwise starts to compute it. */
static bool has_hash(const struct peer_login *login,
                     struct login_hash *hash,
                     const struct password_salt *salt,
                     struct bytes password)
{
    if (hash->is_running) {
        return false;
    }
    if (memcmp(&hash->job.salt, salt, sizeof *salt) == 0 &&
        bytes_equal(hash->job.password, password)) {
        return true;
    }
    memcpy(hash->password, password.data, password.size);
    hash->job = (struct password_job){
        .salt = *salt, .password = bytes_of(hash->password, password.size), .done = on_hashed};
    hash->is_running = true;
    login->directory->hasher.start(login->directory->hasher.context, &hash->job);
    return false;
}

static struct secret key_of(const struct password_hash *hash)
{
    struct secret key;
    memcpy(key.bytes, hash->bytes, sizeof key.bytes);
    return key;
}

/* Returns NULL unless `admin` is an administrator with a password. */
static const struct user *find_admin(const struct peer_login *login)
{
    const struct user *admin = directory_find(login->directory, bytes_of_text(USER_ADMIN));
    return admin != NULL && admin->record.password_count > 0 && user_can_change_users(admin, true)
               ? admin
               : NULL;
}

static void refuse(struct peer_login *login)
{
    const uint64_t now_ms = directory_now_ms(login->directory);
    login->check_at_ms = now_ms + WRONG_PAUSE_MS;
    if (now_ms >= login->log_at_ms) {
        login->log_at_ms = now_ms + LOG_EVERY_MS;
        log_event(LOG_WARN, "peer_login_failed", "user=%s", USER_ADMIN);
    }
}

void peer_login_add_salt(const struct peer_login *login,
                         uint8_t memory[GREETING_SALT_SIZE],
                         struct greeting_sender *sender)
{
    const struct user *admin = find_admin(login);
    if (admin != NULL) {
        const struct password_salt *salt = &admin->record.salt;
        struct writer w = writer_of(memory, GREETING_SALT_SIZE);
        write_u32(&w, salt->iterations);
        write_bytes(&w, bytes_of(salt->bytes, sizeof salt->bytes));
        sender->text = bytes_of(memory, writer_size(&w));
        sender->flags |= salt->is_prehashed != 0 ? GREETING_PREHASHED : 0;
    }
}

void peer_login_send(struct peer_login *login,
                     const struct greeting *greeting,
                     const struct greeting_message *response,
                     struct buf *out)
{
    if (login->password.size == 0 || response->text.size != GREETING_SALT_SIZE) {
        return;
    }
    struct reader r = reader_of(response->text);
    struct password_salt salt = {.iterations = read_u32(&r),
                                 .is_prehashed = (response->flags & GREETING_PREHASHED) != 0};
    memcpy(salt.bytes, read_bytes(&r, sizeof salt.bytes).data, sizeof salt.bytes);
    const uint32_t iterations_min = login->directory->has_token ? 1 : PASSWORD_ITERATIONS;
    if (salt.iterations < iterations_min || salt.iterations > ITERATIONS_MAX ||
        !has_hash(login, &login->own, &salt, login->password)) {
        return;
    }
    uint8_t plain[LOGIN_SIZE] = {0};
    struct writer w = writer_of(plain, sizeof plain);
    write_u16(&w, (uint16_t)login->password.size);
    write_bytes(&w, login->password);
    const struct secret key = key_of(&login->own.job.hash);
    greeting_seal(greeting, GREETING_LOGIN, &key, bytes_of(plain, sizeof plain), out);
}

bool peer_login_check(struct peer_login *login,
                      const struct greeting *greeting,
                      const struct greeting_message *message)
{
    const struct user *admin = find_admin(login);
    if (admin == NULL || directory_now_ms(login->directory) < login->check_at_ms) {
        return false;
    }
    uint8_t plain[LOGIN_SIZE];
    bool is_open = false;
    for (size_t i = 0; i < admin->record.password_count && !is_open; i++) {
        const struct secret key = key_of(&admin->record.passwords[i]);
        is_open = greeting_open(greeting, message, &key, plain, sizeof plain);
    }
    struct reader r = reader_of(bytes_of(plain, is_open ? sizeof plain : 0));
    const struct bytes password = read_bytes(&r, read_u16(&r));
    if (!r.failed && !has_hash(login, &login->other, &admin->record.salt, password)) {
        return false;
    }
    if (r.failed || !user_accepts(admin, &login->other.job.hash)) {
        refuse(login);
        return false;
    }
    return true;
}

bool peer_login_has_news(struct peer_login *login)
{
    const bool has_news = login->own.is_new || login->other.is_new;
    login->own.is_new = false;
    login->other.is_new = false;
    return has_news;
}
