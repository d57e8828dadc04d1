/*
 * Gives arrays and strings the instance variables that mruby has no room for, since profiles
 * subclass Array. The linker sends mruby's own calls here (--wrap), and the variables live in a
 * stand-in object. Such an array is never freed, so that no other gets its address.
 */
#include <mruby.h>
#include <mruby/hash.h>
#include <mruby/variable.h>

mrb_value real_iv_get(mrb_state *mrb, mrb_value self, mrb_sym name) __asm__("__real_mrb_iv_get");
mrb_value check_iv_get(mrb_state *mrb, mrb_value self, mrb_sym name) __asm__("__wrap_mrb_iv_get");
void real_iv_set(mrb_state *mrb, mrb_value self, mrb_sym name,
                 mrb_value value) __asm__("__real_mrb_iv_set");
void check_iv_set(mrb_state *mrb, mrb_value self, mrb_sym name,
                  mrb_value value) __asm__("__wrap_mrb_iv_set");

/* Returns the object that holds the variables of `self`. */
static mrb_value holder_of(mrb_state *mrb, mrb_value self)
{
    mrb_value holders, holder, address;
    mrb_sym global;

    if (!mrb_array_p(self) && !mrb_string_p(self))
        return self;
    global = mrb_intern_cstr(mrb, "$__variable_holders");
    if (mrb_nil_p(mrb_gv_get(mrb, global)))
        mrb_gv_set(mrb, global, mrb_hash_new(mrb));
    holders = mrb_gv_get(mrb, global);
    address = mrb_int_value(mrb, (mrb_int)(intptr_t)mrb_ptr(self));
    holder = mrb_hash_fetch(mrb, holders, address, mrb_nil_value());
    if (mrb_nil_p(holder)) {
        holder = mrb_obj_value(mrb_obj_alloc(mrb, MRB_TT_OBJECT, mrb->object_class));
        mrb_gc_register(mrb, self);
        mrb_hash_set(mrb, holders, address, holder);
    }
    return holder;
}

__attribute__((used)) mrb_value check_iv_get(mrb_state *mrb, mrb_value self, mrb_sym name)
{
    return real_iv_get(mrb, holder_of(mrb, self), name);
}

__attribute__((used)) void check_iv_set(mrb_state *mrb, mrb_value self, mrb_sym name,
                                        mrb_value value)
{
    real_iv_set(mrb, holder_of(mrb, self), name, value);
}
