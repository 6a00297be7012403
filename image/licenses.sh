#!/bin/sh
# Copies the licence texts of what we distribute to OUTPUT/KIND, and lists the components in OUTPUT/KIND.txt.
#
#   licenses.sh OUTPUT rust             the crates of both binaries, the C code in them, and the standard library
#   licenses.sh OUTPUT helm PROGRAM     that Helm's Go modules, and the standard library; needs Go
#   licenses.sh OUTPUT system FILE...   the Debian packages of these files
set -eu
kind=$2
mkdir -p "$1/$kind"
output=$(cd "$1/$kind" && pwd)
shift 2

# Copies the licence files at any depth of directory $2, as those of component $1. Fails if there are none.
copy() {
    files=$(cd "$2" && find . -type f | grep -iE '/\.?((un)?licen[cs]e|copying|copyright|notice|patents)' |
        grep -vE '\.(rs|go|sh|py)$|/testdata/') || return 1
    mkdir -p "$output/$1"
    echo "$files" | tar -cf - -C "$2" -T - | tar -xf - -C "$output/$1" || exit 1
}

fail() {
    echo "$0: $1" >&2
    exit 1
}

rust() {
    cd "$(dirname "$0")/.."
    texts=$(rustc --print sysroot)/share/doc/rust
    mkdir -p "$output/std"
    cp "$texts/COPYRIGHT-library.html" "$texts/licenses/MIT.txt" "$texts/licenses/Apache-2.0.txt" "$output/std"
    echo "std of $(rustc --version) https://github.com/rust-lang/rust"
    crates=$(cargo tree --locked --package gitops-reverser --package kubectl-reverser --edges normal,no-proc-macro \
        --prefix none --color never --format '{p} {l}')
    # Our own crates have a path, and repeated ones an asterisk.
    echo "$crates" | grep -vE '^$| \([/*]' | sort -u | while read -r name version license; do
        crate=$name-${version#v}
        set -- "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$crate"
        [ -d "$1" ] || fail "the sources of $crate are not in $1"
        echo "$crate ($license) https://crates.io/crates/$name/${version#v}"
        copy "$crate" "$1" && continue
        # A crate without a text gets the standard one, and its manifest, which names the authors.
        case $license in
            *AND*) fail "$crate has no licence file, and needs several: $license" ;;
            *Apache-2.0*) license=Apache-2.0 ;;
        esac
        mkdir -p "$output/$crate"
        cp "$texts/licenses/$license.txt" "$1/Cargo.toml" "$output/$crate"
        grep -rhE '^//.*Copyright' "$1/src" | sort -u >>"$output/$crate/$license.txt"
    done
}

helm() {
    built=$(go version -m "$1")
    # A Helm that was built in its checkout has no module version.
    version=$("$1" version --template '{{.Version}}')
    modules=$(echo "$built" | sed "s/(devel)/$version/" | awk '$1 == "mod" || $1 == "dep" { print $2 "@" $3 }')
    [ -n "$modules" ] || fail "$1 names no Go modules"
    cd "$output"
    # shellcheck disable=SC2086 # One argument for each module.
    directories=$(go mod download $modules && go list -m -f '{{.Path}}@{{.Version}} {{.Dir}}' $modules)
    echo "$directories" | while read -r module directory; do
        echo "$module https://pkg.go.dev/$module"
        copy "$module" "$directory" || fail "$module has no licence file in $directory"
    done
    # Go has the licence of its golang.org/x modules. Distributions move its own copy out of GOROOT.
    copy std golang.org/x/sys@*
    echo "std of $(echo "$built" | sed -n '1s/.* //p') https://go.dev/dl"
}

system() {
    if ! command -v dpkg-query >/dev/null; then
        echo "warning: without dpkg the image lacks the licences of its libraries; use the Dockerfile to distribute it" >&2
        return
    fi
    # The copyright files refer to these.
    cp -RL /usr/share/common-licenses "$output"
    packages=
    for file; do
        # dpkg knows a library either below /lib or below /usr/lib.
        owner=$(dpkg-query --search "$(realpath "$file")" 2>/dev/null || dpkg-query --search "$file")
        packages="$packages ${owner%%:*}"
        cp "/usr/share/doc/${owner%%:*}/copyright" "$output/${owner%%:*}"
    done
    distribution=$(sed -n 's/^PRETTY_NAME=//p' /etc/os-release)
    # shellcheck disable=SC2086 # One argument for each package.
    dpkg-query --show --showformat "\${Package} of $distribution: apt-get source \${source:Package}=\${source:Version}\n" $packages
}

case $kind in
    rust | helm | system) "$kind" "$@" >"$output.txt" ;;
    *) fail "the kind must be rust, helm or system, not $kind" ;;
esac
