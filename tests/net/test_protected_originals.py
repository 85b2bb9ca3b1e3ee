#!/usr/bin/env python3
"""A site with protected guests is lost and returns. They yield to their recovered copies, which come home protected."""
import lost_site
from harness import main, test
from lab import Lab, wait_for
from lost_site import GUESTS, is_joined
from mortal import running_on

lab = Lab(hosts=4, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe", "protect-tenure": 10})
*earth, receiver = lab.hosts


def running_at_home():
    return sorted(guest for host in earth for guest in running_on(host))


@test
def they_yield():
    lost_site.start(earth[0], "earth")
    for host in earth[1:]:
        lost_site.start(host)
    lab.wait_members(3, earth)
    lost_site.create_shop(earth[0])
    lost_site.federate(receiver, "venus")
    lost_site.replicate_abroad(earth[0], receiver, "venus")
    earth[0].order("env", "protect", "shop", "--disks", "--wait")

    lost_site.power_off(*earth)
    receiver.order("env", "recover", "shop")
    for host in earth:
        host.start()
    wait_for("the originals are held", lambda: set().union(*map(lost_site.held_on, earth)) == GUESTS, 180)
    lab.wait_members(3, earth)
    wait_for("their hosts warn", lambda: all(lost_site.awaits_choice(h) for h in earth if lost_site.held_on(h)))
    assert not running_at_home()

    earth[0].order("env", "recover", "shop", "--choose", "recovered")
    wait_for("they have yielded", lambda: is_joined(receiver), 180)
    assert running_on(receiver) == GUESTS and not running_at_home()


@test
def they_are_protected_again_at_home():
    def are_protected():
        guests = earth[0].json("env", "protection", "shop")["guests"]
        return {guest["name"] for guest in guests if guest["holds"]} == GUESTS

    earth[0].order("env", "move", "shop", "earth")
    wait_for("they are protected", are_protected, 180)
    assert running_at_home() == sorted(GUESTS) and not running_on(receiver)


with lab:
    main()
