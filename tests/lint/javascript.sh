#!/usr/bin/env bash
# javascript.sh FOLDER FILE…: eslint for JavaScript, tsc for TypeScript and files with @ts-check.
#
# npm installs both into FOLDER, in the versions of package.json here. Paths are seen from the top.
set -euo pipefail
folder=$1
shift
here=$(dirname "${BASH_SOURCE[0]}")
mkdir -p "$folder"
if ! cmp -s "$here/package.json" "$folder/installed.json"; then
    cp "$here/package.json" "$folder/"
    (cd "$folder" && npm install --silent --no-audit --no-fund)
    cp "$here/package.json" "$folder/installed.json"
fi
cat >"$folder/eslint.config.mjs" <<'END'
import js from "@eslint/js";
import globals from "globals";

const page = ["**/page/*.js"];
export default [
  js.configs.recommended,
  { ignores: page, languageOptions: { globals: globals.node } },
  { files: page, languageOptions: { globals: globals.browser } },
];
END

scripts=() typed=()
for file; do
    case $file in
    *.ts) typed+=("$file") ;;
    *)
        scripts+=("$file")
        if grep -q '^// @ts-check' "$file"; then typed+=("$file"); fi
        ;;
    esac
done
bin=$folder/node_modules/.bin
status=0
if [ ${#scripts[@]} -gt 0 ]; then
    "$bin/eslint" --config "$folder/eslint.config.mjs" "${scripts[@]}" || status=1
fi
if [ ${#typed[@]} -gt 0 ]; then
    "$bin/tsc" --noEmit --strict --allowJs --skipLibCheck --module nodenext --target es2022 \
        --typeRoots "$folder/node_modules/@types" --types node "${typed[@]}" || status=1
fi
exit "$status"
