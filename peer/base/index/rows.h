/* Texts in an array such as `char name[8][64]`. */
#ifndef PEER_BASE_ROWS_H
#define PEER_BASE_ROWS_H

/* Two arguments: its beginning, and the size of a row. An array of pointers doesn't compile. */
/* clang-format off */
#define TEXT_ROWS(rows)                                                                            \
    _Generic(&(rows)[0], char (*)[sizeof(rows)[0]]: (const char *)(rows),                          \
                   const char (*)[sizeof(rows)[0]]: (const char *)(rows)), sizeof(rows)[0]
/* clang-format on */

#endif
