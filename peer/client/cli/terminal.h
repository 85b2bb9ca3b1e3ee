/* The terminal that a person sits at, if standard output is one: its size, its colours, its keys.
 */
#ifndef PEER_CLI_TERMINAL_H
#define PEER_CLI_TERMINAL_H

#include <stdbool.h>
#include <stddef.h>

/* Characters in a line of the terminal. 0: standard output is a file or a pipe, which gets every
 * line whole. */
int cli_columns(void);
/* Lines of the terminal; 0: it is none. */
int cli_rows(void);
/* Does the terminal show UTF-8? As the environment says: LC_ALL, LC_CTYPE or LANG. */
bool cli_utf8(void);

enum cli_colour { CLI_PLAIN, CLI_BOLD, CLI_GREEN, CLI_YELLOW, CLI_RED };
/* What switches to a colour. "" if standard output is no terminal, or if NO_COLOR is set
 * (https://no-color.org). */
const char *cli_colour(enum cli_colour c);
/* The colour of a state such as "alive", "suspect" or "dead". */
enum cli_colour cli_colour_of(const char *state);

/* A picture that fills the terminal and is drawn again and again. cli_screen_open() takes keys
 * without Enter and without showing them, and leaves what was on the terminal. cli_screen_close()
 * restores everything; it is also done when a signal ends the program. False: standard input is no
 * terminal, so there are no keys. */
bool cli_screen_open(void);
void cli_screen_close(void);
enum { CLI_KEY_NONE = 0, CLI_KEY_RESIZED = -1, CLI_KEY_END = -2 };
/* Waits up to ms for a key. CLI_KEY_NONE: none came. CLI_KEY_RESIZED: the terminal has another
 * size, or the program goes on after Ctrl-Z. CLI_KEY_END: there will be no more keys, or a signal
 * asks the program to end. Keys that send several characters, like the arrows, are ignored. */
int cli_key(unsigned ms);

#endif
