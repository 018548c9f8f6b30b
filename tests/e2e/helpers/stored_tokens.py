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
    _, _, seen, exact_count, others_count, sizes = read_fields(file, "<HBQBBB")
    width, counter_bits = sizes // 16 + 1, sizes % 16 + 1

    def read_time(is_raft):
        number = int.from_bytes(file.read(8 if is_raft else width), "little")
        age_ms, counter = divmod(number, 1 << counter_bits)
        return number if is_raft else ((seen >> COUNTER_BITS) - age_ms) << COUNTER_BITS | counter

    read_varint(file)  # The map version.
    floor, entries, shard, origin = seen - read_varint(file), [], 0, 0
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
