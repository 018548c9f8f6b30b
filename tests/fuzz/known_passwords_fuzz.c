/* Fuzz: the broadcast of known passwords. A node that has taken a message passes the same entries
 * on to another, whose answer to a question is then the same. */
#include "base/check.h"
#include "front/acl/directory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The tag, the key's id and a checksum. */
#define HEADER_SIZE 17

/* Makes the key's id zero, and each mask the stored hash. */
static struct password_hash last_bytes(void *context, const struct password_job *job)
{
    (void)context;
    struct password_hash hash;
    memcpy(&hash, job->password.data + job->password.size - sizeof hash, sizeof hash);
    return hash;
}

/* Returns the answer to a question of a node that has taken only `message`. */
static struct buf answer_after(struct bytes message)
{
    static const uint8_t question[HEADER_SIZE] = {KNOWN_PASSWORDS_TAG};
    struct directory directory = {.hasher.fingerprint = last_bytes, .known.has_key = true};
    struct buf answer = {0};
    known_passwords_receive(&directory, message, &answer);
    Q_CHECK(buf_size(&answer) == 0 || message.size == HEADER_SIZE);
    buf_clear(&answer);
    known_passwords_receive(&directory, bytes_of(question, sizeof question), &answer);
    known_passwords_deinit(&directory.known);
    return answer;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf first = answer_after(bytes_of(data, size));
    struct buf second = answer_after(buf_bytes(&first));
    Q_CHECK(buf_size(&first) <= size && bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    buf_deinit(&first);
    buf_deinit(&second);
    return 0;
}
