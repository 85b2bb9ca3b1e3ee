# Part of the Makefile: the benchmarks. Each prints a table and writes build/bench/NAME.json.

BENCHES := $(patsubst tests/bench/bench_%.py,bench-%,$(wildcard tests/bench/bench_*.py))
.PHONY: bench $(BENCHES)
bench: $(BENCHES)
$(BENCHES): bench-%: need $(BUILD)/violin $(BUILD)/violin-sim
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(PYTHON) tests/bench/bench_$*.py
bench-standby: need-xen $(BUILD)/tests/standby_cost
bench-sleep: $(BUILD)/tests/nights
bench-overlay: $(BUILD)/tests/overlay_probe
# Days of guests' CPU use, which the repository doesn't carry; without any a generated day is used.
TRACES ?= $(wildcard ../shared/traces/*.csv.gz)
bench-policy: export TRACES := $(TRACES)
$(BUILD)/tests/overlay_probe: $(BUILD)/obj/tests/bench/overlay_probe.o
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^
