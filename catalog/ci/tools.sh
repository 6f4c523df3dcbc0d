# Sets up the node's git and gantry. The keys of the Secret gitSecret are files in /scripts.
set -euf
gantry() { eval "$GANTRY_CLI" '"$@"'; }

export GIT_TERMINAL_PROMPT=0
[ ! -f /scripts/ca.crt ] || export GIT_SSL_CAINFO=/scripts/ca.crt
if [ -f /scripts/password ]; then
  # A submodule may name any server, so only the repository's own server gets the password.
  git config --global "credential.$(echo "$REPOSITORY" | cut -d/ -f1-3).helper" \
    '!f() { printf "username=%s\npassword=%s\n" "$(cat /scripts/username || echo git)" "$(cat /scripts/password)"; }; f'
fi
if [ -f /scripts/ssh-privatekey ]; then
  (umask 077 && { tr -d '\r' </scripts/ssh-privatekey && echo; } >/tmp/key)
  export GIT_SSH_COMMAND='ssh -i /tmp/key -o BatchMode=yes -o UserKnownHostsFile=/scripts/known_hosts'
fi
