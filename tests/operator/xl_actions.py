"""What an operator changes with `xl` in a guest that Violin keeps. None of it may undo an edit that waits."""
from guest_actions import Xl, XlCommand
from mishaps import CALM
from model import require
from stage import UNREACHABLE, call, clock

SAVED_FOR = 0, 3, 15  # seconds; after ten, Violin takes the guest for off


class XlChange(Xl):
    def take_running_guest(self, state):
        self.alone()
        guest = self.take_guest(state)
        require(guest.runs is True and guest.kept is True)
        self.on = guest.host
        return guest

    def details(self):
        return call(self.lane.world.hosts[self.on].socket, "guest.details", {"guest": self.guest})


class NetworkAttach(XlChange):
    """observe.py checks that an edit gets the interface."""
    kind, weight = "xl network-attach", 1.5

    def choose(self, state):
        self.take_running_guest(state)
        require(len(self.details()["interfaces"]) < 3)
        return f"network-attach {self.guest}"


class NetworkDetach(XlChange):
    kind, weight = "xl network-detach", 3

    def choose(self, state):
        self.take_running_guest(state)
        require(len(self.details()["interfaces"]) > 1)
        return f"network-detach {self.guest} {self.pick([1, 2])}"


class VcpuSet(XlChange):
    kind, weight = "xl vcpu-set", 0.5

    def choose(self, state):
        self.take_running_guest(state)
        return f"vcpu-set {self.guest} 1"


class ConfigUpdate(XlChange):
    kind, weight = "xl config-update", 0.5

    def choose(self, state):
        self.take_running_guest(state)
        return f"config-update {self.guest} 128"


class Pause(XlChange):
    kind, weight = "xl pause", 0.5

    def choose(self, state):
        self.take_running_guest(state)
        require(not state.protected)  # `xl unpause` would undo a fence.
        return f"pause {self.guest}"

    def begin(self, host):
        paused = super().begin(host)
        clock.sleep(0.5)
        return XlCommand(host, f"unpause {self.guest}") if paused.ok else paused


class SaveAndRestore(XlChange):
    """It isn't restored if it has been started or migrated meanwhile, and then it has only been ended."""
    kind, weight = "xl save", 3

    def choose(self, state):
        guest = self.take_running_guest(state)
        require(guest.origin != "made" and not state.protected)
        return f"save {self.guest}"

    def is_still_off(self):
        try:
            shown = self.details()
        except UNREACHABLE:
            return False
        return "job" not in shown and shown["status"]["state"] in ("off", "running") and not shown.get("starting")

    def begin(self, host):
        saved = super().begin(host)
        clock.sleep(self.pick(SAVED_FOR))
        self.is_restored = saved.ok and self.is_still_off() and XlCommand(host, f"restore {self.guest}").ok
        saved.said += " and restored" * self.is_restored
        XlCommand(host, f"load {self.guest} {CALM}")  # An overload may have ended meanwhile.
        return saved

    def apply(self, state):
        if not self.is_restored:
            state.stop(self.guest)
