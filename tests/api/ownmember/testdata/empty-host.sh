#!/bin/bash
# Gives the sourcing script a host without chorad's settings and data, and a copy of chorad in the
# working directory. It takes that script's arguments: chorad and an empty directory.
set -eu
mount -t tmpfs tmpfs "$2"
cd "$2"
mkdir upper work
cp "$1" chorad
mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work overlay /etc
mount -t tmpfs tmpfs /var/lib
mount -t tmpfs tmpfs /run
ip link set lo up
rm -rf /etc/chorad /etc/default/chorad
