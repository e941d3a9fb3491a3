#!/bin/sh
# Deletes the Zerops runtime of a Belay host, and waits until it is gone. The control plane then recreates it on its volume.
# Usage: delete-runtime.sh API_URL PROJECT_ID TOKEN_FILE HOST
set -eu
url=$1/api/rest/public project=$2 token_file=$3 name=${4%%.*}

# The token goes through standard input, because other users can read the arguments of a process.
request() {
  method=$1 path=$2
  shift 2
  printf 'Authorization: Bearer %s\n' "$(cat "$token_file")" |
    curl --silent --show-error --max-time 60 --request "$method" --header @- --header 'Content-Type: application/json' "$@" "$url$path"
}

case $4 in
  db*.zerops) ;;
  *) echo "$4 is not a host on Zerops" >&2; exit 2 ;;
esac
id=$(request GET "/service-stack-by-name/$project/$name" --fail | jq --exit-status --raw-output .id) || id=
[ -n "$id" ] || { echo "cannot read the Zerops service $name" >&2; exit 1; }
request DELETE "/service-stack/$id" --fail --data '{}' >/dev/null
for _ in $(seq 300); do
  request GET "/service-stack/$id" |
    jq --exit-status '.error.code == "serviceStackNotFound" or (.status // "" | endswith("DELETED"))' | grep -qx true && exit 0
  sleep 2
done
echo "the Zerops service $name still exists after ten minutes" >&2
exit 1
