/*
 * package_db: parses the records of the package managers. Pure.
 *
 * Each function moves *rest past the next package, and returns false if there is none. The results
 * point into the text.
 */
#ifndef RUNNER_PACKAGE_DB_H
#define RUNNER_PACKAGE_DB_H

#include "base/slice.h"

struct package {
    struct slice name, version, arch;
    bool installed, held;
    bool partial; /* dpkg has unpacked files of it, but has not configured it. */
};

/* Reads dpkg's status file. A record without a Status, as distroless images have, is installed. */
bool package_next_dpkg(struct slice *rest, struct package *ret);
/* Reads apk's file `installed`. */
bool package_next_apk(struct slice *rest, struct package *ret);
/* Reads what rpm prints in this format. */
#define PACKAGE_RPM_FORMAT "%{NAME} %{VERSION}-%{RELEASE} %{ARCH}\\n"
bool package_next_rpm(struct slice *rest, struct package *ret);

#endif
