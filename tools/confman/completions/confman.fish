# Completion of confman for fish. `confman __complete` answers "files" or "words", and then the words.

function __confman_complete
    set -l words (commandline --tokenize --cut-at-cursor --current-process)
    set -l typed (commandline --cut-at-cursor --current-token)
    set -l begun (string unescape -- "$typed")
    set -l answer ($words[1] __complete $words[2..] "$begun" 2>/dev/null)
    if test "$answer[1]" = files
        __fish_complete_path "$typed"
    else
        string join -- \n $answer[2..]
    end
end

complete --command confman --no-files --arguments '(__confman_complete)'
