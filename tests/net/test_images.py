#!/usr/bin/env python3
"""An image added on one host of four: the others fetch it, when a guest needs it or when asked, from several at once; wrong
chunks are rejected; a fetch that is killed goes on where it was. SIZE= is its size in MiB (60)."""
import hashlib, json, os, signal, sys, time

from harness import main, test
from lab import Lab, wait_for

MIB = 1 << 20
SIZE = int(os.environ.get("SIZE", "60")) * MIB + 12345  # the last chunk isn't whole
lab = Lab(hosts=4, settings={"mode": "observe", "image-bandwidth": max(4, SIZE // MIB // 15), "image-cache-size": 3 * (SIZE // MIB + 1)})
lab.form()
h1, h2, h3, h4 = lab.hosts
path = os.path.join(lab.dir, "root.img")


def make(to, seed):
    """Random bytes, the same ones for a seed; its hash."""
    h, b = hashlib.blake2b(digest_size=32), hashlib.shake_128(str(seed).encode()).digest(MIB)
    with open(to, "wb") as f:
        for i in range(0, SIZE, MIB):
            piece = (i.to_bytes(8, "big") + b)[:min(MIB, SIZE - i)]
            f.write(piece)
            h.update(piece)
    return h.hexdigest()


def show(h, which=None):
    return h.json("image", "show", which or image)


def cached(h, which=None):
    return os.path.join(h.dir, "state", "image-cache", which or image)


def has(h):
    return any(i["hash"] == image and i["state"] in ("added", "fetched") for i in h.json("image", "list"))


def whole(h):
    with open(cached(h), "rb") as f:
        return hashlib.blake2b(f.read(), digest_size=32).hexdigest() == image


def bytes_of(h):
    """Good bytes by source, as the last fetch says; printed, too."""
    s = show(h)
    by = {x["host"]: x["bytes"] for x in s["sources"] if x["bytes"]}
    print(f"      {h.name}: {s['bytes_fetched'] / MIB:.1f} MiB in {s['for_s']:.1f} s: " +
          ", ".join(f"{n} {b / MIB:.1f} MiB" for n, b in sorted(by.items())))
    return by


@test
def added():
    """the hash is that of the bytes, the file is the peer's own, and it is listed; a script may repeat the command, but another image can't take the name"""
    global image
    image = make(path, 1)
    assert h1.violin("image", "add", path, "--name", "root").stdout.strip() == image
    assert [(i["name"], i["state"], i["size"]) for i in h1.json("image", "list")] == [("root", "added", SIZE)]
    st = os.stat(cached(h1))
    assert st.st_uid == os.stat(os.path.join(h1.dir, "state", "image-cache")).st_uid and st.st_mode & 0o777 == 0o444
    assert h1.violin("image", "add", path, "--name", "root").stdout.strip() == image
    r = h1.violin("image", "add", h1.conf, "--name", "root", check=False)
    assert r.returncode == 1 and "already" in r.stderr, r.stderr
    assert not [n for n in os.listdir(os.path.dirname(cached(h1))) if n.startswith(".add")], "a copy was left"


@test
def fetched_by_name():
    """another host finds it by its name, and gets all of it from the one that has it"""
    h2.violin("image", "fetch", "root", timeout=120)
    assert has(h2) and whole(h2)
    assert bytes_of(h2) == {"host1": SIZE}
    r = h3.violin("image", "fetch", "nobody-has-this", check=False, timeout=60)
    assert r.returncode == 1 and "none of the 3 hosts" in r.stderr, r.stderr


@test
def fetched_because_a_guest_comes():
    """a guest that needs it waits for the host where it isn't, which fetches it from two at once; then the guest comes"""
    bridge = h1.json("env", "create", "cluster")["bridge"]
    for h in lab.hosts:
        wait_for(f"{h.name} knows it", lambda h=h: h.json("env", "list"), 30)
        wait_for(f"{h.name} knows itself", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
    lab.guest(h1, "needs", None, bridge, memory=64, maxmem=64, used=32, image=image, kernel=image)
    wait_for("it is listed", lambda: [g for g in h1.json("guests") if g["name"] == "needs"], 60)
    assert "waiting for host3 to fetch" in h1.violin("migrate", "needs", "host3", timeout=180).stderr
    assert lab.where("needs") == [h3] and whole(h3)
    by = bytes_of(h3)
    assert set(by) == {"host1", "host2"} and sum(by.values()) == SIZE and min(by.values()) > SIZE / 10, by
    assert show(h3)["used_by"] == show(h3)["users"] == "needs"
    r = h3.violin("image", "remove", "root", "--yes", check=False)
    assert r.returncode == 1 and "in use: needs" in r.stderr, r.stderr


@test
def wrong_chunk_is_rejected():
    """what one source has is changed on its disk: its chunk is rejected, and comes from another; it is distrusted"""
    for _ in range(4):
        os.chmod(cached(h2), 0o644)
        with open(cached(h2), "r+b") as f: # every chunk, so that whatever it is asked for first is wrong
            for i in range(0, SIZE, MIB):
                f.seek(i)
                f.write(b"wrong")
        h4.violin("image", "fetch", image, timeout=120)
        assert has(h4) and whole(h4)
        s = {x["host"]: x for x in show(h4)["sources"]}
        bytes_of(h4)
        if "host2" in s and s["host2"]["wrong_chunks"]:
            break
        # host2 looked through its folder just then, saw it, and took it out: that is right, too, but not what is tested here;
        # nor is it that host2 was too slow to be asked for any
        h4.violin("image", "remove", image, "--yes")
        if not has(h2):
            h2.violin("image", "fetch", image, timeout=120)
    assert s["host2"]["state"] == "distrusted" and s["host2"]["wrong_chunks"] == 1 and s["host2"]["bytes"] == 0, s
    assert sum(x["bytes"] for x in s.values()) == SIZE, s
    assert any("host2 gives wrong images" in w for w in h4.status()["warnings"]), h4.status()["warnings"]


@test
def killed_midway_it_resumes():
    """the fetching peer is killed: started again, it goes on by itself, and fetches nothing again that it had"""
    h4.violin("image", "remove", image, "--yes")
    p = lab.spawn(h4.ns, lab.program, "-c", h4.conf, "image", "fetch", image)
    wait_for("some of it is there", lambda: show(h4).get("chunks_here", 0) >= 8, 60, 0.02)
    seen = show(h4)["chunks_here"]
    assert not has(h4), "it is too fast to be killed midway"
    os.kill(h4.pid_of("peer-child"), signal.SIGKILL)
    p.wait(60)
    wait_for("it answers again", lambda: h4.status(), 60)
    wait_for("it is there", lambda: has(h4), 120)
    s = show(h4)
    bytes_of(h4)
    print(f"      killed with {seen} of {s['chunks']} chunks, kept {s['chunks_kept']}")
    assert s["chunks_kept"] >= seen and whole(h4), s
    assert s["bytes_fetched"] == SIZE - s["chunks_kept"] * MIB, s


@test
def bounded():
    """what doesn't fit isn't begun; what is given up leaves nothing behind"""
    other = make(path, 2)
    h3.violin("image", "add", path, "--name", "other")
    third = make(path, 3)
    h3.violin("image", "add", path, "--name", "third")
    r = h3.violin("image", "add", path, "--name", "fourth", check=False)
    assert r.returncode == 1 and "no room" in r.stderr, r.stderr
    h2.violin("image", "fetch", "other", timeout=120)
    p = lab.spawn(h2.ns, lab.program, "-c", h2.conf, "image", "fetch", third)
    wait_for("some of it is there", lambda: show(h2, third).get("chunks_here", 0) >= 2, 60, 0.02)
    h2.violin("image", "cancel", third)
    p.wait(60)
    assert p.returncode == 1
    folder = os.path.dirname(cached(h2))
    wait_for("nothing is left of it", lambda: not [n for n in os.listdir(folder) if third in n], 30)
    assert [i["state"] for i in h2.json("image", "list") if i["hash"] == third] == ["failed"]
    h2.violin("image", "remove", "other", "--yes")
    assert other not in [i["hash"] for i in h2.json("image", "list")]


@test
def bounded_together():
    """three that would fit one by one are not all fetched at once where only two of them fit"""
    names = {n: next(i["hash"] for i in h3.json("image", "list") if i["name"] == n) for n in ("other", "third")}
    names["fourth"] = make(path, 4)
    h1.violin("image", "add", path, "--name", "fourth")
    asked = {n: lab.spawn(h4.ns, lab.program, "-c", h4.conf, "image", "fetch", names[n]) for n in names}
    came = [n for n, p in asked.items() if p.wait(180) == 0]
    why = [show(h4, names[n])["why"] for n in names if n not in came]
    assert len(came) == 2 and "no room" in why[0], (came, why)
    for n in came:
        h4.violin("image", "remove", names[n], "--yes")
    h1.violin("image", "remove", "fourth", "--yes")


@test
def an_environment_is_made_from_it():
    """guests are made where the image is; a host that was asked, and only lacked it, fetches it meanwhile; what stopped guests
    are made of isn't removed"""
    with open(path, "wb") as f:
        f.write(os.urandom(2 * MIB))
    small = h1.violin("image", "add", path, "--name", "small").stdout.strip()
    h1.violin("env", "create", "made", "--guests", "2", "--kernel", "small", "--image", "small", "--memory", "64", "--max-memory", "64",
              timeout=120)
    of = lambda h: [g["state"] for g in h.json("guests") if g["environment"] == "made"]
    wait_for("both run", lambda: sum((of(h) for h in lab.hosts), []) == ["running", "running"], 60)
    there = next(h for h in lab.hosts if of(h))
    fetched = lambda h: small in [i["hash"] for i in h.json("image", "list") if i["state"] == "fetched"]
    wait_for("another has it, too", lambda: any(fetched(h) for h in (h2, h3, h4)), 60)
    h1.violin("env", "stop", "made", timeout=120)
    wait_for("they don't run", lambda: not any(of(h) for h in lab.hosts), 60)
    r = there.violin("image", "remove", "small", "--yes", check=False)
    assert r.returncode == 1 and "in use: made-" in r.stderr, r.stderr
    h1.violin("env", "remove", "made", "--yes", timeout=120)
    there.violin("image", "remove", "small", "--yes")


@test
def one_image_in_two_files():
    """neither its name nor its hash is ambiguous"""
    folders = [os.path.join(h4.dir, name) for name in ("boot", "spare")]
    for folder in folders:
        os.mkdir(folder)
        with open(os.path.join(folder, "twice"), "wb") as f:
            f.write(b"twice" * 1000)
    h4.stop()
    with open(h4.conf, "a") as f:
        f.write('image-dirs = { "%s", "%s" }\n' % tuple(folders))
    h4.start()
    rows = wait_for("both are read", lambda: [i for i in h4.json("image", "list") if i["name"] == "twice"], 30)
    for text in ("twice", rows[0]["hash"]):
        assert show(h4, text)["hash"] == rows[0]["hash"]


with lab:
    main()
