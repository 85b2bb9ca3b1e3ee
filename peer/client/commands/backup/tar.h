/* libarchive, which is loaded only by the commands that use it. It brings an XML parser and 30 MiB
 * of Unicode tables, which the daemon and root's agent shall not carry. */
#ifndef PEER_COMMANDS_BACKUP_TAR_H
#define PEER_COMMANDS_BACKUP_TAR_H

#include <archive.h>
#include <archive_entry.h>
#include <stdbool.h>

/* clang-format off */
#define TAR_FUNCTIONS(X) \
    X(error_string) X(entry_new) X(entry_free) X(entry_set_pathname) X(entry_set_mode) \
    X(entry_set_size) X(entry_set_mtime) X(entry_sparse_add_entry) X(entry_pathname) \
    X(entry_size) X(write_new) X(write_set_format_pax_restricted) X(write_set_bytes_per_block) \
    X(write_set_bytes_in_last_block) X(write_open) X(write_header) X(write_data) X(write_close) \
    X(write_free) X(read_new) X(read_support_format_tar) X(read_support_filter_gzip) \
    X(read_support_filter_xz) X(read_support_filter_zstd) X(read_open_fd) X(read_next_header) \
    X(read_data) X(read_data_block) X(read_free) X(read_support_filter_bzip2) \
    X(read_support_filter_lz4) X(read_support_filter_lzip) X(entry_filetype) \
    X(read_support_format_raw)
#define TAR_MEMBER(name) __typeof__(archive_##name) *name;
/* clang-format on */

/* tar.write_new() is archive_write_new(), and so on. */
extern struct tar_library {
    TAR_FUNCTIONS(TAR_MEMBER)
} tar;

/* False: the reason is printed. */
bool tar_load(void);

#endif
