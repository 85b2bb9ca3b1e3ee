#ifndef PEER_VERSION_H
#define PEER_VERSION_H

#define VIOLIN_VERSION "0.7.0"

/* The release and the commit that it was built from, such as 0.7.0+1a2b3c4. */
const char *violin_version(void);
/* main() calls it first. So a new commit makes the program anew, and not each test. "": the source
 * had no repository. */
void violin_built_from(const char *commit);

#endif
