# Part of the Makefile: the benchmarks. Each prints a table and writes build/bench/NAME.json.

BENCHES := $(patsubst tests/bench/bench_%.py,bench-%,$(wildcard tests/bench/bench_*.py))
.PHONY: bench $(BENCHES)
bench: $(BENCHES)
$(filter-out bench-boot bench-replica bench-migrate bench-adapt bench-downtime bench-save bench-tunnels bench-mpi bench-turns,$(BENCHES)): $(BUILD)/violin-sim
$(BENCHES): bench-%: need $(BUILD)/violin
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(PYTHON) tests/bench/bench_$*.py
bench-standby: need-xen $(BUILD)/tests/standby_cost
bench-disk: need-xen $(BUILD)/tests/copy_cost
bench-downtime: need-xen
bench-save: need-xen need-xen-adapt
bench-replica: need-disk-faults need-replica $(BUILD)/tests/action_probe
bench-sleep: $(BUILD)/tests/nights
bench-turns: $(BUILD)/tests/turns_cost
$(BUILD)/tests/turns_cost: LDFLAGS += -Wl,--wrap=turn_book_tick
bench-mpi: $(BUILD)/tests/bare_tunnel
bench-mpi: export BARE := $(abspath $(BUILD)/tests/bare_tunnel)
bench-overlay: $(BUILD)/tests/overlay_probe
bench-tunnels: need-xen $(BUILD)/tests/tunnel_load
bench-tunnels: export LOAD := $(abspath $(BUILD)/tests/tunnel_load)
# Days of guests' CPU use, which the repository doesn't carry; without any a generated day is used.
TRACES ?=
bench-policy: export TRACES := $(TRACES)
# Where the dumps of real guests are kept.
SAMPLES ?= $(BUILD)/samples
bench-migrate: need-migrate $(BUILD)/tests/line_relay $(BUILD)/tests/xl_stream
bench-migrate: export SAMPLES := $(SAMPLES)
bench-migrate bench-adapt bench-downtime bench-save bench-tunnels bench-mpi: export VIOLIN := $(abspath $(BUILD)/violin)
bench-adapt: need-migrate
$(BUILD)/tests/xl_stream: $(BUILD)/obj/tests/bench/xl_stream.o $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)
$(addprefix $(BUILD)/tests/,overlay_probe line_relay tunnel_load bare_tunnel): $(BUILD)/tests/%: $(BUILD)/obj/tests/bench/%.o
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^
