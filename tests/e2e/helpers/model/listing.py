"""One listing of the keyspace, whose pages are read between other steps.

It must return every key that exists from its first page to its last, and none that did not exist
at any time in between.
"""

WAYS = ("resp", "library", "cursor", "after")


class Listing:
    """`way` is SCAN through an interface, or the parameter by which HTTP pages."""

    def __init__(self, way, keys):
        self.way = way
        self.position = b""
        self.is_over = False
        self.listed = set()
        self.always = set(keys)
        self.ever = set(keys)

    def note(self, key, exists):
        """After each command on the key."""
        if exists:
            self.ever.add(key)
        else:
            self.always.discard(key)

    def add(self, cursor, keys):
        self.listed.update(keys)
        self.is_over = cursor == b"0"
        if not self.is_over:
            self.position = keys[-1] if self.way == "after" else cursor

    def fault(self, unknown):
        """What is wrong with the finished listing, or None. Any key of `unknown` may exist."""
        missing = self.always - self.listed - unknown
        invented = self.listed - self.ever - unknown
        if missing or invented:
            return f"a listing by {self.way} lacks {sorted(missing)} and has {sorted(invented)}"
        return None
