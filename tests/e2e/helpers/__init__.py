"""What end-to-end tests, benchmarks and other suites share, beyond harness.py."""
