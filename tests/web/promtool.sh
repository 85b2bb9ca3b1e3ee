#!/bin/sh
# promtool.sh FOLDER: unpacks promtool and Prometheus into FOLDER, unless this host has it. Its package isn't installed, because it would start a
# server.
command -v promtool >/dev/null && command -v prometheus >/dev/null || [ -x "$1/usr/bin/promtool" ] && exit 0
mkdir -p "$1" && cd "$1" || exit 1
apt-get -qq -o APT::Sandbox::User=root download prometheus || { apt-get -qq update && apt-get -qq -o APT::Sandbox::User=root download prometheus; } || exit 1
dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb
