#!/bin/sh
# Assembles the image's file system: the binary, the shared libraries that it loads, Helm, the CA roots, their licences
# and one user. The caller adds the licences of Helm, because that needs Go.
# The Dockerfile and `cargo xtask image` both run this, so they make the same image.
set -eu
binary=$1
helm=$2
root=$3

install -D -m 0755 "$binary" "$root/gitops-reverser"
if ldd "$helm" >/dev/null 2>&1; then
    echo "$helm loads shared libraries; the image needs a static Helm" >&2
    exit 1
fi
install -D -m 0755 "$helm" "$root/helm"
# The image has no cache of the loader, so it needs Debian's libraries, not those of a compiler that is installed elsewhere.
libraries=$(LD_LIBRARY_PATH="/lib/$(uname -m)-linux-gnu" ldd "$binary" | grep -o '/[^ ]*' || true)
for library in $libraries; do
    install -D -m 0755 "$library" "$root$library"
done
install -D -m 0644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
here=$(dirname "$0")
install -D -m 0644 "$here/../LICENSE" "$root/licenses/LICENSE"
"$here/licenses.sh" "$root/licenses" rust
# shellcheck disable=SC2086 # One argument for each library.
"$here/licenses.sh" "$root/licenses" system $libraries /usr/share/ca-certificates/mozilla
echo 'nonroot:x:65532:65532::/nonexistent:/nonexistent' >"$root/etc/passwd"
echo 'nonroot:x:65532:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
# The mount point of the data directory. The Pod's volume makes it writable.
mkdir -p "$root/var/lib/gitops-reverser"
chmod -R a+rX "$root"
