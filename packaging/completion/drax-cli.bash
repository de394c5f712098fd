# Completion of drax-cli for bash: drax-cli itself knows its commands, flags and keys.

_drax_cli() {
    local words found word cut
    # The x keeps an empty last word. Without -r, backslashes are taken as the shell takes them.
    # shellcheck disable=SC2162
    read -a words <<<"${COMP_LINE:0:COMP_POINT}x"
    words[-1]=${words[-1]%x}
    COMPREPLY=()
    if ! found=$("$1" complete -- "${words[@]:1}" 2>/dev/null); then
        compopt -o default
        return
    fi
    cut=${words[-1]%"${words[-1]##*[:=]}"} # bash replaces only what follows a : or =
    while IFS= read -r word && [[ -n $word ]]; do
        printf -v word %q "${word#"$cut"}"
        COMPREPLY+=("$word")
    done <<<"$found"
    [[ ${COMPREPLY[0]:-} != */ ]] || compopt -o nospace
}

complete -F _drax_cli drax-cli
