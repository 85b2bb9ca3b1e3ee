/* One connection to a peer's control socket. Calls wait for their answer. */
#ifndef PEER_CLI_CLIENT_H
#define PEER_CLI_CLIENT_H

#include <msgpack.h>

#include "peer/common/methods/failure.h"
#include "peer/common/methods/method.h"
#include "peer/common/methods/params.h"

#define CLI_STOPPED    (-1)       /* no exit status: stop_fd became readable during a wait */
#define CLI_EXISTS     (-2)       /* no exit status: what should be made exists already */
#define CLI_SENT       (-3)       /* no exit status: see `ahead` */
#define CLI_ANSWER_MAX (8u << 20) /* bytes; larger answers are refused */

/* Where the peer that should answer keeps its files. */
struct cli_host {
    const char *state_dir, *run_dir;
    const struct config *config;
    const struct cli_context *context;
};

struct cli_client {
    const char *path; /* of the socket; NULL: it isn't known, and `error` says why */
    int fd;           /* -1 until the first call */
    int stop_fd;      /* every wait ends with CLI_STOPPED when it is readable; -1: none. The caller
                       * closes it */
    uint8_t *in;
    size_t in_len, in_cap;
    size_t in_used;   /* bytes of the last message, which are still in `in` */
    size_t read_most; /* at once, which bounds what is read beyond a message; 0: no bound */
    uint32_t next_id;
    bool quiet;          /* errors in answers are not printed, because the caller deals with them */
    bool silent;         /* nothing at all is printed, and the peer isn't waited for */
    unsigned patience_s; /* a peer that is silent for so long is given up; 0: never */
    bool was_late;       /* that has happened */
    bool denied;         /* the caller may not use the socket */
    int code;            /* of the latest error in an answer, as in peer/base/err.h */
    enum vi_reason reason; /* of that error; it counts only with its code */
    char error[1024];      /* why the socket can't be used, or the latest error in an answer; for
                              cli_print_error() */
    const struct cli_host *host; /* for what is said when nobody answers; NULL: it isn't known */
    char other[80];              /* the member that gets the calls; "": this peer does */
    bool found;                  /* the command itself has chosen that one */
    bool uses_other;             /* the connection knows that */
    const char *finds, *name;    /* as in struct cli_command, until that was tried */
    bool finds_quietly;          /* without saying on which host it is */
    const char *follows;         /* `finds` from then on */
    const char *followed;        /* the method whose calls the peer is to lead to `name`, or NULL */
    msgpack_unpacked answer;     /* the last message */
    bool has_answer;
    msgpack_object peeked; /* what cli_peek() has returned */
    bool impatient;        /* "try again" is passed on at once */
    char operation[40];    /* the id of the latest one: see operation.h */
    bool with_disks;       /* for the next one, as `disks` of `operation.start` */
    bool reconnects;       /* a call that can be repeated outlasts a restart of the peer */
    const struct rpc_entry *methods; /* as in struct cli_context; needed only by commands */
    unsigned reconnections;
    bool is_cut_off;                /* the connection has ended during the latest call */
    double deadline;                /* of `--timeout`, by cli_seconds_now(); 0: there is none */
    bool knows_change, has_changed; /* see changed.h */
    /* A call of one of these methods is only sent, and returns CLI_SENT. Making it again gets its
     * answer. So one command can have work under way on several connections. */
    const char *ahead;         /* their names, with blanks between them; may be NULL */
    const char *sent;          /* the method of that call; NULL: there is none */
    const struct param *login; /* for an owner: each connection begins with `owner.login` */
};

/* Connects with the first call, so that a wrong argument is found without a peer. */
void cli_client_init(struct cli_client *c, const char *path);
void cli_disconnect(struct cli_client *c);

#define cli_param  param
#define CLI_PARAMS PARAMS
#define CLI_PARAM  PARAM

/* Calls a method and waits for its answer. *result is valid until the next call. Returns 0, or an
 * exit status with the error printed (unless `quiet`). Notifications that come meanwhile are
 * dropped. The peer repeats a call that fails with "try again", for 20 s at most. */
int cli_call(struct cli_client *c, const char *method, const struct cli_param *params,
             msgpack_object *result);
/* The same, but once, and at this connection's host in any case. */
int cli_call_plain(struct cli_client *c, const char *method, const struct cli_param *params,
                   msgpack_object *result);
/* For reconnect.c: as cli_call_plain(), but on this connection only. */
int cli_exchange(struct cli_client *c, const char *method, const struct cli_param *params,
                 msgpack_object *result);
/* The two halves of cli_exchange(), for a caller that has calls open on several connections. */
int cli_send(struct cli_client *c, const char *method, const struct cli_param *params);
int cli_receive(struct cli_client *c, msgpack_object *result);
bool cli_is_overdue(const struct cli_client *c);
/* Fails as a call does whose answer is an error, because `deadline` has passed. */
int cli_time_out(struct cli_client *c);
/* Says on standard error which hosts lack in an answer of `guests.all` or `locate`. */
void cli_print_lacking(const msgpack_object *roster, const char *consequence);
/* Keeps the error of an answer or of an operation, which is a map, as the latest one. */
void cli_keep_error(struct cli_client *c, const msgpack_object *error);
/* For client.c: the peer has led a call to another host, with the notification `followed`. */
void cli_take_route(struct cli_client *c, const msgpack_object *route);
/* Has the latest call missed its guest, on a host that the user hasn't named? */
bool cli_guest_has_left(const struct cli_client *c);
/* The next call searches for its "guest" or "disk" anew, unless the user has named a host. */
void cli_find_again(struct cli_client *c, const char *what);
/* Prints the latest error. Returns CLI_FAILED. */
int cli_print_error(const struct cli_client *c);
/* As cli_call(), for a caller that looks at the error first: it isn't printed, and c->code has it,
 * or 0 if there was no error in an answer. */
int cli_try(struct cli_client *c, const char *method, const struct cli_param *params,
            msgpack_object *result);
/* The same call, for something that may exist already: that error is not printed, and returned as
 * CLI_EXISTS. */
int cli_call_make(struct cli_client *c, const char *method, const struct cli_param *params,
                  msgpack_object *result);
/* Asks for something that the command does without if need be. Returns the answer, which is valid
 * until the next call, or NULL: an empty answer for cli_get() and its like. An error in the answer
 * is not printed, and the text of the latest error before it stays. */
const msgpack_object *cli_peek(struct cli_client *c, const char *method,
                               const struct cli_param *params);
/* Waits for the next notification of this method. 0, an exit status, or CLI_STOPPED. */
int cli_notification(struct cli_client *c, const char *method, msgpack_object *params);

#endif
