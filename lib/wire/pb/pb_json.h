/*
 * pb_json: protobuf's JSON mapping, by the descriptors of protobuf-c. Pure.
 *
 * Both directions go between JSON and the encoded message, without a decoded one in between.
 *
 *   names            written as in the .proto file; read so or in lowerCamelCase
 *   64-bit numbers   written as strings; any number is read with or without quotes
 *   enums            written by name; read by name or number
 *   bytes            base64; read in either alphabet, with or without padding and line breaks
 *   zero values      not written, except as the chosen member of a oneof
 *   unknown fields   skipped; null is the same as absent
 *
 * Types that etcd's messages do not have (floats, fixed and zigzag numbers) are refused.
 */
#ifndef WIRE_PB_JSON_H
#define WIRE_PB_JSON_H

#include "wire/json/json.h"
#include "wire/pb/pb.h"

enum pb_json_bytes {
    PB_JSON_BASE64,
    /* Ours: bytes are strings as they are. Those that are not UTF-8 are written as
     * {"base64": "..."} in the string's place, and any may be given so. */
    PB_JSON_TEXT,
};

/* Appends the encoding of the message that the object describes. Nesting is bounded by the tree's.
 * 0; ERR_MALFORMED, and e names the field but never quotes its value; -ENOBUFS. After a failure out
 * holds a part. */
int pb_json_read(const ProtobufCMessageDescriptor *d, const struct json *object,
                 enum pb_json_bytes bytes, struct buf *out, struct err *e);

/* Writes one message as JSON in steps, so that a large one takes neither the memory of its text
 * nor much time at once. It is for what an encoder made: a field that comes in several places of a
 * message is written several times. */
struct pb_json_writer {
    enum pb_json_bytes bytes;
    size_t at; /* bytes of the message that are done */
    size_t depth;
    const ProtobufCMessageDescriptor *root; /* NULL once begun */
    struct pb_json_level {
        const ProtobufCMessageDescriptor *d;
        const ProtobufCFieldDescriptor *last; /* written; if repeated, its array is open */
        size_t end;
    } levels[PB_DEPTH_MAX];
};

void pb_json_writer_init(struct pb_json_writer *w, const ProtobufCMessageDescriptor *d,
                         enum pb_json_bytes bytes);
/* Appends until out holds `until` bytes or more; a single value is never cut. msg is the same bytes
 * in each step, though they may have moved. 0: done; 1: call again; ERR_MALFORMED, also for nesting
 * beyond PB_DEPTH_MAX; -ENOBUFS. */
int pb_json_write(struct pb_json_writer *w, struct slice msg, struct buf *out, size_t until);

#endif
