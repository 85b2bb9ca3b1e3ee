"""refusing.py WHAT PROGRAM [ARGUMENT…]: runs a program for which the kernel refuses some system calls.

`new-mounts`: those that Linux before 5.2 lacks. `thaws`: the ioctl FITHAW fails with EIO."""
import ctypes
import errno
import os
import struct
import sys

# From linux/filter.h, linux/seccomp.h and linux/prctl.h; the system calls are those of x86-64.
LOAD, IF_EQUAL, RETURN = 0x20, 0x15, 0x06
NUMBER_AT, SECOND_ARGUMENT_AT = 0, 24
ALLOW, FAIL = 0x7fff0000, 0x50000
PR_SET_SECCOMP, SECCOMP_MODE_FILTER = 22, 2
IOCTL, OPEN_TREE, FSOPEN = 16, 428, 430
FITHAW = 0xc0045878

# An instruction has its code, how many to skip if its condition holds and if it doesn't, and its operand.
FILTERS = {
    "new-mounts": [(LOAD, 0, 0, NUMBER_AT), (IF_EQUAL, 1, 0, OPEN_TREE), (IF_EQUAL, 0, 1, FSOPEN),
                   (RETURN, 0, 0, FAIL | errno.ENOSYS), (RETURN, 0, 0, ALLOW)],
    "thaws": [(LOAD, 0, 0, NUMBER_AT), (IF_EQUAL, 0, 3, IOCTL),
              (LOAD, 0, 0, SECOND_ARGUMENT_AT), (IF_EQUAL, 0, 1, FITHAW),
              (RETURN, 0, 0, FAIL | errno.EIO), (RETURN, 0, 0, ALLOW)],
}


def main(what, *command):
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in FILTERS[what]))
    program = struct.pack("HP", len(FILTERS[what]), ctypes.addressof(code))
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0):
        sys.exit(f"the filter can't be set: {os.strerror(ctypes.get_errno())}")
    os.execv(command[0], command)


if __name__ == "__main__":
    main(*sys.argv[1:])
