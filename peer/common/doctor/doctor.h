/* What is known to spoil Violin's work on a host, for `violin doctor` and `violin status`: what is
 * wrong, what it does to guests, and what to do about it.
 *
 * read.c reads, and checks.c judges what was read, without any I/O. advice.c has what is said of
 * each kind of warning, so that all commands say the same. */
#ifndef PEER_DOCTOR_H
#define PEER_DOCTOR_H

#include "peer/common/config/config.h"
#include "peer/common/doctor/seeds.h"

/* ---- findings ---- */

#define FINDINGS_MAX  96
#define UNCHECKED_MAX 16

struct finding {
    char check[16]; /* what was looked at, in one word; stable, for programs */
    char what[640]; /* what is wrong */
    char effect[240];
    char remedy[400];
    bool critical; /* guests suffer already */
};

struct findings {
    unsigned n, n_unchecked;
    struct finding finding[FINDINGS_MAX];
    char unchecked[UNCHECKED_MAX][240]; /* what could not be looked at, and why */
    unsigned n_notes;
    const char *note[2 + SEED_FAULTS]; /* worth knowing, but no fault of this host */
    char seed_note[SEED_FAULTS][SEED_NOTE];
};

/* ---- what to say of each kind of warning ---- */

struct advice {
    const char *check;
    bool critical;
    const char *effect, *remedy;
    const char *what; /* a shorter sentence than the warning, which has effect and remedy, too */
};

/* NULL if there is no advice of this name. */
const struct advice *doctor_advice(const char *check);

/* The peer's warning is made of these, too. */
#define DOCTOR_DOM0 "dom0 has nearly all memory of this host"
#define DOCTOR_DOM0_REMEDY                                                                         \
    "run `echo 'GRUB_CMDLINE_XEN=\"$GRUB_CMDLINE_XEN dom0_mem=4G,max:4G\"' "                       \
    ">/etc/default/grub.d/dom0.cfg && update-grub`, and reboot; write 1G on a host below 16 GiB"

#define DOCTOR_QEMU "QEMU runs as root for an HVM guest with an emulated disk"
#define DOCTOR_QEMU_REMEDY                                                                         \
    "Restricting it breaks migration, so give other people PVH guests (`--type pvh`)"

/* ---- what was read ---- */

enum answer { ANSWER_UNKNOWN, ANSWER_NO, ANSWER_YES };

enum doctor_peer {
    PEER_RUNS,
    PEER_SILENT,  /* nobody answers at the control socket */
    PEER_STUCK,   /* it runs, but doesn't answer */
    PEER_UNKNOWN, /* the settings don't say at which socket it answers */
    PEER_DENIED   /* the caller may not ask it */
};

/* What one member has answered. */
struct doctor_member {
    char name[80];
    bool answers;
    char version[32];
    double clock_s; /* its clock minus this host's */
    unsigned mtu;   /* its `overlay-mtu` */
    unsigned whole; /* largest IP packet that reaches it in one piece; 0: not known yet */
    /* Could it open the port of this host? UNKNOWN: it doesn't know this host's address. */
    enum answer udp, tcp;
};

#define DOCTOR_MODULES 7
#define DOCTOR_MEMBERS 32
#define DOCTOR_LINES   32

struct doctor_module {
    const char *name;
    bool disks; /* only disks that migrate need it */
};
extern const struct doctor_module doctor_modules[DOCTOR_MODULES];

struct doctor_folder {
    const char *setting;
    char path[CONFIG_TEXT];
    double free_mib, free_files; /* negative: not known */
};

/* All zero: nothing is known. */
struct doctor_facts {
    bool witness_only;     /* no guests are wanted */
    bool simulated;        /* no Xen is wanted */
    char config_file[400]; /* where the settings are from */
    unsigned n_config;     /* settings that are wrong, or don't fit this host */
    char config[DOCTOR_LINES][400];

    /* the peer */
    enum doctor_peer peer;
    enum answer in_domain;
    char running[32], installed[32]; /* versions */
    char port[300];                  /* why the port can't be opened; "": it can, or is in use */
    long port_number;
    unsigned n_warnings; /* its own warnings, with their advice */
    struct finding warning[DOCTOR_LINES];

    /* the state folder */
    char identity[400]; /* why the host's key or certificate can't be used; "": they can */
    bool authority_unsaved, authority_damaged;

    /* the clock, in seconds since 1970 */
    double now, cert_from, cert_until; /* cert: 0 if not known */
    enum answer clock_kept;            /* is it kept right by NTP or another source? */

    /* the host */
    enum answer modules[DOCTOR_MODULES];
    enum answer xen;           /* does this run in dom0 of Xen? */
    enum answer dom0_all;      /* has dom0 nearly all memory? */
    enum answer xendomains;    /* does it start with the host, and see Violin's guests? */
    char xendomains_save[200]; /* where it saves guests; "": it doesn't */
    bool xendomains_restore;   /* it restores them at boot */
    unsigned saved;            /* guests that are saved there */
    char saved_name[64];       /* one of them */
    unsigned root_qemus, owned_root_qemus;  /* guests; those of them that have an owner */
    bool has_pool, has_lvm, has_thin_delta; /* `disk-pool` is set; the programs are installed */
    unsigned n_folders;
    struct doctor_folder folder[4];
    unsigned n_names; /* names that aren't found */
    char name[DOCTOR_LINES][300];
    unsigned n_hooks; /* files that aren't run as hooks, and why */
    char hook[DOCTOR_LINES][400];
    char wrong_seeds[SEED_FAULTS][400]; /* names of guests */

    /* the way to the others */
    char interface[16]; /* through which others reach this host */
    unsigned interface_mtu, overlay_mtu;
    bool behind_nat;
    char members_why[200]; /* why members were not asked; "": they were */
    unsigned n_members, unasked;
    struct doctor_member member[DOCTOR_MEMBERS];
};

/* Reads this host's files below root, which is "" for the real ones, and asks the system for the
 * time, free disk and names. f->peer must be set: what a running peer warns of itself isn't looked
 * at. The caller adds what the peer and other members say. Looking up names may take a while. */
void doctor_read(struct doctor_facts *f, const struct config *c, const char *root);
/* Reads the settings as far as they are right, and notes what is wrong with the file. Returns how
 * many errors there are. */
unsigned doctor_read_config(struct doctor_facts *f, struct config *c, const char *file);
/* Finds the interface that has this address ("IP:port"), and its MTU. */
void doctor_read_interface(struct doctor_facts *f, const char *address);
/* Judges all of it. */
void doctor_check(const struct doctor_facts *f, struct findings *out);

#endif
