# violin: one program, built out of tree. `make help` lists what can be made.
PREFIX    ?= /usr/local
DESTDIR   ?=
BUILD     ?= build
CC        ?= gcc
CLANG     ?= clang
PYTHON    := /usr/bin/python3

WARN      := -std=c11 -Wall -Wextra -Wpedantic -Wshadow -Wconversion
CFLAGS    ?= -O2 -g
VCFLAGS   := $(WARN) -D_GNU_SOURCE -DLIBXL_API_VERSION=0x041400 -I. -fno-strict-aliasing \
             -fstack-protector-strong -pthread
# msgpack-c calls itself otherwise since its release 6, which Debian 13 has. It is looked for when a program is linked: before,
# a target may have to install it.
MSGPACK    = $(shell pkg-config --libs msgpack 2>/dev/null || pkg-config --libs msgpack-c 2>/dev/null || echo -lmsgpackc)
LDLIBS     = -lxenlight -lxenguest -lxenctrl -lxengnttab -lxentoollog -lxenstore -ljansson -lsqlite3 -lmnl -luv -lmicrohttpd -lsodium -lcrypto $(MSGPACK) -lm -pthread

ifeq ($(V),1)
Q :=
else
Q := @
MAKEFLAGS += --no-print-directory
endif

comma     := ,
SRC       := $(filter-out peer/main.c,$(sort $(shell find gossip overlay policy xen peer -name '*.c')))
OBJ       := $(SRC:%.c=$(BUILD)/obj/%.o)
SIMSRC    := $(sort $(shell find tests/sim -name '*.c'))
SIMMAIN   := $(filter %_main.c,$(SIMSRC))
SIMLIB    := $(filter-out %_main.c,$(SIMSRC))
SIMOBJ    := $(SIMLIB:%.c=$(BUILD)/obj/%.o)
UNITSRC   := $(sort $(shell find tests/unit -name '*.c'))
# A unit test's program stands where its source does: tests/unit/peer/net/test_call.c → build/unit/peer/net/test_call.
UNIT      := $(patsubst tests/unit/%.c,$(BUILD)/unit/%,$(foreach f,$(UNITSRC),$(if $(filter test_%,$(notdir $(f))),$(f))))
TOOLSRC   := $(foreach f,$(UNITSRC),$(if $(filter tool_%,$(notdir $(f))),$(f)))
TOOLS     := $(patsubst tool_%.c,$(BUILD)/tests/%,$(notdir $(TOOLSRC)))
SIMS      := $(patsubst %_main.c,$(BUILD)/tests/%,$(notdir $(filter-out %/violin_sim_main.c,$(SIMMAIN))))
NETTESTS   = $(shell $(PYTHON) tests/net/harness.py $(sort $(wildcard tests/net/test_*.py)))
FUZZERS   := $(patsubst tests/fuzz/%.c,$(BUILD)/fuzz/%,$(wildcard tests/fuzz/fuzz_*.c))

# Every test program calls these through tests/sim/engine/invariants_*.c, which ask after each step whether all holds that must.
CHECKED   := $(foreach f,gossip_step mesh_step switch_step handovers_step envmoves_step policy_step \
    provision_asked provision_answered provision_done provision_tick keeper_tick,-Wl$(comma)--wrap=$(f)$(comma)-u$(comma)__wrap_$(f))

.PHONY: all demo check check-xen check-long check-unit check-sim check-net check-asan check-asan-run check-tsan-run fuzz lint soak \
        format deps install clean help need need-build
all: need-build $(BUILD)/violin

