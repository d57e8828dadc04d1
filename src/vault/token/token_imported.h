/*
 * token_imported: tokens that HashiCorp Vault or OpenBao issued before an import, in the two forms
 * that this server never issues: the long form of a service token, and their batch tokens. Only
 * token_lookup asks here. A server that was not filled by an import accepts neither form.
 * docs/formats/vault-tokens.md.
 */
#ifndef VAULT_TOKEN_TOKEN_IMPORTED_H
#define VAULT_TOKEN_TOKEN_IMPORTED_H

#include "vault/token/token.h"

/* The id inside the long form of a service token, in the arena. Any other text is its own id.
 * Returns 0, or -ENOENT for a long form that the source did not sign. */
int token_imported_id(struct request *rq, struct slice text, struct slice *ret);

/* Opens a batch token of the source, which may have ended since. Fills all but id_hash. Returns 0,
 * or -ENOENT if the text is no such token or if it has a restriction that we cannot express. */
int token_imported_batch(struct request *rq, struct slice text, struct token *ret);

/* Deletes the keys of batch tokens once no token that they open can be alive. */
int token_imported_tick(struct request *rq);

/* The parsers, which are pure. Both return 0 or ERR_MALFORMED, with their results in the arena. */

struct token_long_form {
    struct slice id;
    struct slice content, mac; /* The mac is of the content, which holds the id. */
};
int token_long_form_decode(struct arena *a, struct slice text, struct token_long_form *ret);
/* Of the plaintext of a batch token. The parent in *ret is an id, and not yet its hash. */
int token_imported_batch_decode(struct arena *a, struct slice plain, struct token *ret);

#endif
