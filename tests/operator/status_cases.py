"""A command ends with 0, and `status` is OK, only if that is true.

host1 to host3 are at home, and host4 and host5 are away."""
import random
import re
from pathlib import Path
from types import SimpleNamespace

import honesty
import mishaps
from command import PARTLY, Command
from observe import domains_on
from scripts import SMALL, case, crash, create_on, create_with_xl, ended, fail_with, host_of, must
from stage import call, clock, wait_for

FOLLOWED = 20  # seconds in which a host has seen a change, and has told the others


def falls_short(world, host, words, missing):
    command = ended(world, Command(host, words))
    assert command.status == PARTLY and missing in command.output, str(command)


def disks_of(host):
    return {disk["name"] for disk in call(host.socket, "disk.list", {})["disks"]}


def switch_off(world, host):
    clock.sleep(FOLLOWED)
    world.lab.cut_power(host)
    clock.sleep(60)


@case
def a_drain_leaves_a_guest_running(world):
    """A spare disk only keeps the host from being empty."""
    host = world.home[1]
    must(world, host, "disk create spare 1M")
    assert must(world, host, "drain --wait").status == 0
    fail_with(ended(world, Command(host, "drain --empty")), "not empty")

    host.sim("create name=plain memory=64 mac=00:16:3e:00:00:01 bridge=elsewhere")
    clock.sleep(FOLLOWED)
    for options in "", " --json":
        falls_short(world, world.home[0], f"drain {host.name} --wait{options}", "would go down with it: plain")


@case
def a_protection_lacks_witnesses(world):
    first = world.home[0]
    must(world, first, f"env create e --guests 1 {SMALL} --timeout 5m")
    falls_short(world, first, "env protect e --disks --witnesses 5 --json", "only 3 hosts can be witnesses")
    assert call(first.socket, "env.show", {"name": "e"})["witnesses"] == 5


@case
def a_removal_waits_for_a_host_without_nodes(world):
    """Its guest is locked, and runs or is off."""
    first, second, _ = world.home
    create_on(world, first)
    must(world, second, f"--host {second.name} guest create safe --env e {SMALL}")
    must(world, second, "guest lock safe")

    for is_off in False, True:
        if is_off:
            must(world, second, "guest stop safe")
        switch_off(world, second)
        fail_with(ended(world, Command(first, "env remove e --force")), f"{second.name} is absent")
        assert host_of(world, "e-1") is first
        second.start()
        clock.sleep(60)


@case
def a_host_that_cannot_create_guests_is_avoided(world):
    """A job that has its turn there gives the place back. Other orders go elsewhere once the host has warned."""
    first = world.home[0]
    must(world, first, f"env create probe --guests 1 {SMALL} --run-time 1h")
    broken = host_of(world, "probe-1")
    must(world, first, "env remove probe --force")
    clock.sleep(90)
    fault = Path(broken.dir, "sim", "create.fault")
    fault.write_text("all")

    must(world, first, f"env create job --guests 1 {SMALL} --run-time 1h")
    clock.sleep(FOLLOWED)
    assert any("failed to create job-1" in text for text in call(broken.socket, "status", {})["warnings"])
    must(world, first, f"env create e --guests 3 {SMALL}")
    assert broken not in {host_of(world, name) for name in ("job-1", "e-1", "e-2", "e-3")}

    fault.unlink()
    clock.sleep(11 * 60)
    assert not call(broken.socket, "status", {})["warnings"]


def replace_disk(world, host, guest, disk):
    """By a volume of which Violin knows nothing."""
    host.sim(f"block-detach {guest} {disk}")
    host.sim(f"block-attach {guest} /srv/{guest}.img xvda")
    clock.sleep(FOLLOWED)


@case
def a_replaced_disk_outlives_its_node(world):
    """The second node has got its disk back by a start."""
    host = world.home[0]
    must(world, host, f"env create e --guests 2 {SMALL}")
    hosts = {name: host_of(world, name) for name in ("e-1", "e-2")}
    for name in hosts:
        replace_disk(world, hosts[name], name, f"{name}-xvda")
    must(world, host, "guest stop e-2")
    must(world, host, "guest start e-2")
    clock.sleep(FOLLOWED)

    must(world, host, "env remove e --force")
    clock.sleep(FOLLOWED)
    assert set().union(*map(disks_of, world.home)) == {"e-1-xvda"}