help:
	@echo 'make            build $(BUILD)/violin'
	@echo 'make demo       four simulated hosts adapt before your eyes (no Xen needed; KEEP=1 leaves it running)'
	@echo 'make check      unit tests, simulator, real peers in network namespaces'
	@echo 'make check-unit DIR=FOLDER  the unit tests of one folder'
	@echo 'make check-xen  the main job on real Xen: two hosts, then three, in QEMU (no Xen needed here; 25 minutes or more)'
	@echo 'make check-xen-create  an environment made from a root image over two real Xen hosts, and removed (5 to 10 minutes)'
	@echo 'make check-xen-options  what becomes of each option of xl.cfg when its guest migrates: a table (half an hour)'
	@echo 'make check-xen-traffic  a real Xen host measures network and disk traffic, its own and that of a guest (5 minutes)'
	@echo 'make check-disks a disk copied to another host while it is written to, in a kernel of its own in QEMU (some minutes)'
	@echo 'make check-shared  shared disks on real NFS, LVM, multipath and DRBD, in a kernel of its own (a minute)'
	@echo 'make check-disk-faults  read errors, write errors, failed flushes, full disks and stalls in each phase of a copy (3 minutes)'
	@echo 'make check-disk-homes  LVM volumes, raw files and qcow2 move as they are while a guest writes to slow storage (5 minutes)'
	@echo 'make check-xen-disks  disks move with their guests between two real Xen hosts, out and back, and with faults (three quarters of an hour)'
	@echo 'make check-xen-survive  a protected guest outlives a power cut, a hang and a cut link on three real Xen hosts (20 minutes)'
	@echo 'make check-xen-domains  two domains of two real Xen hosts: an environment moves to the other (half an hour on a busy machine)'
	@echo 'make check-xen-guests  HVM guests move between real Xen hosts, and guests to the next Debian release (one to two hours)'
	@echo 'make check-xen-as-is  guests that ran before Violin leave a real Xen host as they are, with their disks (one hour)'
	@echo 'make check-xen-mishaps  a guest on real Xen does not boot, crashes or hangs; an agent dies (40 minutes)'
	@echo 'make check-package  the Debian packages on two fresh systems with their own systemd: installed, upgraded, removed (5 minutes)'
	@echo 'make check-shutdown  hosts shut down and start beside the xendomains scripts of Debian: simulated, then on real Xen (half an hour)'
	@echo 'make check-upgrade  a domain of the release before, built from this repository, is upgraded host by host and keeps all it has (8 minutes)'
	@echo 'make check-web  the status page in Chromium, with pictures of it in $(BUILD)/web/ (installs Chromium; one minute)'
	@echo 'make check-openvswitch  a VLAN of a real Open vSwitch as an environment (installs it; seconds)'
	@echo 'make check-address  guests on different hosts share an address by VRRP, as on one plain bridge (installs keepalived; two minutes)'
	@echo 'make check-neighbours  hosts beside Docker, NetworkManager and firewalld, each as its Debian package starts it (some minutes)'
	@echo 'make check-crowd  a real peer with 10,000 members in its tables, and what they cost it (two minutes)'
	@echo 'make check-asan the unit tests and the simulator under ASan and UBSan, the threads under TSan'
	@echo 'make check-long hours of it: a thousand seeds, 64 real peers, long fuzzing, real Xen XEN_RUNS=5 times'
	@echo 'make mutants    broken variants of policy and handover that the simulators must catch (many minutes)'
	@echo 'make model      handovers, environment moves and protected guests in Promela: all states with spin, and broken variants that it must catch'
	@echo 'make scenarios  experiments of the paper, whole peers in the simulator, SEEDS=10: a table, build/scenarios/index.html'
	@echo 'make soak       random mixed faults in the simulator, SECONDS=60 of them, JOBS=2; a failing seed is printed'
	@echo 'make bench      all benchmarks, or make bench-NAME (idle, gossip, scale, sleep, standby, policy: TRACES=FILE...; image, bulk, overlay, move: INSTALL=0 installs nothing to compare with)'
	@echo 'make fuzz       every fuzz target, SECONDS=30 each'
	@echo 'make lint       who may include whom and other rules of the house, the format, warnings as errors, static analysis, the linters of scripts'
	@echo 'make format     clang-format over the sources'
	@echo 'make deps       install the Debian packages that building needs (root); all other targets install what else they need'
	@echo 'make install    into DESTDIR=$(DESTDIR) PREFIX=$(PREFIX); settings into DESTDIR/etc/violin, whatever PREFIX is'
	@echo 'make uninstall  remove what make install has put there; settings, keys and disks stay'
	@echo 'make deb        the Debian packages violin and violin-guest, in $(BUILD)/'
	@echo 'make clean      remove $(BUILD)/'
	@echo 'V=1 shows the commands'

# `make` names what is missing, and `make deps` installs it. Every other target installs what else it needs itself.
need-build:
	@deploy/need.sh
deps:
	@deploy/need.sh --install --manual
need:
	@deploy/need.sh --install --demo --tests
need-%:
	@deploy/need.sh --install --demo --tests --$*

$(BUILD)/violin: $(BUILD)/obj/peer/main.o $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)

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

