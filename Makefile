# violin: one program, built out of tree. `make help` lists what can be made.
PREFIX    ?= /usr/local
DESTDIR   ?=
BUILD     ?= build
CC        ?= gcc
CLANG     ?= clang
PYTHON    := /usr/bin/python3

WARN      := -std=c11 -Wall -Wextra -Wpedantic -Wshadow -Wconversion $(if $(WERROR),-Werror)
CFLAGS    ?= -O2 -g
VCFLAGS   := $(WARN) -D_GNU_SOURCE -DLIBXL_API_VERSION=0x041400 -I. -fno-strict-aliasing \
             -fstack-protector-strong -pthread
# msgpack-c calls itself otherwise since its release 6, which Debian 13 has. It is looked for when a program is linked: before,
# a target may have to install it.
MSGPACK    = $(shell pkg-config --libs msgpack 2>/dev/null || pkg-config --libs msgpack-c 2>/dev/null || echo -lmsgpackc)
LDLIBS     = -lxenlight -lxenguest -lxenctrl -lxengnttab -lxentoollog -lxenstore -ljansson -lsqlite3 -lmnl -luv -lmicrohttpd -lsodium -lcrypto -lzstd -llz4 -lyaml -lz $(MSGPACK) -lm -pthread

ifeq ($(V),1)
Q :=
else
Q := @
MAKEFLAGS += --no-print-directory
endif

