# Part of the Makefile: the checks on hosts that QEMU emulates.

# All checks on real Xen, one at a time. Those and their facts that have passed are left out until all have.
.PHONY: check-xen-all
XEN_CHECKS = $(filter-out %-all,$(shell sed -n 's/^\(check-xen[a-z-]*\):.*/\1/p' tests/xen/checks.mk)) check-shutdown
PASSED    := $(abspath $(BUILD))/xen/passed
check-xen-all:
	$(Q)failed=; for check in $(XEN_CHECKS); do $(MAKE) $(PASSED)/$$check || failed="$$failed $$check"; done; \
	    [ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }
	$(Q)rm -r $(PASSED)
$(PASSED)/%:
	$(Q)mkdir -p $(@D)
	$(Q)XEN_PASSED=$(@D) $(MAKE) $* FACTS=
	$(Q)touch $@

# Two real Xen hosts in QEMU; what they need beside Debian packages is downloaded below build/xen. COMPARE=1: beside `xl migrate`.
# FACTS="NAMES" plays only those.
check-xen: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen "$(PYTHON) tests/xen/check_xen.py $(BUILD)/faults/violin $(FACTS)"

# Two real Xen hosts: an environment is made from images with one command, and removed without a trace.
.PHONY: check-xen-create
check-xen-create: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 xen-create "$(PYTHON) tests/xen/check_create.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts with different CPUs: a new guest can leave the newer one, and the rate limit follows its traffic.
.PHONY: check-xen-cpus
check-xen-cpus: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 xen-cpus "$(PYTHON) tests/xen/check_cpus.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: guests with all options that go together move, and a table says what becomes of each option.
.PHONY: check-xen-options
check-xen-options: need-xen
	$(Q)$(MAKE) all $(BUILD)/tests/options
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-options "$(PYTHON) tests/xen/check_options.py $(BUILD)/violin $(BUILD)/tests/options $(FACTS)"

# A disk copied between two hosts by device mapper and nbd while it is written to: one Debian kernel in QEMU, some minutes.
.PHONY: check-disks
PROBES ?= disk disk_host standby
check-disks: need-xen $(PROBES:%=$(BUILD)/tests/%_probe)
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disks "$(PYTHON) tests/xen/check_disks.py $(PROBES:%=$(BUILD)/tests/%_probe)"

# Volumes and files that a guest uses directly, with real LVM and QEMU on Debian's kernel. FACTS="NAMES" plays only those.
.PHONY: check-disk-homes
check-disk-homes: need-xen need-homes
	$(Q)$(MAKE) $(BUILD)/tests/home_probe
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-homes "$(PYTHON) tests/xen/check_homes.py $(BUILD)/tests/home_probe $(FACTS)"

# Two real Xen hosts: a guest's disk moves with it, live, out and back, and all that can go wrong with that.
.PHONY: check-xen-disks
check-xen-disks: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-disks "$(PYTHON) tests/xen/check_xen_disks.py $(BUILD)/faults/violin $(FACTS)"

# Three real Xen hosts: a protected guest outlives its host.
.PHONY: check-xen-survive
check-xen-survive: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 5400 xen-survive "$(PYTHON) tests/xen/check_survive.py $(BUILD)/violin $(FACTS)"

# Four real Xen hosts in two domains: an environment moves between them, its head stays.
.PHONY: check-xen-domains
check-xen-domains: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-domains "$(PYTHON) tests/xen/check_domains.py $(BUILD)/faults/violin $(FACTS)"

# Two real Xen hosts with Debian 12 and one with Debian 13: HVM guests, and moves to the newer Xen. TIMES=20: each so often.
.PHONY: check-xen-guests
check-xen-guests: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout $(if $(TIMES),86400,14400) xen-guests "$(PYTHON) tests/xen/check_guests.py $(BUILD)/faults/violin $(FACTS)"

