/* The checker `values`: an exact model of one sorted set, stream, bitmap, HyperLogLog, geo index or
 * hash with expiring fields.
 *
 * The key has a single client, so the model can draw each command and predict its reply. Values
 * grow beyond one row within a few commands. Replies are in the form of resp_read: the elements of
 * nested arrays joined by ',', and "(nil)".
 */
#ifndef Q_SIM_CHECK_MODELS_VALUE_MODEL_H
#define Q_SIM_CHECK_MODELS_VALUE_MODEL_H

#include "base/os/buf.h"
#include "base/prng.h"

#define MODEL_MEMBERS     256
#define MODEL_ENTRIES_MAX 256
#define MODEL_FIELDS      64

enum model_type {
    MODEL_SORTED_SET,
    MODEL_STREAM,
    MODEL_BITMAP,
    MODEL_HYPERLOGLOG,
    MODEL_HASH,
    MODEL_GEO
};

struct sorted_set_model {
    int32_t scores[MODEL_MEMBERS];
    bool has[MODEL_MEMBERS];
};

struct model_entry {
    int64_t ms;
    int64_t sequence;
    uint32_t release; /* If XNACK has released it: its place in the order of releases. */
    uint8_t owner;    /* The consumer for which the entry is pending, from 1; 0 = none. */
    bool is_deleted;
};

/* A stream with one consumer group. */
struct stream_model {
    struct model_entry entries[MODEL_ENTRIES_MAX]; /* All that were ever added. */
    uint32_t count;
    uint32_t releases;
    uint32_t delivered; /* The group's next read starts at this entry. */
    uint32_t read;      /* Number of entries up to the last one delivered to the group. */
};

struct hash_model {
    uint16_t values[MODEL_FIELDS]; /* Values of the long-lived fields; 0 = absent. */
    uint16_t times[MODEL_FIELDS];  /* Their expiry times; 0 = never. */
    uint64_t brief;                /* The short-lived fields that may exist. */
};

/* The model has no pointers, so a copy saves the state from before a command. */
struct value_model {
    enum model_type type;
    char key[32]; /* Its last character alternates, as the value is renamed or copied. */
    bool exists;  /* The key certainly exists. */
    bool is_wide; /* Bitmap: its bits span 2^32. */
    struct hash_model hash;
    struct sorted_set_model sorted_set;
    struct stream_model stream;
    uint64_t bits;     /* Bitmap: 64 bits that lie far apart. Geo index: its members. */
    uint32_t size;     /* Bitmap: its size in bytes. */
    uint32_t elements; /* HyperLogLog: it holds the numbers below this. */
};

enum model_expectation { EXPECT_TEXT, EXPECT_RANGE, EXPECT_NEW_ID };

/* A command and its reply. Zeroed, it is ready for use. */
struct model_step {
    struct buf command;  /* Owned: words with one space between them. */
    struct buf expected; /* Owned; for EXPECT_TEXT. */
    int64_t min;         /* For EXPECT_RANGE. */
    int64_t max;
    enum model_expectation expectation;
    uint32_t row_size; /* The size of a result that is stored in one row, if that may be large. */
    bool writes;
};

void model_step_deinit(struct model_step *step);

/* Initializes the model of a key that does not exist yet. `tag` becomes the key's hash tag. */
void value_model_init(struct value_model *model, enum model_type type, const char *tag);
/* Draws a command, and changes the model as if it were done. */
void value_model_draw(struct value_model *model, struct prng *prng, struct model_step *out_step);
/* A read of the whole value. */
void value_model_read_all(const struct value_model *model, struct model_step *out_step);
/* Whether the reply is right. The model learns the id of a new stream entry from it. */
bool value_model_accepts(struct value_model *model,
                         const struct model_step *step,
                         struct bytes reply);

/* ---- for the models of the types; the step is empty at first ---- */

/* Appends an element to the expected reply. A "#" stands for any digits. */
void model_expect(struct model_step *step, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

void model_expect_range(struct model_step *step, int64_t min, int64_t max);

void hash_model_draw(struct value_model *model, struct prng *prng, struct model_step *step);
void hash_model_read_all(const struct value_model *model, struct model_step *step);

void geo_model_draw(struct value_model *model, struct prng *prng, struct model_step *step);
void geo_model_read_all(const struct value_model *model, struct model_step *step);

void sorted_set_model_draw(struct value_model *model, struct prng *prng, struct model_step *step);
void sorted_set_model_read_all(const struct value_model *model, struct model_step *step);

void stream_model_draw(struct value_model *model, struct prng *prng, struct model_step *step);
void stream_model_read_all(const struct value_model *model, struct model_step *step);
/* The reply to XADD. False unless it is an id above all earlier ones. */
bool stream_model_take_id(struct stream_model *stream, struct bytes reply);

#endif
