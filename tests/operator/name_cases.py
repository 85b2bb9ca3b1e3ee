"""A bare name never means another domain's guest, disk or network. Here `home` visits `away`, which types."""
from command import Command
from observe import domains_on
from scripts import SMALL, case, crash, ended, fail_with, move_abroad, must
from stage import call, clock, wait_for


def guests_named(world, name):
    """Pairs of a host and what its hypervisor lists, by the guest's home."""
    return {domain.get("home", "away" if host in world.away else "home"): (host, domain)
            for host in world.lab.hosts for domain in domains_on(host) if domain["name"] == name}


def refused(world, host, words, advice):
    fail_with(ended(world, Command(host, words)), f"write `{advice}`")


def told_xendomains(host):
    with open(f"{host.dir}/state/guests") as told:
        return told.read().split()


def receive_a_visitor(world):
    """Returns its host, and the other one of that domain."""
    move_abroad(world, "e")
    host, _ = guests_named(world, "e-1")["home"]
    (other,) = [other for other in world.away if other is not host]
    return host, other


@case
def a_visitor_and_its_disk_need_their_domain(world):
    host, other = receive_a_visitor(world)
    before = guests_named(world, "e-1")["home"][1]["domid"]
    must(world, host, "disk create payroll 1M")

    for clerk in host, other:
        for words in "guest stop e-1 --force", "guest reboot e-1", "guest lock e-1", "guest remove e-1 --yes", \
                     "guest set e-1 --memory 48", "guest snapshot e-1 s", "guest clone e-1 copy", "migrate e-1", \
                     f"guest backup e-1 {world.lab.dir}/e-1.tar", "guest add-disk e-1 1M":
            refused(world, clerk, words, "e-1@home")
        for words in "disk grow e-1-xvda 2M", "disk detach e-1-xvda":
            refused(world, clerk, words, "e-1-xvda@home")
        assert "e-1@home" in must(world, clerk, "guest show e-1").output
        assert "e-1@home" in must(world, clerk, "explain e-1").output
        assert "e-1@home" in must(world, clerk, "guests --all").output
    refused(world, host, "env move e third", "e@home")
    refused(world, other, f"--host {host.name} guest stop e-1 --force", "e-1@home")
    assert not ended(world, Command(host, "disk attach payroll e-1")).ok
    (_, after) = guests_named(world, "e-1")["home"]
    assert after["domid"] == before and len(after["disks"]) == 1, after

    fail_with(ended(world, Command(host, "guest rename e-1@home mail")), "only its home can rename it")
    must(world, other, "disk grow e-1-xvda@home 2M")
    must(world, other, f"migrate e-1@home {other.name}")
    must(world, host, "guest stop e-1@home")
    refused(world, host, "guest start e-1", "e-1@home")
    fail_with(ended(world, Command(host, "guest reboot e-1@home")), "use `violin guest start e-1@home`")
    must(world, host, "guest start e-1@home")
    must(world, world.home[0], "guest reboot e-1@home")


@case
def a_visitor_takes_no_name_and_keeps_its_own(world):
    host, other = receive_a_visitor(world)
    assert "e-1" not in told_xendomains(host)
    must(world, host, f"env create e --guests 1 {SMALL}")
    if guests_named(world, "e-1")["away"][0] is other:
        must(world, host, f"migrate e-1 {host.name}")
    crash(host)

    must(world, other, "guest stop e-1")
    assert guests_named(world, "e-1").keys() == {"home"}
    must(world, other, f"migrate e-1 {other.name}")
    must(world, other, f"migrate e-1 {host.name}")
    must(world, other, "guest start e-1")
    assert [on for on, _ in guests_named(world, "e-1").values()] == [host, host]

    must(world, other, "env remove e --force --yes")
    wait_for("its home reaches the restarted host", lambda: call(world.home[0].socket, "guests.all", {})["guests"])
    must(world, world.home[0], "env move e home")
    wait_for("it has left", lambda: not domains_on(host))
    assert guests_named(world, "e-1").keys() == {"home"}
    assert "e-1" not in told_xendomains(host)


@case
def the_copy_that_a_visitor_leaves_needs_its_id(world):
    host, _ = receive_a_visitor(world)
    must(world, world.home[0], "env move e home")
    clock.sleep(30)

    (left,) = call(host.socket, "disk.list", {})["disks"]
    for verb in "revive", "remove":
        fail_with(ended(world, Command(host, f"disk {verb} e-1-xvda --yes")), f"write its id, {left['id']}")
    must(world, host, f"disk remove {left['id']} --yes")


@case
def nothing_joins_a_partners_network_by_its_bare_name(world):
    host, _ = receive_a_visitor(world)
    must(world, host, f"env create own --guests 1 {SMALL}")
    with open(path := f"{world.lab.dir}/mail.cfg", "w") as file:
        file.write('name = "mail"\ntype = "pvh"\nkernel = "vmlinuz"\nmemory = 64\nvif = ["bridge=e"]\n')

    for words in f"guest create db --env e {SMALL}", f"guest apply {path}", "guest clone own-1 trial --env e", \
                 "env attach e eth1", "env snapshot e s":
        refused(world, host, words, "e@home")
    assert {guest["name"] for guest in call(host.socket, "guests.all", {})["guests"]} == {"e-1", "own-1"}

    must(world, host, f"guest create db --env e@home {SMALL}")
    for clerk in world.away:  # It is this domain's own, whatever its network is.
        must(world, clerk, "guest reboot db")


@case
def the_points_of_a_partners_guest_need_its_domain(world):
    receiver = world.away[0]
    must(world, world.home[0], f"env create e --guests 1 {SMALL}")
    must(world, world.home[0], "env allow e away --replicas")
    wait_for("a first point", lambda: ended(world, Command(receiver, "env replicate e --now")).ok, 120, 5)
    with open(path := f"{world.lab.dir}/e.env", "w") as file:
        file.write("name = e\nguests = 1\nkernel = vmlinuz\nmemory = 64\n")
    must(world, receiver, f"env apply {path}")
    ours = guests_named(world, "e-1")["away"][1]["uuid"]

    refused(world, receiver, "guest restore e-1@latest --replace --yes", "e-1@home")
    refused(world, receiver, "guest points e-1 --remove all --yes", "e-1@home")
    assert call(receiver.socket, "guest.points", {"guest": "e-1"})["points"][0]["home_domain"] == "home"

    must(world, receiver, "guest restore e-1@home@latest --name trial --env e")
    assert guests_named(world, "e-1")["away"][1]["uuid"] == ours