@case
def a_replaced_disk_outlives_a_guest_of_xl(world):
    host = world.home[0]
    must(world, host, "env create e")
    create_with_xl(world, host)
    clock.sleep(FOLLOWED)
    replace_disk(world, host, "plain", "root")
    host.sim("destroy plain")
    wait_for("it is off", lambda: call(host.socket, "locate", {"guest": "plain"})["found"][0]["state"] == "off")

    assert "These disks stay" in must(world, host, "guest remove plain --disks --yes").output
    assert disks_of(host) == {"root"}


# ---- `status` isn't OK ----

def warnings_of(host):
    return "\n".join(call(host.socket, "status", {})["warnings"])


def absent_guests(host):
    return {(g["name"], g["host"], g["last_state"]) for g in call(host.socket, "guests.all", {})["absent_guests"]}


@case
def an_absent_hosts_guests_are_named(world):
    """Also by a host that has restarted since. They fill more than one page of a roster."""
    first, second, third = world.home
    must(world, first, "mode --domain observe")
    assert apply(world, 18, *(f"pin e-{n} {second.name}" for n in range(1, 19, 9)),
                 *("together " + " ".join(f"e-{n}" for n in range(low, low + 9)) for low in (1, 10))).status == 0
    must(world, first, "guest stop e-2")
    must(world, first, "guest remove e-2 --yes")
    must(world, first, "guest stop e-3")
    switch_off(world, second)
    crash(third)
    clock.sleep(60)

    had = {(f"e-{n}", second.name, "off" if n == 3 else "running") for n in range(1, 19) if n != 2}
    for host in first, third:
        assert absent_guests(host) == had
        said = warnings_of(host)
        assert re.search(r"down with it \(e-\d+, .*, and more\): .* gone for good$", said), said
        assert re.search(f"e-18 +{second.name} +e +running", must(world, host, "guests --all").output)

    must(world, first, f"revoke {second.name} --yes")
    clock.sleep(FOLLOWED)
    assert not absent_guests(third) and "absent" not in warnings_of(third)


@case
def a_guest_that_has_failed_over_is_not_absent(world):
    first, second, _ = world.home
    create_on(world, second)
    must(world, first, "env protect e --disks --wait")
    switch_off(world, second)
    wait_for("it runs again", lambda: call(first.socket, "guests.all", {})["guests"], 300)
    clock.sleep(FOLLOWED)
    assert not absent_guests(first)


@case
def a_lost_partner_with_our_guests_is_a_warning(world):
    first = world.home[0]
    must(world, first, f"env create e --guests 1 {SMALL} --allow away")
    wait_for("it moves", lambda: ended(world, Command(first, "env move e away")).ok, 120, every=5)
    (lender,) = [host for host in world.away if domains_on(host)]
    switch_off(world, lender)
    clock.sleep(60)
    for host in world.home:
        assert "our guests in that domain may be down (e-1)" in warnings_of(host)
        assert absent_guests(host) == {("e-1", f"{lender.name}.away", "running")}

    lender.start()
    wait_for("the warning ends", lambda: not any("may be down" in warnings_of(host) for host in world.home), 120)


@case
def another_mode_is_a_warning(world):
    first, second, _ = world.home
    for domains_order in False, True:
        for host in world.home:
            must(world, host, "mode --domain auto" if domains_order else "mode auto")
        clock.sleep(5)  # or an order for the domain that is still on its way would overrule the next one
        must(world, second, "mode observe")
        clock.sleep(200)
        assert "the mode is `observe` here" in warnings_of(second) and "mode" not in warnings_of(first)
        must(world, second, "mode auto")
        wait_for("the warning ends", lambda: "mode" not in warnings_of(second), 60)


@case
def a_stuck_drain_and_a_broken_rule_are_warnings(world):
    first, second, _ = world.home
    must(world, first, "mode --domain observe")
    create_on(world, first)
    must(world, first, f"env rule e pin e-1 {first.name}")
    must(world, first, "drain")
    wait_for("it is stuck", lambda: re.search("is stuck, .* e-1 .rule 1", warnings_of(first)), 200)
    must(world, first, "undrain")
    must(world, first, f"migrate e-1 {second.name} --force")
    wait_for("it is broken", lambda: "breaks rule 1" in warnings_of(second), 200)
    must(world, first, f"migrate e-1 {first.name}")
    wait_for("both warnings end", lambda: not re.search("rule|stuck", warnings_of(first) + warnings_of(second)), 60)


