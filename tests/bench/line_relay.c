/* line_relay TAP TAP MBIT_S DELAY_US QUEUE_US: a long line between two TAP devices, which it makes.
 *
 * Each way has a queue that drops what would wait longer than QUEUE_US, then the rate, then the
 * delay. The devices pass TCP's superframes whole, so the relay costs little CPU. It charges a
 * superframe with the headers of all the frames that an Ethernet would carry for it. While frames
 * are on their way it wakes once a TICK, so a frame's delay is off by up to that much. */
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S    1000000000
#define NS_PER_US   1000
#define FRAME_MAX   (sizeof(struct virtio_net_hdr) + 66000)
#define FRAMING     24      /* bytes around a frame: preamble, checksum and gap */
#define TCP_HEADERS 66      /* Ethernet, IPv4, and TCP with time stamps */
#define READS       256     /* in a row, before frames that are due get their turn */
#define TICK        1000000 /* ns */

struct frame {
    struct frame *next;
    int64_t due;
    size_t len;
    uint8_t bytes[];
};

struct way {
    int from, to;
    int64_t busy_until; /* when the last frame of the queue has left it */
    struct frame *first, *last;
};

static int64_t mbit_s, delay, queue;

static int64_t now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * NS_PER_S + t.tv_nsec;
}

static int open_tap(const char *name)
{
    struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR};
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);

    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) ||
        ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)) {
        perror(name);
        exit(1);
    }
    return fd;
}

static int64_t time_on_the_wire(const uint8_t *bytes, size_t len)
{
    struct virtio_net_hdr head;
    size_t wire = len - sizeof head + FRAMING;

    memcpy(&head, bytes, sizeof head);
    if (head.gso_type != VIRTIO_NET_HDR_GSO_NONE && head.gso_size)
        wire += (len - sizeof head - TCP_HEADERS - 1) / head.gso_size * (TCP_HEADERS + FRAMING);
    return (int64_t)wire * 8 * NS_PER_US / mbit_s;
}

static void take_frames(struct way *w)
{
    uint8_t bytes[FRAME_MAX];
    ssize_t len;

    for (int i = 0; i < READS && (len = read(w->from, bytes, sizeof bytes)) > 0; i++) {
        int64_t t = now();
        struct frame *f = w->busy_until - t > queue ? NULL : malloc(sizeof *f + (size_t)len);
        if (!f)
            continue;

        w->busy_until = (w->busy_until > t ? w->busy_until : t);
        w->busy_until += time_on_the_wire(bytes, (size_t)len);
        *f = (struct frame){.due = w->busy_until + delay, .len = (size_t)len};
        memcpy(f->bytes, bytes, f->len);

        if (w->first)
            w->last->next = f;
        else
            w->first = f;
        w->last = f;
    }
}

static void deliver_frames(struct way *w)
{
    int64_t t = now();

    while (w->first && w->first->due <= t) {
        struct frame *f = w->first;
        ssize_t written = write(w->to, f->bytes, f->len);

        (void)written; /* a device that is down loses the frame */
        w->first = f->next;
        free(f);
    }
}

int main(int argc, char **argv)
{
    if (argc != 6 || (mbit_s = strtoll(argv[3], NULL, 10)) <= 0) {
        fprintf(stderr, "usage: line_relay TAP TAP MBIT_S DELAY_US QUEUE_US\n");
        return 2;
    }
    delay = strtoll(argv[4], NULL, 10) * NS_PER_US - TICK / 2;
    queue = strtoll(argv[5], NULL, 10) * NS_PER_US;

    int a = open_tap(argv[1]), b = open_tap(argv[2]);
    struct way ways[2] = {{.from = a, .to = b}, {.from = b, .to = a}};
    struct pollfd taps[2] = {{.fd = a, .events = POLLIN}, {.fd = b, .events = POLLIN}};

    while (!((taps[0].revents | taps[1].revents) & POLLERR)) {
        if (ways[0].first || ways[1].first)
            nanosleep(&(struct timespec){.tv_nsec = TICK}, NULL);
        else
            poll(taps, 2, -1);

        for (int i = 0; i < 2; i++)
            deliver_frames(&ways[i]);
        for (int i = 0; i < 2; i++)
            take_frames(&ways[i]);
    }
    return 0;
}
