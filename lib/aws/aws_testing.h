/*
 * aws_testing: a client, a stub in the place of AWS, and an environment without the machine's own
 * settings.
 */
#ifndef AWS_TESTING_H
#define AWS_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "aws/client.h"
#include "base/file.h"
#include "http-client/stub_testing.h"

#define HOME_TEMPLATE "/tmp/test_aws.XXXXXX"

static struct arena arena;
static struct aws_client client;
static struct stub stub;
static struct err e;
static char home[sizeof HOME_TEMPLATE];

static void forget_settings(void)
{
    for (size_t i = 0; environ[i];) {
        cleanup_free char *name = xasprintf("%.*s", (int)strcspn(environ[i], "="), environ[i]);
        if (strncmp(name, "AWS_", 4) == 0 || strcasestr(name, "_proxy"))
            unsetenv(name);
        else
            i++;
    }
}

/* Every service leads to the stub. The test adds its responses and starts it. */
static void begin(void)
{
    forget_settings();
    snprintf(home, sizeof home, HOME_TEMPLATE);
    assert_non_null(mkdtemp(home));
    setenv("HOME", home, 1);
    stub_init(&stub);
    setenv("AWS_ENDPOINT_URL", stub.url, 1);
    arena_init(&arena, (size_t)1 << 20);
    client = (struct aws_client){.arena = &arena};
    e = (struct err){0};
}

/* Stops the stub, whose requests may be read afterwards. */
static void end(void)
{
    aws_client_close(&client);
    stub_stop(&stub);
    arena_deinit(&arena);
    assert_int_equal(file_remove_all(AT_FDCWD, home), 0);
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("expected '%s' in '%s'", part, text);
}

#endif
