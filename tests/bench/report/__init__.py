"""The parts of `make bench`.

systems, turns                             what is measured, and how they take turns
rows, tail, background, failover, growth   the sections
results, targets                           what is saved, and what follows from it
tables, plots, page                        how it is shown
"""
