#include "announce/pod.h"

#include "base/clock.h"
#include "base/process.h"
#include "wire/json/json.h"

/* The limit on the output of `rkt status`, which is a few KiB even for a large pod. */
#define STATUS_BYTES_MAX ((size_t)4 << 20)
/* The timeout of `rkt status`, which takes milliseconds on a healthy machine. */
#define STATUS_NS (10 * NS_PER_S)

static bool is_program(const char *word, const char *name)
{
    const char *slash = word ? strrchr(word, '/') : NULL;

    return word && strcmp(slash ? slash + 1 : word, name) == 0;
}

/* Returns how many words name rkt, or 0 if the command is another program. */
static size_t program_words(char *const *command)
{
    if (is_program(command[0], "stead"))
        return is_program(command[1], "rkt") ? 2 : 0;
    return is_program(command[0], "rkt");
}

/* Returns the index of "run" or "run-prepared", or 0. */
static size_t find_verb(char *const *command)
{
    for (size_t i = program_words(command); i > 0 && command[i]; i++)
        if (strcmp(command[i], "run") == 0 || strcmp(command[i], "run-prepared") == 0)
            return i;
    return 0;
}

bool pod_is_started_by(char *const *command)
{
    return find_verb(command) > 0;
}

/* Returns the last value of one of rkt's flags, or NULL. The words from "--" to "---" are an
 * app's. */
static const char *flag_value(char *const *command, const char *flag)
{
    const size_t n = strlen(flag);
    const char *value = NULL;
    bool of_app = false;

    for (char *const *word = command; *word; word++) {
        if (strcmp(*word, "--") == 0 || strcmp(*word, "---") == 0)
            of_app = strlen(*word) == 2;
        else if (!of_app && strncmp(*word, flag, n) == 0 && (*word)[n] == '=')
            value = *word + n + 1;
        else if (!of_app && strcmp(*word, flag) == 0)
            value = word[1];
    }
    return value;
}

/* A UUID, which may be shortened, is the only argument of run-prepared. */
static const char *prepared_uuid(char *const *words)
{
    const char *uuid = "";

    for (; *words; words++)
        if (strspn(*words, "0123456789abcdef-") == strlen(*words) && **words != '-' &&
            strlen(*words) > strlen(uuid))
            uuid = *words;
    return uuid;
}

static void make_status_command(struct pod *p, char *const *command, size_t verb)
{
    static const char *const places[] = {"--dir", "--local-config", "--system-config",
                                         "--user-config"};
    const char **next = p->status = xcalloc(2 * ARRAY_LEN(places) + 8, sizeof *p->status);

    for (size_t i = 0; i < program_words(command); i++)
        *next++ = command[i];
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        if (!flag_value(command, places[i]))
            continue;
        *next++ = places[i];
        *next++ = flag_value(command, places[i]);
    }
    *next++ = "status";
    *next++ = "--format=json";
    if (p->uuid_file)
        *next++ = "--uuid-file";
    *next = p->uuid_file ?: prepared_uuid(command + verb + 1);
}

static int make_uuid_file(struct pod *p, struct err *e)
{
    const char *temp = getenv("TMPDIR");
    cleanup_free char *directory = xasprintf("%s/announce-XXXXXX", temp && *temp ? temp : "/tmp");

    if (!mkdtemp(directory))
        return err_set(e, -errno, "make the directory %s", directory);
    p->directory = take_ptr(&directory);
    p->uuid_file = p->own_file = xasprintf("%s/uuid", p->directory);
    p->own_flag = xasprintf("--uuid-file-save=%s", p->own_file);
    return 0;
}

int pod_init(struct pod *p, char *const *command, struct err *e)
{
    const size_t verb = find_verb(command);
    size_t n = 0;

    assert(verb > 0);
    *p = (struct pod){0};
    if (strcmp(command[verb], "run") == 0) {
        p->uuid_file = flag_value(command, "--uuid-file-save");
        int r = p->uuid_file ? 0 : make_uuid_file(p, e);
        if (r < 0)
            return r;
        if (stat(p->uuid_file, &p->before) < 0)
            p->before = (struct stat){0};
    }
    while (command[n])
        n++;
    const char **next = p->command = xcalloc(n + 2, sizeof *p->command);
    for (size_t i = 0; i < n; i++) {
        *next++ = command[i];
        if (i == verb && p->own_flag)
            *next++ = p->own_flag;
    }
    make_status_command(p, command, verb);
    return 0;
}

void pod_deinit(struct pod *p)
{
    if (p->directory) {
        unlink(p->own_file);
        rmdir(p->directory);
    }
    free(p->directory);
    free(p->own_file);
    free(p->own_flag);
    free(p->command);
    free(p->status);
    *p = (struct pod){0};
}

static const struct json *choose_network(const struct json *networks, const char *wanted)
{
    json_each (network, networks) {
        const struct slice name = json_get_str(network, "netName");
        if (wanted ? slice_eq_str(name, wanted)
                   : !slice_eq_str(name, "default") && !slice_eq_str(name, "default-restricted"))
            return network;
    }
    return networks && !wanted ? networks->first : NULL;
}

int pod_address_in(struct slice status, const char *net, struct ip *ret, struct err *e)
{
    struct json *pod = NULL;
    struct arena a;

    arena_init(&a, 16 * STATUS_BYTES_MAX);
    int r = json_parse_object(&a, status, &pod, e);
    if (r == 0 &&
        (!slice_eq_str(json_get_str(pod, "state"), "running") || !json_get(pod, "started_at")))
        r = POD_NOT_YET;
    if (r == 0 &&
        ip_parse(json_get_str(choose_network(json_get(pod, "networks"), net), "ip"), ret) < 0)
        r = net ? err_say(e, ERR_CONFIG, "the pod has no address on the network '%s'", net)
                : err_say(e, ERR_CONFIG, "the pod has no address of its own: give --address");
    arena_deinit(&a);
    return r;
}

static bool has_new_uuid(const struct pod *p)
{
    struct stat now;

    return stat(p->uuid_file, &now) == 0 && now.st_size > 0 &&
           (now.st_ino != p->before.st_ino ||
            memcmp(&now.st_mtim, &p->before.st_mtim, sizeof now.st_mtim) != 0);
}

int pod_address(const struct pod *p, const char *net, struct ip *ret, struct err *e)
{
    const struct process_conf status = {.argv = p->status, .output = PROCESS_CAPTURE_STDOUT};
    cleanup_buf struct buf out = {.max = STATUS_BYTES_MAX};
    struct process_result result;

    if (p->uuid_file && !has_new_uuid(p))
        return POD_NOT_YET;
    int r = process_run(&status, &(struct process_limits){STATUS_NS}, &out, &result, e);
    if (r < 0)
        return r;
    if (result.status != 0)
        return err_say(e, -EIO, "rkt status has ended with %d", process_exit_code(result.status));
    return pod_address_in(buf_slice(&out), net, ret, e);
}
