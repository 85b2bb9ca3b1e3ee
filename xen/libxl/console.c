/* A guest's screen and serial ports. The guest keeps the devices that it sees, but each host
 * decides where they lead.
 *
 * A screen is always shown by VNC on the next host, also if it was an SDL window or SPICE. It
 * listens at that host's `vnc-listen` if it has a password, and takes the next free port if its own
 * is in use. Without one it gets a UNIX socket, since every account can reach 127.0.0.1. A serial
 * port that led to a file or listened on a port gets a pty, as for `xl console`. */
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"
#include "xen/libxl/vnc.h"

#define DISPLAY_MOST 99 /* libxl looks for a free one up to this */
#define LOOPBACK     "127.0.0.1"
#define UNIX         "unix:"

static bool is_on(libxl_defbool b)
{
    return !libxl_defbool_is_default(b) && libxl_defbool_val(b);
}

static bool given(const char *text)
{
    return text && text[0];
}

/* ---- a guest that leaves */

static void leave_screen(libxl_vnc_info *vnc, libxl_sdl_info *sdl)
{
    /* See place_screen(). */
    if (given(vnc->listen) &&
        (vnc->listen[0] == '[' ||
         !strncmp(vnc->listen, UNIX VNC_SOCKETS, strlen(UNIX VNC_SOCKETS))) &&
        strrchr(vnc->listen, ':'))
        vnc->display = (int)strtol(strrchr(vnc->listen, ':') + 1, NULL, 10);

    if (is_on(sdl->enable))
        libxl_defbool_set(&vnc->enable, true);
    if (vnc->display < 0 || vnc->display > DISPLAY_MOST)
        vnc->display = 0;
    free(vnc->listen);
    vnc->listen = NULL;
    libxl_defbool_unset(&vnc->findunused);
}

/* SPICE's agent and its USB redirection are devices that the guest sees, and are refused. */
static void leave_spice(libxl_spice_info *spice, libxl_vnc_info *vnc)
{
    if (!is_on(spice->enable)) {
        libxl_defbool_unset(&spice->vdagent);
        spice->usbredirection = 0;
        return;
    }
    libxl_defbool_set(&vnc->enable, true);
    if (!given(vnc->passwd) && given(spice->passwd)) {
        free(vnc->passwd);
        vnc->passwd = spice->passwd;
        spice->passwd = NULL;
    }
}

/* Other ports lead to hardware or to a server, which the guest may need. */
static void leave_serial(char **port)
{
    char *pty;

    if (!*port || (strncmp(*port, "file:", strlen("file:")) != 0 && strcmp(*port, "stdio") != 0 &&
                   strcmp(*port, "vc") != 0 && !strstr(*port, ",server")))
        return;
    pty = strdup("pty");
    if (!pty)
        return; /* then the port is refused */
    free(*port);
    *port = pty;
}

void backend_console_leave(libxl_domain_config *c)
{
    libxl_domain_build_info *b = &c->b_info;

    for (int i = 0; i < c->num_vfbs; i++) {
        leave_screen(&c->vfbs[i].vnc, &c->vfbs[i].sdl);
        c->vfbs[i].devid = c->vfbs[i].devid < 0 ? i : c->vfbs[i].devid;
    }
    for (int i = 0; i < c->num_vkbs; i++)
        c->vkbs[i].devid = c->vkbs[i].devid < 0 ? i : c->vkbs[i].devid;
    if (c->c_info.type != LIBXL_DOMAIN_TYPE_HVM)
        return;

    leave_spice(&b->u.hvm.spice, &b->u.hvm.vnc);
    leave_screen(&b->u.hvm.vnc, &b->u.hvm.sdl);
    leave_serial(&b->u.hvm.serial);
    for (int i = 0; i < libxl_string_list_length(&b->u.hvm.serial_list); i++)
        leave_serial(&b->u.hvm.serial_list[i]);
}

/* ---- a guest that comes */

/* libxl takes what follows a colon for the display. So an address with colons ends with the
 * display's number itself, from where leave_screen() takes it back. */
static int place_screen(const struct backend *lx, const libxl_uuid *guest, libxl_vnc_info *vnc)
{
    const char *at = given(lx->allowed.vnc_listen) ? lx->allowed.vnc_listen : LOOPBACK;
    struct vi_id id;
    int len;

    free(vnc->listen);
    vnc->listen = NULL;
    libxl_defbool_unset(&vnc->findunused);
    if (!libxl_defbool_is_default(vnc->enable) && !is_on(vnc->enable))
        return 0;

    memcpy(id.b, libxl_uuid_bytearray_const(guest), sizeof id.b);
    if (!given(vnc->passwd)) {
        libxl_defbool_set(&vnc->findunused, false);
        len = asprintf(&vnc->listen, UNIX VNC_SOCKETS "%s:%d", ID_TEXT_OF(&id), vnc->display);
    } else if (strchr(at, ':')) {
        len = asprintf(&vnc->listen, "[%s]:%d", at, vnc->display);
    } else {
        len = asprintf(&vnc->listen, "%s", at);
    }

    if (len < 0) {
        vnc->listen = NULL;
        return VI_ENOMEM;
    }
    if (strchr(vnc->listen, ':'))
        vnc->display = 0;
    return 0;
}

int backend_console_come(struct backend *lx, libxl_domain_config *c)
{
    const libxl_uuid *guest = &c->c_info.uuid;
    int err =
        c->c_info.type == LIBXL_DOMAIN_TYPE_HVM ? place_screen(lx, guest, &c->b_info.u.hvm.vnc) : 0;

    for (int i = 0; !err && i < c->num_vfbs; i++)
        err = place_screen(lx, guest, &c->vfbs[i].vnc);
    return err;
}
