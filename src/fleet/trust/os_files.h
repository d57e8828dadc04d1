/*
 * os_files: what the initrd of a release of `stead update` leaves for the running system.
 */
#ifndef FLEET_OS_FILES_H
#define FLEET_OS_FILES_H

#define OS_RUN_DIR "/run/stead-os"
/* The next two files exist only with an encrypted data partition. Each is one line. */
#define OS_VOLUME_FILE       OS_RUN_DIR "/volume" /* The value of TPM_PCR_VOLUME in hexadecimal. */
#define OS_RECOVERY_KEY_FILE OS_RUN_DIR "/recovery-key"
/* This file is optional, and has a warning about the data partition in one sentence. */
#define OS_DISK_WARNING_FILE OS_RUN_DIR "/disk-warning"
/* The update service keeps a warning about the next boot in this file. */
#define OS_BOOT_WARNING_FILE OS_RUN_DIR "/boot-warning"
/* The two layers of the overlay at /etc. */
#define OS_RELEASE_ETC OS_RUN_DIR "/release-etc"
#define OS_UPPER_ETC   "/var/lib/stead-os/etc"

#endif
