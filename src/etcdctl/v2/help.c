#include "etcdctl/v2/settings.h"

static void global_options(void)
{
    puts("\nGLOBAL OPTIONS:");
    opt_print_help(ctl2_global_rows, stdout);
    puts("\nENVIRONMENT:\n"
         "\tETCDCTL_ENDPOINTS, ETCDCTL_CA_FILE, ETCDCTL_CERT_FILE, ETCDCTL_KEY_FILE,\n"
         "\tETCDCTL_USERNAME, ETCDCTL_DISCOVERY_SRV, ETCDCTL_INSECURE_DISCOVERY");
}

void ctl2_help_command(const struct ctl2_command *c)
{
    const bool has_options = c->rows && !c->rows->hidden;

    printf("NAME:\n\t%s - %s\n\nUSAGE:\n\tetcdctl %s%s%s%s\n", c->name, c->summary, c->name,
           has_options ? " [options]" : "", *c->args ? " " : "", c->args);
    if (has_options) {
        puts("\nOPTIONS:");
        opt_print_help(c->rows, stdout);
    }
    global_options();
}

void ctl2_help_group(const char *group)
{
    puts("NAME:\n\tetcdctl - The client for etcd's v2 API, whose keys are apart from v3's.\n\n"
         "USAGE:\n\tETCDCTL_API=2 etcdctl [options] <command> [arguments]\n\nCOMMANDS:");
    for (const struct ctl2_command *c = NULL; (c = ctl2_next(c));)
        if (!group || slice_eq_str(slice_of(c->name, strcspn(c->name, " ")), group))
            printf("\t%-15s %s\n", c->name, c->summary);
    global_options();
}
