# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
#
# Completes options, modes and commands of oskr's programs, by their own --help.

_oskr()
{
	local program=$1 word=$2 before=$3 words verb=()
	# After a command of oskr come that command's options, or else file names.
	if [[ ${program##*/} == oskr ]] && ((${COMP_CWORD:-0} > 1)); then
		verb=("${COMP_WORDS[1]}")
	fi
	if [[ $before == -m || $before == --mode ]]; then
		words=$("$program" --help 2>/dev/null | sed -n '/^Modes: /,/^$/{s/^Modes: //;p}')
	elif [[ $word == -* ]]; then
		words=$("$program" "${verb[@]}" --help 2>/dev/null | grep -oE '^ +(-[[:alnum:]], )?--?[[:alnum:]][[:alnum:]-]*')
		words=${words//,/}
	elif [[ ${verb[0]:-} == protocol && $before == protocol ]]; then
		words=$("$program" --help 2>/dev/null | sed -n '/^Modes: /,/^$/{s/^Modes: //;p}')
	elif ((${#verb[@]} > 0)); then
		# Subcommands: the next word of those lines that begin with the words so far.
		words=$("$program" "${verb[@]}" --help 2>/dev/null |
			sed -n '/^Subcommands /,/^$/s/^    //p' |
			awk -v n=$((COMP_CWORD - 1)) -v before="$before" -F '  ' '
				{ split($1, w, " ") }
				w[n] ~ /^[a-z]+$/ && (n == 1 || w[n - 1] == before) { print w[n] }' |
			sort -u)
	else
		words=$("$program" --help 2>/dev/null | sed -n 's/^  \([a-z][a-z]*\) .*/\1/p')
	fi
	mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o default -F _oskr oskr oskr-{client,cluster,data,doctor,exporter,keygen,kv,replica,sequencer,sim,switch,telemetry,testbed}
