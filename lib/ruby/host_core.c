/* Replaces the methods of mruby's core classes that are wrong, or that are slow because mruby has
 * them only in Ruby. */
#include <float.h>
#include <math.h>

#include "ruby/host.h"

static mrb_value array_include(mrb_state *mrb, mrb_value self)
{
    mrb_value wanted = mrb_get_arg1(mrb);

    for (mrb_int i = 0; i < RARRAY_LEN(self); i++)
        if (mrb_equal(mrb, mrb_ary_entry(self, i), wanted))
            return mrb_true_value();
    return mrb_false_value();
}

/* Gives the shortest text that mruby reads as this value. Its floats lack the last two bits, so
 * that its own to_s writes 9.1 as 9.09999999999999.
 */
static mrb_value float_to_s(mrb_state *mrb, mrb_value self)
{
    const double value = mrb_float(self);
    char digits[32];

    if (!isfinite(value))
        return mrb_str_new_cstr(mrb, isnan(value) ? "NaN" : value < 0 ? "-Infinity" : "Infinity");
    for (int precision = fabs(value) < 1e14 ? 14 : 15; precision <= DBL_DECIMAL_DIG; precision++) {
        (void)snprintf(digits, sizeof digits, "%.*g", precision, value);
        const double read = mrb_str_to_dbl(mrb, mrb_str_new_cstr(mrb, digits), false);
        if (mrb_float(mrb_float_value(mrb, read)) == value)
            break;
    }
    const size_t mantissa = strcspn(digits, "e");
    const mrb_value text = mrb_str_new(mrb, digits, (mrb_int)mantissa);

    mrb_str_cat_cstr(mrb, text, strchr(digits, '.') ? "" : ".0");
    return mrb_str_cat_cstr(mrb, text, digits + mantissa);
}

/* mruby 3.1 compares two integers as floats, which cannot tell large neighbors apart. */
static mrb_value integer_compare(mrb_state *mrb, mrb_value self)
{
    const mrb_value other = mrb_get_arg1(mrb);

    if (!mrb_integer_p(self) || !mrb_integer_p(other))
        return mrb_funcall_argv(mrb, self, HOST_SYMBOL(mrb, "__compare"), 1, &other);
    return mrb_fixnum_value((mrb_integer(self) > mrb_integer(other)) -
                            (mrb_integer(self) < mrb_integer(other)));
}

/* Hash#__merged(other) is `merge` with one Hash and no block. */
static mrb_value hash_merged(mrb_state *mrb, mrb_value self)
{
    const mrb_value other = mrb_ensure_hash_type(mrb, mrb_get_arg1(mrb));
    const mrb_value merged = mrb_obj_dup(mrb, self);

    mrb_hash_merge(mrb, merged, other);
    return merged;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static struct slice without_leading_blanks(struct slice text)
{
    while (text.n && is_blank(text.p[0]))
        text = slice_skip(text, 1);
    return text;
}

static mrb_value string_lstrip(mrb_state *mrb, mrb_value self)
{
    return host_string(mrb, without_leading_blanks(host_slice(self)));
}

static mrb_value string_strip(mrb_state *mrb, mrb_value self)
{
    struct slice text = without_leading_blanks(host_slice(self));

    while (text.n && (is_blank(text.p[text.n - 1]) || text.p[text.n - 1] == '\0'))
        text.n--;
    return host_string(mrb, text);
}

void host_core_define(mrb_state *mrb)
{
    mrb_define_method(mrb, mrb->array_class, "include?", array_include, MRB_ARGS_REQ(1));
    mrb_define_alias(mrb, mrb->integer_class, "__compare", "<=>");
    mrb_define_method(mrb, mrb->integer_class, "<=>", integer_compare, MRB_ARGS_REQ(1));
    mrb_define_method(mrb, mrb->float_class, "to_s", float_to_s, MRB_ARGS_NONE());
    mrb_define_method(mrb, mrb->float_class, "inspect", float_to_s, MRB_ARGS_NONE());
    mrb_define_method(mrb, mrb->hash_class, "__merged", hash_merged, MRB_ARGS_REQ(1));
    mrb_define_method(mrb, mrb->string_class, "lstrip", string_lstrip, MRB_ARGS_NONE());
    mrb_define_method(mrb, mrb->string_class, "strip", string_strip, MRB_ARGS_NONE());
}
