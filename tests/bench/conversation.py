"""conversation.py: a TCP client that sends a message, waits for the same back, and notes when each answer came."""
import statistics
import subprocess
import sys

from lab import Lab, run, wait_for

PORT = 7100
SERVER = f"""
import socket
listener = socket.create_server(("", {PORT}))
while True:
    c, _ = listener.accept()
    c.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    try:
        while data := c.recv(65536):
            c.sendall(data)
    except OSError:
        pass
"""
CLIENT = f"""
import signal, socket, sys, time
message, answers = bytes(int(sys.argv[2])), []
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
s = socket.create_connection((sys.argv[1], {PORT}))
s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
print(flush=True)
try:
    while True:
        s.sendall(message)
        s.recv(len(message), socket.MSG_WAITALL)
        answers.append(time.monotonic())
finally:
    print(*answers, time.monotonic())
"""


def serve(lab: Lab, ns: str) -> None:
    lab.spawn(ns, sys.executable, "-S", "-c", SERVER)
    wait_for("the server listens", lambda: f":{PORT}" in run("ip", "netns", "exec", ns, "ss", "-ltn").stdout)


class Conversation:
    def __init__(self, lab: Lab, ns: str, ip: str, size: int) -> None:
        self.client = lab.spawn(ns, sys.executable, "-S", "-c", CLIENT, ip, size, stdout=subprocess.PIPE, bufsize=0)
        self.client.stdout.readline()

    def waits(self) -> list[float]:
        """Ends it, and returns the seconds between its answers. The last one may not have come."""
        self.client.terminate()
        times = [float(word) for word in self.client.communicate()[0].split()]
        return [b - a for a, b in zip(times, times[1:])]

    def median_us(self) -> float:
        return 1e6 * statistics.median(self.waits())
