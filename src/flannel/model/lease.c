#include "flannel/model/lease.h"

#include "base/base64.h"
#include "wire/json/go_member.h"

#define NO_IPV4      "0.0.0.0"
#define KEY_TEXT_LEN 44

static const char *const ip_names[FAMILIES] = {"PublicIP", "PublicIPv6"};
static const char *const data_names[FAMILIES] = {"BackendData", "BackendV6Data"};

const char *lease_name(const struct cidr subnet[static FAMILIES], char out[static LEASE_NAME_MAX])
{
    char ip[IP_TEXT];
    int n = snprintf(out, CIDR_TEXT, "%s-%u",
                     subnet[V4].ip.family ? ip_text(&subnet[V4].ip, ip) : NO_IPV4, subnet[V4].bits);

    if (subnet[V6].ip.family)
        snprintf(out + n, (size_t)(LEASE_NAME_MAX - n), "&%s-%u", ip_text(&subnet[V6].ip, ip),
                 subnet[V6].bits);
    return out;
}

static int parse_subnet(const char *text, enum family f, struct cidr *ret)
{
    if (cidr_parse(slice_str(text), ret) < 0 || ret->ip.family != family_af(f))
        return -EINVAL;
    ret->ip = cidr_first(ret);
    return 0;
}

int lease_parse_name(struct slice name, struct cidr ret[static FAMILIES])
{
    char text[LEASE_NAME_MAX] = "", *second = text;

    ret[V4] = ret[V6] = (struct cidr){0};
    if (name.n >= sizeof(text))
        return -EINVAL;
    for (size_t i = 0; i < name.n; i++)
        text[i] = (char)(name.p[i] == '-' ? '/' : name.p[i]);
    const char *first = strsep(&second, "&");
    if (second && parse_subnet(second, V6, &ret[V6]) < 0)
        return -EINVAL;
    if (!(second && strcmp(first, NO_IPV4 "/0") == 0) && parse_subnet(first, V4, &ret[V4]) < 0)
        return -EINVAL;
    return slice_eq_str(name, lease_name(ret, text)) ? 0 : -EINVAL;
}

int lease_parse_key(struct slice text, uint8_t ret[static LEASE_KEY_LEN])
{
    uint8_t bytes[KEY_TEXT_LEN];
    size_t n = 0;

    text = slice_trim(text, " \t\r\n");
    if (text.n != KEY_TEXT_LEN || base64_decode_any(text, bytes, &n) < 0 || n != LEASE_KEY_LEN)
        return -EINVAL;
    memcpy(ret, bytes, LEASE_KEY_LEN);
    explicit_bzero(bytes, sizeof(bytes));
    return 0;
}

static struct slice string_of(const struct json *v)
{
    return v && v->kind == JSON_STR ? v->text : SLICE_EMPTY;
}

static bool read_number(const struct json *obj, const char *name, uint64_t max, uint64_t *ret)
{
    const struct json *v = go_member(obj, name);

    return !v || (json_to_u64(v, ret) == 0 && *ret <= max);
}

static const char *parse_data(const struct json *v, struct lease_data *ret)
{
    const struct json *mac = go_member(v, "VtepMAC"), *key = go_member(v, "PublicKey");
    uint64_t n = 0;

    if (v && v->kind == JSON_STR) {
        *ret = (struct lease_data){.kind = DATA_TEXT, .text = v->text};
    } else if (mac) {
        if (mac_parse(string_of(mac), ret->mac) < 0 || !mac_is_unicast(ret->mac) ||
            !read_number(v, "VNI", UINT32_MAX, &n))
            return "its VtepMAC or VNI is invalid";
        ret->kind = DATA_VTEP;
        ret->vni = (uint32_t)n;
    } else if (key) {
        if (lease_parse_key(string_of(key), ret->public_key) < 0 ||
            !read_number(v, "Port", UINT16_MAX, &n))
            return "its PublicKey or Port is invalid";
        ret->kind = DATA_WIREGUARD;
        ret->port = (uint16_t)n;
    }
    return NULL;
}

const char *lease_parse_value(struct arena *a, struct slice text, struct lease *l)
{
    struct lease parsed = {.subnet = {l->subnet[V4], l->subnet[V6]}};
    struct json *obj;

    if (text.n > LEASE_VALUE_MAX)
        return "its value is too long";
    if (json_parse_object(a, text, &obj, NULL) < 0)
        return "its value is not a JSON object";
    parsed.type = string_of(go_member(obj, "BackendType"));
    for (enum family f = V4; f < FAMILIES; f++) {
        const struct json *v = go_member(obj, ip_names[f]);
        struct ip *ip = &parsed.public_ip[f];
        if (v && (ip_parse(string_of(v), ip) < 0 || ip->family != family_af(f)))
            return "its public address is invalid";
        if (ip_eq(ip, &(struct ip){.family = family_af(f)}))
            ip->family = 0;
        const char *problem = parse_data(go_member(obj, data_names[f]), &parsed.data[f]);
        if (problem)
            return problem;
    }
    if (!parsed.public_ip[V4].family && !parsed.public_ip[V6].family)
        return "it has no public address";
    *l = parsed;
    return NULL;
}

static void write_data(struct json_writer *w, const struct lease_data *d)
{
    char mac[MAC_TEXT];

    if (d->kind == DATA_TEXT) {
        json_write_str(w, d->text);
        return;
    }
    json_write_object(w);
    if (d->kind == DATA_VTEP) {
        json_write_key(w, SLICE_LIT("VNI"));
        json_write_u64(w, d->vni);
        json_write_key(w, SLICE_LIT("VtepMAC"));
        json_write_str(w, slice_str(mac_text(d->mac, mac)));
    } else {
        json_write_key(w, SLICE_LIT("PublicKey"));
        json_write_base64(w, slice_of(d->public_key, LEASE_KEY_LEN));
        json_write_key(w, SLICE_LIT("Port"));
        json_write_u64(w, d->port);
    }
    json_write_object_end(w);
}

int lease_format_value(const struct lease *l, struct buf *out)
{
    struct json_writer w;
    char ip[IP_TEXT];

    json_write_init(&w, out, JSON_HTML);
    json_write_object(&w);
    for (enum family f = V4; f < FAMILIES; f++) {
        json_write_key(&w, slice_str(ip_names[f]));
        if (l->public_ip[f].family)
            json_write_str(&w, slice_str(ip_text(&l->public_ip[f], ip)));
        else
            json_write_raw(&w, slice_str(f == V4 ? "\"" NO_IPV4 "\"" : "null"));
    }
    if (l->type.n) {
        json_write_key(&w, SLICE_LIT("BackendType"));
        json_write_str(&w, l->type);
    }
    for (enum family f = V4; f < FAMILIES; f++) {
        if (l->data[f].kind == DATA_NONE)
            continue;
        json_write_key(&w, slice_str(data_names[f]));
        write_data(&w, &l->data[f]);
    }
    json_write_object_end(&w);
    return json_write_finish(&w);
}

bool lease_same_host(const struct lease *a, const struct lease *b)
{
    enum family f = a->public_ip[V4].family && b->public_ip[V4].family ? V4 : V6;

    return a->public_ip[f].family && ip_eq(&a->public_ip[f], &b->public_ip[f]);
}
