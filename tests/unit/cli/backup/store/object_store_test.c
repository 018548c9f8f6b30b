/* The object store in a directory, plain and encrypted. s3_store_test.py covers S3. */
#include "base/err.h"
#include "base/prng.h"
#include "cli/backup/store/directory.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"

#include <sys/stat.h>

#define KEY        "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define KEY_BASE64 "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define OTHER_KEY  "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define SECTION    (CIPHER_MESSAGE_SIZE * CIPHER_SECTION_MESSAGES)

static struct temporary_directory directory;
static struct object_store *plain; /* Both are of the folder "store" in the current directory. */
static struct object_store *encrypted;
static char error[OBJECT_ERROR_SIZE];
static uint8_t sample[3 * SECTION];
static uint8_t scratch[4 * SECTION];

static void write_file(const char *path, struct bytes contents)
{
    FILE *file = fopen(path, "we");
    REQUIRE(file != NULL && fwrite(contents.data, 1, contents.size, file) == contents.size);
    REQUIRE(fclose(file) == 0);
}

/* Into `scratch`. */
static size_t read_file(const char *path)
{
    FILE *file = fopen(path, "re");
    REQUIRE(file != NULL);
    const size_t size = fread(scratch, 1, sizeof scratch, file);
    REQUIRE(fclose(file) == 0);
    return size;
}

static struct object_store *open_with_key(const char *key)
{
    write_file("key", bytes_of_text(key));
    return object_store_open("store/", &(struct object_store_options){.key_file = "key"}, error,
                             sizeof error);
}

