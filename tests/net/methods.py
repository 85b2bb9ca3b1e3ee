"""Each method of the control socket, as harmless or with a call that would destroy something. test_yes.py uses them."""
import re
from pathlib import Path

from lab import ROOT

HARMLESS_METHODS = {
    "It only shows something.": """
        status members members.why reachability doctor guests guests.all locate operation.list operation.wait
        selftest.list guest.show guest.file guest.details guest.config env.replicas guest.points guest.snapshots
        env.snapshots snapshot.tally domain.guests domain.news domain.details absent env.list env.show env.jobs env.job
        env.look env.moves env.move.show env.grants env.rules protection events events.follow trace explain history
        usage plan todo handover.list handover.show mode.get image.list image.show image.adding disk.list disk.show
        disk.making disk.verify.show wake.show drain.show drain.sent cert domains federation.card revocations
        queue""",
    "It only carries or reports other calls, which are judged themselves.": """
        host.use retry operation.id operation.start operation.attach operation.report operation.announce guest.text
        guest.restore.part backup.stream console.join""",
    "It makes something new, or a copy.": """
        selftest.begin guest.create guest.backup point.read guest.snapshot env.snapshot env.create env.make image.fetch
        image.begin image.add disk.create disk.adopt invite""",
    "It changes a setting or a right.": """
        guest.set guest.rename guest.lock guest.unlock env.receiver env.replicate.stop env.grant env.ungrant env.limit
        env.migration env.memory env.lock env.unlock env.rule env.rule.remove env.priority env.protect env.takeover
        env.attach env.detach config.reload mode.set mode.domain pause resume cert.renew federate unfederate delegate
        authority.rollover authority.retire""",
    "It starts, stops or moves something, and all disks keep their data.": """
        guest.reboot guest.eject guest.standalone guest.release env.start env.move disk.attach disk.detach disk.grow
        disk.move wake drain undrain clear env.recover""",
    "It ends work that hasn't taken effect.": """
        operation.cancel env.job.cancel env.move.cancel handover.cancel image.cancel disk.cancel disk.verify.cancel"""}

NO_ID = "0" * 31 + "1"
DESTROYING = {
    "guest.console": {"guest": "db-1"},
    "guest.screen": {"guest": "db-1"},
    "guest.start": {"guest": "web-1", "yes": 1},
    "guest.stop": {"guest": "db-1", "force": 1},
    "guest.edit": {"guest": "mail", "text": "name='mail'"},
    "guest.remove": {"guest": "web-1"},
    "guest.forget": {"guest": "old"},
    "guest.restore": {"stream": NO_ID, "replace": 1},
    "guest.restore.end": {"stream": NO_ID},
    "guest.rollback": {"guest": "web-1", "snapshot": "one", "force": 1},
    "guest.snapshot.remove": {"guest": "web-1", "snapshot": "own"},
    "guest.points.remove": {"guest": "shop-1"},
    "point.remove": {"guest": "shop-1", "point": "latest"},
    "point.hold": {"guest": "shop-1", "point": "latest", "hold": 0},
    "snapshot.part": {"step": "remove", "snapshot_id": NO_ID, "snapshot": "one", "env": "web"},
    "snapshot.step": {"step": "remove", "snapshot_id": NO_ID},
    "env.stop": {"name": "db", "force": 1},
    "env.shrink": {"name": "web", "from": 2, "force": 1},
    "env.resize": {"env": "web", "guests": 1, "force": 1},
    "env.remove": {"name": "web", "force": 1},
    "env.rollback": {"env": "web", "snapshot": "one", "force": 1},
    "env.snapshot.remove": {"env": "web", "snapshot": "one"},
    "env.replicate": {"env": "shop", "keep": 1},
    "env.replicate.remove": {"env": "shop"},
    "env.unprotect": {"name": "db", "force": 1},
    "env.rehearse": {"name": "db", "host": "host1"},
    "env.allow": {"name": "lent", "domain": "away", "allow": 0, "lost": 1},
    "env.recover.adopt": {"name": "shop"},
    "env.recover.choose": {"name": "shop", "choice": "recovered"},
    "migrate": {"guest": "web-2", "host": "host2", "drop_snapshots": 1},
    "handover.resolve": {"id": NO_ID, "action": "give-up"},
    "image.remove": {"image": "unused"},
    "disk.remove": {"disk": "spare", "force": 1},
    "disk.verify": {"disk": "db-1-xvda", "repair": "standby"},
    "disk.verify.accept": {"disk": "db-1-xvda"},
    "disk.revive": {"disk": "data", "force": 1},
    "revoke": {"host": "host1"}}


def listed_methods():
    """The rights that each one needs, from the program's own table."""
    table = Path(ROOT, "peer/daemon/methods.c").read_text().replace("{RPC_USE,", '{"host.use",')
    found = dict(re.findall(r'\{"([^"]+)",\s*\w+,\s*([A-Z_|\s]+),', table))
    assert len(found) == len(re.findall(r"^    \{(?!\.name)", table, re.M)), "a row isn't understood"
    return found
