#!/usr/bin/env python3
"""A host that can't fetch a guest's image is left out of the next choices."""
import os

from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, conf=lambda n: {"image-cache-size": 0} if n == 2 else {})
lab.form()
h1, h2, h3 = lab.hosts


@test
def drain_passes_a_host_without_the_image():
    """the drain prefers the empty host2, which fetches no images; the guest then goes to host3"""
    kernel = os.path.join(lab.dir, "vmlinuz")
    with open(kernel, "wb") as f:
        f.write(b"a kernel" * 1000)
    image = h1.json("image", "add", kernel, "--name", "vmlinuz")["hash"]
    bridge = h1.json("env", "create", "cell")["bridge"]
    for h in lab.hosts:
        wait_for(f"{h.name} knows the environment", lambda h=h: h.json("env", "list"), 30)
    lab.guest(h3, "other", bridge=bridge, memory=768)
    lab.guest(h1, "web", bridge=bridge, image=image, kernel=image)

    def host3_is_fuller():
        free = {m["name"]: m.get("memory_free_mib") for m in h1.json("members")}
        return free["host2"] and free["host3"] and free["host3"] < free["host2"] - 500

    wait_for("host1 knows that host3 is fuller", host3_is_fuller, 60)
    wait_for("host1 lists its guest", lambda: h1.json("guests"), 60)
    h1.violin("drain", "--wait", timeout=180)
    assert lab.where("web") == [h3]


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