static int set_up(void **state)
{
    (void)state;
    temporary_directory_prefer_memory();
    temporary_directory_make(&directory);
    REQUIRE(chdir(directory.path) == 0);
    plain = object_store_open("store", NULL, error, sizeof error);
    encrypted = open_with_key(KEY "\n");
    for (size_t i = 0; i < sizeof sample; i++) {
        sample[i] = (uint8_t)(i * 2654435761U >> 13);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    object_store_close(plain);
    object_store_close(encrypted);
    temporary_directory_remove(&directory);
    return 0;
}

#define STORE_TEST(sentence) TEST_WITH_FIXTURE(sentence, set_up, tear_down)

static void put(struct object_store *store, const char *name, size_t size)
{
    REQUIRE(object_store_put(store, name, OBJECT_REPLACE, bytes_of(sample, size)) == Q_OK);
}

/* Whatever is returned must be a start of the sample. */
static int get(struct object_store *store, const char *name)
{
    struct buf contents = {0};
    const int err = object_store_get(store, name, sizeof sample, &contents);
    REQUIRE(bytes_equal(buf_bytes(&contents), bytes_of(sample, buf_size(&contents))));
    buf_deinit(&contents);
    return err;
}

static bool says(const struct object_store *store, const char *text)
{
    return strstr(object_store_error(store), text) != NULL;
}

static size_t near_boundary(struct prng *prng)
{
    const size_t base = prng_below(prng, 3) * SECTION + prng_below(prng, 2) * CIPHER_MESSAGE_SIZE;
    return base + prng_below(prng, prng_chance(prng, 1, 3) ? 50000 : 3) - (base > 0);
}

static void check_range(struct object_store *store, size_t size, struct prng *prng)
{
    const size_t offset = near_boundary(prng);
    const uint64_t wanted = prng_chance(prng, 1, 3) ? OBJECT_TO_END : near_boundary(prng);
    struct object_reader *reader = NULL;
    REQUIRE(object_reader_open(store, "a/b", offset, wanted, &reader) == Q_OK);
    REQUIRE(object_reader_size(reader) == size);
    size_t total = 0;
    for (size_t got = 1; got > 0; total += got) {
        REQUIRE(object_reader_read(reader, scratch + total, 1 + prng_below(prng, 99999), &got) ==
                Q_OK);
    }
    object_reader_close(reader);
    REQUIRE(total == min_u64(wanted, size - min_u64(offset, size)));
    REQUIRE(memcmp(scratch, sample + offset, total) == 0);
}

STORE_TEST(any_range_of_any_object_reads_back)
{
    for (uint64_t seed = 0; seed < seeds_count(60, 5000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct object_store *store = seed % 3 == 0 ? plain : encrypted;
        const size_t size = near_boundary(&prng);
        struct object_writer *writer = NULL;
        EXPECT(object_writer_open(store, "a/b", OBJECT_REPLACE, &writer) == Q_OK);
        for (size_t at = 0, part = 0; at < size; at += part) {
            part = min_u64(size - at, prng_below(&prng, 99999));
            EXPECT(object_writer_append(writer, bytes_of(sample + at, part)) == Q_OK);
        }
        EXPECT(object_writer_commit(writer) == Q_OK);
        object_writer_close(writer);
        uint64_t stated = 0;
        EXPECT(object_store_stat(store, "a/b", &stated) == Q_OK && stated == size);
        for (int i = 0; i < 6; i++) {
            check_range(store, size, &prng);
        }
    }
}

STORE_TEST(an_object_appears_only_by_its_commit_and_is_created_once)
{
    struct object_writer *writer = NULL;
    EXPECT(object_writer_open(plain, "a/b", OBJECT_CREATE, &writer) == Q_OK);
    EXPECT(object_writer_append(writer, bytes_of(sample + 1, SECTION)) == Q_OK);
    EXPECT(get(plain, "a/b") == Q_ENOTFOUND && says(plain, "store/a/b is missing"));
    put(plain, "a/b", 9);
    EXPECT(object_writer_commit(writer) == Q_EEXIST);
    object_writer_close(writer);
    EXPECT(get(plain, "a/b") == Q_OK);
    EXPECT(object_store_get(plain, "a/b", 8, &(struct buf){0}) == Q_ETOOBIG);
    EXPECT(object_store_delete(plain, "a/b") == Q_OK && object_store_delete(plain, "a/b") == Q_OK);
    EXPECT(rmdir("store") == 0);
}

STORE_TEST(names_cannot_leave_the_store_and_missing_parents_are_not_created)
{
    const char *const names[] = {"", "../key", "a/../../key", "/a", "a//b", "a/", ".hidden"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        EXPECT(get(plain, names[i]) == Q_EINVAL &&
               object_store_delete(plain, names[i]) == Q_EINVAL);
    }
    EXPECT(get(plain, "a\033b") == Q_ENOTFOUND && says(plain, "a?b"));
    struct object_store *store = object_store_open("unmounted/store", NULL, error, sizeof error);
    EXPECT(object_store_lock(store) == Q_EIO && says(store, "cannot be created"));
    EXPECT(object_store_is_missing(store));
    EXPECT(object_store_lock(plain) == Q_OK && !object_store_is_missing(plain));
    object_store_close(store);
}

STORE_TEST(a_lock_excludes_others_even_after_its_folder_is_emptied)
{
    struct object_store *first = object_store_at(plain, "a");
    struct object_store *second = object_store_at(first, "../a");
    EXPECT(object_store_lock(first) == Q_OK);
    put(plain, "a/b", 1);
    EXPECT(object_store_delete(plain, "a/b") == Q_OK);
    EXPECT(object_store_lock(second) == Q_ELOCKED);
    object_store_close(first);
    EXPECT(object_store_lock(second) == Q_OK);
    object_store_close(second);
}

STORE_TEST(a_lock_is_lost_when_its_folder_is_moved_or_replaced)
{
    struct object_store *locked = object_store_at(plain, "a");
    EXPECT(object_store_lock(locked) == Q_OK);
    struct object_store *inner = object_store_at(locked, "b");
    struct object_writer *writer = NULL;
    REQUIRE(object_writer_open(locked, "x", OBJECT_CREATE, &writer) == Q_OK);
    EXPECT(rename("store/a", "store/moved") == 0 && object_writer_commit(writer) == Q_ELOCKED);
    object_writer_close(writer);
    EXPECT(object_store_put(inner, "x", OBJECT_CREATE, bytes_of_text("x")) == Q_ELOCKED);
    EXPECT(access("store/a", F_OK) != 0);
    put(plain, "a/b/x", 1);
    EXPECT(object_store_delete(inner, "x") == Q_ELOCKED && get(plain, "a/b/x") == Q_OK);
    object_store_close(inner);
    object_store_close(locked);
}

STORE_TEST(a_sweep_removes_unfinished_objects_only)
{
    struct object_writer *writer = NULL;
    put(plain, "a/kept", 1);
    EXPECT(object_writer_open(plain, "a/b/c", OBJECT_CREATE, &writer) == Q_OK);
    EXPECT(object_store_sweep(plain) == Q_OK);
    EXPECT(access("store/a/b", F_OK) != 0 && get(plain, "a/kept") == Q_OK);
    object_writer_close(writer);
}

STORE_TEST(a_copy_is_a_link_unless_the_stored_bytes_must_differ)
{
    put(encrypted, "a/x", SECTION);
    EXPECT(object_store_copy(encrypted, "b/x", encrypted, "a/x") == Q_OK);
    EXPECT(object_store_copy(encrypted, "b/y", encrypted, "a/x") == Q_OK);
    EXPECT(object_store_copy(plain, "c/x", encrypted, "a/x") == Q_OK);
    struct stat status;
    EXPECT(stat("store/a/x", &status) == 0 && status.st_nlink == 2 && (status.st_mode & 077) == 0);
    EXPECT(get(encrypted, "b/x") == Q_OK && get(encrypted, "b/y") == Q_OK &&
           get(plain, "c/x") == Q_OK);
    EXPECT(object_store_copy(encrypted, "b/x", encrypted, "a/x") == Q_EEXIST);
    EXPECT(object_store_copy(plain, "d", encrypted, "e") == Q_ENOTFOUND && says(plain, "store/e "));
}

static bool collect(void *context, const struct object_entry *entry)
{
    buf_append_format(context, "%s ", entry->name);
    return strcmp(entry->name, "stop") != 0;
}

static void expect_listing(struct object_query query, const char *expected)
{
    for (size_t page_size = 1; page_size < 9; page_size++) {
        struct buf names = {0};
        REQUIRE(directory_list(plain, &query, page_size, collect, &names) == Q_OK);
        buf_append_uint(&names, 0, 1);
        assert_string_equal(buf_bytes(&names).data, expected);
        buf_deinit(&names);
    }
}

STORE_TEST(listings_have_the_order_of_s3_with_any_page_size)
{
    expect_listing((struct object_query){"", true}, "");
    const char *const names[] = {"z", "a0", "a/2", "stop", "a.b", "a/1/x", "b", "a/1/y", "a-/q"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        put(plain, names[i], 1);
    }
    EXPECT(symlink("a", "store/latest") == 0);
    expect_listing((struct object_query){"", true}, "a-/q a.b a/1/x a/1/y a/2 a0 b stop ");
    expect_listing((struct object_query){"", false}, "a-/ a.b a/ a0 b stop ");
    expect_listing((struct object_query){"a", true}, "a-/q a.b a/1/x a/1/y a/2 a0 ");
    expect_listing((struct object_query){"a/", false}, "a/1/ a/2 ");
    expect_listing((struct object_query){"b/", true}, "");
}

STORE_TEST(a_wrong_missing_or_needless_key_is_named)
{
    put(encrypted, "x", 100);
    put(plain, "y", 100);
    struct object_store *other = open_with_key(OTHER_KEY);
    EXPECT(get(other, "x") == Q_EINVAL && says(other, "store/x is encrypted with another key"));
    EXPECT(get(plain, "x") == Q_EINVAL && says(plain, "store/x is encrypted: give its key"));
    EXPECT(get(encrypted, "y") == Q_EINVAL && says(encrypted, "store/y is not encrypted"));
    object_store_close(other);
}

STORE_TEST(a_key_is_32_bytes_in_hexadecimal_or_base64)
{
    put(encrypted, "x", 100);
    struct object_store *same = open_with_key("\xef\xbb\xbf " KEY_BASE64 " \r\n\r\n");
    EXPECT(same != NULL && get(same, "x") == Q_OK);
    object_store_close(same);
    const char *const bad[] = {"",         "a password",         &KEY[1],
                               (KEY "00"), (KEY "\n" OTHER_KEY), &KEY[32]};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        EXPECT(open_with_key(bad[i]) == NULL);
        EXPECT(strstr(error, "openssl rand") != NULL && strstr(error, "1a1b") == NULL);
    }
}

/* The file was made with libsodium alone, as docs/formats/backup-storage.md describes. */
STORE_TEST(an_object_of_format_1_decrypts)
{
    struct buf contents = {0};
    EXPECT(symlink(TEST_SOURCE_DIR "/fuzz/corpus/cipher", "store") == 0);
    EXPECT(object_store_get(encrypted, "x", 5, &contents) == Q_OK);
    EXPECT(bytes_equal(buf_bytes(&contents), bytes_of_text("hello")));
    buf_deinit(&contents);
}

STORE_TEST(every_changed_byte_is_detected)
{
    put(encrypted, "x", 100);
    const size_t size = read_file("store/x");
    EXPECT(memmem(scratch, size, sample, 16) == NULL);
    for (size_t at = 0; at < size; at++) {
        scratch[at] ^= 1;
        write_file("store/x", bytes_of(scratch, size));
        scratch[at] ^= 1;
        EXPECT(get(encrypted, "x") != Q_OK && says(encrypted, "store/x "));
    }
    write_file("store/x", bytes_of(scratch, size + 1));
    EXPECT(get(encrypted, "x") == Q_ECORRUPT);
}

STORE_TEST(a_truncation_is_detected_around_every_kind_of_boundary)
{
    put(encrypted, "x", SECTION + 100);
    const uint64_t messages[] = {CIPHER_SECTION_MESSAGES, 1, 0};
    for (size_t i = 0; i < 3; i++) {
        const off_t boundary = (off_t)cipher_stored_offset(messages[i]);
        for (off_t size = boundary + 80; size >= 0 && size > boundary - 20; size--) {
            struct object_reader *reader = NULL;
            EXPECT(truncate("store/x", size) == 0);
            EXPECT(get(encrypted, "x") == Q_ECORRUPT && says(encrypted, "truncated"));
            EXPECT(object_reader_open(encrypted, "x", SECTION + 99, 1, &reader) == Q_ECORRUPT);
        }
    }
}

STORE_TEST(objects_and_sections_cannot_be_swapped_but_folders_can_move)
{
    const size_t section = cipher_stored_offset(CIPHER_SECTION_MESSAGES);
    put(encrypted, "a/x", 2 * SECTION);
    EXPECT(rename("store/a", "store/b") == 0 && get(encrypted, "b/x") == Q_OK);
    const size_t size = read_file("store/b/x");
    write_file("store/y", bytes_of(scratch, size));
    EXPECT(get(encrypted, "y") == Q_ECORRUPT && says(encrypted, "another name"));
    write_file("store/x", bytes_of(scratch + section, size - section));
    EXPECT(get(encrypted, "x") == Q_ECORRUPT);
    /* The first section of another object with the same name and contents. */
    put(encrypted, "x", 2 * SECTION);
    EXPECT(truncate("store/x", (off_t)section) == 0 && read_file("store/x") == section);
    write_file("store/x", bytes_of(scratch, size));
    EXPECT(get(encrypted, "x") == Q_ECORRUPT);
}
