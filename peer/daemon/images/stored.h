/* What the store says of images, also while no daemon runs. */
#ifndef PEER_IMAGES_STORED_H
#define PEER_IMAGES_STORED_H

#include "peer/daemon/images/images.h"

/* A file with that hash; rather one of the operator's than one of the cache. (images.c) */
bool images_stored_file(struct store *s, const uint8_t hash[IMAGE_HASH], struct image_file *out);

#endif
