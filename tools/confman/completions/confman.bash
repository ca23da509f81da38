# shellcheck shell=bash
# Completion of confman for bash. `confman __complete` answers "files" or "words", and then the words.

_confman() {
  local line=${COMP_LINE:0:COMP_POINT} words=() word='' quote='' character answer=() i
  # COMP_WORDS is cut at ':' and '=', which addresses and keys have. Nothing of the line is evaluated.
  for ((i = 0; i < ${#line}; i++)); do
    character=${line:i:1}
    if [[ $character == "\\" && $quote != "'" ]]; then
      word+=${line:++i:1}
    elif [[ -n $quote && $character == "$quote" ]]; then
      quote=''
    elif [[ -z $quote && $character == [\"\'] ]]; then
      quote=$character
    elif [[ -z $quote && $character == [[:space:]] ]]; then
      if [[ -n $word ]]; then words+=("${word/#\~\//$HOME/}"); fi
      word=''
    else
      word+=$character
    fi
  done
  mapfile -t answer < <("${words[0]}" __complete "${words[@]:1}" "$word" 2>/dev/null)
  COMPREPLY=()
  if [[ ${answer[0]-} == files ]]; then
    compopt -o default
    return
  fi
  # bash replaces only what follows the last ':' or '=', or the quote that is open: that is $2.
  local replaced=${2//\\/} offered
  local kept=${word%"$replaced"}
  for offered in "${answer[@]:1}"; do
    if [[ $offered == */ ]]; then compopt -o nospace; fi
    offered=${offered#"$kept"}
    if [[ -z $quote ]]; then
      printf -v offered %q "$offered"
    elif [[ $offered == *[\"\'\$\`\\!]* ]]; then
      continue # it could end the quote, or be evaluated in it
    fi
    COMPREPLY+=("$offered")
  done
}

complete -F _confman confman
