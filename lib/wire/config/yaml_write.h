/*
 * yaml_write: one YAML document in block style, written with libyaml and laid out as Go's yaml.v2
 * does it. The caller chooses the order of keys and which strings need quotes.
 *
 * After the first failure all further calls do nothing, and yaml_writer_finish reports it.
 */
#ifndef WIRE_YAML_WRITE_H
#define WIRE_YAML_WRITE_H

#include "base/buf.h"
#include "wire/config/yaml.h"

#define YAML_WIDTH_DEFAULT   80
#define YAML_WIDTH_UNLIMITED (-1)

struct yaml_writer;

/* Begins a document that is appended to out. Long scalars are folded after width columns. Never
 * returns NULL. */
struct yaml_writer *yaml_writer_new(struct buf *out, int width);
/* Ends the document with a line end and frees the writer. Returns 0, or -ENOBUFS if out is full, a
 * scalar is not UTF-8 or the calls did not make one whole value. */
int yaml_writer_finish(struct yaml_writer *w);
/* Returns whether a call has failed, so that a caller can stop early. */
bool yaml_writer_failed(const struct yaml_writer *w);

/* Writes a key or a value. Where the style cannot hold the text, quotes are used instead. */
void yaml_write_scalar(struct yaml_writer *w, struct slice text, enum yaml_style style);
/* These enclose the items of a YAML_SEQUENCE, or the alternating keys and values of a YAML_MAPPING.
 * An empty collection is written as [] or {}. */
void yaml_write_begin(struct yaml_writer *w, enum yaml_kind kind);
void yaml_write_end(struct yaml_writer *w, enum yaml_kind kind);

#endif
