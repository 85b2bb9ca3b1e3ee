# Part of the Makefile: whole hosts on virtual time, for the random operator and the weeks. README.md has the variables.

# Their stand-ins would be in the way of the other simulators, so they aren't in libsim.a.
LAB_OBJ := $(patsubst %.c,$(BUILD)/obj/%.o,$(filter-out %/orders_main.c %/requests.c tests/sim/weeks/%,$(ORDERSSRC)))
$(BUILD)/tests/orders: $(LAB_OBJ) $(addprefix $(BUILD)/obj/tests/sim/orders/,orders_main.o requests.o)
$(BUILD)/tests/weeks: $(LAB_OBJ) $(patsubst %.c,$(BUILD)/obj/%.o,$(filter tests/sim/weeks/%,$(ORDERSSRC)))

# Several commands run at once, and each needs its own static variables: processes.c swaps this section.
COMMAND_STATICS := $(patsubst %,$(BUILD)/obj/statics/%.o,cli/request cli/operation commands/backup/attached commands/backup/output)
$(BUILD)/obj/statics/%.o: $(BUILD)/obj/peer/client/%.o
	@mkdir -p $(@D)
	$(Q)objcopy --rename-section .bss=command_statics $< $@

# libuv is linked statically, so that its calls reach the stand-ins, too.
$(BUILD)/tests/orders $(BUILD)/tests/weeks: $(COMMAND_STATICS) $(BUILD)/libsim.a $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)nm $(filter $(BUILD)/obj/tests/%,$^) | sed -n 's/.* T __wrap_/--wrap=/p' >$@.wrapped
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(TESTLINK) -Wl,@$@.wrapped -o $@ $(filter %.o,$^) $(filter %.a,$^) \
	    -l:$(notdir $(firstword $(wildcard $(shell pkg-config --variable=libdir libuv)/libuv*.a))) $(filter-out -luv,$(LDLIBS))

.PHONY: check-limits
check-limits: need $(BUILD)/tests/orders $(BUILD)/violin
	$(Q)LIMITS=1 ORDERS=$(BUILD)/tests/orders VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 86400 \
	    limits "$(PYTHON) tests/operator/check_cases.py" "$(PYTHON) tests/net/check_viewers.py"

.PHONY: check-orders
check-orders: need $(BUILD)/tests/orders
	$(Q)ORDERS=$(BUILD)/tests/orders PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 86400 orders \
	    $(if $(SEED),,"$(PYTHON) tests/operator/check_cases.py") "$(PYTHON) tests/operator/check_orders.py"
