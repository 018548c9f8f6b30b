/* Runs a fuzz target, without the fuzzer, over the inputs kept in tests/fuzz/corpus. */
#include "harness/test.h"

#include <dirent.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define INPUT_SIZE_MAX ((size_t)4 * 1024 * 1024)

/* In a block of its exact size, so that ASan sees a read behind it. */
static void run_file(const char *name)
{
    char path[1024];
    REQUIRE(snprintf(path, sizeof path, "%s/%s", KEPT_INPUTS, name) < (int)sizeof path);
    FILE *file = fopen(path, "rb");
    REQUIRE(file != NULL);
    uint8_t *whole = malloc(INPUT_SIZE_MAX);
    REQUIRE(whole != NULL);
    const size_t size = fread(whole, 1, INPUT_SIZE_MAX, file);
    REQUIRE(size < INPUT_SIZE_MAX && fclose(file) == 0);
    uint8_t *exact = malloc(size > 0 ? size : 1);
    REQUIRE(exact != NULL);
    memcpy(exact, whole, size);
    free(whole);
    (void)LLVMFuzzerTestOneInput(exact, size);
    free(exact);
}

TEST(the_kept_inputs_do_no_harm)
{
    DIR *directory = opendir(KEPT_INPUTS);
    EXPECT(directory != NULL);
    size_t count = 0;
    for (struct dirent *entry = readdir(directory); entry != NULL; entry = readdir(directory)) {
        if (entry->d_name[0] != '.') {
            run_file(entry->d_name);
            count++;
        }
    }
    EXPECT(closedir(directory) == 0 && count > 0);
}