comma     := ,
HOOK      := $(filter-out %/tracker.c,$(wildcard xen/libxl/hook/*.c))
AGENT     := $(wildcard deploy/guest/agent/*.c)
SRC       := $(filter-out peer/main.c $(HOOK),$(sort $(shell find gossip overlay policy xen peer -name '*.c')))
OBJ       := $(SRC:%.c=$(BUILD)/obj/%.o)
SIMSRC    := $(sort $(shell find tests/sim -name '*.c'))
SIMMAIN   := $(filter %_main.c,$(SIMSRC))
SIMLIB    := $(filter-out %_main.c,$(SIMSRC))
SIMOBJ    := $(SIMLIB:%.c=$(BUILD)/obj/%.o)
UNITSRC   := $(sort $(shell find tests/unit -name '*.c'))
# A unit test's program stands where its source does: tests/unit/peer/daemon/net/test_call.c → build/unit/peer/daemon/net/test_call.
UNIT      := $(patsubst tests/unit/%.c,$(BUILD)/unit/%,$(foreach f,$(UNITSRC),$(if $(filter test_%,$(notdir $(f))),$(f))))
TOOLSRC   := $(foreach f,$(UNITSRC),$(if $(filter tool_%,$(notdir $(f))),$(f)))
TOOLS     := $(patsubst tool_%.c,$(BUILD)/tests/%,$(notdir $(TOOLSRC)))
SIMS      := $(patsubst %_main.c,$(BUILD)/tests/%,$(notdir $(filter-out %/violin_sim_main.c,$(SIMMAIN))))
FUZZERS   := $(patsubst tests/fuzz/%.c,$(BUILD)/fuzz/%,$(wildcard tests/fuzz/fuzz_*.c))

# Every test program calls these through tests/sim/engine/invariants_*.c, which ask after each step whether all holds that must.
CHECKED   := $(foreach f,gossip_step mesh_step switch_step handovers_step envmoves_step policy_step \
    provision_asked provision_answered provision_done provision_tick keeper_tick,-Wl$(comma)--wrap=$(f)$(comma)-u$(comma)__wrap_$(f))
# There are hundreds of test programs, and gold links them in a third of the time.
TESTLINK  := $(CHECKED) $(if $(shell command -v ld.gold),-fuse-ld=gold)

.PHONY: all demo check check-xen check-long check-unit check-sim check-net check-asan check-asan-run check-tsan-run fuzz lint soak \
        format deps install clean help need need-build
all: need-build $(BUILD)/violin

help:
	@echo 'make            build $(BUILD)/violin'
	@echo 'make demo       four simulated hosts adapt before your eyes (no Xen needed; KEEP=1 leaves it running)'
	@echo 'make check      unit tests, simulator, real peers in network namespaces; WHOLE=1: all seeds and cases of long tests'
	@echo 'make check-unit DIR=FOLDER  the unit tests of one folder'
	@echo 'make check-sim, make check-net  only the simulators, or only the real peers'
	@echo 'make check-slow, make check-net-slow  the simulations and the real peers that make check leaves out (some minutes)'
	@echo 'make check-xen  the main job on real Xen: two hosts, then three, in QEMU (no Xen needed here; 45 minutes); FACTS="NAMES" plays only those'
	@echo 'make check-xen-all  every check on real Xen (about twelve hours); it resumes with the facts that have not passed'
	@echo 'make check-xen-create  an environment made from a root image over two real Xen hosts, and removed (10 to 30 minutes)'
	@echo 'make check-xen-options  what becomes of each option of xl.cfg when its guest migrates: a table (half an hour)'
	@echo 'make check-xen-adapt  mode auto on real Xen: a burst, hotplug, CPU shares, two MPI jobs (90 minutes)'
	@echo 'make check-xen-traffic  a real Xen host measures network and disk traffic, its own and that of a guest (5 minutes)'
	@echo 'make check-disks a disk copied to another host while it is written to, in a kernel of its own in QEMU (some minutes)'
	@echo 'make check-shared  shared disks on real NFS, LVM, multipath and DRBD, in a kernel of its own (a minute)'
	@echo 'make check-disk-faults  read errors, write errors, failed flushes, full disks and stalls in each phase of a copy (3 minutes)'
	@echo 'make check-disk-backup  backups of disks that are written to, and their failures, in a kernel of its own (a minute)'
	@echo 'make check-disk-actions  disks and copies are written, mounted, replaced and deleted between commands, in kernels of their own (2 minutes)'
	@echo 'make check-disk-snapshots  the same for snapshots and rollbacks; CASES=...'
	@echo 'make check-disk-history  copies between pools by common snapshots'
	@echo 'make check-disk-operator  the same by a random operator, with power cuts; SECONDS=120, SEED=1; FAULTS=1 must find old faults'
	@echo 'make check-disk-failures  pools whose storage stalls, fails or is repaired'
	@echo 'make check-disk-lvm       LVM that stalls, waits or refuses'
	@echo 'make check-disk-costs     what copies read, write and allocate in a pool'
	@echo 'make check-agent  what the agent changes in a guest, and undoes, on a real kernel'
	@echo 'make check-xenstore  a real xenstore with 1,024 guests, and second guests on a disk'
	@echo 'make check-disk-homes  LVM volumes, raw files and qcow2 move as they are while a guest writes to slow storage (5 minutes)'
	@echo 'make check-disk-pool  disks in a thin pool: reservations, clones, discards and moves, in kernels of their own (3 minutes)'
	@echo 'make check-xen-disks  disks move with their guests between two real Xen hosts, out and back, and with faults (three quarters of an hour)'
	@echo 'make check-xen-survive  a protected guest outlives a power cut, a hang and a cut link on three real Xen hosts (20 minutes)'
	@echo 'make check-xen-domains  two domains of two real Xen hosts: an environment moves to the other (half an hour on a busy machine)'
	@echo 'make check-xen-guests  HVM guests move between real Xen hosts, and guests to the next Debian release (one to two hours)'
	@echo 'make check-xen-as-is  guests that ran before Violin leave a real Xen host as they are, with their disks (one hour)'
	@echo 'make check-xen-mishaps  a guest on real Xen does not boot, crashes or hangs; an agent dies (40 minutes)'
	@echo 'make check-xen-pool  on real Xen, running guests of xl are backed up and protected, and use thin pools (35 minutes)'
	@echo 'make check-xen-early  on real Xen, a failed migration leaves none of its early devices behind (15 minutes)'
	@echo 'make check-xen-pause  on real Xen, a migration is packed, and a guest that is too busy is slowed (20 minutes)'
	@echo 'make check-xen-pv  a PV guest migrates live on real Xen, and every page is compared; RELEASE=13 for Xen 4.20 (20 minutes)'
	@echo 'make check-xen-operate  guests on real Xen are run from any host; FACTS="NAMES" plays only those (up to an hour)'
	@echo 'make check-cloud  the cloud image of Debian, made from its packages, boots with the seed that Violin made; no Xen (15 minutes)'
	@echo 'make check-cluster  an owner runs MPI on a head and nodes from that image, and adds a node; no Xen (20 minutes)'
	@echo 'make check-package  lintian, and the Debian packages on two fresh systems: installed, upgraded, removed (5 minutes); QUICK=1: unoptimised'
	@echo 'make check-shutdown  hosts shut down and start beside the xendomains scripts of Debian: simulated, then on real Xen (half an hour)'
	@echo 'make check-upgrade  a domain of each release, built from this repository, is upgraded host by host and keeps all it has (5 minutes)'
	@echo 'make check-web  the status page in Chromium, with pictures of it in $(BUILD)/web/ (installs Chromium; one minute)'
	@echo 'make check-openvswitch  a VLAN of a real Open vSwitch as an environment (installs it; seconds)'
	@echo 'make check-address  guests on different hosts share an address by VRRP, as on one plain bridge (installs keepalived; two minutes)'
	@echo 'make check-second-network  traffic takes the network of `advertise`, falls back and returns (three minutes)'
	@echo 'make check-neighbours  hosts beside Docker, NetworkManager and firewalld, each as its Debian package starts it (some minutes)'
	@echo 'make check-jobs  pairs of jobs for one guest, against the table in the manual (25 minutes)'
	@echo 'make check-operator  a random operator on real peers in two domains, against a model; SECONDS=120 or COMMANDS=, SEED=1, LABS=1'
	@echo 'make check-restarts  each kind of operation, while one of its hosts restarts'
	@echo 'make check-crowd  a real peer with 10,000 members in its tables, and what they cost it (two minutes)'
	@echo 'make check-asan the unit tests and the simulator under ASan and UBSan; make check-tsan: the threads under TSan'
	@echo 'make check-asan-net  real peers under ASan and UBSan, in a part of the net tests (5 minutes)'
	@echo 'make check-long every check there is, for days: a thousand seeds, 64 real peers, long fuzzing, real Xen XEN_RUNS=5 times'
	@echo 'make mutants    broken variants of policy and handover that the simulators must catch (many minutes)'
	@echo 'make model      handovers, environment moves and protected guests in Promela: all states with spin, and broken variants that it must catch (not with VARIANTS=0)'
	@echo 'make scenarios  experiments of the paper, whole peers in the simulator, SEEDS=10: a table, build/scenarios/index.html'
	@echo 'make soak       random mixed faults in the simulator, SECONDS=60 of them, JOBS=2; a failing seed is printed'
	@echo 'make bench      all benchmarks, or make bench-NAME (idle, gossip, scale, sleep, standby, disk, pool, policy: TRACES=FILE...; image, bulk, overlay, move: INSTALL=0 installs nothing to compare with)'
	@echo 'make bench-migrate  real guests migrate over real lines, beside xl migrate; QUICK=1 (15 minutes), CASES=, SYSTEMS=, SAMPLES='
	@echo 'make bench-downtime  downtime on emulated Xen hosts, beside xl migrate (an hour); CASES=, SYSTEMS=, RUNS='
	@echo 'make bench-tunnels  the overlay beside VXLAN over WireGuard and IPsec, in QEMU; SYSTEMS=, RUNS='
	@echo 'make bench-adapt  real programs in real guests gain from mode auto, beside fixed sizes; QUICK=1 (up to 40 minutes), CASES=, SYSTEMS='
	@echo 'make fuzz       every fuzz target, SECONDS=30 each'
	@echo 'make lint       who may include whom and other rules of the house, the format, warnings as errors, static analysis, the linters of scripts'
	@echo 'make coverage   the lines that unit tests and simulators reach, or with DIR=FOLDER its unit tests: $(BUILD)/coverage/report/index.html'
	@echo 'make compile_commands.json  for editors and clangd'
	@echo 'make format     clang-format over the sources'
	@echo 'make deps       install the Debian packages that building needs (root); all other targets install what else they need'
	@echo 'make install    into DESTDIR=$(DESTDIR) PREFIX=$(PREFIX); settings into DESTDIR/etc/violin, whatever PREFIX is'
	@echo 'make uninstall  remove what make install has put there; settings, keys and disks stay'
	@echo 'make deb        the Debian packages violin and violin-guest, in $(BUILD)/'
	@echo 'make clean      remove $(BUILD)/'
	@echo 'V=1 shows the commands, and WERROR=1 makes errors of warnings'

# `make` names what is missing, and `make deps` installs it. Every other target installs what else it needs itself.
need-build:
	@deploy/need.sh
deps:
	@deploy/need.sh --install --manual
need:
	@deploy/need.sh --install --demo --tests
need-%:
	@deploy/need.sh --install --demo --tests --$*

$(BUILD)/violin: $(BUILD)/obj/peer/main.o $(BUILD)/libviolin.a | $(BUILD)/rounds.so
	@echo '  LINK   $@'
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)

# It is loaded into a program of Xen, which has no sanitizer.
$(BUILD)/rounds.so: $(wildcard xen/libxl/hook/*.[ch])
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) $(filter-out -fsanitize%,$(CFLAGS) $(LDFLAGS)) -O2 -fPIC -fvisibility=hidden -shared \
	    -o $@ $(filter %.c,$^) -lxenctrl -lsodium -ldl

$(BUILD)/violin-sim: $(BUILD)/obj/tests/sim/violin_sim_main.o $(BUILD)/libsim.a $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(CHECKED) -o $@ $^ -ljansson $(LDLIBS) -lm

$(BUILD)/libviolin.a: $(OBJ)
	@echo '  AR     $@'
	$(Q)rm -f $@ && ar qcs $@ $(OBJ)
$(BUILD)/libsim.a: $(SIMOBJ)
	@echo '  AR     $@'
	$(Q)rm -f $@ && ar qcs $@ $(SIMOBJ)

# The program knows its commit. The file changes only when that does.
COMMIT := $(if $(wildcard .git),$(shell git rev-parse --short=7 HEAD 2>/dev/null))
$(BUILD)/obj/peer/main.o: VCFLAGS += -DVIOLIN_COMMIT='"$(COMMIT)"'
$(BUILD)/obj/peer/main.o: $(BUILD)/commit
.PHONY: always
$(BUILD)/commit: always
	@mkdir -p $(@D); echo $(COMMIT) | cmp -s - $@ || echo $(COMMIT) >$@

# The status page is put into this file.
$(patsubst %,$(BUILD)/%/peer/web/files.o,obj faults/obj fuzz/obj): $(wildcard peer/web/page/*)

# The guests' agent runs in any Linux, so it is static, and has no sanitizer.
$(BUILD)/violin-report: $(AGENT) xen/report.c $(wildcard xen/memory_watch.[ch] xen/memory_hold.[ch] xen/offer.[ch]) \
    deploy/guest/agent/agent.h xen/hypervisor.h peer/base/pressure.h
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) -O2 -static -s -Wl,--gc-sections -o $@ $(filter %.c,$^)
$(BUILD)/violin-report.base64: $(BUILD)/violin-report
	$(Q)gzip -9n <$< | base64 >$@

# It is put into this file, for the seeds of cloud images.
SEEDERS := $(patsubst %,$(BUILD)/%/peer/daemon/provision/seed_vendor.o,obj faults/obj fuzz/obj)
$(SEEDERS): $(wildcard deploy/guest/violin-* deploy/guest/*.sh) $(BUILD)/violin-report.base64
$(SEEDERS): private VCFLAGS += -Wa,-I$(BUILD)

$(BUILD)/obj/%.o: %.c
	@echo '  CC     $<'
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

# Optimising a unit test takes longer than running it.
$(UNIT:$(BUILD)/unit/%=$(BUILD)/obj/tests/unit/%.o): override CFLAGS += -Og
$(UNIT): $(BUILD)/unit/%: $(BUILD)/obj/tests/unit/%.o $(BUILD)/libsim.a $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(TESTLINK) -o $@ $^ -lcmocka -ljansson $(LDLIBS) -lm
# Tools and simulators: the program is called after its source, wherever that stands.
define program
$(BUILD)/tests/$(1): $(BUILD)/obj/$(2:.c=.o) $(BUILD)/libsim.a $(BUILD)/libviolin.a
	@echo '  LINK   $$@'
	@mkdir -p $$(@D)
	$$(Q)$$(CC) $$(CFLAGS) $$(LDFLAGS) $$(CHECKED) -o $$@ $$^ -lcmocka -ljansson $$(LDLIBS) -lm
endef
$(foreach f,$(TOOLSRC),$(eval $(call program,$(patsubst tool_%.c,%,$(notdir $(f))),$(f))))
$(foreach f,$(filter-out %/violin_sim_main.c,$(SIMMAIN)),$(eval $(call program,$(patsubst %_main.c,%,$(notdir $(f))),$(f))))
$(BUILD)/tests/oom: LDFLAGS += -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc
# Where the daemon leaves its process, it gets into a simulated machine.
$(BUILD)/tests/weeks: LDFLAGS += -Wl,@$(BUILD)/wrapped
$(BUILD)/tests/weeks: | $(BUILD)/wrapped
$(BUILD)/wrapped: $(filter $(BUILD)/obj/tests/sim/machines/%,$(SIMOBJ))
	$(Q)nm $^ | sed -n 's/.* T __wrap_\(.*\)$$/--wrap=\1 --undefined=__wrap_\1/p' >$@

compile_commands.json: always
	$(Q)for f in $(SRC) $(HOOK) $(AGENT) peer/main.c $(SIMSRC) $(UNITSRC) $(wildcard tests/fuzz/*.c); do \
	    printf '{"directory": "%s", "file": "%s", "command": "%s -c %s"},\n' '$(CURDIR)' $$f '$(CC) $(VCFLAGS) $(CFLAGS)' $$f; \
	done | sed '1s/^/[/; $$s/,$$/]/' >$@

include tests/checks.mk tests/xen/checks.mk tests/bench/bench.mk tests/fuzz/fuzz.mk tests/lint/lint.mk deploy/install.mk

clean:
	rm -rf $(BUILD)

.SECONDARY:
-include $(shell find $(BUILD)/obj $(BUILD)/lint $(BUILD)/fuzz/obj $(BUILD)/faults/obj -type f -name "*.d" 2>/dev/null)
