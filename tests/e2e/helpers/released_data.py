"""The keyspaces with the features that releases have added, as the previous release has them."""
from helpers import (released_0_2, released_0_3, released_0_4, released_0_5, released_0_6,
                     released_0_7)

MODULES = (released_0_2, released_0_3, released_0_4, released_0_5, released_0_6, released_0_7)


def create_keyspaces(quorate):
    """`quorate` runs the tool with the given words."""
    for words in (released_0_3.KEYSPACE, *released_0_4.SETUP, released_0_5.KEYSPACE,
                  released_0_6.KEYSPACE, released_0_7.KEYSPACE):
        quorate(*words)


def fill(port, generation):
    for module in MODULES:
        module.fill(port, generation)


def check(port):
    for module in MODULES:
        module.check(port)
