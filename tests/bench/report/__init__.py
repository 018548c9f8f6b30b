"""The parts of `make bench`.

systems, loads, turns              what is measured, under which load, and how they take turns
deployed                           the entries that most targets compare
rows                               every row, by section
background, failover, slow_disk,   rows that are more than a closed loop
tail, growth, simulator,
structures, capacity
results, targets                   what is saved, and what follows from it
tables, charts, page               how it is shown
"""
