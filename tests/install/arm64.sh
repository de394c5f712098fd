#!/usr/bin/env bash
# ./run arm64: cross-compiles Drax, and boots an emulated arm64 machine that runs arm64_init.sh.
# It adds an architecture to dpkg, so ./run starts it in a clean root (debian.sh).
set -euo pipefail
[ "$PWD" = /drax ] || { echo "arm64.sh: start this with ./run arm64" >&2; exit 64; }
triplet=aarch64-linux-gnu
work=$PWD/build-arm64/machine
root=$work/root

dpkg --add-architecture arm64
mapfile -t packages < <(./run needs cross && ./run needs libraries | sed 's/$/:arm64/')
packaging/apt.sh "${packages[@]}" pkgconf:arm64 libstdc++-12-dev:arm64

# Debian's cross GCC is too old.
CC=clang-22 CXX=clang++-22 PKG_CONFIG=$triplet-pkg-config cmake -G Ninja -B build-arm64 \
    -DCMAKE_{C,CXX}_COMPILER_TARGET=$triplet \
    -DCMAKE_OBJCOPY=/usr/bin/$triplet-objcopy -DCMAKE_STRIP=/usr/bin/$triplet-strip \
    -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_BUILD_TYPE=Release \
    -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF -DCMAKE_INSTALL_PREFIX=/usr
cmake --build build-arm64 --parallel "$(nproc)"

# The machine's only file system is its initramfs.
rm -rf "$work"
mkdir -p "$root"/{dev,proc,tmp}
DESTDIR=$root cmake --install build-arm64 --strip >/dev/null
(cd / && cp -a --parents usr/lib/ld-linux-aarch64.so.1 usr/lib/"$triplet"/*.so* "$root")
ln -s usr/lib "$root/lib"
cp tests/install/arm64_init.sh "$root/init"
tar -C "$root/tmp" --strip-components=1 --no-same-owner --exclude=killed --exclude=native \
    -xpf tests/compat/releases/0.4.0/data.tar.gz
cd "$work"
kernel=$(apt-cache depends linux-image-cloud-arm64:arm64 | awk '/Depends:/ {print $2}')
apt-get download -q "$kernel" busybox-static:arm64
dpkg-deb -x linux-image-*.deb kernel
dpkg-deb -x busybox-static_*.deb "$root"
ln -s busybox "$root/bin/sh"
(cd "$root" && find . | cpio --quiet -o -H newc) >initramfs

timeout 900 qemu-system-aarch64 -machine virt -cpu cortex-a72 -smp 2 -m 3G -nodefaults -no-reboot \
    -display none -serial stdio -kernel kernel/boot/vmlinuz-* -initrd initramfs \
    -append 'quiet panic=-1 mitigations=off norandmaps' </dev/null | tee console
grep -q '^passed on aarch64' console
