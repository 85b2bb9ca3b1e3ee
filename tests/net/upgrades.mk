# Part of the Makefile: upgrades from the releases, which are built from this repository.
#
# A domain of the latest is upgraded host by host. For the others, all hosts stop, and this program opens what they have stored.
# Each release has the checks of this folder for what it could store.
.PHONY: check-upgrade check-upgrade-latest
LATEST  := 53778e4e
EARLIER := f6a4215 7f67843 0773e67 441c426 bab61bb 0b65f928
CHECKS_f6a4215   := domain_upgrade store_upgrade auto_upgrade
CHECKS_7f67843   := domain_upgrade store_upgrade auto_upgrade protected_upgrade
CHECKS_0773e67   := store_upgrade protected_upgrade site_upgrade
CHECKS_441c426   := store_upgrade protected_upgrade site_upgrade snapshots_upgrade
CHECKS_bab61bb   := store_upgrade protected_upgrade site_upgrade snapshots_upgrade replicas_upgrade
CHECKS_0b65f928  := store_upgrade protected_upgrade site_upgrade snapshots_upgrade replicas_upgrade
CHECKS_$(LATEST) := protected_upgrade domain_upgrade interface upgrade jobs_upgrade replicas_upgrade site_upgrade snapshots_upgrade store_upgrade
$(BUILD)/released/%/violin: | need-upgrade
	$(Q)mkdir -p $(@D)/source
	$(Q)git archive $* | tar x -C $(@D)/source
	+$(Q)$(MAKE) -C $(@D)/source BUILD=$(abspath $(@D)) CFLAGS="-O0 -w" all
# A release's program, if this clone has the commit; and the commands that run checks of tests/net/ with it.
released = $(shell git cat-file -e $(1) 2>/dev/null && echo $(BUILD)/released/$(1)/violin)
upgrades = $(foreach check,$(CHECKS_$(1)),$(if $(call released,$(1)), \
    "env RELEASED=$(call released,$(1)) $(PYTHON) tests/net/check_$(check).py","echo NOT RUN $(check): this clone lacks the commit $(1)"))
UPGRADE  = VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --jobs 4
check-upgrade-latest: need $(BUILD)/faults/violin $(call released,$(LATEST))
	$(Q)HOST_BY_HOST=1 $(UPGRADE) upgrade-latest $(call upgrades,$(LATEST))
check-upgrade: check-upgrade-latest $(foreach commit,$(EARLIER),$(call released,$(commit)))
	$(Q)$(UPGRADE) upgrade $(foreach commit,$(EARLIER),$(call upgrades,$(commit)))
