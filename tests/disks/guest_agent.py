"""The guests' agent on a real xenstore, for xenstore_cases.py. A terminal stands for /dev/xen/xenbus, and is relayed to
the store's socket. So the agent has dom0's nodes and rights."""
import contextlib
import functools
import os
import pty
import socket
import subprocess
import threading
import tty
from collections.abc import Callable, Iterator

DATA = "/local/domain/0/data"


def relay(read: Callable[[int], bytes], write: Callable[[bytes], object]) -> None:
    with contextlib.suppress(OSError):
        while data := read(4096):
            write(data)


@contextlib.contextmanager
def guest_agent(*words: str) -> Iterator[subprocess.Popen]:
    if not os.path.exists("/dev/xen"):
        subprocess.run("mkdir /dev/pts /dev/xen; mount -t devpts pts /dev/pts", shell=True, check=True)
    terminal, device = pty.openpty()
    tty.setraw(device)
    subprocess.run(["ln", "-sf", os.ttyname(device), "/dev/xen/xenbus"], check=True)

    with socket.socket(socket.AF_UNIX) as store:
        store.connect("/run/xenstored/socket")
        requests = functools.partial(os.read, terminal), store.sendall
        answers = store.recv, functools.partial(os.write, terminal)
        for ends in requests, answers:
            threading.Thread(target=relay, args=ends, daemon=True).start()
        with subprocess.Popen([os.environ["AGENT"], *words]) as agent:
            try:
                yield agent
            finally:
                agent.terminate()
        store.shutdown(socket.SHUT_RDWR)
    os.close(device)
