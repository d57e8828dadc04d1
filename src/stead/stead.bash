# bash completion for stead
_stead() {
    local current=${COMP_WORDS[COMP_CWORD]} words=
    if [ "$COMP_CWORD" = 1 ]; then
        words='up demo etcd etcdctl etcdutl vault rkt confd consul-template locksmithctl locksmithd --help --version'
    else
        case ${COMP_WORDS[1]}:${COMP_WORDS[COMP_CWORD - 1]} in
        up:--dir)
            mapfile -t COMPREPLY < <(compgen -d -- "$current")
            return
            ;;
        up:--log-level) words='debug info warn error' ;;
        up:--services) words='etcd vault etcd,vault' ;;
        up:*) words='--dir --client-url --peer-url --vault-addr --members --services --log-level --help' ;;
        demo:*) words='etcd vault rkt tools --keep' ;;
        etcdctl:*) words='put get del txn watch compaction lease lock elect endpoint alarm defrag
            snapshot member check version --endpoints --help' ;;
        locksmithctl:*) words='status lock unlock set-max serve reboot send-need-reboot help -endpoint -group -lock-ttl' ;;
        confd:-backend) words='etcd vault file env' ;;
        confd:-confdir | confd:-config-file | confd:-client-* | confd:-file)
            mapfile -t COMPREPLY < <(compgen -f -- "$current")
            return
            ;;
        confd:*) words='validate -onetime -watch -interval -noop -diff -backend -node -confdir -config-file -prefix
            -log-level -sync-only -help' ;;
        consul-template:-config | consul-template:-template | consul-template:-pid-file)
            mapfile -t COMPREPLY < <(compgen -f -- "$current")
            return
            ;;
        consul-template:*) words='-config -template -once -dry -exec -wait -log-level -vault-addr -etcd-endpoints -help' ;;
        rkt:*)
            mapfile -t COMPREPLY < <(stead rkt __complete -- "${COMP_WORDS[@]:2:COMP_CWORD-1}" 2>/dev/null)
            return
            ;;
        etcdutl:etcdutl) words='check defrag hashkv snapshot import export version --help' ;;
        etcdutl:snapshot) words='status restore' ;;
        etcdutl:*)
            mapfile -t COMPREPLY < <(compgen -f -W "$(stead etcdutl --help | grep -o -- '--[a-z-]*')" -- "$current")
            return
            ;;
        vault:*)
            local line=${COMP_WORDS[*]:1:COMP_CWORD}
            words=$(env COMP_LINE="$line" COMP_POINT=${#line} stead vault 2>/dev/null)
            ;;
        esac
    fi
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}
complete -F _stead stead
