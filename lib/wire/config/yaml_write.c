#include "wire/config/yaml_write.h"

#include <yaml.h>

struct yaml_writer {
    yaml_emitter_t emitter;
    bool failed;
};

static int append(void *out, unsigned char *bytes, size_t n)
{
    return buf_append(out, bytes, n) == 0;
}

/* Emits and frees the event. initialized is what libyaml returned when it made the event. */
static void emit(struct yaml_writer *w, yaml_event_t *event, int initialized)
{
    if (initialized && w->failed)
        yaml_event_delete(event);
    else if (!initialized || !yaml_emitter_emit(&w->emitter, event))
        w->failed = true;
}

struct yaml_writer *yaml_writer_new(struct buf *out, int width)
{
    struct yaml_writer *w = xcalloc(1, sizeof *w);
    yaml_event_t event;

    w->failed = !yaml_emitter_initialize(&w->emitter);
    yaml_emitter_set_output(&w->emitter, append, out);
    yaml_emitter_set_width(&w->emitter, width);
    yaml_emitter_set_unicode(&w->emitter, 1);
    emit(w, &event, yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING));
    emit(w, &event, yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1));
    return w;
}

int yaml_writer_finish(struct yaml_writer *w)
{
    yaml_event_t event;

    emit(w, &event, yaml_document_end_event_initialize(&event, 1));
    emit(w, &event, yaml_stream_end_event_initialize(&event));
    const bool failed = w->failed;
    yaml_emitter_delete(&w->emitter);
    free(w);
    return failed ? -ENOBUFS : 0;
}

bool yaml_writer_failed(const struct yaml_writer *w)
{
    return w->failed;
}

void yaml_write_scalar(struct yaml_writer *w, struct slice text, enum yaml_style style)
{
    static const yaml_scalar_style_t styles[] = {
        [YAML_PLAIN] = YAML_PLAIN_SCALAR_STYLE,
        [YAML_SINGLE_QUOTED] = YAML_SINGLE_QUOTED_SCALAR_STYLE,
        [YAML_DOUBLE_QUOTED] = YAML_DOUBLE_QUOTED_SCALAR_STYLE,
        [YAML_LITERAL] = YAML_LITERAL_SCALAR_STYLE,
        [YAML_FOLDED] = YAML_FOLDED_SCALAR_STYLE,
    };
    const uint8_t *bytes = text.n ? text.p : (const uint8_t *)"";
    yaml_event_t event;

    assert(style < ARRAY_LEN(styles));
    emit(w, &event,
         text.n <= INT32_MAX && yaml_scalar_event_initialize(&event, NULL, NULL, bytes, (int)text.n,
                                                             1, 1, styles[style]));
}

void yaml_write_begin(struct yaml_writer *w, enum yaml_kind kind)
{
    yaml_event_t event;

    assert(kind != YAML_SCALAR);
    emit(w, &event,
         kind == YAML_MAPPING
             ? yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE)
             : yaml_sequence_start_event_initialize(&event, NULL, NULL, 1,
                                                    YAML_BLOCK_SEQUENCE_STYLE));
}

void yaml_write_end(struct yaml_writer *w, enum yaml_kind kind)
{
    yaml_event_t event;

    assert(kind != YAML_SCALAR);
    emit(w, &event,
         kind == YAML_MAPPING ? yaml_mapping_end_event_initialize(&event)
                              : yaml_sequence_end_event_initialize(&event));
}
