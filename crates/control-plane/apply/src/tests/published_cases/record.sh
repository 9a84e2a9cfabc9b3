#!/bin/sh
# Runs the tests of structured-merge-diff in the empty current folder, with recorders around its
# operations. Each call becomes a line of module/{merge,typed}/calls.jsonl.
set -eu
module=sigs.k8s.io/structured-merge-diff/v6@v6.4.2
recorders=$(dirname "$0")

go mod download $module
cp -R "$(go env GOMODCACHE)/$module" module
chmod -R u+w module
cd module
cp "$recorders/typed_recorder.go" typed
cp "$recorders/merge_recorder.go" merge
sed -i -E 's/^(func \(tv TypedValue\) )(Validate|ToFieldSet|Merge|Compare)\(/\1original\2(/' typed/typed.go
sed -i -E 's/^(func \(s \*Updater\) )(Apply|Update)\(/\1original\2(/' merge/update.go
# With a fixed order of versions, every run records the same conversions.
sed -i 's/range managedAtVersion/range sorted(managedAtVersion)/' merge/update.go
go test -trimpath -vet=off -count=1 ./merge ./typed
