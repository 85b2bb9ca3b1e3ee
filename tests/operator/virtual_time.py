"""The operator's threads as coroutines, in lockstep with the simulator. ../sim/orders/orders_main.c has the protocol.

One of them runs at a time, and the hosts stand still meanwhile. When all wait, the hosts run."""
import collections
import contextlib
import heapq
import itertools
import os
import subprocess

import msgpack
from greenlet import getcurrent, greenlet

YEAR_2026 = 1767225600  # where the hosts' clocks begin
MICRO = 1_000_000
STUCK_AFTER = 3600 * MICRO  # if no thread has a time to wake at


class Crashed(BaseException):
    """The simulator has ended, and has said why. No thread can go on."""


class Wait:
    """A thread goes on when the first of several things has ended its wait."""

    def __init__(self):
        self.thread, self.is_over = getcurrent(), False

    def end(self, value=None):
        if not self.is_over:
            self.is_over = True
            engine.ready.append((self.thread, value))

    def until(self, seconds):
        if seconds is not None:
            heapq.heappush(engine.alarms, (engine.now + max(0, round(seconds * MICRO)), next(engine.numbers), self))
        return engine.scheduler.switch()


class Engine:
    def __init__(self):
        self.now, self.numbers, self.scheduler = 0, itertools.count(1), getcurrent()
        self.ready, self.alarms = collections.deque(), []
        self.unsent, self.asked = [], {}
        self.on_log = self.on_end = None

    def run(self, seed, work):
        """Returns what `work` returns."""
        self.replies = msgpack.Unpacker()
        with subprocess.Popen([os.environ["ORDERS"], str(seed)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              bufsize=0) as self.simulator:
            results = []
            begin(lambda: results.append(work()))
            while not results:
                if self.ready:
                    thread, value = self.ready.popleft()
                    thread.switch(value)
                else:
                    self.let_hosts_run()
        return results[0]

    def let_hosts_run(self):
        while self.alarms and self.alarms[0][2].is_over:
            heapq.heappop(self.alarms)
        until = self.alarms[0][0] if self.alarms else self.now + STUCK_AFTER

        self.now, results, lines = self.exchange([until, self.unsent])
        self.unsent = []
        for at, host, text in lines:
            self.on_log(at / MICRO, host, text.decode(errors="replace"))
        for number, result in results:
            (self.asked.pop(number) if number else self.on_end)(result)
        while self.alarms and self.alarms[0][0] <= self.now:
            heapq.heappop(self.alarms)[2].end()

    def exchange(self, step):
        with contextlib.suppress(BrokenPipeError):
            self.simulator.stdin.write(msgpack.packb(step))
        while data := self.simulator.stdout.read(1 << 18):
            self.replies.feed(data)
            for reply in self.replies:
                return reply
        raise Crashed(f"the simulator has ended with {self.simulator.wait()} after {monotonic():.3f} s")


engine = Engine()


class Request:
    """It begins when the hosts run next."""

    def __init__(self, *fields):
        self.done, number = Event(), next(engine.numbers)
        engine.unsent.append([number, *fields])
        engine.asked[number] = self.take

    def take(self, result):
        self.result, self.ended = result, monotonic()
        self.done.set()

    def answer(self):
        self.done.wait()
        return self.result


# ---- as real_time.py

def monotonic():
    return engine.now / MICRO


def time():
    return YEAR_2026 + monotonic()


def stamp(at=None):
    return f"{monotonic() if at is None else at:10.3f}"


def sleep(seconds):
    Wait().until(seconds)


class Thread(greenlet):
    def is_alive(self):
        return not self.dead


def begin(work):
    thread = Thread(lambda _: work(), parent=engine.scheduler)
    engine.ready.append((thread, None))
    return thread


class Event:
    def __init__(self):
        self.flag, self.waits = False, []

    def is_set(self):
        return self.flag

    def set(self):
        self.flag = True
        for wait in self.waits:
            wait.end()
        self.waits = []

    def clear(self):
        self.flag = False

    def wait(self, seconds=None):
        if not self.flag:
            self.waits = [wait for wait in self.waits if not wait.is_over] + [Wait()]
            self.waits[-1].until(seconds)
        return self.flag


class Lock:
    def __init__(self):
        self.is_taken, self.waits = False, collections.deque()

    def __enter__(self):
        if self.is_taken:
            self.waits.append(Wait())
            self.waits[-1].until(None)
        self.is_taken = True

    def __exit__(self, *_):
        self.is_taken = bool(self.waits)
        if self.waits:
            self.waits.popleft().end()
