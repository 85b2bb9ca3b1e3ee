"""`disk verify`. Nothing damages a copy here, so any difference or repair is false."""
from action import Action
from model import require
from refusals import REMOVALS, explains, jobs_beside, outage


class Verify(Action):
    kind, job, weight = "disk verify", "disk.verify", 4

    def choose(self, state):
        self.take_guest(state)
        self.mostly(state.protected)
        name = self.take_disk(state, state.disks_of(self.guest))
        return f"disk verify {name}" + self.maybe(f"--repair {self.pick(['primary', 'standby'])} --yes", 0.3)

    def apply(self, state):
        state.disk(self.disk)
        require("were repaired" not in self.command.said)


@explains("has no standby copy to compare", "is no longer protected", "has no whole standby copy",
          "was not verified: the other host's copy was lost", "only the host with the primary copy")
def its_standby_copy_is_gone(case):
    is_unprotected = case.state(lambda state: not state.protected) or case.guest(lambda guest: guest.abroad)
    loses_its_guest = case.beside("disk detach", "guest restore", "guest release", "xl ", *REMOVALS)
    changes_hosts = "migrate" in jobs_beside(case) or case.beside("env rehearse") or outage(case)
    return case.is_a("disk verify") and (is_unprotected or loses_its_guest or changes_hosts)


@explains("its guest is off, and gets one when it starts")
def it_has_not_run_under_protection(case):
    had_standby = any(copy["id"] == case.action.disk and copy["kind"] == "standby"
                      for _, copy in case.action.lane.copies)
    return case.guest(lambda guest: guest.runs is not True) and not had_standby


@explains("its guest is off, and gets one when it starts", "is no longer protected")
def its_standby_copy_has_outlasted_its_protection(case):
    """The last survey may still have had that copy."""
    has_ended = case.guest(lambda guest: guest.kept is not True) or case.state(lambda state: not state.protected)
    return case.is_a("disk verify") and has_ended and case.guest(lambda guest: guest.runs is not True)


@explains("a migration may swap the roles")
def its_copies_change_roles(case):
    return "--repair" in case.command.words and ("migrate" in jobs_beside(case) or outage(case))
