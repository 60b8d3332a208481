# A machine like Debian's "genericcloud" image. cloud-init creates the user and takes its data from lab/vm.py.
userdel --remove debian 2>/dev/null
rm /etc/sudoers.d/90-cloud-init-users /etc/ssh/sshd_config.d/50-cloud-init.conf
rm /etc/resolv.conf
install_packages linux-image-cloud-amd64 grub-cloud-amd64 cloud-init cloud-guest-utils netplan.io systemd-resolved \
    systemd-timesyncd libnss-resolve libnss-myhostname apparmor unattended-upgrades e2fsprogs dosfstools locales zstd
ln -sf ../run/systemd/resolve/resolv.conf /etc/resolv.conf
systemctl --quiet enable systemd-networkd.service
# Only the seed on the disk: no metadata service is ever contacted.
echo 'datasource_list: [NoCloud, None]' >/etc/cloud/cloud.cfg.d/90_lab.cfg
echo 'system_info: {network: {renderers: [netplan]}}' >>/etc/cloud/cloud.cfg.d/90_lab.cfg
mkdir -p /boot/efi
echo 'LABEL=EFI /boot/efi vfat defaults 0 0' >>/etc/fstab
touch /etc/grub.d/enable_cloud
finish_vm