$(BUILD)/obj/%.o: %.c
	@echo '  CC     $<'
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(UNIT): $(BUILD)/unit/%: $(BUILD)/obj/tests/unit/%.o $(BUILD)/libsim.a $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(CHECKED) -o $@ $^ -lcmocka -ljansson $(LDLIBS) -lm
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
$(BUILD)/tests/weeks: LDFLAGS += -Wl,@tests/sim/machines/wrapped

# ---- tests -------------------------------------------------------------------------------------
RUN := $(PYTHON) tests/run.py --results $(BUILD)/results
VECTORS := /usr/share/gocode/src/github.com/flynn/noise/vectors.txt

# Side by side: the net tests mostly wait, so they begin first, and what computes without waiting is nice to them.
check: need
	$(Q)$(MAKE) -k -j3 check-net check-unit check-sim all
# DIR=policy/host: only the tests of that folder.
CHOSEN := $(filter $(BUILD)/unit/$(if $(DIR),$(DIR:/=)/)%,$(UNIT))
check-unit: need $(BUILD)/violin $(CHOSEN) $(TOOLS)
	$(if $(CHOSEN),,$(error there are no tests in tests/unit/$(DIR)))
	$(Q)$(RUN) --jobs 3 unit $(CHOSEN)
	$(Q)$(if $(DIR),true,$(RUN)) vectors "$(BUILD)/tests/noise_vectors $(VECTORS)" \
	    "$(PYTHON) tests/unit/overlay/session/test_noise_json.py $(BUILD)/tests/noise_vectors $(VECTORS)"
check-sim: need $(SIMS)
	$(Q)PAIRS=$(or $(PAIRS),plain) nice $(RUN) --jobs 2 sim $(SIMS)
# Pairs of faults during a migration with disks, which `make check` leaves out because they take a CPU for a minute.
.PHONY: check-pairs
check-pairs: need $(BUILD)/tests/handover
	$(Q)$(RUN) pairs "env ONLY=disk $(BUILD)/tests/handover" "env ONLY=back $(BUILD)/tests/handover"
check-net: need $(BUILD)/faults/violin
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --jobs 16 --timeout 900 net $(NETTESTS)

# Seeds of random mixed faults for as long as asked; one that fails is printed with what replays it.
soak: need $(BUILD)/violin-sim $(BUILD)/tests/envmove $(BUILD)/tests/hostile
	$(Q)SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/envmove
	$(Q)SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/hostile
	$(Q)$(BUILD)/violin-sim soak --seconds $(or $(SECONDS),60) --jobs $(or $(JOBS),2) --seed $(or $(SEED),1)

# The models of tests/model/, all of their states, and variants that must be caught: at most 5 minutes.
.PHONY: model
model: need-analysis
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 900 model "$(PYTHON) tests/model/check_model.py --build $(BUILD)/model"

# Two real Xen hosts in QEMU; what they need beside Debian packages is downloaded below build/xen. COMPARE=1: beside `xl migrate`.
check-xen: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen "$(PYTHON) tests/xen/check_xen.py $(BUILD)/faults/violin"

# Two real Xen hosts: an environment is made from images with one command, and removed without a trace.
.PHONY: check-xen-create
check-xen-create: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 xen-create "$(PYTHON) tests/xen/check_create.py $(BUILD)/violin"

# Two real Xen hosts: guests with all options that go together move, and a table says what becomes of each option.
.PHONY: check-xen-options
check-xen-options: need-xen
	$(Q)$(MAKE) all $(BUILD)/tests/options
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-options "$(PYTHON) tests/xen/check_options.py $(BUILD)/violin $(BUILD)/tests/options"

# The status page in Chromium, and the metrics and alert rules by promtool.
.PHONY: check-web
check-web: need-web
	$(Q)tests/web/promtool.sh $(BUILD)/web/tools
	$(Q)$(MAKE) faults
	$(Q)PATH="$$PATH:$(abspath $(BUILD))/web/tools/usr/bin" VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 \
	    $(RUN) --show --timeout 900 web "$(PYTHON) tests/web/check_page.py" "$(PYTHON) tests/web/check_move.py"

# Guests on different hosts share an address by VRRP, with Debian's keepalived, beside the same on one plain bridge.
.PHONY: check-address
check-address: need-address
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 600 address "$(PYTHON) tests/net/check_keepalived.py"

# A VLAN of a real Open vSwitch is an environment.
.PHONY: check-openvswitch
check-openvswitch: need-openvswitch
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 600 openvswitch "$(PYTHON) tests/net/check_openvswitch.py"

