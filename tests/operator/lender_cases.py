"""Cases in which a domain needs the CPUs that it has lent. host1 to host3 are at home, and host4 and host5 are away."""
from observe import domains_on
from plan import PLAN
from scripts import SMALL, case, crash, host_of, move_abroad, must
from stage import call, clock, wait_for

SLOWEST = 1.1  # times as long as alone
NOTICED = 15  # seconds in which the policy has seen a new load
CONFIGURED_WEIGHT = 256


def listed(host, guest):
    """What the hypervisor says of it now, and its configuration."""
    running = [dict(word.split("=", 1) for word in domain.split()) for domain in host.sim("list").split(";")]
    configured, present = [domain for domain in domains_on(host) + running if domain.get("name") == guest]
    return configured | present


def make_busy(world, guest):
    host = host_of(world, guest)
    host.sim(f"load {guest} cpu={100 * int(listed(host, guest)['vcpus'])}")


def pace(world, guest):
    """The part of its vCPUs' time that a guest gets."""
    host, seconds = host_of(world, guest), 10
    before = listed(host, guest)
    clock.sleep(seconds)
    return (int(listed(host, guest)["cpu_ms"]) - int(before["cpu_ms"])) / (1000 * seconds * int(before["vcpus"]))


def fill(world, hosts, cpus=None):
    """Each host gets a job of its own domain, named like the host, that wants all its CPUs for good."""
    for host in hosts:
        job = f"{host.name}job"
        must(world, host, f"env create {job} --guests 1 --vcpus {cpus or PLAN.sizes[host.n][0]} {SMALL}")
        if (first := host_of(world, f"{job}-1")) is not host:
            must(world, first, f"migrate {job}-1 {host.name} --force")
        must(world, host, f"env rule {job} pin {job}-1 {host.name}")
        make_busy(world, f"{job}-1")
    clock.sleep(NOTICED)


def is_at_home(world, guest):
    return any(domain["name"] == guest for host in world.home for domain in domains_on(host))


@case
def a_visitor_gives_way_and_is_recalled_to_a_full_home(world):
    """Neither its shares nor the lender's restart help it. At home it has its configured weight again."""
    clerk = world.home[0]
    move_abroad(world, "e", "--vcpus 2 --shares 1000")
    lender = host_of(world, "e-1")
    make_busy(world, "e-1")
    fill(world, [lender, *world.home])
    assert SLOWEST * pace(world, f"{lender.name}job-1") >= 1

    crash(lender)
    clock.sleep(NOTICED)
    assert SLOWEST * pace(world, f"{lender.name}job-1") >= 1

    must(world, clerk, "env move e home")
    clock.sleep(NOTICED)
    assert int(listed(host_of(world, "e-1"), "e-1")["weight"]) == CONFIGURED_WEIGHT


@case
def a_visitor_that_starts_on_a_paused_host_gives_way(world):
    """Its low weight is no reason for a warning, either."""
    clerk = world.home[0]
    move_abroad(world, "e", "--vcpus 2 --weight 65535")
    lender = host_of(world, "e-1")
    fill(world, [lender])
    clock.sleep(120)
    assert "weight" not in str(call(lender.socket, "status", {})["warnings"])

    must(world, lender, "pause")
    must(world, clerk, "guest stop e-1")
    must(world, clerk, "guest start e-1 --here")
    make_busy(world, "e-1")
    clock.sleep(NOTICED)
    assert SLOWEST * pace(world, f"{lender.name}job-1") >= 1


@case
def a_displaced_job_returns_to_a_full_home(world):
    """The two large hosts at home have a quarter more work than CPUs, so the job is made abroad."""
    clerk = world.home[0]
    fill(world, world.home)
    must(world, clerk, f"env create more --guests 2 --vcpus 32 {SMALL}")
    for guest in "more-1", "more-2":
        make_busy(world, guest)
    clock.sleep(NOTICED)
    must(world, clerk, f"env create e --guests 1 --vcpus 2 {SMALL} --allow away")
    assert not is_at_home(world, "e-1")
    make_busy(world, "e-1")
    fill(world, world.away)

    must(world, clerk, "mode --domain auto")
    wait_for("it has returned", lambda: is_at_home(world, "e-1"), 300)
    clock.sleep(NOTICED)
    assert pace(world, "e-1") > 0.4
