/*
 * libarchive: loaded when it is first needed. It brings libxml2, ICU and libstdc++ along, which a
 * server would carry for nothing, and copy for each of its child processes.
 */
#ifndef RKT_PACK_LIBARCHIVE_H
#define RKT_PACK_LIBARCHIVE_H

#include <archive.h>
#include <archive_entry.h>

/* clang-format off */
#define LIBARCHIVE_FUNCTIONS(X) \
    X(entry_copy_gname) X(entry_copy_hardlink) X(entry_copy_pathname) X(entry_copy_stat) \
    X(entry_copy_symlink) X(entry_copy_uname) X(entry_filetype) X(entry_free) X(entry_gid) \
    X(entry_hardlink) X(entry_mtime) X(entry_mtime_nsec) X(entry_new) X(entry_pathname) \
    X(entry_perm) X(entry_rdevmajor) X(entry_rdevminor) X(entry_set_dev) X(entry_set_filetype) \
    X(entry_set_gid) X(entry_set_ino) X(entry_set_mtime) X(entry_set_nlink) X(entry_set_perm) \
    X(entry_set_size) X(entry_set_uid) X(entry_size) X(entry_sparse_clear) X(entry_symlink) \
    X(entry_uid) X(entry_unset_atime) X(entry_unset_birthtime) X(entry_unset_ctime) \
    X(entry_xattr_add_entry) X(entry_xattr_count) X(entry_xattr_next) X(entry_xattr_reset) \
    X(error_string) X(read_data) X(read_data_block) X(read_free) X(read_new) \
    X(read_next_header) X(read_open) X(read_open1) X(read_set_callback_data) \
    X(read_set_read_callback) X(read_support_filter_bzip2) X(read_support_filter_gzip) \
    X(read_support_filter_xz) X(read_support_filter_zstd) X(read_support_format_empty) \
    X(read_support_format_raw) X(read_support_format_tar) X(set_error) \
    X(write_add_filter_gzip) X(write_close) X(write_data) X(write_free) X(write_header) \
    X(write_new) X(write_open) X(write_set_bytes_in_last_block) X(write_set_filter_option) \
    X(write_set_format_pax_restricted) X(write_set_format_raw)
/* clang-format on */

struct libarchive {
#define X(name) __typeof__(archive_##name) *(name);
    LIBARCHIVE_FUNCTIONS(X)
#undef X
};

/* archive_read_new is libarchive()->read_new. It may be called from any thread. If the library is
 * missing, the program exits with the dynamic linker's message and status. */
const struct libarchive *libarchive(void);

#endif