# Hosts on which Docker, NetworkManager and firewalld change the network, too.
.PHONY: check-neighbours
check-neighbours:
	@deploy/need.sh --install --package-test --demo
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 neighbours "$(PYTHON) tests/package/check_neighbours.py $(BUILD)"

# A disk copied between two hosts by device mapper and nbd while it is written to: one Debian kernel in QEMU, some minutes.
.PHONY: check-disks
PROBES ?= disk disk_host standby
check-disks: need-xen $(PROBES:%=$(BUILD)/tests/%_probe)
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disks "$(PYTHON) tests/xen/check_disks.py $(PROBES:%=$(BUILD)/tests/%_probe)"

# Storage that ails in each phase of a copy, in user-mode Linux. CASES="WORDS" plays only those with these words in their name.
.PHONY: check-disk-faults
check-disk-faults: need-disk-faults
	$(Q)$(MAKE) $(patsubst %,$(BUILD)/tests/%_probe,fault damage udev)
	$(Q)LINK="$(CC) $(VCFLAGS) $(CFLAGS) $(LDFLAGS)" LIBS="$(LDLIBS)" PYTHONDONTWRITEBYTECODE=1 $(RUN) --show disk-faults \
	    "$(PYTHON) tests/disks/check_faults.py $(BUILD)$(if $(CASES), '$(CASES)')"

# Volumes and files that a guest uses directly, with real LVM and QEMU on Debian's kernel. FACTS="NAMES" plays only those.
.PHONY: check-disk-homes
check-disk-homes: need-xen need-homes
	$(Q)$(MAKE) $(BUILD)/tests/home_probe
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-homes "$(PYTHON) tests/xen/check_homes.py $(BUILD)/tests/home_probe $(FACTS)"

# The steps of a handover on shared storage with real NFS, LVM, multipath and DRBD, in user-mode Linux.
.PHONY: check-shared
check-shared: need-disk-faults $(BUILD)/tests/shared_probe
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show shared "$(PYTHON) tests/disks/check_shared.py $(BUILD)"

# Two real Xen hosts: a guest's disk moves with it, live, out and back, and all that can go wrong with that.
.PHONY: check-xen-disks
check-xen-disks: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-disks "$(PYTHON) tests/xen/check_xen_disks.py $(BUILD)/faults/violin"

# Three real Xen hosts: a protected guest outlives its host.
.PHONY: check-xen-survive
check-xen-survive: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 5400 xen-survive "$(PYTHON) tests/xen/check_survive.py $(BUILD)/violin"

# Four real Xen hosts in two domains: an environment moves between them, its head stays.
.PHONY: check-xen-domains
check-xen-domains: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-domains "$(PYTHON) tests/xen/check_domains.py $(BUILD)/faults/violin"

# Two real Xen hosts with Debian 12 and one with Debian 13: HVM guests, and moves to the newer Xen. TIMES=20: each so often.
.PHONY: check-xen-guests
check-xen-guests: need-xen
	$(Q)$(MAKE) faults
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout $(if $(TIMES),86400,14400) xen-guests "$(PYTHON) tests/xen/check_guests.py $(BUILD)/faults/violin"

# Two real Xen hosts: a guest doesn't boot, crashes, hangs or suspends too late; an agent ends amid its work.
.PHONY: check-xen-mishaps
check-xen-mishaps: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 xen-mishaps "$(PYTHON) tests/xen/check_mishaps.py $(BUILD)/violin"

# Two real Xen hosts: five guests that `xl create` started before Violin are drained, with their bridges and disks.
.PHONY: check-xen-as-is
check-xen-as-is: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 21600 xen-as-is "$(PYTHON) tests/xen/check_as_is.py $(BUILD)/violin"

# Hosts shut down and start beside Debian's xendomains: each guest runs once, with its newest disks.
.PHONY: check-shutdown
check-shutdown: need-xen
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 shutdown "$(PYTHON) tests/net/check_xendomains.py" \
	    "$(PYTHON) tests/xen/check_shutdown.py $(BUILD)/faults/violin"

.PHONY: check-xen-traffic
check-xen-traffic: need-xen
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 xen-traffic "$(PYTHON) tests/xen/check_traffic.py $(BUILD)/violin"

# Broken variants of handover, environment moves and the budget that the simulators must catch; many minutes.
.PHONY: mutants
mutants: need $(SIMS)
	$(Q)BUILD=$(abspath $(BUILD)) PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 mutants "$(PYTHON) tests/sim/mutants.py"

