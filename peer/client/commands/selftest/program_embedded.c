/* The guest's program, which the Makefile builds from deploy/guest/selftest/. */
#include "peer/client/commands/selftest/boot_files.h"

__asm__(".pushsection .rodata\n"
        ".global selftest_program, selftest_program_size\n"
        "selftest_program:\n"
        ".incbin \"violin-selftest-init\"\n"
        "1: .balign 4\n"
        "selftest_program_size: .long 1b - selftest_program\n"
        ".popsection\n");
