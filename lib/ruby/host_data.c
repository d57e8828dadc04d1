/* JSON and YAML for Ruby, on the parsers of lib/wire. */
#include <math.h>

#include "ruby/host.h"
#include "wire/config/yaml.h"

static struct slice without_bom(struct slice text)
{
    return slice_starts(text, SLICE_LIT("\xef\xbb\xbf")) ? slice_skip(text, 3) : text;
}

/* An integer beyond 64 bits becomes a Float, as not every mruby has larger ones. mruby's reading
 * of a fraction can differ from strtod's in the last bit, and the value has to equal a literal. */
static mrb_value number_to_ruby(mrb_state *mrb, const struct json *v)
{
    mrb_value text = host_string(mrb, v->text);
    const char *digits = mrb_string_cstr(mrb, text);
    int64_t whole;

    if (!strpbrk(digits, ".eE") && json_to_i64(v, &whole) == 0)
        return mrb_int_value(mrb, whole);
    return mrb_float_value(mrb, mrb_str_to_dbl(mrb, text, false));
}

mrb_value host_json_to_ruby(mrb_state *mrb, const struct json *v)
{
    mrb_value result;
    int mark;

    if (v->kind == JSON_NULL)
        return mrb_nil_value();
    if (v->kind == JSON_BOOL)
        return mrb_bool_value(v->truth);
    if (v->kind == JSON_NUM)
        return number_to_ruby(mrb, v);
    if (v->kind != JSON_ARR && v->kind != JSON_OBJ)
        return host_string(mrb, v->text);
    result = v->kind == JSON_ARR ? mrb_ary_new(mrb) : mrb_hash_new(mrb);
    mark = mrb_gc_arena_save(mrb);
    json_each (item, v) {
        mrb_value value = host_json_to_ruby(mrb, item);

        if (v->kind == JSON_ARR)
            mrb_ary_push(mrb, result, value);
        else
            mrb_hash_set(mrb, result, mrb_obj_freeze(mrb, host_string(mrb, item->key)), value);
        mrb_gc_arena_restore(mrb, mark);
    }
    return result;
}

static mrb_value ruby_json_parse(mrb_state *mrb, mrb_value self)
{
    struct err e = {0};
    struct json *tree;
    mrb_value text;

    mrb_get_args(mrb, "S", &text);
    if (json_parse(host_scratch(mrb), without_bom(host_slice(text)), &tree, &e) < 0)
        host_raise(mrb, "JSON", "ParserError", e.msg);
    return host_json_to_ruby(mrb, tree);
}

static void append_string(mrb_state *mrb, mrb_value out, mrb_value value)
{
    struct slice rest = host_slice(mrb_obj_as_string(mrb, value));
    char chunk[512];

    chunk[0] = '"';
    for (size_t n = 1; n || rest.n; n = 0) {
        n += json_escape(&rest, 0, chunk + n, sizeof chunk - 2);
        chunk[n] = '"';
        mrb_str_cat(mrb, out, chunk, rest.n ? n : n + 1);
    }
}

static void append_value(mrb_state *mrb, mrb_value out, mrb_value value, unsigned depth)
{
    bool is_hash = mrb_hash_p(value);
    mrb_value keys, items;
    int mark;

    if (mrb_nil_p(value)) {
        mrb_str_cat_lit(mrb, out, "null");
        return;
    }
    if (mrb_true_p(value) || mrb_false_p(value) || mrb_integer_p(value) ||
        (mrb_float_p(value) && isfinite(mrb_float(value)))) {
        mrb_str_cat_str(mrb, out, mrb_obj_as_string(mrb, value));
        return;
    }
    if (!is_hash && !mrb_array_p(value)) {
        append_string(mrb, out, value);
        return;
    }
    if (depth >= JSON_DEPTH_MAX)
        host_raise(mrb, "JSON", "GeneratorError", "the value is nested too deeply");
    keys = is_hash ? mrb_hash_keys(mrb, value) : value;
    items = is_hash ? mrb_hash_values(mrb, value) : value;
    mark = mrb_gc_arena_save(mrb);
    mrb_str_cat_cstr(mrb, out, is_hash ? "{" : "[");
    for (mrb_int i = 0; i < RARRAY_LEN(items); i++) {
        if (i)
            mrb_str_cat_lit(mrb, out, ",");
        if (is_hash) {
            append_string(mrb, out, mrb_ary_entry(keys, i));
            mrb_str_cat_lit(mrb, out, ":");
        }
        append_value(mrb, out, mrb_ary_entry(items, i), depth + 1);
        mrb_gc_arena_restore(mrb, mark);
    }
    mrb_str_cat_cstr(mrb, out, is_hash ? "}" : "]");
}

