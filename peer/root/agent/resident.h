/* Keeps the fence's code in memory. If it had to be read from a system disk that stalls, guests
 * weren't paused in time, and the watchdog would reset the host. */
#ifndef PEER_AGENT_RESIDENT_H
#define PEER_AGENT_RESIDENT_H

/* Locks this program and the libraries that the fence's thread calls. Returns 0 or an errno. */
int agent_stay_resident(void);

#endif
