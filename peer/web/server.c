/* Which URL has what, and the headers that keep the page safe. libmicrohttpd does the rest of
 * HTTP. */
#include "peer/web/server.h"

#include <microhttpd.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/base/system/accounts.h"
#include "peer/base/array.h"
#include "peer/web/files.h"

#define IDLE     60 /* seconds until a silent connection is closed */
#define ETAG_MAX 36

/* Only the page's own files are used, nobody may frame it, and no other site may read it. */
static const char *const headers[][2] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
     "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
     "require-trusted-types-for 'script'"},
    {"X-Content-Type-Options", "nosniff"},
    {"X-Frame-Options", "DENY"},
    {"Referrer-Policy", "no-referrer"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Cross-Origin-Opener-Policy", "same-origin"}};

/* Sends a response with one more header, if name isn't NULL, and drops it. */
static enum MHD_Result reply(struct MHD_Connection *c, unsigned status, struct MHD_Response *r,
                             const char *type, const char *name, const char *value)
{
    enum MHD_Result sent;
    if (!r)
        return MHD_NO;
    for (unsigned i = 0; i < ARRAY_SIZE(headers); i++)
        MHD_add_response_header(r, headers[i][0], headers[i][1]);
    MHD_add_response_header(r, "Content-Type", type);
    if (name)
        MHD_add_response_header(r, name, value);
    sent = MHD_queue_response(c, status, r);
    MHD_destroy_response(r);
    return sent;
}

static enum MHD_Result refuse(struct MHD_Connection *c, unsigned status, const char *text,
                              const char *name, const char *value)
{
    struct MHD_Response *r = MHD_create_response_from_buffer(strlen(text), (void *)(uintptr_t)text,
                                                             MHD_RESPMEM_PERSISTENT);
    return reply(c, status, r, "text/plain; charset=utf-8", name, value);
}

static enum MHD_Result send_file(struct MHD_Connection *c, const struct web_file *f)
{
    const char *has = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "If-None-Match");
    size_t len = (size_t)(f->end - f->begin);
    struct MHD_Response *r;
    char etag[ETAG_MAX] = "\"";
    uint8_t hash[16];
    bool same;
    crypto_generichash(hash, sizeof hash, (const uint8_t *)f->begin, len, NULL, 0);
    sodium_bin2hex(etag + 1, sizeof etag - 2, hash, sizeof hash);
    strcat(etag, "\"");
    same = has && strstr(has, etag);
    r = MHD_create_response_from_buffer(same ? 0 : len, (void *)(uintptr_t)f->begin,
                                        MHD_RESPMEM_PERSISTENT);
    if (r) /* the browser asks each time whether the file is still the same */
        MHD_add_response_header(r, "Cache-Control", "no-cache");
    return reply(c, same ? MHD_HTTP_NOT_MODIFIED : MHD_HTTP_OK, r, f->type, "ETag", etag);
}

static enum MHD_Result send_part(struct MHD_Connection *c, struct snapshot *s,
                                 enum snapshot_part part)
{
    const char *type =
        part == SNAPSHOT_METRICS ? "text/plain; version=0.0.4; charset=utf-8" : "application/json";
    struct MHD_Response *r;
    size_t len = 0;
    char *text = snapshot_get(s, part, &len);
    if (!text)
        return refuse(c, MHD_HTTP_SERVICE_UNAVAILABLE,
                      "Violin doesn't answer at the moment. Try again later.\n", "Retry-After",
                      "5");
    r = MHD_create_response_from_buffer(len, text, MHD_RESPMEM_MUST_FREE);
    if (!r)
        free(text);
    return reply(c, MHD_HTTP_OK, r, type, "Cache-Control", "no-store");
}

static enum MHD_Result find(const struct server *s, struct MHD_Connection *c, const char *url)
{
    static const char *const parts[SNAPSHOT_PARTS] = {[SNAPSHOT_NOW] = "/now.json",
                                                      [SNAPSHOT_DAY] = "/day.json",
                                                      [SNAPSHOT_METRICS] = "/metrics"};
    for (const struct web_file *f = web_files; f->path; f++)
        if (!strcmp(url, f->path))
            return send_file(c, f);
    for (unsigned i = 0; i < SNAPSHOT_PARTS; i++)
        if (!strcmp(url, parts[i]))
            return send_part(c, s->snapshot, i);
    return refuse(c, MHD_HTTP_NOT_FOUND, "There is no such page. The status page is at /.\n", NULL,
                  NULL);
}

