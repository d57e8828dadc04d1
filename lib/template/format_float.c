#include "template/format.h"

#include <float.h>

/* The shortest %e form that reads back. Any decimal of DBL_DIG digits survives the way through a
 * normal double, so a shorter one shows as zeros at the end of that many. */
static void shortest(double v, char *out)
{
    bool normal = v >= DBL_MIN || v <= -DBL_MIN;

    for (int digits = normal ? DBL_DIG : 1; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(out, FORMAT_FLOAT_MAX, "%.*e", digits - 1, v);
        if (!(strtod(out, NULL) < v) && !(strtod(out, NULL) > v))
            return;
    }
}

const char *format_float(double v, char out[FORMAT_FLOAT_MAX])
{
    char text[FORMAT_FLOAT_MAX], digits[DBL_DECIMAL_DIG + 1];
    int n = 0;

    if (v != v)
        return "NaN";
    if (v > DBL_MAX || v < -DBL_MAX)
        return v > 0 ? "+Inf" : "-Inf";
    shortest(v, text);
    const char *e = strchr(text, 'e');
    for (const char *p = text; p < e && n < DBL_DECIMAL_DIG; p++)
        if (*p >= '0' && *p <= '9')
            digits[n++] = *p;
    while (n > 1 && digits[n - 1] == '0')
        n--;
    digits[n] = 0;
    int exponent = (int)strtol(e + 1, NULL, 10);
    const char *sign = text[0] == '-' ? "-" : "";
    if (v < 0 || v > 0 ? exponent < -4 || exponent >= 6 : false)
        snprintf(out, FORMAT_FLOAT_MAX, "%s%c%s%se%+03d", sign, digits[0], n > 1 ? "." : "",
                 digits + 1, exponent);
    else if (exponent < 0)
        snprintf(out, FORMAT_FLOAT_MAX, "%s0.%.*s%s", sign, -exponent - 1, "0000", digits);
    else
        snprintf(out, FORMAT_FLOAT_MAX, "%s%.*s%.*s%s%s", sign, MIN(n, exponent + 1), digits,
                 MAX(exponent + 1 - n, 0), "000000", n > exponent + 1 ? "." : "",
                 n > exponent + 1 ? digits + exponent + 1 : "");
    return out;
}
