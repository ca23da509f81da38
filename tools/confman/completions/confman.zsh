#compdef confman
# Completion of confman for zsh. `confman __complete` answers "files" or "words", and then the words.

_confman() {
  local -a answer
  answer=("${(@f)$(${(Q)words[1]} __complete "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
  if [[ $answer[1] == files ]]; then
    _files
    return
  fi
  shift answer
  local found=1
  compadd -S '' -- ${(M)answer:#*/} && found=0
  compadd -- ${answer:#*/} && found=0
  return found
}

# From a folder of $fpath this file is the function itself; sourced, it registers the function.
if [[ $funcstack[1] == _confman ]]; then
  _confman "$@"
else
  compdef _confman confman
fi
