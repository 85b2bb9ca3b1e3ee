"""The clock and the threads of an operator at real processes. virtual_time.py has the same names."""
import threading
from threading import Event, Lock
from time import localtime, monotonic, sleep, strftime, time

__all__ = "Event", "Lock", "begin", "monotonic", "sleep", "stamp", "time"


def begin(work):
    """Returns something that has is_alive()."""
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    return thread


def stamp():
    now = time()
    return f"{strftime('%T', localtime(now))}.{int(now % 1 * 1000):03}"
