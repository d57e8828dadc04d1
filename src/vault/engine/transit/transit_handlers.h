/*
 * transit_handlers: what the rows of transit's table (transit.c) call, by the file they stand in.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_HANDLERS_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_HANDLERS_H

#include "vault/core/request.h"

/* transit_manage.c */
int transit_keys_list(struct request *rq);
int transit_key_read(struct request *rq);
int transit_key_write(struct request *rq);
int transit_key_del(struct request *rq);
int transit_key_config(struct request *rq);
int transit_key_rotate(struct request *rq);
int transit_key_trim(struct request *rq);
int transit_key_exists(struct request *rq);
int transit_tick(struct request *rq);
int transit_config_keys_read(struct request *rq);
int transit_config_keys_write(struct request *rq);
int transit_cache_read(struct request *rq);
int transit_cache_write(struct request *rq);

/* transit_data.c */
int transit_encrypt_write(struct request *rq);
int transit_decrypt_write(struct request *rq);
int transit_rewrap_write(struct request *rq);
int transit_datakey_write(struct request *rq);

/* transit_attest.c */
int transit_sign_write(struct request *rq);
int transit_verify_write(struct request *rq);
int transit_hmac_write(struct request *rq);

/* transit_certificate.c */
int transit_csr_write(struct request *rq);
int transit_certificate_write(struct request *rq);

/* transit_export.c */
int transit_export_read(struct request *rq);
int transit_backup_read(struct request *rq);
int transit_restore_write(struct request *rq);

/* transit_import.c */
int transit_wrapping_read(struct request *rq);
int transit_import_write(struct request *rq);
int transit_import_version_write(struct request *rq);
int transit_byok_read(struct request *rq);

#endif
