# Part of the Makefile: the checks that need no emulated host, and the demo.

RUN := $(PYTHON) tests/run.py --results $(BUILD)/results
VECTORS := /usr/share/gocode/src/github.com/flynn/noise/vectors.txt
# Long tests play one in so many of their seeds or cases (tests/sim/engine/tools.h). WHOLE=1 plays all, as check-long does.
sample = SAMPLE=$(if $(WHOLE),1,$(1))

# Side by side: the net tests mostly wait, so they begin first, and what computes without waiting is nice to them.
# The net tests get a job beyond the cores for that.
CHECK_JOBS := $(shell echo $$(($(CORES) + 1)))
check: need
	$(Q)$(MAKE) -k $(if $(has_jobs),,-j$(CHECK_JOBS)) BRIEF=$(if $(WHOLE),,1) check-net check-unit check-sim all
# Each of these computes for up to a minute. `make check` leaves them to check-slow, but for the handover's single faults.
SLOW  := $(addprefix $(BUILD)/,tests/handover tests/weeks tests/federation tests/hostile tests/oom tests/trace tests/soak tests/survive \
    unit/sim/test_scale unit/sim/test_adapt unit/policy/handover/test_model)
# These have many hosts, load the machine, or take minutes. It leaves them to check-net-slow.
NET_SLOW := $(patsubst %,tests/net/test_%.py, \
    abroad absent advice apart backup bridge_jobs called chosen copies cut_short detach disk_mishaps disks doubts drain edits env_changes envcreate \
    envmove examples failover_capacity fair federation flood freeze full_host gains grants guarantees guest_apply guest_set images \
    isolation keys large leftovers locks made_abroad manual many nat off offers omissions one_guest operations own_file owners \
    protect_changes protect_off protected_originals quota rates record recovery release repeated replicas restarts retire rules same_env second_site \
    selftest sequences shared shutdown_order sleep snapshots_failover spread stalls start_order threads transient turns undecided \
    verdict verify vlans whole years unsuited)
brief  = $(filter-out $(if $(BRIEF),$(SLOW) $(NET_SLOW)),$(1))
.PHONY: check-slow
check-slow: need $(SLOW)
	$(Q)$(call sample,4) PAIRS=plain $(RUN) --jobs 2 --timeout 3600 slow $(SLOW)
# DIR=policy/host: only the tests of that folder.
CHOSEN := $(filter $(BUILD)/unit/$(if $(DIR),$(DIR:/=)/)%,$(UNIT))
check-unit: need $(BUILD)/violin $(CHOSEN) $(TOOLS)
	$(if $(CHOSEN),,$(error there are no tests in tests/unit/$(DIR)))
	$(Q)$(call sample,4) $(RUN) --jobs $(CHECK_JOBS) unit $(call brief,$(CHOSEN))
	$(Q)$(if $(DIR),true,$(RUN)) vectors "$(BUILD)/tests/noise_vectors $(VECTORS)" \
	    "$(PYTHON) tests/unit/overlay/session/test_noise_json.py $(BUILD)/tests/noise_vectors $(VECTORS)"
check-sim: need $(SIMS)
	$(Q)$(call sample,4) PAIRS=$(or $(PAIRS),plain) nice $(RUN) --jobs $(CORES) sim $(call brief,$(SIMS)) \
	    $(if $(BRIEF),"env PAIRS=0 SAMPLE=1 $(BUILD)/tests/handover")
# Pairs of faults during a migration with disks, which `make check` leaves out because they take a CPU for a minute.
.PHONY: check-pairs
check-pairs: need $(BUILD)/tests/handover
	$(Q)$(RUN) pairs "env ONLY=disk $(BUILD)/tests/handover" "env ONLY=back $(BUILD)/tests/handover"
