"""The brokers and workloads of bench/compare, with one module for each kind of workload."""
