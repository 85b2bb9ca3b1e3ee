# Part of the Makefile: linters and the formatter.

# CHECKED_BUILD=1 leaves out what `make check WERROR=1` has compiled.
COMPILED  := $(SRC) peer/main.c $(filter-out %/violin_sim_main.c,$(SIMSRC)) $(UNITSRC)
LINTED    := $(patsubst %.c,$(BUILD)/lint/%.ok,$(if $(CHECKED_BUILD),,$(COMPILED)) $(HOOK) $(AGENT) $(ORDERSSRC) deploy/guest/selftest/init.c tests/sim/violin_sim_main.c $(wildcard tests/fuzz/*.c))
ANALYSE   := cppcheck -q --std=c11 --enable=warning,portability --inline-suppr --error-exitcode=1 --cppcheck-build-dir=$(BUILD)/lint/analysis \
    --suppress=missingIncludeSystem --suppress=preprocessorErrorDirective -D_GNU_SOURCE '-DLIST_FOREACH(a,b,c)=for(;;)' -I.
lint: need-analysis
	$(Q)$(PYTHON) tests/lint/run.py
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) lint "$(PYTHON) tests/lint/test_lint.py" "$(PYTHON) tests/lint/test_facts.py"
	$(Q)$(RUN) linters "$(PYTHON) tests/lint/tools.py"
	$(Q)$(MAKE) -j2 linted
	@mkdir -p $(BUILD)/lint/analysis
	$(Q)$(ANALYSE) -j2 gossip overlay policy xen peer deploy/guest
.PHONY: linted
linted: $(LINTED)
$(BUILD)/lint/%.ok: %.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) -Werror -fsyntax-only -MMD -MP -MF $(@:.ok=.d) -MT $@ $< && touch $@
format: need-analysis
	$(Q)git ls-files '*.c' '*.h' | xargs clang-format -i
