"""Sets."""

FIXED = []


def generators(draw):
    source, key, value = draw.source, draw.key, draw.value
    return [
        lambda: (source.choice(["SADD", "SREM", "SMISMEMBER"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: (source.choice(["SMEMBERS", "SCARD"]), key()),
        lambda: ("SPOP", key(), "100"),
    ]


def normalize(reply, words):
    command = str(words[0]).upper()
    if not isinstance(reply, list):
        return reply
    if command in ("SMEMBERS", "SPOP", "SRANDMEMBER"):
        return sorted(reply)
    if command == "SSCAN":
        return [reply[0], sorted(reply[1])]
    return reply
