#!/bin/sh
# Erase the brick $1 if its state $3 is "used" and it has the volume ID $2. Make glusterd forget the volume $4.
#
# The markers that prove the brick is managed are removed last, and the volume ID last of all, so that the next run
# still recognizes the directory after an interruption. If the brick is a mount point, it stays as an empty directory.
if [ "$3" = used ]; then
  cd "$1" || exit
  if [ "$(getfattr -h -n trusted.glusterfs.volume-id --only-values . | od -An -tx1 | tr -d ' \n')" != "$2" ]; then
    echo "refused: $1 does not carry the id $2 any more: it is not erased" >&2
    exit 1
  fi
  find . -mindepth 1 -maxdepth 1 ! -name lost+found ! -name .webha-release -exec rm -rf --one-file-system {} +
  rm -f .webha-release
  id=trusted.glusterfs.volume-id
  # lost+found belongs to e2fsck and stays, but loses the gfid that the volume gave it.
  for entry in lost+found .; do
    for name in $(getfattr -h -d -m '^trusted\.' $entry 2>/dev/null | sed -n 's/=.*//p' | grep '^trusted' | grep -vx $id)
    do
      setfattr -h -x "$name" $entry
    done
  done
  setfattr -h -x $id .
  cd /
  mountpoint -q "$1" || [ -L "$1" ] || rmdir "$1"
fi
# If glusterd stays because it was installed before this project, it must forget the volume and its peers.
rm -rf "/var/lib/glusterd/vols/$4" /var/lib/glusterd/peers/*