# Long files begin first, and before them these short ones, which take long.
NET_FIRST := $(patsubst %,tests/net/test_%.py,apart bridges_guests demo examples images_foreign manual protect_changes quota same_env unmanaged years)
net_parts  = $(shell $(PYTHON) tests/net/harness.py $(call brief,$(1)))
NET_FILES := $(sort $(wildcard tests/net/test_*.py tests/operator/test_*.py))
NETTESTS   = $(call net_parts,$(filter $(NET_FIRST),$(NET_FILES))) $(call net_parts,$(filter-out $(NET_FIRST),$(NET_FILES)))
.PHONY: check-net-slow
check-net-slow: NET_FILES = $(NET_SLOW)
check-net check-net-slow: need $(BUILD)/faults/violin
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --jobs 20 --timeout 900 $(@:check-%=%) $(NETTESTS)

# Seeds of random mixed faults for as long as asked; one that fails is printed with what replays it.
soak: need $(BUILD)/violin-sim $(BUILD)/tests/envmove $(BUILD)/tests/hostile
	$(Q)SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/envmove
	$(Q)SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/hostile
	$(Q)$(BUILD)/violin-sim soak --seconds $(or $(SECONDS),60) --jobs $(or $(JOBS),2) --seed $(or $(SEED),1)

# The models of tests/model/, all of their states, and variants that must be caught: at most 5 minutes. VARIANTS=0: without these.
.PHONY: model
model: need-analysis
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 900 model \
	    "$(PYTHON) tests/model/check_model.py --build $(BUILD)/model $(if $(filter 0,$(VARIANTS)),--no-variants)"

# The status page in Chromium, and the metrics and alert rules by promtool. QUICK=1 leaves out the jobs, which take minutes.
.PHONY: check-web
check-web: need-web
	$(Q)tests/web/promtool.sh $(BUILD)/web/tools
	$(Q)$(MAKE) faults
	$(Q)PATH="$$PATH:$(abspath $(BUILD))/web/tools/usr/bin" VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 \
	    $(RUN) --show --timeout 900 --jobs 2 web $(patsubst %,"$(PYTHON) tests/web/check_%.py",$(if $(QUICK),,jobs) live guests page move alerts parts)

# Traffic takes the network of `advertise`, falls back, and returns.
.PHONY: check-second-network
check-second-network: faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 900 second-network "$(PYTHON) tests/net/check_second_network.py"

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

# The example's playbook, run by Debian's ansible-core.
.PHONY: check-ansible
check-ansible: need-ansible
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 ansible "$(PYTHON) tests/net/check_ansible.py"

# The Slurm example with Debian's Slurm: tests/slurm/README.md. QUICK=1 has fewer nodes, and leaves out what takes minutes.
.PHONY: check-slurm
SLURM_QUICK := the_page mpi_ssh_and_accounts small_jobs_share_a_node scancel_withdraws_a_start a_job_that_never_fits_fails
check-slurm: need-tests need-slurm
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 slurm \
	    "$(if $(QUICK),env NODES=10) $(PYTHON) tests/slurm/check_slurm.py $(or $(CASES),$(if $(QUICK),$(SLURM_QUICK)))"

# Hosts on which Docker, NetworkManager and firewalld change the network, too.
.PHONY: check-neighbours
check-neighbours:
	@deploy/need.sh --install --package-test --demo
	$(Q)$(MAKE) faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 neighbours "$(PYTHON) tests/package/check_neighbours.py $(BUILD)"

# Storage that ails in each phase of a copy, in user-mode Linux. CASES="WORDS" plays only those with these words in their name.
.PHONY: check-disk-faults
check-disk-faults: need-disk-faults
	$(Q)$(MAKE) $(patsubst %,$(BUILD)/tests/%_probe,fault damage flush resume successor udev)
	$(Q)LINK="$(CC) $(VCFLAGS) $(CFLAGS) $(LDFLAGS)" LIBS="$(LDLIBS)" PYTHONDONTWRITEBYTECODE=1 $(RUN) --show $(if $(POOL),--timeout 7200) disk-faults \
	    "$(PYTHON) tests/disks/check_faults.py $(BUILD)$(if $(CASES), '$(CASES)')"

