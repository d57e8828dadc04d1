# bash completion for stead. vault and rkt complete themselves; what the others know is read from their --help.

# The flags of a command, with as many dashes as were typed.
_stead_flags() {
    local dashes=--
    [[ $1 == -[a-z]* ]] && dashes=-
    stead "${@:2}" --help 2>/dev/null | sed -nE "s/^  (-., |    )--([a-z0-9-]+).*/$dashes\2/p"
}

# The words that may follow those typed, in the list of a tool's commands.
_stead_commands() {
    local typed=${*:2}
    stead "$1" --help 2>/dev/null | sed -nE '/^(COMMANDS|Commands).*:$/,/^$/p' |
        sed -nE "s/^(\t|  )${typed:+$typed }([a-z][a-z-]*)( .*)?$/\2/p"
}

_stead() {
    local current=${COMP_WORDS[COMP_CWORD]} tool=${COMP_WORDS[1]} words= word command=()
    for word in "${COMP_WORDS[@]:2:COMP_CWORD > 2 ? COMP_CWORD - 2 : 0}"; do
        [[ $word =~ ^[a-z][a-z-]*$ ]] && command+=("$word")
    done
    case $COMP_CWORD:$tool:${COMP_WORDS[COMP_CWORD - 1]}:$current in
    1:*) words='init join firewall status doctor repair move token leave remove unseal config
        upgrade kubernetes rotate-ca trust update backup restore ready
        up demo etcd etcdctl etcdutl vault rkt confd consul-template locksmithctl locksmithd skydns vulcand vctl flanneld
        login logout logs kubectl csi vip announce check drill apply bake felt plan approve --help --version' ;;
    *:up:--log-level:*) words='debug info warn error' ;;
    *:up:--services:*) words='etcd vault etcd,vault' ;;
    *:demo:*) words='etcd vault rkt tools net check plan drill apply bake felt fleet trust kubernetes --keep --web' ;;
    *:confd:-backend:*) words='etcd etcdv2 vault file env' ;;
    2:confd:*:[a-z]*) words=validate ;;
    *:rkt:*) words=$(stead rkt __complete -- "${COMP_WORDS[@]:2:COMP_CWORD-1}" 2>/dev/null) ;;
    *:vault:*)
        local line=${COMP_WORDS[*]:1:COMP_CWORD}
        words=$(env COMP_LINE="$line" COMP_POINT=${#line} stead vault 2>/dev/null)
        ;;
    2:drill:*) words='run rollback validate report status undo' ;;
    *:drill:*:-*) words=$(_stead_flags "$current" drill "${command[@]:0:1}") ;;
    2:config:*) words='set unset get list apply' ;;
    *:config:--role:*) words='server worker' ;;
    *:config:*:-*) words=$(_stead_flags "$current" config "${command[@]:0:1}") ;;
    *:config:[gs]et:* | *:config:unset:*) words=$(stead config list --keys 2>/dev/null | cut -d' ' -f1) ;;
    2:kubernetes:*) words='enable upgrade database drain' ;;
    2:trust:*) words='learn admit allow collect sign check apply audit acknowledge machines recovery-key' ;;
    2:update:*) words='build sign verify disk install keep expect start stop status' ;;
    *:plan:*:-* | *:trust:*:-* | *:kubernetes:*:-* | *:update:*:-*) words=$(_stead_flags "$current" "$tool" "${command[@]:0:1}") ;;
    *:etcdctl:*:-*) words=$(_stead_flags "$current" etcdctl "${command[@]:0:2}") ;;
    *:join:*:-*) words="--ssh $(_stead_flags "$current" join; _stead_flags "$current" join --ssh)" ;;
    *:-*) words=$(_stead_flags "$current" "$tool") ;;
    *) words=$(_stead_commands "$tool" "${command[@]}") ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current" | sort -u)
}
complete -o default -F _stead stead
