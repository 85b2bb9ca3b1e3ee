"""machine.py: what stands in for a lab host's power supply, management controller and network card.

    machine.py card MAC PIPE NAME      in a host's namespace: writes `on NAME` into the pipe for each magic packet of its own"""
import os, signal, socket, sys, threading


class Machines:
    """Obeys the lines `off HOST`, `suspend HOST` and `on HOST` in a pipe. `tool` is a program that writes them."""

    def __init__(self, lab):
        self.lab, self.deaf, self.frozen, self.heard = lab, set(), {}, []
        self.pipe, self.tool = os.path.join(lab.dir, "power"), os.path.join(lab.dir, "powertool")
        self.broken = os.path.join(lab.dir, "broken")  # while this file exists, the tool fails
        os.mkfifo(self.pipe)
        with open(self.tool, "w") as f:
            f.write(f'#!/bin/sh\n[ -e {self.broken} ] && exit 3\necho "$1 $2" > {self.pipe}\n')
        os.chmod(self.tool, 0o755)
        self.fd = os.open(self.pipe, os.O_RDWR)
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def card(self, host, mac):
        self.lab.spawn(host.ns, sys.executable, os.path.abspath(__file__), "card", mac, self.pipe, host.name)

    def is_down(self, host):
        return not host.proc or host.name in self.frozen

    def serve(self):
        for line in os.fdopen(self.fd):
            if line == "end\n":
                return
            order, name = line.split()
            host = next(h for h in self.lab.hosts if h.name == name)
            self.heard.append((order, name))
            if order == "off":
                host.stop()
            elif order == "suspend":
                pid = host.pid_of("peer-child")
                os.kill(pid, signal.SIGSTOP)
                self.frozen[name] = pid
            elif name in self.frozen:
                os.kill(self.frozen.pop(name), signal.SIGCONT)
            elif not host.proc and name not in self.deaf:
                host.start()

    def close(self):
        os.write(self.fd, b"end\n")
        self.thread.join()
        for pid in self.frozen.values():
            os.kill(pid, signal.SIGCONT)


def listen(mac, pipe, name):
    """A card that is off answers no ARP, so only frames to everybody count."""
    magic = b"\xff" * 6 + bytes.fromhex(mac.replace(":", "")) * 16
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as s:
        s.bind(("eth0", 3))  # ETH_P_ALL
        while frame := s.recv(2048):
            if frame[0] & 1 and magic in frame:
                with open(pipe, "w") as f:
                    f.write(f"on {name}\n")


if __name__ == "__main__":
    listen(*sys.argv[2:])
