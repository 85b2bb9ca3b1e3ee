# complete.zsh FOLDER: fails unless zsh, with the completion in FOLDER, offers what it should at the end of each line.
zmodload zsh/zpty
zpty z "PS1='ready> ' zsh -f -i"
zpty -w z "stty columns 200 rows 200; fpath=($1 \$fpath); autoload -U compinit; compinit -u -D; LISTMAX=1000; bindkey '^X' list-choices; print be''gun"
zpty -r z said '*begun*'
for line offers in 'violin env ' create 'violin env create --n' --network 'violin mode ' observe 'violin config --h' --help; do
    zpty -n -w z "$line"$'\x18'
    zpty -r z said "*$offers*" || exit 1
    zpty -n -w z $'\x15'
done
