/* The callback of an operation of hypervisor.h, which a hypervisor keeps until that has ended. */
#ifndef XEN_REPLY_H
#define XEN_REPLY_H

#include "xen/hypervisor.h"

struct hv_reply {
    enum {
        REPLY_NONE,
        REPLY_DONE,
        REPLY_HOST,
        REPLY_LIST,
        REPLY_DESCRIBE,
        REPLY_RESTORE,
        REPLY_IMAGE,
        REPLY_VIEW,
        REPLY_FILE
    } kind; /* which of the functions it has */
    union {
        hv_done *done;
        hv_host_done *host;
        hv_list_done *list;
        hv_describe_done *describe;
        hv_restore_done *restore;
        hv_image_done *image;
        hv_view_done *view;
        hv_file_done *file;
    };
    void *arg;
};

#define HV_REPLY(KIND, member, function, argument)                                                 \
    ((struct hv_reply){REPLY_##KIND, .member = (function), .arg = (argument)})

#endif
