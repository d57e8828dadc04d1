#include "crypto/shamir.h"

#include "base/util.h"

#define SHARES_MAX 255

/* Both in GF(2^8) modulo x^8 + x^4 + x^3 + x + 1, without branches or tables that depend on the
 * operands: the time tells nothing of the secret. */
static uint8_t gf_mul(uint8_t a, uint8_t b)
{
    uint8_t product = 0;

    for (int bit = 0; bit < 8; bit++) {
        product ^= a & (uint8_t)-(b & 1);
        a = (uint8_t)((a << 1) ^ (0x1b & -(a >> 7)));
        b >>= 1;
    }
    return product;
}

/* a^254, which is 1/a; 0 for 0. */
static uint8_t gf_inverse(uint8_t a)
{
    uint8_t square = a, result = 1;

    for (int i = 1; i < 8; i++) {
        square = gf_mul(square, square);
        result = gf_mul(result, square);
    }
    return result;
}

/* n different numbers of 1..255 in random order (the first steps of a shuffle). A byte taken modulo
 * the rest is not quite even, which is of no matter: x is not secret, only different. */
static void pick_x(void (*random)(void *p, size_t n), unsigned n, uint8_t *x)
{
    uint8_t all[SHARES_MAX], dice[SHARES_MAX];

    random(dice, n);
    for (unsigned i = 0; i < SHARES_MAX; i++)
        all[i] = (uint8_t)(i + 1);
    for (unsigned i = 0; i < n; i++) {
        unsigned j = i + dice[i] % (SHARES_MAX - i);

        x[i] = all[j];
        all[j] = all[i];
    }
}

/* Horner's rule; c[0] is the secret, degree n - 1. */
static uint8_t polynomial_at(const uint8_t *c, unsigned n, uint8_t x)
{
    uint8_t y = 0;

    for (unsigned i = n; i-- > 0;)
        y = gf_mul(y, x) ^ c[i];
    return y;
}

int shamir_split(struct slice secret, unsigned parts, unsigned threshold,
                 void (*random)(void *p, size_t n), uint8_t *const *shares)
{
    uint8_t x[SHARES_MAX], c[SHARES_MAX];

    if (secret.n == 0 || parts < 2 || parts > SHARES_MAX || threshold < 2 || threshold > parts)
        return -EINVAL;
    pick_x(random, parts, x);
    for (size_t i = 0; i < secret.n; i++) {
        c[0] = secret.p[i];
        random(c + 1, threshold - 1);
        for (unsigned k = 0; k < parts; k++)
            shares[k][i] = polynomial_at(c, threshold, x[k]);
    }
    for (unsigned k = 0; k < parts; k++)
        shares[k][secret.n] = x[k];
    explicit_bzero(c, sizeof(c));
    return 0;
}

static int check_shares(const struct slice *shares, unsigned n)
{
    bool seen[256] = {true}; /* x = 0 would be the secret itself */

    if (n < 2 || n > SHARES_MAX || shares[0].n < 2)
        return -EINVAL;
    for (unsigned i = 0; i < n; i++) {
        if (shares[i].n != shares[0].n)
            return -EINVAL;
        uint8_t x = shares[i].p[shares[i].n - 1];
        if (seen[x])
            return -EINVAL;
        seen[x] = true;
    }
    return 0;
}

/* Lagrange's basis polynomial of share k at 0: the product of x_j / (x_j - x_k). */
static uint8_t weight(const struct slice *shares, unsigned n, unsigned k)
{
    size_t last = shares[0].n - 1;
    uint8_t w = 1;

    for (unsigned j = 0; j < n; j++) {
        uint8_t x_j = shares[j].p[last];

        if (j != k)
            w = gf_mul(w, gf_mul(x_j, gf_inverse(x_j ^ shares[k].p[last])));
    }
    return w;
}

int shamir_combine(const struct slice *shares, unsigned n, uint8_t *out)
{
    int r = check_shares(shares, n);

    if (r < 0)
        return r;
    size_t secret_n = shares[0].n - 1;

    memset(out, 0, secret_n);
    for (unsigned k = 0; k < n; k++) {
        uint8_t w = weight(shares, n, k);

        for (size_t i = 0; i < secret_n; i++)
            out[i] ^= gf_mul(w, shares[k].p[i]);
    }
    return 0;
}
