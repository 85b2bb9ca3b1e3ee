# Part of the Makefile: manual pages, installing, and the Debian packages.

# The manual's pages by topic: one Markdown source each, which lowdown turns into violin-TOPIC(7).
MANPAGES  := $(patsubst %.md,$(BUILD)/man/violin-%.7,$(notdir $(wildcard deploy/doc/*.md deploy/reference/*.md)))
vpath %.md deploy/doc deploy/reference
.PHONY: man
man: deps $(MANPAGES)
$(MANPAGES): $(BUILD)/man/violin-%.7: %.md deploy/doc/man.sh
	@mkdir -p $(@D)
	$(Q)deploy/doc/man.sh $< > $@.new && mv $@.new $@

# The manual links to these, so they are installed beside it.
LINKED_PAGES := peer/architecture.md policy/handover/README.md xen/simulated/README.md tests/bench/README.md deploy/guest/README.md $(wildcard peer/daemon/*/rules.md policy/*/rules.md xen/*/rules.md)

# A file of deploy/ that names installed ones: its name there, its mode, its place below PREFIX.
prefixed = sed 's,@PREFIX@,$(PREFIX),g' deploy/$(1) | install -D -m $(2) /dev/stdin $(DESTDIR)$(PREFIX)/$(3)
# systemd reads changed units only when it is told to.
reload = @if [ -z "$(DESTDIR)" ] && [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

install: $(BUILD)/violin $(BUILD)/rounds.so
	install -D -m 755 $(BUILD)/violin $(DESTDIR)$(PREFIX)/sbin/violin
	install -D -m 644 deploy/violin.conf.example $(DESTDIR)/etc/violin/violin.conf.example
	$(call prefixed,violin.service,644,lib/systemd/system/violin.service)
	$(call prefixed,violin-agent.service,644,lib/systemd/system/violin-agent.service)
	$(call prefixed,violin-web.service,644,lib/systemd/system/violin-web.service)
	$(call prefixed,xendomains.conf,644,lib/systemd/system/xendomains.service.d/violin.conf)
	install -D -m 644 $(BUILD)/rounds.so $(DESTDIR)$(PREFIX)/lib/violin/rounds.so
	install -m 755 $(BUILD)/violin-report $(DESTDIR)$(PREFIX)/lib/violin/violin-report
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
	install -m 644 deploy/guest/violin-report.service deploy/guest/violin-freeze.service deploy/guest/violin-report.openrc deploy/guest/violin-freeze.openrc deploy/guest/README.md $(DESTDIR)$(PREFIX)/share/violin/guest
	install -d $(DESTDIR)/etc/violin/hooks.d
	install -D -m 755 deploy/examples/hooks/mail-lost-host $(DESTDIR)$(PREFIX)/share/violin/examples/hooks/mail-lost-host
	install -d $(DESTDIR)$(PREFIX)/share/violin/examples/cluster
	install -m 644 deploy/examples/web.env $(DESTDIR)$(PREFIX)/share/violin/examples
	for f in $(patsubst deploy/%,%,$(wildcard $(addprefix deploy/examples/ansible/,*.* */*))); do \
	    install -D -m 644 deploy/$$f $(DESTDIR)$(PREFIX)/share/violin/$$f || exit; done
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/violin/examples/slurm deploy/examples/slurm/slurm.env
	install -m 755 deploy/examples/slurm/create.py $(DESTDIR)$(PREFIX)/share/violin/examples/slurm
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/violin/examples/slurm/guest $(wildcard deploy/examples/slurm/guest/*.*)
	chmod 755 $(addprefix $(DESTDIR)$(PREFIX)/share/violin/examples/slurm/guest/,prolog.py setup.sh)
	install -d $(DESTDIR)$(PREFIX)/share/violin/examples/monitoring
	install -m 644 deploy/examples/monitoring/* $(DESTDIR)$(PREFIX)/share/violin/examples/monitoring
	install -m 755 deploy/examples/cluster/*.sh $(DESTDIR)$(PREFIX)/share/violin/examples/cluster
	install -m 644 deploy/examples/cluster/*.conf deploy/examples/cluster/*.cfg deploy/examples/cluster/README.md $(DESTDIR)$(PREFIX)/share/violin/examples/cluster
	install -d $(DESTDIR)$(PREFIX)/share/doc/violin/deploy/doc
	install -m 644 deploy/status-page.png deploy/CHANGELOG.md $(DESTDIR)$(PREFIX)/share/doc/violin/deploy
	install -m 644 deploy/doc/*.md $(DESTDIR)$(PREFIX)/share/doc/violin/deploy/doc
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/doc/violin/deploy/reference deploy/reference/*.md
	for f in $(LINKED_PAGES); do install -D -m 644 $$f $(DESTDIR)$(PREFIX)/share/doc/violin/$$f || exit; done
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
# With QUICK=1 the packages aren't optimised. Their version needs the whole history.
.PHONY: check-package
check-package: DEBS = $(BUILD)$(if $(QUICK),/unoptimised)
check-package:
ifeq ($(shell git rev-parse --is-shallow-repository 2>/dev/null),true)
	$(Q)$(RUN) package "echo NOT RUN: this clone lacks the history"
else
	@deploy/need.sh --install --manual --package --package-test --demo
	$(Q)$(if $(QUICK),DEB_BUILD_OPTIONS=noopt DEB_CFLAGS_APPEND=-g0) $(MAKE) BUILD=$(DEBS) deb
	$(Q)PYTHONDONTWRITEBYTECODE=1 $(RUN) --show --timeout 1800 package "$(PYTHON) tests/package/check_package.py $(DEBS)"
endif
