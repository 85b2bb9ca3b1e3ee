# Part of the Makefile: whole hosts on virtual time, and the random operator at them. README.md has the variables.

# Its stand-ins differ from those of the other simulators, so it isn't in libsim.a.
ORDERS_OBJ := $(patsubst %.c,$(BUILD)/obj/%.o,$(ORDERSSRC) tests/sim/machines/curve.c tests/sim/machines/datapath.c)

# Several commands run at once, and each needs its own static variables: processes.c swaps this section.
COMMAND_STATICS := $(patsubst %,$(BUILD)/obj/statics/%.o,cli/request cli/operation commands/backup/attached commands/backup/output)
$(BUILD)/obj/statics/%.o: $(BUILD)/obj/peer/client/%.o
	@mkdir -p $(@D)
	$(Q)objcopy --rename-section .bss=command_statics $< $@

# libuv is linked statically, so that its calls reach the stand-ins, too.
$(BUILD)/tests/orders: $(ORDERS_OBJ) $(COMMAND_STATICS) $(BUILD)/libsim.a $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)nm $(ORDERS_OBJ) | sed -n 's/.* T __wrap_/--wrap=/p' >$@.wrapped
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(TESTLINK) -Wl,@$@.wrapped -o $@ $^ \
	    -l:$(notdir $(firstword $(wildcard $(shell pkg-config --variable=libdir libuv)/libuv*.a))) $(filter-out -luv,$(LDLIBS))

.PHONY: check-limits
check-limits: need $(BUILD)/tests/orders $(BUILD)/violin
	$(Q)LIMITS=1 ORDERS=$(BUILD)/tests/orders VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 86400 \
	    limits "$(PYTHON) tests/operator/check_cases.py" "$(PYTHON) tests/net/check_viewers.py"

.PHONY: check-orders
check-orders: need $(BUILD)/tests/orders
	$(Q)ORDERS=$(BUILD)/tests/orders PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 86400 orders \
	    $(if $(SEED),,"$(PYTHON) tests/operator/check_cases.py") "$(PYTHON) tests/operator/check_orders.py"
