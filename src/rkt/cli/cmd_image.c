/* cmd_image: the table of commands about images. */
#include "rkt/cli/cmd_image.h"

#include "base/clock.h"

static const char *const orders[] = {"asc", "desc", NULL};
static const struct opt list_rows[] = {
    OPT_LIST("fields", struct image_list_flags, fields, .def = "id,name,size,importtime,lastused",
             .replace = true,
             .help = "comma-separated list of fields to display: id, name, size, importtime, "
                     "lastused"),
    OPT_STR("format", struct image_list_flags, format, .def = "",
            .help = "choose the output format, allowed format includes 'json', 'json-pretty'. If "
                    "empty, then the result is printed as key value pairs"),
    OPT_BOOL("full", struct image_list_flags, full, .help = "use long output format"),
    OPT_BOOL("no-legend", struct image_list_flags, no_legend,
             .help = "suppress a legend with the list"),
    OPT_ENUM("order", struct image_list_flags, order, .choices = orders, .def = "asc",
             .help = "choose the sorting order if at least one sort field is provided (--sort)"),
    OPT_LIST("sort", struct image_list_flags, sort, .def = "importtime", .replace = true,
             .help = "sort the output according to the provided comma-separated list of fields"),
    OPT_END,
};

static const struct opt gc_rows[] = {
    OPT_DURATION("grace-period", struct image_gc_flags, grace_ns, .def = "24h",
                 .help = "duration to wait since an image was last used before removing it"),
    OPT_END,
};

static const struct opt cat_rows[] = {
    OPT_BOOL("pretty-print", struct image_cat_flags, pretty, .def = "true",
             .help = "apply indent to format the output"),
    OPT_END,
};

#define OVERWRITE(text)                                                                            \
    OPT_BOOL("overwrite", struct image_write_flags, overwrite, .help = "overwrite " text)

static const struct opt export_image_rows[] = {OVERWRITE("output ACI"), OPT_END};

static const struct opt unpack_rows[] = {
    OVERWRITE("output directory"),
    OPT_BOOL("rootfs-only", struct image_write_flags, rootfs_only, .help = "write rootfs only"),
    OPT_END,
};

static const struct opt export_rows[] = {
    OPT_STR("app", struct export_flags, app,
            .help = "name of the app to export within the specified pod"),
    OPT_BOOL("overwrite", struct export_flags, overwrite, .help = "overwrite output ACI"),
    OPT_END,
};

static const char *const formats[] = {"aci", "oci", "oci-layout", NULL};
#define WORDS(n, field, ...)                                                                       \
    OPT_LIST(n, struct image_build_flags, field, .whole = true, __VA_ARGS__)
static const struct opt build_rows[] = {
    WORDS("annotation", annotations, .arg = "NAME=VALUE", .help = "a note in the image"),
    WORDS("env", env, .arg = "NAME=VALUE", .help = "a variable of the app's environment"),
    OPT_STR("exec", struct image_build_flags, exec, .arg = "PROGRAM",
            .help = "the program, one word; words after the root directory are its arguments"),
    OPT_ENUM("format", struct image_build_flags, format, .choices = formats, .def = "aci",
             .help = "what to make: an App Container Image, an OCI layout in an archive, or one as "
                     "a folder"),
    OPT_STR("group", struct image_build_flags, group, .def = "0", .help = "the app's group"),
    WORDS("label", labels, .arg = "NAME=VALUE",
          .help = "a label; os and arch are this machine's unless said"),
    WORDS("mount-point", mount_points, .arg = "NAME:/PATH[:ro]",
          .help = "where the app expects a volume"),
    OPT_STR("name", struct image_build_flags, name, .arg = "example.com/app",
            .help = "the image's name"),
    OPT_STR("output", struct image_build_flags, output, .arg = "PATH", .help = "where to write it"),
    OPT_BOOL("overwrite", struct image_build_flags, overwrite, .help = "overwrite the output"),
    WORDS("port", ports, .arg = "NAME:PROTOCOL:PORT", .help = "a port the app listens on"),
    OPT_STR("user", struct image_build_flags, user, .def = "0", .help = "the app's user"),
    OPT_STR("version", struct image_build_flags, version, .help = "the image's version"),
    OPT_STR("working-dir", struct image_build_flags, working_dir, .arg = "/PATH",
            .help = "the app's working directory"),
    OPT_END,
};

#define IMAGE_TEXT "IMAGE should be a string referencing an image: either a hash or an image name."

const struct command commands_image[] = {
    {.name = "image build",
     .arguments = "ROOT [PROGRAM] [ARGUMENT...]",
     .help = "Make an image out of a root directory or a tar archive",
     .text =
         "The same content makes the same image, byte for byte: names are sorted, and all times "
         "are\nSOURCE_DATE_EPOCH or 0. What root's files own stays; files of other users who "
         "build become\nroot's. Write -- before arguments that begin with a dash.\n\n"
         "$ rkt image build --name=example.com/hello --output=hello.aci ./root /bin/hello -v\n"
         "$ rkt image build --name=example.com/web --format=oci --output=web.tar "
         "--exec=/bin/httpd --port=http:tcp:80 root.tar -f -p 80",
     .opts = build_rows,
     .size = sizeof(struct image_build_flags),
     .flags_first = true,
     .run = image_build_run},
    {.name = "image cat-manifest",
     .arguments = "IMAGE",
     .help = "Inspect and print the image manifest",
     .text = IMAGE_TEXT,
     .opts = cat_rows,
     .size = sizeof(struct image_cat_flags),
     .run = image_cat_run},
    {.name = "image export",
     .arguments = "IMAGE OUTPUT_ACI_FILE",
     .help = "Export a stored image to an ACI file",
     .text = IMAGE_TEXT
     "\nAn image of layers (from a Docker or OCI registry) needs root, who owns its files.",
     .opts = export_image_rows,
     .size = sizeof(struct image_write_flags),
     .run = image_export_run},
    {.name = "image extract",
     .arguments = "IMAGE OUTPUT_DIR",
     .help = "Extract a stored image to a directory",
     .text = IMAGE_TEXT,
     .opts = unpack_rows,
     .size = sizeof(struct image_write_flags),
     .run = image_extract_run},
    {.name = "image gc",
     .help = "Garbage collect local store",
     .text = "This is intended to be run periodically from a timer or cron job.",
     .opts = gc_rows,
     .size = sizeof(struct image_gc_flags),
     .run = image_gc_run},
    {.name = "image list",
     .help = "List images in the local store",
     .opts = list_rows,
     .size = sizeof(struct image_list_flags),
     .run = image_list_run},
    {.name = "image render",
     .arguments = "IMAGE OUTPUT_DIR",
     .help = "Render a stored image to a directory with all its dependencies",
     .text = IMAGE_TEXT,
     .opts = unpack_rows,
     .size = sizeof(struct image_write_flags),
     .run = image_render_run},
    {.name = "image rm",
     .arguments = "IMAGE...",
     .help = "Remove one or more images with the given IDs or image names from the local store",
     .text = IMAGE_TEXT,
     .run = image_rm_run},
    {.name = "image verify",
     .arguments = "IMAGE...",
     .help = "Verify one or more rendered images in the local store",
     .text = "Verify renders the image again and compares: a rendered image that has changed is "
             "replaced.",
     .run = image_verify_run},
    {.name = "export",
     .arguments = "UUID OUTPUT_ACI_FILE",
     .help = "Export an app from an exited pod to an ACI file",
     .text = "UUID should be the UUID of an exited pod.",
     .opts = export_rows,
     .size = sizeof(struct export_flags),
     .needs_root = true,
     .run = export_run},
    {NULL},
};
