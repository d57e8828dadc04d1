#include "cli/completion.h"

#include <stdio.h>

/*
 * Every script holds the same list of 'PATTERN:WORD'. The word is offered if the pattern matches
 * what was typed: the words so far that are no flags, each with a blank behind it, and then a dash
 * if the word at the cursor begins with one. In the texts below ^ is the program's name.
 */
static const struct shell {
    const char *name, *before, *behind;
} shells[] = {
    {"bash",
     "# source <(^ completion bash)\n"
     "_^()\n{\n"
     "    local cur=${COMP_WORDS[COMP_CWORD]} typed= w rows=(\n",
     "    )\n"
     "    for w in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do [[ $w == -* ]] || typed+=\"$w \"; done\n"
     "    [[ $cur == -* ]] && typed+=-\n"
     "    COMPREPLY=()\n"
     "    for w in \"${rows[@]}\"; do\n"
     "        [[ $typed == ${w%%:*} && ${w#*:} == \"$cur\"* ]] && COMPREPLY+=(\"${w#*:}\")\n"
     "    done\n"
     "    return 0\n"
     "}\ncomplete -o default -F _^ ^\n"},
    {"zsh",
     "#compdef ^\n# source <(^ completion zsh)\n"
     "_^()\n{\n"
     "    local typed= w found=() rows=(\n",
     "    )\n"
     "    for w in ${words[2,CURRENT-1]}; do [[ $w == -* ]] || typed+=\"$w \"; done\n"
     "    [[ $words[CURRENT] == -* ]] && typed+=-\n"
     "    for w in $rows; do [[ $typed == ${~w%%:*} ]] && found+=(${w#*:}); done\n"
     "    compadd -- $found || _files\n"
     "}\nif [[ $funcstack[1] == _^ ]]; then _^; else compdef _^ ^; fi\n"},
    {"fish",
     "# ^ completion fish | source\n"
     "function __^_words\n"
     "    set -l rows (string trim -c \"' \" -- (string split \\n \"\n",
     "\"))\n"
     "    set -l typed ''\n"
     "    for w in (commandline -opc)[2..-1]\n"
     "        string match -q -- '-*' $w; or set typed \"$typed$w \"\n"
     "    end\n"
     "    string match -q -- '-*' (commandline -ct); and set typed \"$typed-\"\n"
     "    for row in $rows\n"
     "        set -l parts (string split : -- $row)\n"
     "        string match -q -- \"$parts[1]:\" \"$typed:\"; and printf '%s\\n' $parts[2]\n"
     "    end\n"
     "end\ncomplete -c ^ -a '(__^_words)'\n"},
    {"powershell",
     "# ^ completion powershell | Out-String | Invoke-Expression\n"
     "Register-ArgumentCompleter -Native -CommandName ^ -ScriptBlock {\n"
     "    param($cur, $line, $cursor)\n"
     "    $rows = @(\n",
     "    )\n"
     "    $typed = ''\n"
     "    foreach ($w in $line.CommandElements | Select-Object -Skip 1) {\n"
     "        if ($w.Extent.EndOffset -lt $cursor -and \"$w\" -notlike '-*') { $typed += \"$w \" "
     "}\n"
     "    }\n"
     "    if ($cur -like '-*') { $typed += '-' }\n"
     "    foreach ($row in $rows) {\n"
     "        $pattern, $word = $row -split ':'\n"
     "        if ($typed -like $pattern -and $word.StartsWith($cur)) { $word }\n"
     "    }\n"
     "}\n"},
};

static void print_text(const char *text, const char *program, FILE *f)
{
    for (; *text; text++)
        if (*text == '^')
            fputs(program, f);
        else
            fputc(*text, f);
}

static void print_flags(const char *command, const struct opt *rows, FILE *f)
{
    for (; rows && rows->type != OPT_TYPE_END; rows++)
        if (!rows->hidden)
            fprintf(f, "        '%s%s*-:--%s'\n", command, *command ? " " : "", rows->name);
}

static void print_rows(const struct completion *c, FILE *f)
{
    struct slice last = SLICE_EMPTY;

    fputs("        ':help'\n", f);
    print_flags("", c->flags, f);
    for (const char *const *row = NULL; (row = commands_next(c->commands, row));) {
        const char *name = *row;
        const struct slice first = slice_of(name, strcspn(name, " "));
        if (!slice_eq(first, last))
            fprintf(f, "        ':%.*s'\n", (int)first.n, name);
        if (name[first.n])
            fprintf(f, "        '%.*s :%s'\n", (int)first.n, name, name + first.n + 1);
        print_flags(name, c->flags_of ? c->flags_of(row) : NULL, f);
        last = first;
    }
}

bool completion_print(const struct completion *c, const char *shell, FILE *f)
{
    for (const struct shell *s = shells; s < shells + ARRAY_LEN(shells); s++)
        if (strcmp(s->name, shell) == 0) {
            print_text(s->before, c->program, f);
            print_rows(c, f);
            print_text(s->behind, c->program, f);
            return true;
        }
    return false;
}
