#!/usr/bin/env bash
# `diff`, `pull` and `plan` with real key servers. Arguments: the product, and the directory of the servers.
set -Eeuo pipefail
[ "$(grep -c : /proc/net/dev)" = 1 ] || { echo 'needs a network namespace with only loopback'; exit 1; }
product=$1 servers=$2
export TMPDIR=~/tmp GNUPGHOME=~/gpg SOPS_DISABLE_VERSION_CHECK=true SOPS_AGE_SSH_PRIVATE_KEY_FILE=~/ssh
export VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN=hidden-token
export AWS_ENDPOINT_URL=http://127.0.0.1:5000 AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=hidden-key
age_key=$(realpath "$(dirname "$0")/../../data/formats-1/age-key.txt")
mkdir -m 700 ~/tmp ~/gpg ~/repo
cd ~/repo
trap 'echo "failed in line $LINENO (${BASH_LINENO[*]}): $BASH_COMMAND"; cat ~/said' ERR
trap 'kill $(jobs -p); gpgconf --kill all' EXIT

fails() { if "$@" >/dev/null 2>&1; then return 1; fi; }
post() { curl -fs --retry 120 --retry-delay 1 --retry-all-errors "$@"; }
commit() { git add -A; git -c user.name=Ada -c user.email=ada@example.com commit -qm Change; }
rule() { echo "creation_rules: [{path_regex: ^$ns/, encrypted_regex: ^data\$, $1}]" >.sops.yaml; }
edit() { kubectl -n "$ns" patch secret old -p "{\"stringData\": {\"a\": \"hidden-$1\"}}"; }
holds() { [ "$(sops decrypt --extract '["data"]["a"]' "$1" | base64 -d)" = "hidden-$2" ]; }
# Runs the product, and checks its exit code and that it leaves no secret and no temporary file.
run() {
  local code=0
  "$product" "${@:2}" >~/said 2>&1 || code=$?
  cat ~/said
  [ "$code" = "$1" ]
  fails grep -rE 'hidden-|aGlkZGVu|AGE-SECRET' ~/said .
  [ -z "$(ls -A ~/tmp)" ]
}
# Makes a namespace and a folder with one Secret, which sops encrypts under a rule.
given() {
  ns=$1
  rule "$2"
  mkdir "$ns"
  kubectl create namespace "$ns"
  kubectl -n "$ns" create secret generic old --from-literal={a,b}=hidden-1 --dry-run=client -o yaml >"$ns/old.yaml"
  kubectl create --validate=false -f "$ns/old.yaml"
  sops encrypt -i "$ns/old.yaml"
  commit
}
edits_and_creates() {
  given "$@"
  run 0 diff "$ns" --strict
  edit 2
  kubectl -n "$ns" create secret generic new --from-literal=a=hidden-3
  run 0 pull "$ns" --new --strict
  [ "$(git diff | sed -nE 's/^[-+] +([^:]*).*/\1/p' | sort -u | grep -vx lastmodified | xargs)" = 'a mac' ]
  new=$(git ls-files --others)
  holds "$ns/old.yaml" 2
  holds "$new" 3
  commit
  run 0 diff "$ns" --strict
}

TMPDIR=~ "$servers/vault" server -dev -dev-no-store-token -dev-root-token-id=$VAULT_TOKEN >~/vault.log 2>&1 &
TMPDIR=~ "$servers/moto_server" -H 127.0.0.1 -p 5000 >~/moto.log 2>&1 &
git init -q
gpg -q --batch --passphrase '' --quick-gen-key ada@example.com future-default default never
ssh-keygen -q -t ed25519 -N '' -f ~/ssh
pgp=$(gpg -k --with-colons | awk -F: '$1 == "fpr" && !seen++ { print $10 }')
age=$(grep -o 'age1.*' "$age_key")
vault=$VAULT_ADDR/v1/transit/keys/sops
post -H "X-Vault-Token: $VAULT_TOKEN" -d '{"type": "transit"}' $VAULT_ADDR/v1/sys/mounts/transit
kms=$(post --aws-sigv4 aws:amz:us-east-1:kms -u test:test -H 'X-Amz-Target: TrentService.CreateKey' --json '{}' $AWS_ENDPOINT_URL | grep -o 'arn:[^"]*')

edits_and_creates pgp "pgp: $pgp"
edits_and_creates ssh "age: '$(cat ~/ssh.pub)'"
edits_and_creates kms "kms: '$kms'"
edits_and_creates groups "shamir_threshold: 2, key_groups: [{pgp: [$pgp]}, {hc_vault: ['$vault']}, {age: [$age]}]"

echo '# Any two groups open the new file, and no single one.'
GNUPGHOME=~/none SOPS_AGE_KEY_FILE=$age_key holds "$new" 3
VAULT_TOKEN=wrong SOPS_AGE_KEY_FILE=$age_key holds "$new" 3
GNUPGHOME=~/none fails holds "$new" 3
VAULT_TOKEN=wrong fails holds "$new" 3
GNUPGHOME=~/none VAULT_TOKEN=wrong SOPS_AGE_KEY_FILE=$age_key fails holds "$new" 3
VAULT_TOKEN=wrong run 0 diff groups --strict --age-identity "$age_key"

echo '# Without a key or a usable sops, a file is named, and neither written nor pruned.'
edits_and_creates vault "hc_vault_transit_uri: '$vault'"
edit 4
VAULT_TOKEN=hidden-wrong run 5 pull vault --prune --strict --age-recipient "$age"
grep -q 'permission denied' ~/said
run 5 pull vault --strict --sops false
grep -q '3.13 or newer' ~/said
run 2 pull vault --sops absent
[ -z "$(git status --porcelain)" ]

echo '# Another Vault that a file names gets no request. moto plays it, because it logs them.'
sed -i "s|$VAULT_ADDR|$AWS_ENDPOINT_URL|" vault/old.yaml
run 5 diff vault --strict
grep -qi allowlist ~/said
VAULT_ADDR='' run 5 diff vault --strict
fails grep transit ~/moto.log
SOPS_HC_VAULT_ALLOWLIST=$AWS_ENDPOINT_URL VAULT_MAX_RETRIES=0 run 5 diff vault --strict
grep -q transit ~/moto.log

echo '# An age key beside others needs no sops, and plan runs none unasked.'
given mixed "age: $age, pgp: $pgp"
edit 2
kubectl -n mixed get secret old -o yaml >~/live.yaml
run 3 plan --path mixed --upsert ~/live.yaml --age-recipient "$age"
run 0 plan --path mixed --upsert ~/live.yaml --sops sops
run 0 pull mixed --sops false --age-identity "$age_key"
holds mixed/old.yaml 2
GNUPGHOME=~/none SOPS_AGE_KEY_FILE=$age_key holds mixed/old.yaml 2

echo '# An edit follows a changed rule, with all of its keys or not at all.'
rule "kms: '$kms', hc_vault_transit_uri: '$vault'"
commit
edit 3
VAULT_TOKEN=wrong run 5 pull mixed --strict
[ -z "$(git status --porcelain)" ]
run 0 pull mixed
holds mixed/old.yaml 3
fails grep -E "$pgp|$age" mixed/old.yaml
