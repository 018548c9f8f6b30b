#include "core/cluster/boot/known_cluster.h"

#include "base/err.h"
#include "core/cluster/map_codec.h"

void known_cluster_write(struct writer *w, const struct known_cluster *cluster)
{
    write_u64(w, cluster->cluster_id);
    map_write_address(w, &cluster->member);
}

void known_cluster_read(struct reader *r, struct known_cluster *out_cluster)
{
    *out_cluster = (struct known_cluster){.cluster_id = read_u64(r)};
    map_read_address(r, &out_cluster->member);
    r->failed = r->failed || out_cluster->cluster_id == 0;
}

void known_cluster_explain(const struct known_cluster *cluster, struct text *text)
{
    text_word(text, "cluster ");
    text_hex(text, cluster->cluster_id);
    text_word(text, " already exists (member ");
    text_bytes(text, cluster_address_bytes(&cluster->member));
    text_word(text, "), so this node will not found another. Start a majority of its members on "
                    "their data directories; if a majority is lost, run quorate recover on a "
                    "surviving directory; to discard the cluster, stop all nodes and empty every "
                    "data directory, this one too");
}

void cluster_notice_write(struct writer *w, const struct cluster_notice *notice)
{
    write_u8(w, HELLO_NOTICE);
    write_u8(w, (uint8_t)notice->standing);
    map_write_address(w, &notice->sender);
    write_u64(w, notice->list_hash);
    known_cluster_write(w, &notice->cluster);
}

bool cluster_notice_read(struct bytes body, struct cluster_notice *out_notice)
{
    struct reader r = reader_of(body);
    const uint8_t flags = read_u8(&r);
    const uint8_t standing = read_u8(&r);
    if (flags != HELLO_NOTICE || standing > NOTICE_HELD) {
        return false;
    }
    struct cluster_notice notice = {.standing = (enum notice_standing)standing};
    map_read_address(&r, &notice.sender);
    notice.list_hash = read_u64(&r);
    known_cluster_read(&r, &notice.cluster);
    if (!reader_is_done(&r)) {
        return false;
    }
    *out_notice = notice;
    return true;
}
