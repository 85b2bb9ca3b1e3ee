"""Gives the nodes the head's accounts, and lets each member log in to them."""
import contextlib
import grp
import os
import pathlib
import pwd
import subprocess
import time

SHARED = pathlib.Path("/srv/cluster")
IDS = range(1000, 60000)  # those that adduser gives to people
SETTLING_S = 60  # adduser writes an account before it makes the home
MAKE_KEY = """umask 077; mkdir -p .ssh && cd .ssh && ssh-keygen -q -t ed25519 -N '' -f id_cluster &&
printf '\\n%s\\n' "$(cat id_cluster.pub)" >>authorized_keys"""


def replace(path: pathlib.Path, text: str) -> bool:
    """Writes a file atomically. Returns whether its text has changed."""
    if path.exists() and path.read_text() == text:
        return False
    new = path.with_suffix(".new")
    with new.open("w") as f:
        f.write(text)
        f.flush()
        os.fsync(f.fileno())  # or a power cut could leave a new file empty, and the service would never start again
    new.replace(path)
    return True


def run_as(user: pwd.struct_passwd, script: str, *words: str, text: str = "") -> None:
    """Runs a script with the user's rights, since the files in a home can't be trusted."""
    with contextlib.suppress(subprocess.TimeoutExpired):  # the user may stop `timeout` itself
        subprocess.run(["timeout", "-s", "KILL", "10", "sh", "-c", script, *words], input=text, text=True, cwd="/",
                       user=user.pw_uid, group=user.pw_gid, extra_groups=os.getgrouplist(user.pw_name, user.pw_gid),
                       timeout=15)


def have_changed() -> bool:
    return any(time.time() - os.path.getmtime(path) < SETTLING_S for path in ("/etc/passwd", "/etc/group"))


def share() -> None:
    """Writes the files that libnss-extrausers reads on the nodes. They have no passwords."""
    users = [u for u in pwd.getpwall() if u.pw_uid in IDS]
    replace(SHARED / "passwd",
            "".join(f"{u.pw_name}:*:{u.pw_uid}:{u.pw_gid}::{u.pw_dir}:{u.pw_shell}\n" for u in users))
    replace(SHARED / "group",
            "".join(f"{g.gr_name}:*:{g.gr_gid}:{','.join(g.gr_mem)}\n" for g in grp.getgrall() if g.gr_gid in IDS))

    for user in users:
        if os.path.isdir(user.pw_dir) and not os.path.lexists(user.pw_dir + "/.ssh/id_cluster"):
            run_as(user, f'cd "$0" || exit; {MAKE_KEY}', user.pw_dir)
