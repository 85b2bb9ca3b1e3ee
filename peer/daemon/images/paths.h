/* For configurations in xl's syntax, which name images by their files. */
#ifndef PEER_IMAGES_PATHS_H
#define PEER_IMAGES_PATHS_H

#include "peer/daemon/images/images.h"

/* NULL: no image of this host has exactly this path. */
const struct image_file *image_at_path(const struct daemon *d, const char *path);

#endif
