#!/usr/bin/env bash
# Lints the files of `xctl ui`, and checks their format and types. `--write` corrects the format.
# Only this needs Node: the binary has the files as they are.
set -euo pipefail
cd "$(dirname "$0")/../crates/clients/page/src/assets"

npx --yes @biomejs/biome@2.6.13 check --error-on-warnings "$@"
npx --yes --package typescript@7.1.2 tsc --noEmit --checkJs --strict --noUncheckedIndexedAccess \
    --target esnext --module esnext page.js
