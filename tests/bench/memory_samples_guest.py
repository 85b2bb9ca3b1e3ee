"""memory_samples_guest.py: the work of a guest of memory_samples.sh, which runs this inside it.

Steps are amounts of work, since emulated seconds say little. After each the guest says its name on the second serial
line, and waits there until its memory has been copied."""
import array
import glob
import json
import os
import random
import socket
import sqlite3
import subprocess
import time

KEYS, ROWS = 100000, 40000

guest = open("/proc/cmdline").read().split("guest=")[1].split()[0]
rng = random.Random(int(guest) if guest.isdigit() else guest)
line = os.open("/dev/ttyS1", os.O_RDWR | os.O_NOCTTY)
words = " ".join(open(p).read() for p in sorted(glob.glob("/usr/share/common-licenses/*"))).split()


def sample(name):
    os.write(line, name.encode() + b"\n")
    os.read(line, 16)


def record():
    return json.dumps({"token": rng.randbytes(16).hex(), "price": rng.randrange(10**6),
                       "text": " ".join(rng.choices(words, k=40))})


def key():
    return f"user:{rng.randrange(KEYS)}"


def ask(redis, requests):
    """Sends them at once, and waits for all answers."""
    redis.sendall("".join(f"*{len(r)}\r\n" + "".join(f"${len(w.encode())}\r\n{w}\r\n" for w in r)
                          for r in [*requests, ("ECHO", "the-end")]).encode())
    answers = b""
    while not answers.endswith(b"the-end\r\n"):
        answers += redis.recv(1 << 16)


def insert(db, n):
    db.executemany("INSERT INTO t (owner, body) VALUES (?, ?)", [(key(), record()) for _ in range(n)])


def warm_up():
    subprocess.run("find /usr -type f -exec cat {} + >/dev/null", shell=True, check=True)

    redis = socket.create_connection(("127.0.0.1", 6379))
    ask(redis, [("CONFIG", "SET", "save", "")])
    for at in range(0, KEYS, 500):
        ask(redis, [("SET", f"user:{i}", record()) for i in range(at, at + 500)])

    db = sqlite3.connect("/var/lib/samples.db")
    db.executescript("CREATE TABLE t (id INTEGER PRIMARY KEY, owner, n DEFAULT 0, body);"
                     "CREATE INDEX by_owner ON t (owner)")
    insert(db, ROWS)
    db.commit()
    os.sync()
    sample("warm")
    return redis, db


def change(redis, db):
    time.sleep(3)
    sample("idle")

    for _ in range(200):
        ask(redis, [("SET", key(), record()) if i % 2 else ("GET", key()) for i in range(50)])
    sample("redis")

    for _ in range(25):
        db.executemany("UPDATE t SET n = n + 1 WHERE id = ?", [(rng.randrange(ROWS),) for _ in range(80)])
        insert(db, 20)
        db.commit()
    sample("sqlite")

    doubles = array.array("d", (rng.random() for _ in range(500000)))
    sample("floats0")
    for i, v in enumerate(doubles):
        doubles[i] = v + 0.001 * v * (1 - v)
    sample("floats")


def run_pgbench():
    work = "until pg_isready; do sleep 1; done; pgbench -q -i -s 10 && pgbench -t 2000"
    subprocess.run(work, shell=True, check=True, user="postgres")
    os.sync()
    sample("warm")
    time.sleep(3)
    sample("idle")


subprocess.run(["stty", "-echo", "-onlcr"], stdin=line, check=True)
sample("booted")
if guest == "postgres":
    run_pgbench()
elif guest == "1":
    change(*warm_up())
else:
    warm_up()
sample("end")
