"""Reads the causal token in a leaderless row, in both forms of src/core/leaderless/deps.h."""
import struct

PACKED = 2
COUNTER_BITS = 16
ORIGIN_RAFT = 0


def read_fields(file, layout):
    return struct.unpack(layout, file.read(struct.calcsize(layout)))


def read_varint(file):
    byte = file.read(1)[0]
    return byte if byte < 128 else byte - 128 + (read_varint(file) << 7)


def read_packed(file):
    _, _, seen, exact_count, others_count = read_fields(file, "<HBQBB")

    def read_time(is_raft):
        ms = read_varint(file)
        return (ms if is_raft else (seen >> COUNTER_BITS) - ms) << COUNTER_BITS | read_varint(file)

    read_varint(file)  # The map version.
    floor, entries, shard, origin = read_time(False), [], 0, 0
    for _ in range(exact_count):
        step, has_origin = divmod(read_varint(file), 2)
        shard, origin = shard + step, read_varint(file) if has_origin else origin
        entries.append((shard, origin, read_time(origin == ORIGIN_RAFT)))
    for _ in range(others_count):
        origin = read_varint(file)
        entries.append((origin, read_time(origin == ORIGIN_RAFT)))
    return floor, entries


def read_token(file):
    """Returns the token's floor and entries. The last number of an entry is its time."""
    if file.read(1)[0] == PACKED:
        return read_packed(file)
    exact_count, others_count, _, floor, _ = read_fields(file, "<BBQQQ")
    return floor, [read_fields(file, layout)
                   for layout in ["<IIQ"] * exact_count + ["<IQ"] * others_count]