# Backups over the kernel's snapshots, in user-mode Linux.
.PHONY: check-disk-backup
check-disk-backup: need-disk-faults $(BUILD)/tests/backup_probe
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show disk-backup "$(PYTHON) tests/disks/check_backup.py $(BUILD)"

# What operators do to disks between Violin's commands, in user-mode Linux. CASES="NAMES" plays only those.
.PHONY: check-disk-actions
check-disk-actions: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show disk-actions "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

# Disks in a thin pool, in the same way.
.PHONY: check-disk-pool
check-disk-pool: need-disk-faults $(BUILD)/tests/action_probe $(BUILD)/faults/violin
	$(Q)SUITE=pool PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-pool "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

.PHONY: check-disk-snapshots
check-disk-snapshots: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)SUITE=snapshot PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-snapshots "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

.PHONY: check-disk-replicas check-replica-kills
check-disk-replicas: need-disk-faults $(BUILD)/tests/action_probe $(BUILD)/violin-report $(BUILD)/faults/violin
	$(Q)SUITE=replica CASE_SECONDS=3000 PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 disk-replicas "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"
check-replica-kills: need $(BUILD)/violin
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 replica-kills "$(PYTHON) tests/net/check_replica_kills.py"

.PHONY: check-disk-history
check-disk-history: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)SUITE=history PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-history "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

.PHONY: check-disk-failures
check-disk-failures: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)SUITE=failure PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-failures "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

.PHONY: check-disk-verify
check-disk-verify: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)SUITE=verify PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-verify "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

.PHONY: check-disk-lvm
check-disk-lvm: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)SUITE=lvm PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-lvm "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

.PHONY: check-disk-costs
check-disk-costs: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)SUITE=cost PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 disk-costs "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

# The same at random, with power cuts. FAULTS=1 puts old faults back instead, which it must find.
.PHONY: check-disk-operator
check-disk-operator: need-disk-faults $(BUILD)/tests/action_probe
	$(Q)LINK="$(CC) $(VCFLAGS) $(CFLAGS) $(LDFLAGS)" LIBS="$(LDLIBS)" PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 disk-operator \
	    "env SECONDS=$(or $(SECONDS),120) $(PYTHON) tests/disks/check_operator.py $(BUILD)"

# What the guests' agent changes and undoes, in user-mode Linux.
.PHONY: check-agent
check-agent: need-disk-faults $(BUILD)/violin-report
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 900 agent "$(PYTHON) tests/guest/check_agent.py $(BUILD) $(CASES)"

# The same for its freezes, beside a busy database.
.PHONY: check-freeze
check-freeze: need-disk-faults $(BUILD)/violin-report
	$(Q)SUITE=freeze PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 freeze "$(PYTHON) tests/guest/check_agent.py $(BUILD) $(CASES)"

# Debian's xenstore and `block` script, in user-mode Linux.
.PHONY: check-xenstore
check-xenstore: need-disk-faults $(BUILD)/tests/action_probe $(BUILD)/tests/xenstore_probe $(BUILD)/violin-report
	$(Q)SUITE=xenstore PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 xenstore "$(PYTHON) tests/disks/check_actions.py $(BUILD) $(CASES)"

# The steps of a handover on shared storage with real NFS, LVM, multipath and DRBD, in user-mode Linux.
.PHONY: check-shared
check-shared: need-disk-faults $(BUILD)/tests/shared_probe
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show shared "$(PYTHON) tests/disks/check_shared.py $(BUILD)"

