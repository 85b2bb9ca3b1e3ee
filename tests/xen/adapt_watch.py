"""adapt_watch.py DOMID: runs in dom0. Prints the time and the value whenever a guest's report or target is written."""
import ctypes
import os
import sys
import time

xs = ctypes.CDLL("libxenstore.so.4")
xs.xs_open.restype = ctypes.c_void_p
xs.xs_read.restype = ctypes.c_char_p
xs.xs_read_watch.restype = ctypes.POINTER(ctypes.c_char_p)

os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
store, length = ctypes.c_void_p(xs.xs_open(0)), ctypes.byref(ctypes.c_uint())
for node in ("data/violin", "memory/target"):
    xs.xs_watch(store, f"/local/domain/{sys.argv[1]}/{node}".encode(), node.encode())
while True:
    path, node = xs.xs_read_watch(store, length)[:2]
    print(f"{time.time():.3f}", node.decode(), xs.xs_read(store, 0, path, length).decode(), flush=True)
