#!/bin/sh
#
# The initrd's first process, in busybox. It finds the slot that the firmware has started, opens its root with dm-verity, unlocks and
# mounts the data partition and starts systemd. After any failure it exits, whereupon the kernel panics and the machine reboots.
#
# busybox's shell has `read -t`.
# shellcheck disable=SC3045

set -eu
export PATH=/bin
STATE=/run/stead-os
EFIVARS=/sys/firmware/efi/efivars
GENERATION=/usr/lib/stead-os/generation # Only a release that encrypts has this file.
DISK_WAIT_S=120 # RAID controllers and USB can take a minute.

say() { echo "stead initrd: $*"; }

die() {
    say "$*"
    exit 1
}

mount_kernel() {
    mount -t devtmpfs -o mode=755,nosuid devtmpfs /dev
    mount -t proc -o nosuid,nodev,noexec proc /proc
    mount -t sysfs -o nosuid,nodev,noexec sysfs /sys
    mount -t tmpfs -o mode=755,nosuid,nodev,size=20% tmpfs /run
    # shellcheck disable=SC2046 # One word is one module.
    modprobe -a $(cat /modules)
    mount -t efivarfs -o nosuid,nodev,noexec efivarfs $EFIVARS || die "the machine was not started by UEFI"
}

# Sets ROOT_HASH and ROOT_BLOCKS.
read_command_line() {
    read -r line </proc/cmdline
    line=${line##* stead.root=}
    line=${line%% *}
    ROOT_HASH=${line%,*} ROOT_BLOCKS=${line#*,}
}

load_drivers() {
    # shellcheck disable=SC2046 # One word is one alias. Most devices have no driver here.
    modprobe -a -q $(cat /sys/bus/*/devices/*/modalias 2>/dev/null | sort -u) 2>/dev/null || true
}

# name_of SYSFS_DIRECTORY: sets NAME to the partition's name in the GPT.
name_of() {
    NAME=
    while IFS='=' read -r key value; do
        [ "$key" != PARTNAME ] || NAME=$value
    done <"$1/uevent"
}

uuid_of() { blkid -p -o value -s PART_ENTRY_UUID "/dev/${1##*/}"; }

# find_slot UUID: sets SLOT, and DISK to its disk's directory in sysfs.
find_slot() {
    for partition in /sys/block/*/*/partition; do
        [ -e "$partition" ] || continue
        partition=${partition%/*}
        name_of "$partition"
        case $NAME in stead-boot-[ab]) ;; *) continue ;; esac
        [ "$(uuid_of "$partition")" = "$1" ] || continue
        SLOT=${NAME#stead-boot-} DISK=${partition%/*}
        return 0
    done
    return 1
}

# describe PARTITION: its number, start, size and UUID. sysfs counts in units of 512 bytes on every disk.
describe() {
    read -r block <"$DISK/queue/logical_block_size"
    read -r number <"$1/partition"
    read -r start <"$1/start"
    read -r size <"$1/size"
    uuid=$(uuid_of "$1")
    echo "$number $((start * 512 / block)) $((size * 512 / block)) $uuid"
}

# Fails while the kernel has not added all partitions.
link_partitions() {
    for partition in "$DISK"/*/partition; do
        partition=${partition%/*}
        name_of "$partition"
        case $NAME in
        stead-boot-[ab]) describe "$partition" >"$STATE/${NAME#stead-}.partition" || return ;;
        stead-root-[ab] | stead-data) ;;
        *) continue ;;
        esac
        ln -sf "/dev/${partition##*/}" "$STATE/${NAME#stead-}"
    done
    for name in boot-a root-a boot-b root-b data; do
        [ -b $STATE/$name ] || return 1
    done
}

find_disk() {
    # The EFI variable has four bytes of attributes, and then the UUID in UTF-16.
    wanted=$(tr -dc '0-9A-Fa-f-' <$EFIVARS/LoaderDevicePartUUID-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f | tr A-F a-f)
    [ -n "$wanted" ] || die "the firmware did not start this system from a partition"
    mkdir $STATE
    tries=0
    until find_slot "$wanted" && link_partitions; do
        [ $((tries += 1)) -le $DISK_WAIT_S ] || die "found no disk with stead's five partitions and the partition $wanted"
        # The first tries do not sleep, because loading a controller's driver reveals devices that need further drivers.
        [ $tries -le 3 ] || sleep 1
        load_drivers
    done
    echo "$SLOT" >$STATE/slot
    ln -s "/dev/${DISK##*/}" $STATE/disk
    ln -s $GENERATION $STATE/generation
    ln -s $EFIVARS $STATE/efivars
    ln -s /usr/lib/stead-os/key.pem $STATE/key.pem
}

mount_root() {
    device=$(readlink "$STATE/root-$SLOT")
    table="0 $((ROOT_BLOCKS * 8)) verity 1 $device $device 4096 4096 $ROOT_BLOCKS $ROOT_BLOCKS sha256 $ROOT_HASH -"
    DM_DISABLE_UDEV=1 dmsetup create stead-root --readonly --table "$table 1 restart_on_corruption"
    mount -t squashfs -o ro /dev/mapper/stead-root /sysroot
    for name in dev proc sys run; do
        mount -o rbind /$name /sysroot/$name
    done
}

# Unlocks the data partition, with programs and modules from the verified root. Some of the modules are for a keyboard, and a kernel may
# lack some.
unlock_data() {
    chroot /sysroot /sbin/modprobe -a -q dm_crypt dm_integrity aesni_intel xts ecb authenc algif_skcipher loop tpm_crb tpm_tis \
        usbhid hid_generic uhci_hcd ohci_pci hyperv_keyboard || true
    ln -s /dev/mapper/stead-data $STATE/data-open
    ln -s /dev/mapper/stead-data-old $STATE/data-old
    mkdir -m 700 /run/cryptsetup
    : >$STATE/locked
    PATH=/usr/sbin:/usr/bin /bin/chroot /sysroot /usr/libexec/stead/bin/stead-fleet update unlock
}

# Refuses a release whose generation has been revoked. The TPM refuses it too, but somebody may have typed the recovery key.
check_generation() {
    [ -e /sysroot/var/lib/stead-update/generation ] || return 0
    read -r lowest </sysroot/var/lib/stead-update/generation || true
    case $lowest in
    '' | *[!0-9]*) die "/var/lib/stead-update/generation is damaged: open the data partition in a rescue system, and remove that file" ;;
    esac
    read -r own </sysroot$GENERATION
    [ "$own" -ge "$lowest" ] || die "this release was ended: it has generation $own, and the machine needs $lowest"
}

# Mounting is tried even if e2fsck will not repair the file system unasked, because a machine that runs can be repaired remotely.
mount_data() {
    [ ! -e /sysroot$GENERATION ] || unlock_data
    device=$(readlink $STATE/data)
    [ ! -e $STATE/volume ] || device=$(readlink $STATE/data-open)
    chroot /sysroot /sbin/e2fsck -p "$device" || [ $? -lt 4 ] || say "the data partition has errors that need e2fsck"
    mount -t ext4 "$device" /sysroot/var
    [ ! -e $STATE/recovered ] || check_generation
}

# The initrd's files are deleted when systemd starts, so the guard uses only what the shell has built in, and what it has opened.
guard() {
    cd /sysroot/var/lib/stead-update
    exec 3<>/guard 4>/proc/sysrq-trigger 5>/dev/kmsg
    (
        set +e
        echo -1000 >/proc/self/oom_score_adj
        read -r -t "$1" _ <&3
        # By now this slot's trial boot may have been accepted, and the file may belong to the next trial, so its slot is compared.
        read -r slot _ <trial
        [ -e trial ] && [ "$slot" = "$SLOT" ] || exit 0
        echo "<2>stead initrd: the trial was not kept within $1 s, so the machine reboots" >&5
        echo s >&4
        read -r -t 3 _ <&3
        echo b >&4
    ) </dev/null >/dev/null 2>&1 &
    exec 3<&- 4>&- 5>&-
    cd /
}

start_guard() {
    trial=/sysroot/var/lib/stead-update/trial
    [ -e $trial ] || return 0
    read -r slot seconds <$trial || true
    [ "$slot" = "$SLOT" ] || return 0
    case $seconds in '' | *[!0-9]*) seconds=600 ;; esac
    mkfifo /guard
    guard "$seconds"
}

# `stead update disk` has made all these directories, so that a full partition does not stop a boot. The lower directory changes
# with each release, which overlayfs allows only without the features that are turned off here.
mount_state() {
    changes=/sysroot/var/lib/stead-os
    features=index=off,metacopy=off,xino=off,redirect_dir=off
    mkdir $STATE/release-etc
    mount -o bind /sysroot/etc /sysroot$STATE/release-etc
    mount -t overlay -o "lowerdir=/sysroot/etc,upperdir=$changes/etc,workdir=$changes/work,$features" etc /sysroot/etc
    for name in root home srv opt; do
        [ -d /sysroot/var/$name ] || mkdir /sysroot/var/$name || continue
        mount -o bind /sysroot/var/$name /sysroot/$name
    done
}

# Stores a machine ID. Without one, systemd would make up an ID that lasts only for this boot.
make_machine_id() {
    [ -s /sysroot/etc/machine-id ] || { tr -d - </proc/sys/kernel/random/uuid >/sysroot/etc/machine-id && sync; } ||
        say "the machine's ID could not be stored"
}

mount_kernel
read_command_line
find_disk
say "slot $SLOT"
mount_root
mount_data
start_guard
mount_state
make_machine_id
for name in dev proc sys run; do
    umount -l /$name
done
exec switch_root /sysroot /sbin/init
