/* For what must be true before something is done that can't be undone, such as starting a guest or
 * writing to a disk. Every build has it. It is never for what a user, a guest or another host can
 * cause: that is an error.
 *
 * A process that ends here is started again by its supervisor, and the guests run on. */
#ifndef PEER_BASE_ASSERT_H
#define PEER_BASE_ASSERT_H

#define VI_ASSERT(holds) ((holds) ? (void)0 : vi_assert_failed(#holds, __FILE__, __LINE__))

/* Logs the condition, and ends the process with SIGABRT, which writes out the trace. */
_Noreturn void vi_assert_failed(const char *condition, const char *file, int line);

#endif
