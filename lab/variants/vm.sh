# Turns the container image into a machine that boots by itself. vm-cloud.sh or vm-installer.sh follows in the same layer.
systemctl --quiet unmask console-getty.service getty.target systemd-networkd.service systemd-networkd.socket \
    systemd-networkd-wait-online.service sys-kernel-debug.mount sys-kernel-tracing.mount
echo 'LABEL=root / ext4 errors=remount-ro 0 1' >/etc/fstab
mkdir -p /etc/initramfs-tools/conf.d /etc/default/grub.d
echo RESUME=none >/etc/initramfs-tools/conf.d/resume
# Mitigations for processor flaws protect nothing under emulation, and they make every system call slower.
# With fixed addresses the emulator reuses its translated code, which makes short programs three times faster.
options='console=ttyS0 mitigations=off norandmaps'
printf 'GRUB_CMDLINE_LINUX="%s"\nGRUB_TIMEOUT=0\n' "$options" >/etc/default/grub.d/90-lab.cfg

# grub-install and update-grub need the disk, which does not exist yet. lab/vm_image.py writes the boot sectors, and the
# guest replaces this menu when it installs a kernel.
finish_vm() {
    mkdir -p /boot/grub
    cp -r /usr/lib/grub/i386-pc /boot/grub/
    grub-mkimage -O i386-pc -o /boot/grub/i386-pc/core.img -p '(hd0,msdos1)/boot/grub' biosdisk part_msdos ext2
    printf 'linux /%s root=LABEL=root ro quiet %s\ninitrd /%s\nboot\n' "$(readlink /vmlinuz)" "$options" \
        "$(readlink /initrd.img)" >/boot/grub/grub.cfg
    # Packages that a variant has preinstalled must not start before the deploy has configured them.
    for unit in apache2 corosync glusterd mariadb pacemaker; do systemctl --quiet disable $unit.service 2>/dev/null || :; done
    # A guest has a page cache of its own, so dpkg must sync as it does on a real machine.
    rm -f /etc/dpkg/dpkg.cfg.d/lab /etc/dpkg/dpkg.cfg.d/99mmdebstrap
}