# The release before, built from this repository: what it accepts and answers, a domain of it that is upgraded host by host, and
# guests that move between both releases.
.PHONY: check-upgrade
RELEASED := f6a4215
check-upgrade: need-upgrade $(BUILD)/violin
	$(Q)mkdir -p $(BUILD)/released/source
	$(Q)git archive $(RELEASED) | tar x -C $(BUILD)/released/source
	$(Q)$(MAKE) -C $(BUILD)/released/source BUILD=$(abspath $(BUILD))/released all
	$(Q)RELEASED=$(BUILD)/released/violin VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 upgrade \
	    "$(PYTHON) tests/net/check_interface.py" "$(PYTHON) tests/net/check_domain_upgrade.py" "$(PYTHON) tests/net/check_upgrade.py"
	$(Q)$(MAKE) check-upgrade-protected
# The second release has protected guests and standby copies.
.PHONY: check-upgrade-protected
PROTECTING := 7f67843
check-upgrade-protected: need $(BUILD)/violin
	$(Q)mkdir -p $(BUILD)/$(PROTECTING)/source
	$(Q)git archive $(PROTECTING) | tar x -C $(BUILD)/$(PROTECTING)/source
	$(Q)$(MAKE) -C $(BUILD)/$(PROTECTING)/source BUILD=$(abspath $(BUILD))/$(PROTECTING) all
	$(Q)RELEASED=$(BUILD)/$(PROTECTING)/violin VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 \
	    upgrade-protected "$(PYTHON) tests/net/check_protected_upgrade.py" "$(PYTHON) tests/net/check_domain_upgrade.py"

# What takes hours: many more seeds, long fuzzing, real Xen again and again.
XEN_RUNS ?= 5
.PHONY: check-many
check-many: faults
	$(Q)MANY=64 VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 many \
	    "$(PYTHON) tests/net/test_many.py"
.PHONY: check-crowd
check-crowd: need $(BUILD)/violin $(BUILD)/tests/crowd
	$(Q)CROWD_TOOL=$(BUILD)/tests/crowd VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 crowd \
	    "$(PYTHON) tests/net/check_crowd.py"
check-long: need-all
	$(Q)SEEDS=1000 PAIRS=all $(MAKE) check-sim RUN="$(RUN) --timeout 14400" SIMS="$(filter-out %/weeks %/survive,$(SIMS))"
	$(Q)$(MAKE) $(BUILD)/tests/weeks $(BUILD)/tests/survive
	$(Q)$(RUN) --show --timeout 14400 survive "env SEEDS=10000 PAIRS=all $(BUILD)/tests/survive"
	$(Q)$(RUN) --timeout 43200 weeks "env SEEDS=100 DAYS=7 $(BUILD)/tests/weeks"
	$(Q)$(MAKE) bench-sleep
	$(Q)$(MAKE) model
	$(Q)$(MAKE) mutants
	$(Q)$(MAKE) check-disks
	$(Q)$(MAKE) check-disk-homes
	$(Q)$(MAKE) check-shared
	$(Q)for seed in 1 2 3 4 5; do SEED=$$seed $(MAKE) check-disk-faults || exit 1; done
	$(Q)$(MAKE) check-many
	$(Q)$(MAKE) check-crowd
	$(Q)$(MAKE) check-upgrade
	$(Q)$(MAKE) check-neighbours
	$(Q)$(MAKE) faults
	$(Q)CUT=300 VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --timeout 1800 federation "$(PYTHON) tests/net/test_federation.py"
	$(Q)BYTES=1e9 VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 transfer "$(PYTHON) tests/net/test_transfer.py"
	$(Q)SIZE=300 VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 images "$(PYTHON) tests/net/test_images.py"
	$(Q)LONG=1 VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 standby "$(PYTHON) tests/net/test_standby.py"
	$(Q)$(MAKE) fuzz SECONDS=600
	$(Q)MOVES=20 PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 xen-memory "$(PYTHON) tests/xen/check_xen.py $(BUILD)/faults/violin starts joins grows"
	$(Q)TIMES=20 $(MAKE) check-xen-guests
	$(Q)$(MAKE) check-xen-as-is
	$(Q)for i in $$(seq $(XEN_RUNS)); do COMPARE=1 $(MAKE) check-xen check-xen-traffic check-xen-create check-xen-options check-xen-mishaps check-xen-disks check-xen-survive check-xen-domains || exit 1; done