# Broken variants of handover, environment moves and the budget that the simulators must catch; many minutes.
.PHONY: mutants
mutants: need $(SIMS) $(BUILD)/unit/policy/place/test_agreement
	$(Q)BUILD=$(abspath $(BUILD)) PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 mutants "$(PYTHON) tests/sim/mutants.py"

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
# The pairs of jobs for one guest, with real peers.
.PHONY: check-jobs
check-jobs: need $(BUILD)/violin
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 jobs "$(PYTHON) tests/net/check_jobs.py"
# The random operator for the whole product. tests/operator/README.md has its variables; a shell would reset SECONDS.
.PHONY: check-operator
check-operator: need $(if $(VIOLIN),,$(BUILD)/violin)
	$(Q)VIOLIN=$(or $(VIOLIN),$(BUILD)/violin) PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 86400 operator \
	    "env SECONDS=$(SECONDS) $(PYTHON) tests/operator/check_operator.py"
# Each kind of operation, while Violin restarts on each host that it involves.
.PHONY: check-restarts
check-restarts: need $(BUILD)/violin
	$(Q)VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 3600 restarts "$(PYTHON) tests/net/check_restarts.py"
LONG := $(addprefix long-,operator orders sim survive twice weeks net threads late faults fuzz xen-memory xen-guests xen-pause xen-adapt xen)
.PHONY: $(LONG)
# Every check there is, and each one whole. It goes on after a failure.
check-long: need-all
	$(Q)$(MAKE) -k WHOLE=1 check lint check-pairs check-asan check-tsan check-asan-net check-web check-address check-second-network check-openvswitch check-ansible check-slurm check-neighbours \
	    check-disk-backup check-disk-actions check-disk-pool check-disk-snapshots check-disk-history check-disk-failures check-disk-verify check-disk-lvm check-disk-costs check-xenstore check-agent check-freeze check-disk-operator check-shared check-upgrade check-package check-many check-crowd check-jobs check-restarts model mutants soak bench-sleep \
	    check-disk-replicas check-replica-kills check-disks check-disk-homes check-cloud check-cluster check-slurm-guests check-shutdown check-xen-as-is check-xen-pool check-xen-debian $(LONG)
long-operator:
	$(Q)$(MAKE) check-operator COMMANDS=20000 LABS=2 SEED=$$(date +%s)
long-orders:
	$(Q)$(MAKE) check-limits
	$(Q)$(MAKE) check-orders LARGE=10000 SEED=$$(date +%s)
	$(Q)$(MAKE) check-orders SEEDS=40 COMMANDS=625 LABS=$(CORES) SEED=$$(date +%s)
long-sim:
	$(Q)SEEDS=1000 PAIRS=all $(MAKE) check-sim RUN="$(RUN) --timeout 14400" SIMS="$(filter-out %/weeks %/survive %/twice,$(SIMS))"
long-survive: need $(BUILD)/tests/survive
	$(Q)$(RUN) --show --timeout 14400 survive "env SEEDS=10000 PAIRS=all $(BUILD)/tests/survive"
long-twice: need $(BUILD)/tests/twice
	$(Q)$(RUN) --show --timeout 14400 twice "env SEEDS=200 HOURS=24 $(BUILD)/tests/twice"
long-weeks: need $(BUILD)/tests/weeks
	$(Q)$(RUN) --timeout 43200 weeks "env SEEDS=100 DAYS=7 $(BUILD)/tests/weeks"
long-late:
	$(Q)LATE=1 $(MAKE) check-net
long-net: faults
	$(Q)VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 7200 long-net \
	    "env CUT=300 $(PYTHON) tests/net/test_federation.py" "env BYTES=1e9 $(PYTHON) tests/net/test_transfer.py" \
	    "env SIZE=300 $(PYTHON) tests/net/test_images.py" "env LONG=1 $(PYTHON) tests/net/test_standby.py"
long-threads: faults
	$(Q)THREADS=8 VIOLIN=$(BUILD)/faults/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) --timeout 3600 long-threads \
	    $(patsubst %,"$(PYTHON) tests/net/test_%.py",attach bridges datapath ether fair held isolation move nat spread)
