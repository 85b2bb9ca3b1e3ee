/* Notices that somebody writes vm.overcommit_memory, even with the value that it has.
 *
 * inotify sees only the agent's own mount of /proc, and each container has another. So a BPF
 * program on the root cgroup counts the writes, too. It refuses none, and Linux detaches it when
 * the agent ends. That needs Linux 5.7 and cgroup v2. */
#include <fcntl.h>
#include <linux/bpf.h>
#include <stddef.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"

#define NAME       "vm/overcommit_memory"
#define NAME_WORDS ((sizeof NAME - 1) / sizeof(int32_t))
#define BUFFER     24 /* bytes on the program's stack */

_Static_assert((sizeof NAME - 1) % sizeof(int32_t) == 0, "the name is compared in whole words");

/* The kernel's Documentation/bpf/standardization/instruction-set.rst has the encoding. */
enum { RESULT, ARG1, ARG2, ARG3, ARG4, STACK = 10 };
enum {
    LOAD_WORD = BPF_LDX | BPF_MEM | BPF_W,
    STORE = BPF_ST | BPF_MEM | BPF_DW,
    SET = BPF_ALU64 | BPF_MOV | BPF_K,
    COPY = BPF_ALU64 | BPF_MOV | BPF_X,
    ADD = BPF_ALU64 | BPF_ADD | BPF_K,
    SKIP_UNLESS = BPF_JMP | BPF_JNE | BPF_K,
    LOAD_ADDRESS = BPF_LD | BPF_IMM | BPF_DW,
    ADD_TO_MEMORY = BPF_STX | BPF_XADD | BPF_DW
};

struct program {
    unsigned n;
    struct bpf_insn step[32];
};

static int bpf(enum bpf_cmd command, union bpf_attr *attr)
{
    return (int)syscall(SYS_bpf, command, attr, sizeof *attr);
}

static void add(struct program *p, uint8_t code, unsigned to, unsigned from, int offset,
                int32_t value)
{
    p->step[p->n++] = (struct bpf_insn){code, to & 0xfU, from & 0xfU, (int16_t)offset, value};
}

/* if (context->write && its name is NAME) counter++; return allowed; */
static void assemble(struct program *p, int counter)
{
    int32_t words[NAME_WORDS];

    add(p, LOAD_WORD, RESULT, ARG1, offsetof(struct bpf_sysctl, write), 0);
    add(p, SKIP_UNLESS, RESULT, 0, 0, 1);

    for (int at = -BUFFER; at < 0; at += (int)sizeof(uint64_t))
        add(p, STORE, STACK, 0, at, 0);
    add(p, COPY, ARG2, STACK, 0, 0);
    add(p, ADD, ARG2, 0, 0, -BUFFER);
    add(p, SET, ARG3, 0, 0, BUFFER);
    add(p, SET, ARG4, 0, 0, 0);
    add(p, BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_sysctl_get_name);
    add(p, SKIP_UNLESS, RESULT, 0, 0, sizeof words);

    memcpy(words, NAME, sizeof words);
    for (unsigned i = 0; i < NAME_WORDS; i++) {
        add(p, LOAD_WORD, RESULT, STACK, (int)(i * sizeof *words) - BUFFER, 0);
        add(p, SKIP_UNLESS, RESULT, 0, 0, words[i]);
    }

    add(p, LOAD_ADDRESS, ARG1, BPF_PSEUDO_MAP_VALUE, 0, counter);
    add(p, 0, 0, 0, 0, 0); /* the second half of that instruction */
    add(p, SET, ARG2, 0, 0, 1);
    add(p, ADD_TO_MEMORY, ARG1, ARG2, 0, 0);

    for (unsigned i = 0; i < p->n; i++) /* all skip to here */
        if (p->step[i].code == SKIP_UNLESS)
            p->step[i].off = (int16_t)(p->n - i - 1);
    add(p, SET, RESULT, 0, 0, 1);
    add(p, BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
}

/* Linux refuses a request with anything but zeros in its unused bytes. */
static union bpf_attr *cleared(union bpf_attr *attr)
{
    return memset(attr, 0, sizeof *attr);
}

static int create_counter(void)
{
    union bpf_attr attr;

    cleared(&attr)->map_type = BPF_MAP_TYPE_ARRAY;
    attr.key_size = sizeof(uint32_t);
    attr.value_size = sizeof(uint64_t);
    attr.max_entries = 1;
    return bpf(BPF_MAP_CREATE, &attr);
}

static int load(int counter)
{
    struct program p = {0};
    union bpf_attr attr;

    assemble(&p, counter);
    cleared(&attr)->prog_type = BPF_PROG_TYPE_CGROUP_SYSCTL;
    attr.expected_attach_type = BPF_CGROUP_SYSCTL;
    attr.insns = (uintptr_t)p.step;
    attr.insn_cnt = p.n;
    attr.license = (uintptr_t) "";
    strcpy(attr.prog_name, "violin_report");
    return bpf(BPF_PROG_LOAD, &attr);
}

/* The link's descriptor stays open until the agent ends. */
static bool attach(int program, const char *directory)
{
    union bpf_attr attr;
    int cgroup = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (cgroup < 0)
        return false;

    cleared(&attr)->link_create.attach_type = BPF_CGROUP_SYSCTL;
    attr.link_create.prog_fd = (uint32_t)program;
    attr.link_create.target_fd = (uint32_t)cgroup;
    bool is_attached = bpf(BPF_LINK_CREATE, &attr) >= 0;
    close(cgroup);
    return is_attached;
}

bool sysctl_writes_open(struct sysctl_writes *w)
{
    w->inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    (void)inotify_add_watch(w->inotify, OVERCOMMIT, IN_MODIFY);

    w->counter = create_counter();
    int program = w->counter < 0 ? -1 : load(w->counter);
    if (program < 0)
        return false;

    bool sees_all = attach(program, CGROUPS) || attach(program, CGROUPS "/unified");
    close(program);
    return sees_all;
}

static uint64_t count(const struct sysctl_writes *w)
{
    const uint32_t first = 0;
    uint64_t writes = w->counted;
    union bpf_attr attr;

    cleared(&attr)->map_fd = (uint32_t)w->counter;
    attr.key = (uintptr_t)&first;
    attr.value = (uintptr_t)&writes;
    if (w->counter >= 0)
        (void)bpf(BPF_MAP_LOOKUP_ELEM, &attr);
    return writes;
}

bool sysctl_writes_take(struct sysctl_writes *w)
{
    const uint64_t before = w->counted;
    char events[4096];

    w->counted = count(w);
    return read(w->inotify, events, sizeof events) > 0 || w->counted != before;
}
