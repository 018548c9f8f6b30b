"""The arguments of DUMP and RESTORE; dump_restore_test.py moves values of every type."""
from helpers.differential import lines

# What DUMP returns for the string "v", and the same with another checksum.
PAYLOAD = bytes.fromhex("0001760a009108ceb219388ace")
DAMAGED = PAYLOAD[:-1] + b"\x00"

FIXED = [tuple({"PAYLOAD": PAYLOAD, "DAMAGED": DAMAGED}.get(word, word) for word in words)
         for words in lines("""
    DUMP none; SET s v; DUMP s; SET s -129; DUMP s; SET s 2147483648; DUMP s
    RESTORE s 0 PAYLOAD; RESTORE s 0 x; RESTORE s 0 PAYLOAD REPLACE; GET s; TTL s
    RESTORE t 0 DAMAGED; RESTORE t 0 x; RESTORE t -1 PAYLOAD; RESTORE t x PAYLOAD
    RESTORE t 0 PAYLOAD BOGUS; RESTORE t 0 PAYLOAD IDLETIME; RESTORE t 0 PAYLOAD IDLETIME -1
    RESTORE t 0 PAYLOAD FREQ 256; RESTORE t 0 PAYLOAD FREQ 1 IDLETIME 1; EXISTS t
    RESTORE t 100000 PAYLOAD IDLETIME 5; TTL t; RESTORE t 4000000000123 PAYLOAD ABSTTL REPLACE
    PEXPIRETIME t; RESTORE t 1 PAYLOAD ABSTTL REPLACE; RESTORE t 1 PAYLOAD ABSTTL; EXISTS t
    RPUSH l a; RESTORE l 0 DAMAGED REPLACE; LLEN l; RESTORE l 0 PAYLOAD REPLACE FREQ 9; GET l""")]


def normalize(reply, words):
    """Payloads end with the RDB version, which is that of Redis 7.0 here, and a checksum."""
    return reply[:-10] if "DUMP" in words[:2] and isinstance(reply, bytes) else reply