/* libmicrohttpd's answer lasts only until the next question, but the address in it stays. */
static const struct sockaddr *address_of(struct MHD_Connection *c)
{
    const union MHD_ConnectionInfo *its =
        MHD_get_connection_info(c, MHD_CONNECTION_INFO_CLIENT_ADDRESS);

    return its ? its->client_addr : NULL;
}

/* This process has the group that may read at the control socket. */
static enum access_sender sender_of(struct MHD_Connection *c, const struct sockaddr *from)
{
    const union MHD_ConnectionInfo *its =
        MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD);
    struct mesh_addr at;
    uid_t uid;

    if (its && account_of_connection(its->connect_fd, &uid))
        return !uid || uid == geteuid() || account_in_group(uid, getegid()) ? SENDER_READER
                                                                            : SENDER_STRANGER;

    netaddr_from_sockaddr(&at, from);
    return netaddr_is_loopback(&at) ? SENDER_STRANGER : SENDER_AWAY;
}

static enum MHD_Result refuse_sender(const struct server *s, struct MHD_Connection *c)
{
    if (!s->access.token)
        return refuse(c, MHD_HTTP_FORBIDDEN,
                      "Only root and the members of Violin's group on its host may read this page. "
                      "Others need a token: see `web-token-file` in violin.conf.\n",
                      NULL, NULL);
    return refuse(c, MHD_HTTP_UNAUTHORIZED,
                  "The access token is needed, as the password of any user or as bearer token.\n",
                  "WWW-Authenticate", "Basic realm=\"Violin\", charset=\"UTF-8\"");
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *c, const char *url,
                                  const char *method, const char *version, const char *upload,
                                  size_t *upload_size, void **state)
{
    const struct server *s = arg;
    const struct sockaddr *from = address_of(c);
    (void)version;
    (void)upload;
    if (*state) {
        if (*upload_size == 0)
            return find(s, c, url);
        *upload_size = 0; /* what a request brings is of no use */
        return MHD_YES;
    }
    if (!access_host(&s->access, MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Host")))
        return refuse(c, MHD_HTTP_MISDIRECTED_REQUEST,
                      "This server doesn't answer for that host name. If the name is right, add it "
                      "to `web-names` in violin.conf.\n",
                      NULL, NULL);
    if (!from || !access_allowed(&s->access, from, sender_of(c, from),
                                 MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Authorization")))
        return refuse_sender(s, c);
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return refuse(c, MHD_HTTP_METHOD_NOT_ALLOWED, "This page can only be read.\n", "Allow",
                      "GET, HEAD");
    /* libmicrohttpd calls again when the request is complete. An answer before that, as those
     * above, ends the connection. */
    *state = (void *)(uintptr_t)s;
    return MHD_YES;
}

bool server_start(const struct server *s, int fd)
{
    const struct MHD_OptionItem options[] = {
        {MHD_OPTION_LISTEN_SOCKET, fd, NULL},
        {MHD_OPTION_CONNECTION_LIMIT, SERVER_CONNECTIONS, NULL},
        {MHD_OPTION_CONNECTION_TIMEOUT, IDLE, NULL},
        {MHD_OPTION_CONNECTION_MEMORY_LIMIT, 16384, NULL},
        {s->key ? MHD_OPTION_HTTPS_MEM_KEY : MHD_OPTION_END, 0, s->key},
        {MHD_OPTION_HTTPS_MEM_CERT, 0, s->certificate},
        {MHD_OPTION_END, 0, NULL}};
    /* Each connection has a thread, because a request may wait for the peer's answer. */
    unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL;
    return MHD_start_daemon(flags | (s->key ? MHD_USE_TLS : 0U), 0, NULL, NULL, on_request,
                            (void *)(uintptr_t)s, MHD_OPTION_ARRAY, options,
                            MHD_OPTION_END) != NULL;
}
