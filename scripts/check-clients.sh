#!/usr/bin/env bash
# Lints the programs with which the release check drives client libraries. The check compiles
# those in Java itself, with all lints.
set -euo pipefail
cd "$(dirname "$0")/../tests/tests/e2e/compatibility/libraries"
RUFF=ruff==0.17.8
TOOLS=${XDG_CACHE_HOME:-$HOME/.cache}/xebec/$RUFF

[ -x "$TOOLS/bin/ruff" ] || python3 -m pip install --quiet --upgrade --target "$TOOLS" $RUFF
"$TOOLS/bin/ruff" check --quiet --no-cache --line-length 120 --target-version py315 \
    --select ANN,B,E,F,I,UP python
npx --yes @biomejs/biome@2.6.13 check --error-on-warnings --indent-style=space --line-width=120 javascript/tour.js