def verdicts_of_the_model(world):
    """What it holds against the hosts as they are, and against hosts that never warn."""
    def judge(warns):
        failures = []
        watched = SimpleNamespace(home=world.home, mishaps=world.mishaps, note=world.note,
                                  lanes=[SimpleNamespace(env="e", state=SimpleNamespace(rules=True))],
                                  fail=lambda who, text: failures.append(text))
        return honesty.Watch(watched, warns), failures

    judges = judge(honesty.warns), judge(lambda host: False)
    for _ in range(max(honesty.PATIENCE.values()) // honesty.LOOK_EVERY + 4):
        for watch, _ in judges:
            watch.look()
        clock.sleep(honesty.LOOK_EVERY)
    return [" ".join(failures) for _, failures in judges]


@case
def the_model_notices_hosts_that_never_warn(world):
    first, second, _ = world.home
    must(world, first, "mode --domain observe")
    create_on(world, first)
    must(world, first, f"env rule e pin e-1 {first.name}")
    must(world, first, f"migrate e-1 {second.name} --force")
    real, silent = verdicts_of_the_model(world)
    assert not real and "e-1 breaks a rule, and no host has warned" in silent, (real, silent)

    cut = mishaps.PowerCut(world, random.Random(1), second)
    world.mishaps.append(cut)
    cut.cut_power()
    real, silent = verdicts_of_the_model(world)
    assert not real and "e-1 is down with its host, and no host has warned" in silent, (real, silent)


# ---- rules hold ----

def apply(world, guests, *rules, options=""):
    path = Path(world.lab.dir, "e.env")
    path.write_text(f"name = e\nguests = {guests}\nkernel = vmlinuz\nmemory = 64\n" +
                    "".join(f'rule = "{rule}"\n' for rule in rules))
    return ended(world, Command(world.home[0], f"env apply {path}{options}"))


@case
def a_files_rules_place_its_nodes(world):
    first, second, third = world.home
    must(world, first, "mode --domain observe")
    fail_with(apply(world, 4, "spread e-1 e-2 e-3 e-4"), "the file's rule `spread`")

    rules = ["spread e-1 e-2 e-3", f"pin e-3 {first.name}", f"never e-1 {second.name}", "together e-2 e-4"]
    assert apply(world, 4, *rules).status == 0
    assert [host_of(world, f"e-{n}") for n in range(1, 5)] == [third, second, first, second]

    must(world, first, f"--host {third.name} guest create solo --env e {SMALL}")
    rules += ["together solo e-5", "spread e-1 e-3 e-6"]
    assert apply(world, 6, *rules).status == 0
    assert (host_of(world, "e-5"), host_of(world, "e-6")) == (third, second)
    assert "everything is as the file says" in apply(world, 6, *rules, options=" --check").output

    must(world, first, f"migrate e-3 {second.name} --force")
    said = apply(world, 6, *rules, options=" --check").output
    assert "break the rule `spread e-1 e-2 e-3`" in said and "everything" not in said, said


@case
def a_rule_outranks_the_range(world):
    first, *others = world.home
    must(world, first, "mode --domain observe")
    must(world, first, "env create e")
    for name in "e-a", "e-b":
        must(world, first, f"--host {first.name} guest create {name} --env e {SMALL}")
    for host in others:
        must(world, host, f"--host {host.name} guest create busy-{host.name} --env e {SMALL} --vcpus 16")
        must(world, host, f"env rule e pin busy-{host.name} {host.name}")
        host.sim(f"load busy-{host.name} cpu=1600")
    for name in "e-a", "e-b":
        first.sim(f"load {name} cpu=10")
    must(world, first, "env rule e spread e-a e-b")
    must(world, first, "mode --domain auto")
    wait_for("they are apart", lambda: len({g["host"] for g in call(first.socket, "guests.all", {})["guests"]
                                            if g["name"].startswith("e-")}) == 2, 1800, every=10)
