/* kexec KERNEL RAMDISK WORDS: runs in test guests, and starts another kernel without a reboot. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/reboot.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    if (syscall(SYS_kexec_file_load, open(argv[1], O_RDONLY), open(argv[2], O_RDONLY),
                strlen(argv[3]) + 1, argv[3], 0UL) == 0)
        reboot(RB_KEXEC);
    perror("kexec");
    return 1;
}
