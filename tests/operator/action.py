"""What an action is. README.md says how to add one."""
from command import Command
from model import require

ACTIONS = []
MAKE_GUESTS_AGAIN = "env resize", "env apply", "env recover", "guest restore"  # under a name that one has had


class Action:
    """One thing that an operator does. The subclasses that have a `kind` are played."""
    kind = None  # the command's name, and perhaps an option that makes it a kind of its own
    weight = 2
    job = None  # its row in the manual's table of jobs
    piecemeal = False  # If it fails, it may have reached some of the guests.
    works_abroad = solitary = False
    guest = disk = None  # what it is about; neither: the whole environment
    on = None  # the host where it must be typed; None: any

    def __init_subclass__(cls):
        if "kind" in vars(cls):
            ACTIONS.append(cls)

    def __init__(self, lane):
        self.lane, self.env, self.dice = lane, lane.env, lane.dice
        self.words = self.choose(lane.state)

    def choose(self, state):
        """Returns the command line. Raises Impossible if there is nothing to do it with."""
        raise NotImplementedError

    def apply(self, state):
        """Changes the state as a success does. Raises Impossible if the command must be refused.

        If a success may also leave another state, it returns that."""

    def begin(self, host):
        return Command(host, self.words)

    def has_effect(self):
        return self.command.ok

    def user_of_new_disks(self, guest):
        """A guest gets its record after its disks, and its host may stop in between."""
        is_cut_off = not self.command.ok and any(mishap.is_a("power cut", "restart")
                                                 for mishap in self.lane.mishaps())
        return (guest, None) if is_cut_off else guest

    def pick(self, choices):
        require(choices)
        return self.dice.choice(list(choices))

    def maybe(self, option, chance=0.5):
        return f" {option}" if self.dice.random() < chance else ""

    def mostly(self, sensible):
        """Now and then an operator gives a command that makes no sense, and that must do no harm."""
        require(sensible or self.dice.random() < 0.06)

    def take_guest(self, state):
        """The commands of one round are about the same guest, so that they meet."""
        self.guest = self.lane.focus
        return state.guest(self.guest)

    def take_disk(self, state, keys):
        """Returns its name, or its id if the name has several meanings, or may get them in this round."""
        self.disk = self.pick(sorted(keys, key=lambda key: state.disks[key].name))
        name = state.disks[self.disk].name
        namesakes = {copy["id"] for _, copy in self.lane.copies if copy["name"] == name}
        meets_new_disks = any(other.kind.startswith(MAKE_GUESTS_AGAIN) for other in self.lane.round)
        return name if namesakes == {self.disk} and not meets_new_disks else self.disk

    def alone(self):
        """Keeps other commands out of the round. It is for actions that rest on the latest observation."""
        require(not self.lane.round)
        self.solitary = True
