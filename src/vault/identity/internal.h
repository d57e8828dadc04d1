/*
 * internal: entities, groups and their aliases as records in the store, and the indexes that find
 * them. Private to src/vault/identity.
 *
 * Below identity/ in the store: entity/ID, group/ID: the records, JSON. entity-name/HASH,
 * group-name/HASH: the id; names without regard to case, as upstream. alias/HASH, group-alias/HASH:
 * the ids {"id", "alias_id"} by mount accessor and alias name. alias-id/ID, group-alias-id/ID: the
 * id of the owner. alias-any-case/HASH, group-alias-any-case/HASH: as alias/HASH, by the name in
 * lower case, for imported aliases that have "any_case". merged/ID: the id of the entity that took
 * this one over. HASH is the SHA-256 of what it stands for, so that any name makes a key.
 *
 * An entity lists the groups it is directly in (group_ids), a group its members and its parents:
 * both ends of every tie are kept, because every request climbs and no request descends.
 */
#ifndef VAULT_IDENTITY_INTERNAL_H
#define VAULT_IDENTITY_INTERNAL_H

#include "vault/core/mount.h"
#include "vault/identity/identity.h"

#define IDENTITY_MERGES_MAX                                                                        \
    16 /* entities merged one after the other that an old id is followed over */

enum owner { ENTITY, GROUP };

/* Records. 0, -ENOENT, or what the store says. An id no key can hold is unknown. Of a large one
 * also as place_long. */
int record_load(struct request *rq, enum owner kind, struct slice id, struct json **ret);
int record_by_name(struct request *rq, enum owner kind, struct slice name, struct json **ret);
int record_by_alias(struct request *rq, enum owner kind, struct slice accessor, struct slice name,
                    struct json **ret);
int record_by_alias_id(struct request *rq, enum owner kind, struct slice alias_id,
                       struct json **ret);
int record_exists(struct request *rq, enum owner kind, struct slice id);
/* Writes it with last_update_time. Indexes are separate: the names and aliases below. */
int record_save(struct request *rq, enum owner kind, struct json *record);
/* Writes it as it is, with the index of its name. */
int record_restore(struct request *rq, enum owner kind, const struct json *record);
int record_delete(struct request *rq, enum owner kind, struct slice id);
/* A new one with id, times and a name nobody has. */
int record_new(struct request *rq, enum owner kind, struct json **ret);
/* Gives it the name, taking it off the one it had: the index only. */
int record_rename(struct request *rq, enum owner kind, struct json *record, struct slice name);
int name_forget(struct request *rq, enum owner kind, struct slice name);

/* Aliases: an entity has an array of them, a group one at most. */
struct json *alias_new(struct request *rq, struct slice owner_id, struct slice accessor,
                       struct slice name);
int alias_index(struct request *rq, enum owner kind, const struct json *alias);
int alias_forget(struct request *rq, enum owner kind, const struct json *alias);
/* Takes it off an entity's list; it may then be put into another. */
void alias_unlink(struct json *entity, struct json *alias);
struct json *alias_by_id(const struct json *record, struct slice id);
struct json *alias_by_accessor(const struct json *record, struct slice accessor);

/* The id of the entity or group that has the alias, from memo. 0, -ENOENT, or what the store says.
 */
int alias_owner(struct request *rq, enum owner kind, struct slice accessor, struct slice name,
                struct slice *ret_id);

/* Lists of strings in records. */
bool list_has(const struct json *list, struct slice s);
struct json *list_of(struct request *rq, struct json *record,
                     const char *name); /* made if need be */
void list_add(struct request *rq, struct json *record, const char *name, struct slice s);
bool list_remove(struct json *record, const char *name, struct slice s);
/* Takes member out of (or into) what record lists under name and saves it; a record that is not
 * there is left alone. */
int tie(struct request *rq, enum owner kind, struct slice id, const char *name,
        struct slice member);
int untie(struct request *rq, enum owner kind, struct slice id, const char *name,
          struct slice member);

/* What handlers share. */
/* record's member under the same name in to, null when it has none. */
void copy_member(struct request *rq, struct json *to, const struct json *record, const char *name);
/* The alias as answers show it, with the mount's path and type. */
struct json *alias_view(struct request *rq, const struct json *alias);
int entity_answer(struct request *rq, const struct json *entity);
int group_answer(struct request *rq, const struct json *group);
/* Whether the route names its object. Policies have judged that name, so an id in the body must not
 * choose another object. */
static inline bool name_is_in_path(const struct request *rq)
{
    return rq->ncaptures && slice_eq_str(rq->capture_names[0], "name");
}
/* "policies" and "metadata" into the record, as far as they were sent. */
int take_common(struct request *rq, struct json *record);
/* The ids of all aliases, with what they are. */
int list_aliases(struct request *rq, enum owner kind);
/* {"keys", "key_info"} of all, by id or by name. */
int list_records(struct request *rq, enum owner kind, bool by_name);
/* Whether there is an auth method with that accessor; the caller's answer if not. */
int check_accessor(struct request *rq, struct slice accessor);
/* Every record in id order, decoded. */
int record_each(struct request *rq, enum owner kind,
                int (*fn)(struct request *rq, void *ctx, struct json *record), void *ctx);

/* The ids of the groups an entity is in: its own and, after the first *ret_direct, those above. */
int groups_of(struct request *rq, struct slice entity_id, const struct json ***ret, size_t *ret_n,
              size_t *ret_direct);
/* The entity that stands for an id, itself or what it was merged into, from memo. */
int entity_peek(struct request *rq, struct slice id, const struct json **ret);
/* A group without its members, from memo. 0, -ENOENT, or what the store says. */
int group_peek(struct request *rq, struct slice id, const struct json **ret);
/* Takes the entity away with its aliases and out of its groups. */
int entity_remove(struct request *rq, const struct json *entity);
/* From now on the id stands for another. */
int entity_forward(struct request *rq, struct slice from, struct slice to);

extern const struct route entity_routes[], alias_routes[], group_routes[], group_alias_routes[],
    lookup_routes[], merge_routes[];

#endif
