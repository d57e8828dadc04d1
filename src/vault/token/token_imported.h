/*
 * token_imported: tokens that HashiCorp Vault or OpenBao issued before an import, in the two forms
 * that this server never issues: the long form of a service token, and their batch tokens. Only
 * token_lookup reads tokens here. docs/formats/vault-tokens.md.
 */
#ifndef VAULT_TOKEN_TOKEN_IMPORTED_H
#define VAULT_TOKEN_TOKEN_IMPORTED_H

#include "vault/token/token.h"

#define TOKEN_BATCH_KEYS_PATH "sys/token/imported/batch-keys"

/* The id inside the long form of a service token, in the arena. Any other text is its own id. The
 * form's signature is not checked, as in Vault, because the id alone is the secret. Pure. */
struct slice token_imported_id(struct arena *a, struct slice text);

/* Opens a batch token of the source, which may have ended since. Fills all but id_hash. Returns 0,
 * or -ENOENT if the text is no such token or if it has a restriction that we cannot express. */
int token_imported_batch(struct request *rq, struct slice text, struct token *ret);

/* Deletes the keys of batch tokens once no token that they open can be alive. */
int token_imported_tick(struct request *rq);

/* Decodes the plaintext of a batch token into the arena. The parent in *ret is an id, and not yet
 * its hash. Returns 0 or ERR_MALFORMED. Pure. */
int token_imported_batch_decode(struct arena *a, struct slice plain, struct token *ret);

#endif
