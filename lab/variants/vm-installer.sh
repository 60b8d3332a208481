# A machine as Debian's installer leaves it: the generic kernel, grub-pc, and ifupdown with the release's DHCP client.
install_packages '?priority(important)' linux-image-amd64 grub-pc ifupdown systemd-timesyncd apparmor e2fsprogs \
    locales zstd
echo 'grub-pc grub-pc/install_devices multiselect /dev/disk/by-id/virtio-webha-lab' | debconf-set-selections
cat >/etc/network/interfaces <<'END'
source /etc/network/interfaces.d/*

auto lo
iface lo inet loopback

allow-hotplug ens3
iface ens3 inet dhcp
END
finish_vm
