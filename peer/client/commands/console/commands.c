/* The rows of `violin guest console` and `violin guest screen`. */
#include "peer/client/commands/console/reach.h"

static const struct cli_option console_options[] = {
    CLI_FLAG("follow", 'f', follow, "Go on showing the output after standard input has ended."),
    {0}};

static const struct cli_option screen_options[] = {
    CLI_VALUE("port", 0, "PORT", listen, "Listen at this port. Without it, a free one is taken."),
    {0}};

const struct cli_command cli_guest_console_commands[] = {
    {.name = "guest console",
     .args = "GUEST",
     .what = "Use a guest's text console, on whichever host it is.",
     .text = "It shows the guest's last output first, and follows the guest when it migrates or "
             "reboots. Ctrl-] leaves it. An HVM guest's console is its first serial port, if that "
             "is a `pty`. `xl console` on the guest's host goes first.\n"
             "If standard input is no terminal, all of it is typed. The command then ends when the "
             "guest has been silent for 2 seconds, and after 10 at the latest.",
     .options = console_options,
     .fails = "the guest doesn't run, `xl console` has its console, or its host stays away",
     .ask = cli_do_guest_console},
    {.name = "guest screen",
     .args = "GUEST",
     .what = "Make a guest's VNC screen reachable at 127.0.0.1.",
     .text = "It prints the port, and runs until it is interrupted. Only you and root can "
             "connect there, also through `ssh -L`. When the guest migrates or "
             "reboots, viewers must connect again, at the same port.",
     .options = screen_options,
     .fails = "the guest doesn't run or has no screen, or the port is in use",
     .ask = cli_do_guest_screen},
    {.name = NULL}};
