#include "etcdctl/v2/print.h"

/* A value may hold NUL. */
static void line(FILE *f, const char *label, const struct json *node, const char *member)
{
    const struct slice text = json_get_str(node, member);

    fputs(label, f);
    if (text.n)
        fwrite(text.p, 1, text.n, f);
    fputc('\n', f);
}

static bool is_delete(const struct v2_reply *reply)
{
    return slice_eq_str(json_get_str(reply->json, "action"), "delete");
}

static void print_simple(FILE *f, const struct v2_reply *reply)
{
    if (is_delete(reply))
        line(f, "PrevNode.Value: ", json_get(reply->json, "prevNode"), "value");
    else
        line(f, "", json_get(reply->json, "node"), "value");
}

static void print_extended(FILE *f, const struct v2_reply *reply)
{
    const struct json *node = json_get(reply->json, "node");
    const struct json *previous = json_get(reply->json, "prevNode");

    line(f, "Key: ", node, "key");
    fprintf(f, "Created-Index: %" PRId64 "\nModified-Index: %" PRId64 "\n",
            json_get_i64(node, "createdIndex", 0), json_get_i64(node, "modifiedIndex", 0));
    if (previous)
        line(f, "PrevNode.Value: ", previous, "value");
    fprintf(f, "TTL: %" PRId64 "\nIndex: %" PRId64 "\n", json_get_i64(node, "ttl", 0),
            MAX(reply->index, (int64_t)0));
    if (!is_delete(reply))
        line(f, "\n", node, "value");
}

/* The members of a node as upstream's client has them, which is not as its server sends them. */
static const struct {
    const char *name;
    const char *absent; /* what stands there then; NULL: it is left out */
} node_members[] = {
    {"key", "\"\""},       {"dir"},
    {"value", "\"\""},     {"nodes", "null"},
    {"createdIndex", "0"}, {"modifiedIndex", "0"},
    {"expiration"},        {"ttl"},
};

static void write_node(struct json_writer *w, const struct json *node)
{
    if (!node) {
        json_write_null(w);
        return;
    }
    json_write_object(w);
    for (size_t i = 0; i < ARRAY_LEN(node_members); i++) {
        const struct json *value = json_get(node, node_members[i].name);
        if (!value && !node_members[i].absent)
            continue;
        json_write_key(w, slice_str(node_members[i].name));
        if (!value) {
            json_write_raw(w, slice_str(node_members[i].absent));
        } else if (value->kind == JSON_ARR) {
            json_write_array(w);
            json_each (child, value)
                write_node(w, child);
            json_write_array_end(w);
        } else {
            json_write_tree(w, value);
        }
    }
    json_write_object_end(w);
}

static void print_json(FILE *f, const struct v2_reply *reply)
{
    cleanup_buf struct buf text = {.max = SIZE_MAX};
    struct json_writer w;

    json_write_init(&w, &text, JSON_HTML);
    json_write_object(&w);
    json_write_key(&w, SLICE_LIT("action"));
    json_write_str(&w, json_get_str(reply->json, "action"));
    json_write_key(&w, SLICE_LIT("node"));
    write_node(&w, json_get(reply->json, "node"));
    json_write_key(&w, SLICE_LIT("prevNode"));
    write_node(&w, json_get(reply->json, "prevNode"));
    json_write_object_end(&w);
    buf_append_byte(&text, '\n');
    fwrite(text.p, 1, text.n, f);
}

bool print2_answer(FILE *f, const char *format, const struct v2_reply *reply)
{
    static const struct {
        const char *name;
        void (*print)(FILE *f, const struct v2_reply *reply);
    } formats[] = {{"simple", print_simple}, {"extended", print_extended}, {"json", print_json}};

    for (size_t i = 0; i < ARRAY_LEN(formats); i++)
        if (strcmp(format, formats[i].name) == 0) {
            formats[i].print(f, reply);
            return true;
        }
    return false;
}

/* No deeper than JSON is read. */
static void print_below(FILE *f, const struct json *node, bool slash)
{
    json_each (child, json_get(node, "nodes")) {
        fprintf(f, "%.*s%s\n", PRINT2_TEXT(json_get_str(child, "key")),
                slash && json_get_bool(child, "dir", false) ? "/" : "");
        print_below(f, child, slash);
    }
}

void print2_keys(FILE *f, const struct json *node, bool slash)
{
    if (!json_get_bool(node, "dir", false))
        line(f, "", node, "key");
    print_below(f, node, slash);
}

void print2_joined(FILE *f, const struct json *list, const char *between)
{
    json_each (item, list)
        fprintf(f, "%.*s%s", PRINT2_TEXT(item->text), item->next ? between : "");
}