long-faults:
	$(Q)for seed in 1 2 3 4 5; do SEED=$$seed $(MAKE) check-disk-faults || exit 1; done
	$(Q)for part in 1 2 3 4; do $(MAKE) check-disk-faults POOL=$$part/4 || exit 1; done
long-fuzz:
	$(Q)$(MAKE) fuzz SECONDS=600
long-xen-memory: need-xen faults
	$(Q)MOVES=20 PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 14400 xen-memory "$(PYTHON) tests/xen/check_xen.py $(BUILD)/faults/violin starts joins grows"
long-xen-guests:
	$(Q)TIMES=20 $(MAKE) check-xen-guests
long-xen-pause:
	$(Q)RELEASE=13 $(MAKE) check-xen-pause check-xen-pv check-xen-early
	$(Q)$(MAKE) check-xen-early
long-xen-adapt:
	$(Q)$(MAKE) check-xen-adapt
long-xen:
	$(Q)for i in $$(seq $(XEN_RUNS)); do COMPARE=1 $(MAKE) check-xen check-xen-traffic check-xen-create check-xen-options check-xen-mishaps check-xen-pause check-xen-pv check-xen-operate check-xen-disks check-xen-survive check-xen-domains || exit 1; done

# The paper's experiments under every system, on virtual time: a table, and build/scenarios/report.json.
.PHONY: scenarios
EXPERIMENTS := $(patsubst %,tests/sim/experiments/%.adapt,s1 s2 s3 overhead-8 overhead-4 overhead-2 overhead-1)
scenarios: need $(BUILD)/violin-sim
	$(Q)mkdir -p $(BUILD)/scenarios
	$(Q)$(BUILD)/violin-sim adapt $(EXPERIMENTS) --seeds $(or $(SEEDS),10) --json $(BUILD)/scenarios/report.json

demo: need-demo
	$(Q)$(if $(Q),deploy/progress.sh) $(MAKE) all
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(PYTHON) tests/net/demo.py

# The tests in namespaces aren't counted: they kill their peers, which write no counters then.
.PHONY: coverage
coverage: need-coverage
	$(Q)mkdir -p $(BUILD)/coverage/report && find $(BUILD)/coverage -name '*.gcda' -delete
	$(Q)$(MAKE) BUILD=$(BUILD)/coverage CFLAGS="-O1 -g --coverage -fprofile-update=prefer-atomic" check-unit $(if $(DIR),,check-sim)
	$(Q)gcovr --filter '$(or $(DIR:/=),(gossip|overlay|peer|policy|xen))/' --print-summary \
	    --html-details $(BUILD)/coverage/report/index.html $(BUILD)/coverage/obj

# Under sanitizers everything is built a second time, in build/asan. Their reports need no more than the lines of -g1.
ASAN := BUILD=$(BUILD)/asan CFLAGS="-O1 -g1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=undefined"
TSAN := BUILD=$(BUILD)/tsan CFLAGS="-O1 -g1 -fsanitize=thread"
# These tests spend little time in the commands, and TSan's little in the daemon, so optimising them costs more than it saves.
ifneq ($(filter %/asan %/tsan,$(BUILD)),)
$(filter $(BUILD)/obj/peer/$(if $(filter %/asan,$(BUILD)),client/)%,$(OBJ)): private override CFLAGS += -O0
endif
.PHONY: check-tsan tsan-built
check-asan: need
	$(Q)$(MAKE) $(ASAN) check-asan-run
check-tsan: need
	$(Q)$(MAKE) $(TSAN) check-tsan-run
tsan-built: need
	$(Q)$(MAKE) $(TSAN) all $(BUILD)/tsan/libsim.a