# The paper's experiments under every system, on virtual time: text, build/scenarios/{index.html,report.json}.
.PHONY: scenarios
EXPERIMENTS := $(patsubst %,tests/sim/experiments/%.adapt,s1 s2 s3 overhead-8 overhead-4 overhead-2 overhead-1)
scenarios: need $(BUILD)/violin-sim
	$(Q)mkdir -p $(BUILD)/scenarios
	$(Q)$(BUILD)/violin-sim adapt $(EXPERIMENTS) --seeds $(or $(SEEDS),10) \
	    --json $(BUILD)/scenarios/report.json --html $(BUILD)/scenarios/index.html
	@echo $(BUILD)/scenarios/index.html $(BUILD)/scenarios/report.json

demo: need-demo
	$(Q)$(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(PYTHON) tests/net/demo.py

# Under sanitizers everything is built a second time, in build/asan.
ASAN := -O1 -g -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=undefined
check-asan: need
	$(Q)$(MAKE) BUILD=$(BUILD)/asan CFLAGS="$(ASAN)" check-asan-run
	$(Q)$(MAKE) BUILD=$(BUILD)/tsan CFLAGS="-O1 -g -fsanitize=thread" check-tsan-run
# The simulators play a few seeds, and no pairs of faults: check-sim plays all. policy/handover/test_model is such a simulation, too.
# ASan does not know the coroutines of `weeks`, and its mlock(), which test_resident is about, does nothing.
check-asan-run: $(UNIT) $(SIMS)
	$(Q)ASAN_OPTIONS=detect_leaks=1 $(RUN) --jobs 3 asan $(filter-out %/policy/handover/test_model %/test_resident,$(UNIT))
	$(Q)ASAN_OPTIONS=detect_leaks=1 SEEDS=20 PAIRS=0 $(RUN) --jobs 2 asan-sim \
	    "env SEED=1 $(BUILD)/tests/trace" $(filter-out %/trace %/weeks,$(SIMS))

# What has threads of its own, under TSan.
THREADED := $(patsubst %,$(BUILD)/unit/%,overlay/datapath/test_datapath overlay/datapath/test_paths overlay/datapath/test_via \
    overlay/datapath/test_isolation overlay/bulk/test_bulk overlay/bulk/test_ways peer/daemon/test_journal xen/disks/test_host xen/disks/test_relay xen/simulated/test_disks)
check-tsan-run: $(THREADED) $(BUILD)/violin
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) tsan $(THREADED) "$(PYTHON) tests/net/test_threads.py"

# The program with named fault points, for the tests that kill it at one of them: only the sources that have them differ.
FAULTY := $(patsubst %.c,$(BUILD)/faults/obj/%.o,$(shell grep -l VIOLIN_FAULTS $(SRC)))
.PHONY: faults
faults: need $(BUILD)/faults/violin
$(FAULTY): $(BUILD)/faults/obj/%.o: %.c
	@echo '  CC     $< (fault points)'
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) -DVIOLIN_FAULTS=1 $(CFLAGS) -MMD -MP -c -o $@ $<
$(BUILD)/faults/violin: $(BUILD)/obj/peer/main.o $(FAULTY) $(BUILD)/libviolin.a
	@echo '  LINK   $@'
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)

# ---- benchmarks: each prints a table and writes build/bench/NAME.json -----------------------------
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

# ---- fuzzing -----------------------------------------------------------------------------------
SECONDS_EACH = $(or $(SECONDS),30)
FUZZFLAGS := -O1 -g -fsanitize=address,undefined -fno-sanitize-recover=undefined
$(BUILD)/fuzz/obj/%.o: %.c
	@echo '  CLANG  $<'
	@mkdir -p $(@D)
	$(Q)$(CLANG) $(filter-out -Wconversion -Wpedantic,$(VCFLAGS)) -Wno-unused-command-line-argument \
	    $(FUZZFLAGS) -fsanitize=fuzzer-no-link -MMD -MP -c -o $@ $<
$(BUILD)/fuzz/libviolin.a: $(SRC:%.c=$(BUILD)/fuzz/obj/%.o)
	$(Q)rm -f $@ && ar qcs $@ $^
$(BUILD)/fuzz/fuzz_%: $(BUILD)/fuzz/obj/tests/fuzz/fuzz_%.o $(BUILD)/fuzz/libviolin.a
	@echo '  LINK   $@'
	$(Q)$(CLANG) $(FUZZFLAGS) $(CHECKED) -fsanitize=fuzzer -o $@ $(filter %.o,$^) $(filter %.a,$^) $(LDLIBS) -lm
