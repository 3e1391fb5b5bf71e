# `packaging/build rpm` defines sapwood_version, and sapwood_root: a directory with the finished files.

# Leave the files as they are, and make the package reproducible.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost localhost
%global _binary_filedigest_algorithm 8
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: sapwood
Version: %{sapwood_version}
Release: 1
Summary: Kafka-compatible log broker
License: Apache-2.0
AutoReqProv: no
Requires: bash, coreutils, util-linux
Recommends: ca-certificates
Requires(pre): /usr/sbin/useradd
Provides: user(sapwood), group(sapwood)

%description
A partitioned log broker with its administration command line and load tester,
in one static binary. Existing Kafka clients work with it unchanged.

Start the broker with: systemctl enable --now sapwood. It stores its data in
/var/lib/sapwood. By default, it listens on the loopback address only. To change
this, edit /etc/sapwood/server.properties.

%install
cp -a '%{sapwood_root}/.' '%{buildroot}/'

%pre
getent group sapwood > /dev/null || groupadd --system sapwood
getent passwd sapwood > /dev/null ||
    useradd --system --gid sapwood --home-dir /var/lib/sapwood --no-create-home --shell /sbin/nologin sapwood

%post
# The package does not own the data directory: an existing one keeps its owner and mode, and removal keeps the records.
[ -d /var/lib/sapwood ] || install -d -o sapwood -g sapwood -m 750 /var/lib/sapwood
if [ "$1" -eq 1 ]; then
    systemctl --no-reload preset sapwood.service > /dev/null 2>&1 || :
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    if [ "$1" -gt 1 ] && /usr/lib/sapwood/can-restart; then
        systemctl try-restart sapwood.service || :
    fi
fi

%preun
if [ "$1" -eq 0 ]; then
    systemctl --no-reload disable sapwood.service > /dev/null 2>&1 || :
    [ ! -d /run/systemd/system ] || systemctl stop sapwood.service || :
fi

%postun
if [ "$1" -eq 0 ]; then
    [ ! -d /run/systemd/system ] || systemctl daemon-reload || :
    if [ -d /var/lib/sapwood ] && ! rmdir /var/lib/sapwood 2> /dev/null; then
        echo "sapwood: the records in /var/lib/sapwood are kept; delete the directory if you no longer need them" >&2
    fi
fi

%files
%defattr(-, root, root, -)
# The configuration may contain secrets, so only root and the broker may read it.
%dir %attr(750, root, sapwood) /etc/sapwood
%config(noreplace) %attr(640, root, sapwood) /etc/sapwood/server.properties
/usr/bin/sapwood
/usr/lib/sapwood
/usr/lib/systemd/system/sapwood.service
/usr/share/bash-completion/completions/sapwood
/usr/share/doc/sapwood
/usr/share/fish/vendor_completions.d/sapwood.fish
/usr/share/man/man1/*
/usr/share/sapwood
/usr/share/zsh/site-functions/_sapwood