/* What JSON has no type for is written as the string that its to_s returns. */
static mrb_value ruby_json_generate(mrb_state *mrb, mrb_value self)
{
    mrb_value value = mrb_get_arg1(mrb), out = mrb_str_new_capa(mrb, 128);

    append_value(mrb, out, value, 0);
    return out;
}

/* YAML.__scalar gives a scalar its type. A Hash keeps the lines of its keys in @lines. */
static mrb_value yaml_to_ruby(mrb_state *mrb, mrb_value yaml, const struct yaml_node *node)
{
    mrb_value result, lines = mrb_nil_value();
    int mark;

    if (node->kind == YAML_SCALAR) {
        result = host_string(mrb, node->text);
        if (node->tag ? !strcmp(node->tag, "tag:yaml.org,2002:str") : node->style != YAML_PLAIN)
            return result;
        return mrb_funcall_argv(mrb, yaml, HOST_SYMBOL(mrb, "__scalar"), 1, &result);
    }
    result = node->kind == YAML_SEQUENCE ? mrb_ary_new(mrb) : mrb_hash_new(mrb);
    if (node->kind == YAML_MAPPING) {
        lines = mrb_hash_new(mrb);
        mrb_iv_set(mrb, result, HOST_SYMBOL(mrb, "@lines"), lines);
    }
    mark = mrb_gc_arena_save(mrb);
    for (const struct yaml_node *item = node->first; item; item = item->next) {
        mrb_value value = yaml_to_ruby(mrb, yaml, item);

        if (node->kind == YAML_SEQUENCE) {
            mrb_ary_push(mrb, result, value);
        } else {
            mrb_value key = yaml_to_ruby(mrb, yaml, item->key);

            mrb_hash_set(mrb, result, key, value);
            mrb_hash_set(mrb, lines, key, mrb_int_value(mrb, item->key->line));
        }
        mrb_gc_arena_restore(mrb, mark);
    }
    return result;
}

/* Returns an array of all documents. */
static mrb_value ruby_yaml_load_stream(mrb_state *mrb, mrb_value self)
{
    const struct yaml_document *document;
    mrb_value text, documents;
    struct err e = {0};

    mrb_get_args(mrb, "S", &text);
    if (yaml_parse_all(host_scratch(mrb), host_slice(text), &document, &e) < 0)
        host_raise(mrb, "YAML", "SyntaxError", e.msg);
    documents = mrb_ary_new(mrb);
    for (; document; document = document->next)
        mrb_ary_push(mrb, documents, yaml_to_ruby(mrb, self, document->root));
    return documents;
}

void host_data_define(mrb_state *mrb)
{
    struct RClass *json = mrb_define_module(mrb, "JSON"), *yaml = mrb_define_module(mrb, "YAML");

    mrb_define_class_method(mrb, json, "__parse", ruby_json_parse, MRB_ARGS_REQ(1));
    mrb_define_class_method(mrb, json, "generate", ruby_json_generate, MRB_ARGS_REQ(1));
    mrb_define_class_method(mrb, yaml, "load_stream", ruby_yaml_load_stream, MRB_ARGS_REQ(1));
}
