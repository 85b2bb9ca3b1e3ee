/* What `violin guest set` has changed about a guest. Pure.
 *
 * A running guest may have to keep its old size, and its description says that size. So the
 * settings are a line among the options, which goes wherever the description goes. Hypervisors
 * ignore it. */
#ifndef PEER_KEEPER_SETTINGS_H
#define PEER_KEEPER_SETTINGS_H

#include "xen/hypervisor.h"

#define GUEST_MIB_MIN   16
#define GUEST_MIB_MAX   (16 << 20)
#define GUEST_VCPUS_MAX 128

#define GUEST_ORDER_MAX 999
#define GUEST_DELAY_MAX 600 /* seconds */

/* The numbers are stored, and sent to other hosts. */
enum guest_autostart { AUTOSTART_DEFAULT, AUTOSTART_YES, AUTOSTART_NO };

/* How it starts among other guests: see order.h. */
struct guest_start {
    uint32_t autostart;
    uint32_t order;   /* 0: after all that have one */
    uint32_t delay_s; /* for which later guests wait once it runs */
};

/* 0: it wasn't set. */
struct guest_settings {
    uint32_t mib, max_mib, vcpus;
    uint32_t on_crash; /* an hv_action, plus 1 */
    uint32_t min_mib;
    struct guest_start start;
    bool locked; /* against deletion and rollback */
};

/* A format that takes a name, "guest" or "env", and the name again. */
#define LOCKED_REFUSAL "%s is locked against deletion and rollback: use `violin %s unlock %s` first"

/* False: `options` has no such line, or a bad one. *s is all zeros then. */
bool guest_settings_read(struct guest_settings *s, const char *options);
/* Replaces the line. False: there is no room, and `options` is as before. */
bool guest_settings_write(const struct guest_settings *s, char options[HV_OPTIONS_MAX]);
/* Gives `to` the line of `from`, if that has one. */
void guest_settings_copy(char to[HV_OPTIONS_MAX], const char *from);

/* Marks a guest that a hosting domain has started in another domain's environment. That domain gets
 * no right over it. guest_settings_copy() takes the mark along. */
void guest_set_hosts_own(char options[HV_OPTIONS_MAX], bool own);
bool guest_is_hosts_own(const char *options);
/* The name that Violin has made a guest with, by which `env apply` knows it after a rename. Only
 * the first one is noted, and guest_settings_copy() takes it along. False: it was never renamed. */
void guest_note_first_name(char options[HV_OPTIONS_MAX], const char *name);
bool guest_first_name(const char *options, char out[HV_NAME_MAX]);
/* Each domain that has replicated the guest leaves a mark, and guest_settings_copy() takes these
 * along. False: it has that one already, or there is no space. */
#define GUEST_SENT_OPTION "sent_to="
bool guest_note_sent(char options[HV_OPTIONS_MAX], uint32_t mark);
bool guest_was_sent(const char *options, uint32_t mark);

/* The parallel job for which a node was last started. guest_settings_copy() takes it along. */
struct node_job {
    uint32_t serial;     /* as in turn_job_id() */
    uint32_t run_time_s; /* 0: its environment's */
};
struct node_job guest_node_job(const char *options);
/* Replaces the line. False: there is no room. */
bool guest_note_node_job(char options[HV_OPTIONS_MAX], struct node_job job);

/* For a copy that is a new guest: drops the lock, the first name, its job and those marks. */
void guest_settings_make_new(char options[HV_OPTIONS_MAX]);

/* The VLANs that its port had when it last ran, as in struct hv_guest. It starts only if its new
 * port gets the same. guest_settings_copy() takes them along. Both have "" for none. */
#define GUEST_VLANS "~vlans="
void guest_note_vlans(char options[HV_OPTIONS_MAX], const char *vlans);
const char *guest_vlans(const char *options, char out[HV_VLANS]);
/* Gives an edited guest those of `was`, unless it has other networks. */
void guest_vlans_copy(struct hv_description *edited, const struct hv_description *was);

/* Makes it the description that the guest starts from, by its own line. */
void guest_settings_apply(struct hv_description *d);

#endif