# ASan's mlock(), which test_resident is about, does nothing. The others are long simulations of cores that shorter ones run, too.
NOT_ASAN  := %/test_resident $(if $(WHOLE),,%/policy/handover/test_model %/sim/test_scale %/trace %/twice)
ASAN_UNIT := $(filter-out $(NOT_ASAN),$(UNIT))
ASAN_SIMS := $(filter-out $(NOT_ASAN),$(SIMS))
# The simulators play a few seeds, and no pairs of faults. The weeks begin with a seed that check-sim hasn't played.
check-asan-run: $(ASAN_UNIT) $(ASAN_SIMS)
	$(Q)ASAN_OPTIONS=detect_leaks=1 $(call sample,16) $(RUN) --jobs 3 asan $(ASAN_UNIT)
	$(Q)ASAN_OPTIONS=detect_leaks=1 $(call sample,8) SEEDS=20 PAIRS=0 $(RUN) --jobs 2 --timeout 3600 asan-sim \
	    "env SEED=11 SEEDS=$(if $(WHOLE),20,1) $(BUILD)/tests/weeks" "env SEEDS=$(if $(WHOLE),20,2) $(BUILD)/tests/sizes" \
	    $(filter-out %/weeks %/sizes,$(ASAN_SIMS))

# The whole program under ASan and UBSan, in net tests that go through each of the daemon's folders. With shared runtimes, gcc's UBSan
# would not write its reports where run.py looks for them.
.PHONY: check-asan-net check-asan-net-run
ASAN_NET := domain commands rpc errors doctor move datapath hooks web homes real_memory packing senders standby stranger \
    advice:guests anywhere:first backup:first console:first disks:first envcreate:first envmove:by_itself guest_set:first keys:first \
    off:first pause:first shared:first survive:first survive:migrations
check-asan-net: need
	$(Q)$(MAKE) $(ASAN) LDFLAGS="-static-libasan -static-libubsan" check-asan-net-run
check-asan-net-run: $(BUILD)/faults/violin
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) runner "$(PYTHON) tests/lint/test_run.py $(CFLAGS) $(LDFLAGS)"
	$(Q)VIOLIN=$< PYTHONDONTWRITEBYTECODE=1 $(RUN) --sanitized --jobs 8 --timeout 900 asan-net \
	    $(foreach t,$(ASAN_NET),"$(PYTHON) tests/net/test_$(subst :,.py part ,$(t))$(if $(findstring :,$(t)),,.py)")

# What has threads of its own, under TSan.
THREADED := $(patsubst %,$(BUILD)/unit/%,overlay/datapath/test_datapath overlay/datapath/test_paths overlay/datapath/test_via \
    overlay/datapath/test_isolation overlay/bulk/test_bulk overlay/bulk/test_ways overlay/bulk/test_resume overlay/pack/test_pack \
    peer/base/test_cipher peer/daemon/images/test_digest \
    peer/daemon/core/test_journal xen/disks/test_host xen/disks/test_relay xen/disks/test_copier xen/disks/test_qemu_server xen/simulated/test_disks)
check-tsan-run: $(THREADED) $(BUILD)/violin
	$(Q)$(call sample,8) VIOLIN=$(BUILD)/violin PYTHONDONTWRITEBYTECODE=1 $(RUN) tsan $(THREADED) "$(PYTHON) tests/net/test_threads.py"

# The program with named fault points, for the tests that kill it at one of them: only the sources that have them differ.
FAULTY := $(patsubst %.c,$(BUILD)/faults/obj/%.o,$(shell grep -l VIOLIN_FAULTS $(SRC)))
.PHONY: faults
faults: need $(BUILD)/faults/violin
$(FAULTY): $(BUILD)/faults/obj/%.o: %.c | $(NEEDED_FIRST)
	@echo '  CC     $< (fault points)'
	@mkdir -p $(@D)
	$(Q)$(CC) $(VCFLAGS) -DVIOLIN_FAULTS=1 $(CFLAGS) -MMD -MP -c -o $@ $<
$(BUILD)/faults/violin: $(BUILD)/obj/peer/main.o $(FAULTY) $(BUILD)/libviolin.a | $(BUILD)/rounds.so
	@echo '  LINK   $@'
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)
