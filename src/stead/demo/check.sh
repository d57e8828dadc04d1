#!/usr/bin/env bash
#
# stead-demo-check: runs an InSpec profile against this machine, and another against the files of two machines, of which one
# has a fault that hides in an included file. It changes nothing outside its directory. Exit status 0 when every check held.
#
# usage: stead demo check [--keep]
# Programs: stead-check stead-runner

# Conditions are called through check.
# shellcheck disable=SC2317

# shellcheck source=src/stead/demo/lib.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"

say() { printf '  %s$ stead check%s%s\n' "$bold" "$(quoted "$@")" "$plain"; }

# quiet ARGUMENT...: runs stead check, and keeps its output in $ANSWER and its exit code in $CODE.
quiet() {
    CODE=0
    ANSWER=$("$HERE/stead-check" "$@" 2>&1) || CODE=$?
    echo "$ANSWER" >>"$DIR/log"
}

exited_with() { [ "$CODE" = "$1" ]; }

# write FILE: writes standard input to the file, and shows it.
write() {
    mkdir -p "$(dirname "$1")"
    note "$1:"
    tee "$1" | indent
}

scene_this_machine() {
    local started
    title "A profile says what a machine should be like"
    write base.rb <<'RUBY'
describe os.families do
  it { should include 'linux' }
end
describe package('telnetd') do
  it { should_not be_installed }
end
describe file('/etc/passwd') do
  it { should be_owned_by 'root' }
  it { should_not be_writable.by('others') }
end
RUBY
    started=$EPOCHREALTIME
    show exec base.rb
    note "That took $(milliseconds_since "$started") ms. With -t ssh://HOST it runs on another machine, which needs no agent."
    check "all four tests have a verdict" grep -qE '^Test Summary: (4 successful|3 successful, 1 failure)' <<<"$ANSWER"
}

scene_two_machines() {
    local machine
    title "Two machines have the same sshd_config, and one lets root in"
    for machine in web1 web2; do
        mkdir -p $machine/etc/ssh/sshd_config.d
        printf 'Include /etc/ssh/sshd_config.d/*.conf\nPort 22\nPermitRootLogin no\n' >$machine/etc/ssh/sshd_config
    done
    write web2/etc/ssh/sshd_config.d/cloud.conf <<<'PermitRootLogin yes'
    write ssh.rb <<'RUBY'
control 'ssh-1' do
  title 'Root cannot log in'
  describe sshd_config do
    its('Port') { should cmp 22 }
    its('PermitRootLogin') { should cmp 'no' }
  end
end
RUBY
    show exec ssh.rb -t dir://web1 -t dir://web2
    check "a failure gives the exit code 100" exited_with 100
    check "only one machine fails" answer_has "Target Summary: 1 successful, 1 with failures"
    check "the report names the file with the setting" answer_has "cloud.conf:1"
}

scene_mistake() {
    title "A misspelt test is an error, not a pass"
    write typo.rb <<'RUBY'
describe file('/etc/passwd') do
  it { should_not be_symlnk }
end
RUBY
    show exec typo.rb
    check "the mistake has its file and line" answer_has "typo.rb:2: unknown matcher"
    check "the run fails" exited_with 100
}

[ -x "$HERE/stead-check" ] || { note "the package stead-check is not installed: this part is left out" && exit; }
begin "$@"
cd "$DIR" || die "cannot enter $DIR"
scene_this_machine
scene_two_machines
scene_mistake
summary "$DIR/log" "docs/guides/check.md shows profiles with inputs, waivers and reports for CI."
