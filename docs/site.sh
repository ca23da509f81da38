#!/usr/bin/env bash
# Builds the manual and the API reference as one static site with search, in build/site.
#
#   docs/site.sh                  builds the site; a warning of MkDocs or Doxygen is an error
#   docs/site.sh --serve [PORT]   also serves it on the loopback address (default port: 8000)
#
# The search works only over HTTP, not when a browser opens the files directly.
set -euo pipefail
cd "$(dirname "$0")/.."
if [[ $# -gt 2 || ${1:---serve} != --serve ]]; then
  sed -n '2,7s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi

source tests/lib/packages.sh
install_missing mkdocs=mkdocs mkdocs-material=/usr/share/mkdocs/themes/material \
  python3-pymdownx=/usr/lib/python3/dist-packages/pymdownx \
  python3-pygments=/usr/lib/python3/dist-packages/pygments ||
  echo "continuing with the mkdocs on PATH, which needs the Material theme"

./docs/reference.sh
python3 docs/site/make_site.py
if command -v node >/dev/null; then
  node docs/site/check_search.js build/site
else
  echo "the search was not checked, because Node.js is not installed"
fi
echo "the site is in build/site"
if [ $# -gt 0 ]; then exec python3 -m http.server --bind 127.0.0.1 --directory build/site "${2:-8000}"; fi
