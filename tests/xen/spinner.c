/* A kernel that only keeps its vCPU busy. QEMU goes on with its next CPU at each `pause`, so a
 * dozen of them leave dom0 its time. It boots as PV, and as PVH, where the same code has 32 bits.
 *
 * NOPS is the number of empty instructions between two of those. QEMU counts them, but translates
 * them to nothing, so the minutes of a host that counts instructions pass in seconds. */
#include <stdint.h>

enum {
    NOTE_ENTRY = 1,
    NOTE_VIRT_BASE = 3,
    NOTE_PADDR_OFFSET = 4,
    NOTE_XEN_VERSION = 5,
    NOTE_LOADER = 8,
    NOTE_PVH_ENTRY = 18
};

struct note {
    uint32_t name_size, value_size, type;
    char name[4];
    union {
        char text[8];
        uint64_t number;
        void (*code)(void);
    } value;
};

void spin(void);

void spin(void)
{
    for (;;) {
#ifdef NOPS
        for (int done = 0; done < NOPS; done += 500)
            __asm__ volatile(".rept 500; nop; .endr");
#endif
        __builtin_ia32_pause();
    }
}

__attribute__((section(".note.Xen"), used, aligned(8))) static const struct note notes[] = {
    {4, 8, NOTE_XEN_VERSION, "Xen", {.text = "xen-3.0"}},
    {4, 8, NOTE_LOADER, "Xen", {.text = "generic"}},
    {4, 8, NOTE_VIRT_BASE, "Xen", {.number = 0}},
    {4, 8, NOTE_PADDR_OFFSET, "Xen", {.number = 0}},
    {4, 8, NOTE_ENTRY, "Xen", {.code = spin}},
    {4, 8, NOTE_PVH_ENTRY, "Xen", {.code = spin}},
};
