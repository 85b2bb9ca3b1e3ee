# Part of the Makefile: linters and the formatter.

LINTED    := $(patsubst %.c,$(BUILD)/lint/%.ok,$(SRC) $(HOOK) $(AGENT) peer/main.c $(SIMSRC) $(UNITSRC) $(wildcard tests/fuzz/*.c))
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
