#!/bin/bash
# Makes a certificate authority, and certificates for the members and clients of one cluster, with the openssl
# command of OpenSSL 3 or later.
#
#   make-certificates.sh [--days N] [--relay] DIRECTORY CLUSTER [WHO...]
#
#   CLUSTER    options.cluster; any name for a cluster that has none
#   WHO        1           member 1                    member-1.crt, member-1.key
#              admin       a client with that role     client-admin.crt, client-admin.key
#              admin/ann   the same, with a name       client-admin-ann.crt, client-admin-ann.key
#   --days N   how long these certificates are valid; 365 unless said
#   --relay    the clients among them are relays: readers will take the map from them
#
# Example: make-certificates.sh certs shop 1 2 3 admin/ann reader
#
# The authority is ca.crt and ca.key in DIRECTORY, valid for ten years. It is made if it isn't there, and
# never replaced. Other files are: to renew a certificate, name it again. Each machine needs its own two files
# and ca.crt. Whoever has ca.key can speak as anybody: keep it off the members. Keys are ECDSA P-256.
set -euo pipefail
export LC_ALL=C

# The script is installed as confman-make-certificates.
usage() {
  local text
  text=$(sed -n '2,/^set /s/^# \{0,1\}//p' "$0")
  echo "${text//make-certificates.sh/${0##*/}}"
}
die() {
  echo "${0##*/}: $1" >&2
  exit "${2:-2}"
}

days=365
client_purposes=clientAuth
words=()
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) usage && exit 0 ;;
    --days=*) days=${1#*=} ;;
    --days) days=${2:-} && shift $(($# > 1)) ;;
    --relay) client_purposes=serverAuth,clientAuth ;;
    -*) die "unknown option $1: see --help" ;;
    *) words+=("$1") ;;
  esac
  shift
done
[ ${#words[@]} -ge 2 ] || { usage >&2 && exit 2; }
[[ $days =~ ^[1-9][0-9]{0,4}$ ]] || die "--days needs a number from 1 to 99999, not '$days'"
command -v openssl >/dev/null || die "the openssl command is missing (Debian: apt install openssl)" 1
# LibreSSL and OpenSSL 1.1 can make the authority, but their `req` has no -CA to sign the other certificates.
version=$(openssl version 2>/dev/null) || version=
[[ $version =~ ^OpenSSL\ ([3-9]|[1-9][0-9]+)\. ]] ||
  die "this needs OpenSSL 3 or later, but $(command -v openssl) is ${version:-of an unknown version}: put \
OpenSSL 3 first in PATH (macOS: brew install openssl@3). Nothing was written" 1
directory=${words[0]}
cluster=${words[1]}
[ -n "$cluster" ] || die "CLUSTER is empty: specify the cluster's name. If the cluster has no name, \
choose any name and use it for all certificates"
for who in "${words[@]:2}"; do
  [[ $who =~ ^[1-9][0-9]*$ || ($who =~ ^[^/]+(/[^/]+)?$ && ! $who =~ ^[0-9]+$) ]] ||
    die "'$who' is neither a member's id (1 or higher) nor a client's ROLE or ROLE/NAME"
done

# As a part of a URI.
escaped() {
  local i c
  for ((i = 0; i < ${#1}; i++)); do
    c=${1:i:1}
    if [[ $c == [A-Za-z0-9._~@-] ]]; then printf %s "$c"; else printf %%%02X $(($(printf %d "'$c") & 255)); fi
  done
}

# certify STEM SUBJECT DAYS EXTENSIONS [ARGUMENT...]: STEM.key and STEM.crt, each of which appears at once.
certify() {
  local stem=$1 subject=${2//[^A-Za-z0-9._@ -]/_} valid=$3 extensions=$4 said
  shift 4
  said=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days "$valid" \
    -subj "/CN=${subject:0:64}" -keyout "$stem.key.new" -out "$stem.crt.new" "$@" -extensions wanted \
    -config <(printf '[req]\ndistinguished_name=dn\n[dn]\n[wanted]\nsubjectKeyIdentifier=hash\n%b\n' \
      "$extensions") 2>&1) || {
    rm -f "$stem.key.new" "$stem.crt.new"
    die "openssl could not make $directory/$stem.crt: $said" 1
  }
  chmod 600 "$stem.key.new"
  mv "$stem.key.new" "$stem.key"
  mv "$stem.crt.new" "$stem.crt"
  echo "$directory/$stem.crt"
}

mkdir -p -- "$directory"
cd -- "$directory"
if [ ! -e ca.crt ] && [ ! -e ca.key ]; then
  # Each authority has a name of its own, so that messages tell an old one from its successor.
  certify ca "confman ${cluster:0:32} authority $(openssl rand -hex 4)" 3650 \
    'basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign'
fi
[[ -r ca.crt && -r ca.key ]] ||
  die "can't read both ca.crt and ca.key in $directory: run this script where the CA was created" 1

for who in "${words[@]:2}"; do
  if [[ $who =~ ^[0-9]+$ ]]; then
    stem=member-$who path=member/$who purposes=serverAuth,clientAuth
  else
    stem=client-${who/\//-} path=client/$(escaped "${who%%/*}") purposes=$client_purposes
    [[ $who != */* ]] || path+=/$(escaped "${who#*/}")
  fi
  extensions="basicConstraints=critical,CA:FALSE\nkeyUsage=critical,digitalSignature\n"
  extensions+="authorityKeyIdentifier=keyid\nextendedKeyUsage=$purposes\n"
  certify "$stem" "$stem" "$days" "${extensions}subjectAltName=URI:confman://$(escaped "$cluster")/$path" \
    -CA ca.crt -CAkey ca.key
done
