#!/bin/bash
# shell.sh STATE FILE: runs a code block, stops at its first failing command,
# and keeps the variables that the block sets in STATE for the next block.
set -euo pipefail
_known=$(compgen -v)
# shellcheck source=/dev/null
[ ! -e "$1" ] || . "$1"
# shellcheck source=/dev/null
. "$2"
for _name in $(compgen -v | grep -vxF "$_known" | grep -Ev '^(_|BASH|PIPESTATUS)'); do
    declare -p "$_name"
done >"$1.$$"
mv "$1.$$" "$1"