# Two real Xen hosts: a guest doesn't boot, crashes, hangs or suspends too late; an agent ends amid its work.
.PHONY: check-xen-mishaps
check-xen-mishaps: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-mishaps "$(PYTHON) tests/xen/check_mishaps.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: a migration is packed, and a guest that is too busy for its max-pause is slowed.
.PHONY: check-xen-pause
check-xen-pause: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-pause "$(PYTHON) tests/xen/check_pause.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: a PV guest migrates live, and every page is compared. RELEASE=13: with Xen 4.20.
.PHONY: check-xen-pv
check-xen-pv: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-pv "$(PYTHON) tests/xen/check_pv.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: a migrated guest's superpages and size, a host's threads and runqueues, and `violin selftest`.
.PHONY: check-xen-server
check-xen-server: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-server "$(PYTHON) tests/xen/check_server.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: devices are added while the guest still runs, and go when its migration fails. RELEASE=13: on Xen 4.20.
.PHONY: check-xen-early
check-xen-early: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-early "$(PYTHON) tests/xen/check_early.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: five guests that `xl create` started before Violin are drained, with their bridges and disks.
.PHONY: check-xen-as-is
check-xen-as-is: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 21600 xen-as-is "$(PYTHON) tests/xen/check_as_is.py $(BUILD)/violin $(FACTS)"

# Two real Xen hosts: running guests of `xl create` are backed up and protected, and use thin pools.
.PHONY: check-xen-pool
check-xen-pool: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-pool "$(PYTHON) tests/xen/check_pool.py $(BUILD)/faults/violin $(FACTS)"

# An image with Debian's cloud kernel, GRUB and cloud-init boots in plain QEMU, with the disks that Violin has made of it.
.PHONY: check-cloud
check-cloud: need-cloud
	$(Q)$(MAKE) all
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 cloud "$(PYTHON) tests/xen/check_cloud.py"

# One real Xen host: that image boots as PVH with a larger disk, and shows its kernel. RELEASE=13 plays only Debian 13's.
.PHONY: check-xen-debian
check-xen-debian: need-xen need-cloud
	$(Q)$(MAKE) all
	$(Q)for release in $(or $(RELEASE),12 13); do PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 xen-debian-$$release \
	    "$(PYTHON) tests/xen/check_debian_pvh.py $(BUILD)/violin $$release $(FACTS)" || exit 1; done

# A head and its nodes boot that image on Violin's Ethernet. Their owner runs MPI, and adds a node.
.PHONY: check-cluster
check-cluster: need-cloud
	$(Q)$(MAKE) all
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 cluster "$(PYTHON) tests/xen/check_cluster.py"

# The same with the example's Slurm, which makes the nodes, and runs an MPI job on them.
.PHONY: check-slurm-guests
check-slurm-guests: need-cloud
	$(Q)$(MAKE) all
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 slurm-guests "$(PYTHON) tests/xen/check_slurm_guests.py"

# A real Xen host parks an MPI job for MINUTES=20, and saves it for as long. FACTS=briefly is the short form. RELEASE=13: with Xen 4.20.
.PHONY: check-xen-jobs
check-xen-jobs: need-xen $(if $(filter-out briefly,$(or $(FACTS),all)),need-xen-adapt)
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 xen-jobs "$(PYTHON) tests/xen/check_jobs.py $(BUILD)/violin $(FACTS)"

# A real Xen host saves a guest and restores it: its memory, its disk, a full host and a power cut. RELEASE=13: with Xen 4.20.
.PHONY: check-xen-save
check-xen-save: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-save "$(PYTHON) tests/xen/check_save.py $(BUILD)/violin $(FACTS)"

# Hosts shut down and start beside Debian's xendomains: each guest runs once, with its newest disks.
.PHONY: check-shutdown
check-shutdown: need-xen
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 shutdown "$(PYTHON) tests/net/check_xendomains.py" \
	    "$(PYTHON) tests/xen/check_shutdown.py $(BUILD)/faults/violin $(FACTS)"

.PHONY: check-xen-traffic
check-xen-traffic: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 xen-traffic "$(PYTHON) tests/xen/check_traffic.py $(BUILD)/violin $(FACTS)"

# Real Xen hosts: guests are run from a host that hasn't them. FACTS="NAMES" plays only those.
.PHONY: check-xen-operate
check-xen-operate: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-operate "$(PYTHON) tests/xen/check_operate.py $(BUILD)/violin $(FACTS)"

# Real Xen hosts: mode auto with real programs, also on an installed Debian with the package. FACTS="NAMES" plays only those.
.PHONY: check-xen-adapt
check-xen-adapt: need-xen need-xen-adapt
	$(Q)$(MAKE) all $(if $(filter-out clusters mpi jobs turns,$(or $(FACTS),all)),deb)
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 xen-adapt "$(PYTHON) tests/xen/check_adapt.py $(BUILD)/violin $(FACTS)"
