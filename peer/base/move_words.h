/* Hosts and programs know the phases of an environment's move by names that must stay. People are
 * told other words, by the daemon and by the commands. */
#ifndef PEER_BASE_MOVE_WORDS_H
#define PEER_BASE_MOVE_WORDS_H

/* The words for a name of envmove_phase_text(). Any other text is returned as it is. */
const char *move_phase_words(const char *phase);

#endif
