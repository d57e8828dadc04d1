#include "kube/selector.h"

static bool expression_matches(const struct json *expression, const struct json *labels)
{
    const struct json *label = json_get_slice(labels, json_get_str(expression, "key"));
    const struct slice operation = json_get_str(expression, "operator");
    bool is_in = false;

    json_each (value, json_get(expression, "values"))
        is_in |= label && json_equal(value, label);
    return slice_eq_str(operation, is_in ? "In" : "NotIn") ||
           slice_eq_str(operation, label ? "Exists" : "DoesNotExist");
}

bool kube_selector_matches(const struct json *selector, const struct json *labels)
{
    bool matches = selector && selector->kind == JSON_OBJ;

    json_each (wanted, json_get(selector, "matchLabels"))
        matches &= json_equal(wanted, json_get_slice(labels, wanted->key));
    json_each (expression, json_get(selector, "matchExpressions"))
        matches &= expression_matches(expression, labels);
    return matches;
}
