#include "vault/engine/db_driver.h"

/* MySQL's names have up to 32 characters, and had up to 16 before 5.7. */
const struct db_plugin db_plugins[] = {
    {"postgresql-database-plugin", &pg_driver, {8, 8, DB_NAME_MAX}},
    {"mysql-database-plugin", &mysql_driver, {10, 10, 32}},
    {"mysql-aurora-database-plugin", &mysql_driver, {0, 4, 16}},
    {"mysql-rds-database-plugin", &mysql_driver, {0, 4, 16}},
    {"mysql-legacy-database-plugin", &mysql_driver, {0, 4, 16}},
    {NULL},
};

const struct db_plugin *db_plugin_find(struct slice name)
{
    for (const struct db_plugin *p = db_plugins; p->name; p++)
        if (slice_eq_str(name, p->name))
            return p;
    return NULL;
}
