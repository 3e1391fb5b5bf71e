"""The code of bench/compare. `suites/` has the measurements, and the other modules are shared by them."""
