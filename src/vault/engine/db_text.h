/*
 * db_text: names, passwords, and statements with {{placeholders}}. Pure but for the randomness it
 * is given.
 */
#ifndef VAULT_ENGINE_DB_TEXT_H
#define VAULT_ENGINE_DB_TEXT_H

#include "base/arena.h"

#define DB_NAME_MAX 63 /* PostgreSQL's NAMEDATALEN - 1 */

struct db_fill {
    struct slice name;       /* {{name}}, {{username}} */
    struct slice password;   /* {{password}} */
    struct slice expiration; /* {{expiration}} */
    bool mysql;              /* Its dialect: backticks are quotes, and dollar signs are not. */
};

/* How many bytes a user's name and its parts have at most. A part of 0 bytes is left out. */
struct db_name_form {
    size_t display_max, role_max, name_max;
};

/* The text with its placeholders replaced, blanks within the braces allowed; unknown ones stay.
 * Empty when it grows past a MiB or the arena is used up: nothing to be run then. */
struct slice db_fill_text(struct arena *a, struct slice text, const struct db_fill *f);
/* The same in a statement: quotes in a value are doubled within such quotes. Empty also where a
 * value would go on as SQL: one with quotes that does not stand alone between two, or outside of
 * quotes one that is not a single word. */
struct slice db_fill_sql(struct arena *a, struct slice text, const struct db_fill *f);
/* "v-token-role-RANDOM-1690000000", cut as the form says, and with nothing in it that SQL would
 * notice. random: 20 letters and digits. */
struct slice db_user_name(struct arena *a, const struct db_name_form *form, struct slice display,
                          struct slice role, struct slice random, uint64_t now_s);
/* The connection text with user and password put in; percent-encoded in a URL, quoted in
 * "key=value" texts. raw: put in as they are. */
struct slice db_conninfo(struct arena *a, struct slice url, struct slice user,
                         struct slice password, bool raw);
/* The text with its passwords replaced by *****, to be shown: "://user:HERE@", "password=HERE"
 * (sslpassword too), in URLs' queries as well. {{placeholders}} stay. */
struct slice db_mask_url(struct arena *a, struct slice url);
/* Whether an error quotes a piece of the URL's password: a '/' in it is where libpq sees a port and
 * a database begin, and it names them, in quotes or as a number. */
bool db_quotes_password(struct slice url, struct slice said);
/* "2006-01-02 15:04:05+0000". */
struct slice db_time(struct arena *a, uint64_t ns);

#endif
