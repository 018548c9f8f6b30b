"""The rule by which soak.py decides whether a measurement has levelled off."""
import statistics

SAMPLES_MIN = 30
# By the last word of a column's name. The CPU time of a command depends on what else the machine
# does, so it is judged against that of the redis-py clients, whose work for a command is fixed.
GROWTH_MAX = {"anonymous_mib": 0.1, "descriptors": 0.1, "disk_mib": 0.2,
              "cpu_percent_of_clients": 0.2}


def medians_of_thirds(values):
    return [statistics.median(values[len(values) * third // 3:len(values) * (third + 1) // 3])
            for third in range(3)]


def has_levelled_off(values, growth_max):
    """The first third is the warm-up. Too few samples never pass."""
    if len(values) < SAMPLES_MIN:
        return False
    _, middle, last = medians_of_thirds(values)
    return last <= middle * (1 + growth_max)
