# Part of the Makefile: the fuzz targets.

SECONDS_EACH = $(or $(SECONDS),30)
# For a run of seconds, optimising takes longer than fuzzing.
FUZZ_OPT  ?= -O1
FUZZFLAGS := $(FUZZ_OPT) -g1 -fsanitize=address,undefined -fno-sanitize-recover=undefined
$(BUILD)/fuzz/obj/%.o: %.c
	@echo '  CLANG  $<'
	@mkdir -p $(@D)
	$(Q)$(CLANG) $(filter-out -Wconversion -Wpedantic,$(VCFLAGS)) -Wno-unused-command-line-argument \
	    $(FUZZFLAGS) -fsanitize=fuzzer-no-link -MMD -MP -c -o $@ $<
$(BUILD)/fuzz/libviolin.a: $(SRC:%.c=$(BUILD)/fuzz/obj/%.o)
	$(Q)rm -f $@ && ar qcs $@ $^
$(BUILD)/fuzz/fuzz_%: $(BUILD)/fuzz/obj/tests/fuzz/fuzz_%.o $(BUILD)/fuzz/libviolin.a
	@echo '  LINK   $@'
	$(Q)$(CLANG) $(FUZZFLAGS) $(TESTLINK) -fsanitize=fuzzer -o $@ $(filter %.o,$^) $(filter %.a,$^) $(LDLIBS) -lm
$(FUZZERS): $(patsubst %.c,$(BUILD)/fuzz/obj/%.o,$(wildcard tests/sim/invariants/*.c))
# What these targets need of the simulator, by the files' names.
simobj = $(foreach n,$(1),$(patsubst %.c,$(BUILD)/fuzz/obj/%.o,$(filter %/$(n).c,$(SIMLIB))))
$(BUILD)/fuzz/fuzz_adapt: $(call simobj,policy_scenario policy_world policy_cpu policy_storage policy_talk words tools)
$(BUILD)/fuzz/fuzz_trace: $(call simobj,trace tools)
.PHONY: fuzz-built
fuzz-built: need-analysis $(FUZZERS)
fuzz: fuzz-built
	$(Q)$(PYTHON) tests/fuzz/run.py --results $(BUILD)/results --seconds $(SECONDS_EACH) $(FUZZERS)
