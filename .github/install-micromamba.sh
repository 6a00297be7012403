#!/usr/bin/env bash
# Puts conda-forge's micromamba on the PATH of a job's later steps.
set -euo pipefail

readonly URL=https://conda.anaconda.org/conda-forge/linux-64/micromamba-2.3.2-0.tar.bz2
readonly SHA256=5512233cdd8564a671626081026dc861537a963baa06706baab08fac6f3bb9d2

directory=$(mktemp --directory)
curl --fail --silent --show-error --location --output "$directory/package" "$URL"
sha256sum --check --quiet <<<"$SHA256  $directory/package"
tar --extract --file "$directory/package" --directory "$directory" bin/micromamba
echo "$directory/bin" >>"$GITHUB_PATH"
