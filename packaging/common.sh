# shellcheck shell=bash disable=SC2034
# The settings and functions that packaging/build and packaging/release share. Changes to the top of the checkout.

umask 022
script=$(realpath "$0")
here=$(dirname "$script")
cd "$here/.." || exit

fail() {
    echo "$(basename "$script"): $*" >&2
    exit 2
}

# Prints the comment at the top of the script.
usage() {
    sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//p}' "$script" >&2
    exit 2
}

# Fails unless a program is installed: need PROGRAM SOURCE
need() {
    command -v "$1" > /dev/null || fail "cannot find $1; install $2"
}

# Prints the name of the objcopy that reads binaries for this processor.
objcopy_for() {
    if [ "$1" = "$(uname -m)" ]; then echo objcopy; else echo "$1-linux-gnu-objcopy"; fi
}

# Prints a compressed tar archive that depends only on the names, modes and contents of the files: pack DIRECTORY NAME
pack() {
    tar --create --format=gnu --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --directory "$1" "$2" |
        gzip -n "-$level"
}

version=${VERSION:-$(sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)}
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]] || fail "invalid version $version; use one such as 1.2.3 or 1.2.3-rc.1"
case ${COMPRESSION:-best} in
best) level=9 ;;
fast) level=1 ;;
*) fail "COMPRESSION=$COMPRESSION is not supported; use best or fast" ;;
esac
# Every file in a package gets the time of the commit.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || echo 0)}
export LC_ALL=C TZ=UTC