$(FUZZERS): $(patsubst %.c,$(BUILD)/fuzz/obj/%.o,$(wildcard tests/sim/engine/invariants_*.c))
# What these targets need of the simulator, by the files' names.
simobj = $(foreach n,$(1),$(patsubst %.c,$(BUILD)/fuzz/obj/%.o,$(filter %/$(n).c,$(SIMLIB))))
$(BUILD)/fuzz/fuzz_scenario: $(call simobj,scenario words)
$(BUILD)/fuzz/fuzz_adapt: $(call simobj,policy_scenario policy_world policy_cpu words)
$(BUILD)/fuzz/fuzz_trace: $(call simobj,trace)
fuzz: need-analysis $(FUZZERS)
	$(Q)$(PYTHON) tests/fuzz/run.py --results $(BUILD)/results --seconds $(SECONDS_EACH) $(FUZZERS)

# ---- care --------------------------------------------------------------------------------------
LINTED    := $(patsubst %.c,$(BUILD)/lint/%.ok,$(SRC) peer/main.c $(SIMSRC) $(UNITSRC) $(wildcard tests/fuzz/*.c))
ANALYSE   := cppcheck -q --std=c11 --enable=warning,portability --inline-suppr --error-exitcode=1 --cppcheck-build-dir=$(BUILD)/lint/analysis \
    --suppress=missingIncludeSystem --suppress=preprocessorErrorDirective -D_GNU_SOURCE '-DLIST_FOREACH(a,b,c)=for(;;)' -I.
lint: need-analysis
	$(Q)$(PYTHON) tests/lint/run.py
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) lint "$(PYTHON) tests/lint/test_lint.py"
	$(Q)$(PYTHON) tests/lint/tools.py
	$(Q)$(MAKE) -j2 linted
	@mkdir -p $(BUILD)/lint/analysis
	$(Q)$(ANALYSE) -j2 gossip overlay policy xen peer
.PHONY: linted
linted: $(LINTED)
$(BUILD)/lint/%.ok: %.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) -Werror -fsyntax-only -MMD -MP -MF $(@:.ok=.d) -MT $@ $< && touch $@
format: need-analysis
	$(Q)git ls-files '*.c' '*.h' | xargs clang-format -i

# The manual's pages by topic: one Markdown source each, which lowdown turns into violin-TOPIC(7).
MANPAGES  := $(patsubst deploy/doc/%.md,$(BUILD)/man/violin-%.7,$(wildcard deploy/doc/*.md))
.PHONY: man
man: deps $(MANPAGES)
$(MANPAGES): $(BUILD)/man/violin-%.7: deploy/doc/%.md deploy/doc/man.sh
	@mkdir -p $(@D)
	$(Q)deploy/doc/man.sh $< > $@.new && mv $@.new $@

# A file of deploy/ that names installed ones: its name there, its mode, its place below PREFIX.
prefixed = sed 's,@PREFIX@,$(PREFIX),g' deploy/$(1) | install -D -m $(2) /dev/stdin $(DESTDIR)$(PREFIX)/$(3)
# systemd reads changed units only when it is told to.
reload = @if [ -z "$(DESTDIR)" ] && [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

install: $(BUILD)/violin
	install -D -m 755 $(BUILD)/violin $(DESTDIR)$(PREFIX)/sbin/violin
	install -D -m 644 deploy/violin.conf.example $(DESTDIR)/etc/violin/violin.conf.example
	$(call prefixed,violin.service,644,lib/systemd/system/violin.service)
	$(call prefixed,violin-agent.service,644,lib/systemd/system/violin-agent.service)
	$(call prefixed,violin-web.service,644,lib/systemd/system/violin-web.service)
	$(call prefixed,xendomains.conf,644,lib/systemd/system/xendomains.service.d/violin.conf)
	$(call prefixed,host-stops,755,lib/violin/host-stops)
	$(call prefixed,xendomains.py,755,lib/violin/xendomains/xen)
	install -D -m 644 deploy/violin.sysusers $(DESTDIR)$(PREFIX)/lib/sysusers.d/violin.conf
	install -D -m 644 deploy/violin.modules $(DESTDIR)$(PREFIX)/lib/modules-load.d/violin.conf
	install -D -m 644 deploy/violin.rules $(DESTDIR)$(PREFIX)/lib/udev/rules.d/58-violin.rules
	$(BUILD)/violin manual violin.8 | install -D -m 644 /dev/stdin $(DESTDIR)$(PREFIX)/share/man/man8/violin.8
	$(BUILD)/violin manual violin.conf.5 | install -D -m 644 /dev/stdin $(DESTDIR)$(PREFIX)/share/man/man5/violin.conf.5
	$(BUILD)/violin manual bash-completion | \
	    install -D -m 644 /dev/stdin $(DESTDIR)$(PREFIX)/share/bash-completion/completions/violin
	$(BUILD)/violin manual zsh-completion | install -D -m 644 /dev/stdin $(DESTDIR)$(PREFIX)/share/zsh/vendor-completions/_violin
	$(BUILD)/violin manual fish-completion | install -D -m 644 /dev/stdin $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/violin.fish
	install -D -m 644 README.md $(DESTDIR)$(PREFIX)/share/doc/violin/README.md
	install -D -m 755 deploy/guest/violin-report $(DESTDIR)$(PREFIX)/share/violin/guest/violin-report
	install -m 644 deploy/guest/violin-report.service deploy/guest/violin-report.openrc deploy/guest/README.md $(DESTDIR)$(PREFIX)/share/violin/guest
	install -d $(DESTDIR)/etc/violin/hooks.d
	install -D -m 755 deploy/examples/hooks/mail-lost-host $(DESTDIR)$(PREFIX)/share/violin/examples/hooks/mail-lost-host
	install -d $(DESTDIR)$(PREFIX)/share/violin/examples/cluster
	install -m 644 deploy/examples/web.env $(DESTDIR)$(PREFIX)/share/violin/examples
	install -d $(DESTDIR)$(PREFIX)/share/violin/examples/monitoring
	install -m 644 deploy/examples/monitoring/* $(DESTDIR)$(PREFIX)/share/violin/examples/monitoring
	install -m 755 deploy/examples/cluster/*.sh $(DESTDIR)$(PREFIX)/share/violin/examples/cluster
	install -m 644 deploy/examples/cluster/*.conf deploy/examples/cluster/*.cfg deploy/examples/cluster/README.md $(DESTDIR)$(PREFIX)/share/violin/examples/cluster
	install -d $(DESTDIR)$(PREFIX)/share/doc/violin/deploy/doc
	install -m 644 deploy/doc/*.md $(DESTDIR)$(PREFIX)/share/doc/violin/deploy/doc
	@if command -v lowdown >/dev/null; then $(MAKE) $(MANPAGES) && install -d $(DESTDIR)$(PREFIX)/share/man/man7 && \
	    install -m 644 $(MANPAGES) $(DESTDIR)$(PREFIX)/share/man/man7; else \
	    echo 'lowdown is not installed: the pages of deploy/doc are installed as Markdown, not as manual pages'; fi
	$(reload)

# Settings, keys, disks and the database stay.
.PHONY: uninstall
uninstall:
	rm -f $(addprefix $(DESTDIR)$(PREFIX)/,sbin/violin $(patsubst %,lib/systemd/system/%.service,violin violin-agent violin-web) \
	    lib/systemd/system/xendomains.service.d/violin.conf \
	    lib/udev/rules.d/58-violin.rules lib/sysusers.d/violin.conf lib/modules-load.d/violin.conf share/man/man8/violin.8 share/man/man5/violin.conf.5 \
	    share/bash-completion/completions/violin share/zsh/vendor-completions/_violin \
	    share/fish/vendor_completions.d/violin.fish) $(DESTDIR)/etc/violin/violin.conf.example
	rm -f $(patsubst $(BUILD)/man/%,$(DESTDIR)$(PREFIX)/share/man/man7/%,$(MANPAGES))
	rm -rf $(addprefix $(DESTDIR)$(PREFIX)/,lib/violin share/violin share/doc/violin)
	rmdir $(DESTDIR)$(PREFIX)/lib/systemd/system/xendomains.service.d 2>/dev/null || true
	$(reload)

# The packages are built with Debian's own flags, so everything is compiled once more for them.
.PHONY: deb
deb:
	@deploy/need.sh --install --manual --package
	$(Q)deploy/debian/build.sh $(BUILD)
.PHONY: check-package
check-package:
	@deploy/need.sh --install --manual --package --package-test --demo
	$(Q)$(MAKE) deb
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 package "$(PYTHON) tests/package/check_package.py $(BUILD)"

clean:
	rm -rf $(BUILD)

.SECONDARY:
-include $(shell find $(BUILD)/obj $(BUILD)/fuzz/obj $(BUILD)/faults/obj -type f -name "*.d" 2>/dev/null)
